/** Tells what the checks of an instance mean: maintenance mode, a start, an unused port or a failure. */
import { isDefaultMaintenanceReason } from '../lib/index.ts';
import { awaitsResult } from './containers/check-caveats.ts';
import { isDowngraded } from './containers/downgraded-checks.ts';
import { parseDrainReason, splitMaintenanceNotes } from './containers/drain-reason.ts';
import { portWaitOf, type PortWaitState } from './containers/port-wait.ts';
import type { HealthCheck } from './catalog.ts';
import type { DetailedCheck } from './check-details.ts';

interface Maintenance {
  readonly kind: 'drain' | 'service' | 'node';
  /** The operator's reason, or "". */
  readonly reason: string;
  /** The wall-clock time at which a drain began, in ms. */
  readonly sinceMs?: number;
  /** Set if a service in maintenance mode stays out of DNS when that ends, because its container is drained. */
  readonly isAlsoDrained?: true;
}

/** Returns the kind and reason of the maintenance that a check represents, or undefined for an ordinary check. */
export function maintenanceOf({ CheckID, Notes }: Pick<HealthCheck, 'CheckID' | 'Notes'>): Maintenance | undefined {
  if (CheckID === '_node_maintenance') return { kind: 'node', reason: givenReason(Notes) };
  if (!CheckID.startsWith('_service_maintenance:')) return undefined;
  const drain = parseDrainReason(Notes);
  const { maintenance } = splitMaintenanceNotes(Notes);
  if (maintenance === undefined) return { kind: 'drain', reason: drain!.note, sinceMs: drain!.atMs };
  return { kind: 'service', reason: givenReason(maintenance), ...(drain && { isAlsoDrained: true }) };
}

const givenReason = (notes: string): string => (isDefaultMaintenanceReason(notes) ? '' : notes);

/** Returns the drain or maintenance mode of the service itself, and ignores that of its node. */
export function serviceMaintenanceIn(checks: readonly HealthCheck[]): Maintenance | undefined {
  return checks.map(maintenanceOf).find((each) => each !== undefined && each.kind !== 'node');
}

export function nodeMaintenanceIn(checks: readonly HealthCheck[]): Maintenance | undefined {
  return checks.map(maintenanceOf).find((each) => each?.kind === 'node');
}

/** Matches the IDs of the checks whose status the registrator sets, such as the mirror of Docker's HEALTHCHECK. */
const managedId = /^service:.*:(?:health|container|labels|note(?:-\w+)?)$|^portolan-container-state:/s;

/**
 * Returns the type of a check, such as `http`. It is "" for a check that the registrator manages. Such a check is
 * stored as a TTL check, but the user never configured a TTL.
 */
export function checkTypeName({ CheckID, Type }: Pick<HealthCheck, 'CheckID' | 'Type'>): string {
  return Type === 'ttl' && managedId.test(CheckID) ? '' : Type;
}

export const runsCommand = ({ Type }: Pick<HealthCheck, 'Type'>): boolean => Type === 'docker' || Type === 'script';

/** @param checks The checks of one instance. */
export function portWaitIn(checks: readonly HealthCheck[]): PortWaitState | undefined {
  return checks.map(portWaitOf).find((state) => state !== undefined);
}

/** Returns whether a check of a waiting service is critical only because of that wait. A command does not run meanwhile. */
export const followsPortWait = (check: DetailedCheck): boolean =>
  check.Status === 'critical' && (check.Type === 'alias' || (runsCommand(check) && awaitsResult(check)));

/**
 * Omits the checks that do not pass only because a port is unused, which is no failure. A command stays, because it
 * runs after the container's start period at the latest.
 * @param checks The checks of any instances of one node.
 */
export function withoutUnusedPorts(checks: readonly HealthCheck[]): readonly HealthCheck[] {
  const unusedIds = new Set(checks.flatMap((check) => (portWaitOf(check) === 'unused' ? check.ServiceID : [])));
  if (unusedIds.size === 0) return checks;
  return checks.filter(
    (check) =>
      !unusedIds.has(check.ServiceID) ||
      (portWaitOf(check) === undefined && check.Type !== 'alias' && !isDowngraded(check)),
  );
}

/** Returns whether a check is critical, and not known to lack a result. The wait for a port has its result in its name. */
export const hasFailed = (check: DetailedCheck): boolean =>
  check.Status === 'critical' && (!awaitsResult(check) || portWaitOf(check) !== undefined);

/**
 * Returns whether a HEALTHCHECK or the wait for a port is in its start period. A closed port is expected during both.
 * They also begin again in a restart loop, so a failed check of the container's state or its node prevails.
 */
export function isStarting(checks: readonly DetailedCheck[]): boolean {
  const others = checks.filter((check) => portWaitOf(check) === undefined);
  const hasOtherCause = others.some(
    (check) => check.Status === 'critical' && !check.isStarting && (!check.ServiceID || checkTypeName(check) === ''),
  );
  const wait = portWaitIn(checks);
  // The command of an unused port waits until the start period ends.
  const hasWaitingCommand = wait === 'unused' && checks.some((check) => runsCommand(check) && followsPortWait(check));
  return !hasOtherCause && (checks.some((check) => check.isStarting) || wait === 'starting' || hasWaitingCommand);
}
