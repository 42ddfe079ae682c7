/** Reads the notes of maintenance checks. A drain is a maintenance mode whose notes have a fixed format. */
import { isDefaultMaintenanceReason, parseDrainReason, splitMaintenanceNotes } from '../base/lib/index.ts';
import type { HealthCheck } from '../base/model/index.ts';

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
