/** Decides which containers of a host are failing. Every command and page takes its count from here. */
import { type DeployedFault, hasForeignCheckFault, isBroken, stateNoteKindOf } from '../base/lib/index.ts';
import type { HealthCheck, ReceivedHostReport, ReportedContainer } from '../base/model/index.ts';
import { exitFindings } from './findings/container-findings.ts';
import { faultLabelOf } from './findings/deployed-findings.ts';
import { type HasSuccessor, successorsIn } from './findings/replacements.ts';
import { count } from './format.ts';
import { hasFailed, isStarting } from './instance-health.ts';
import { serviceMaintenanceIn } from './maintenance-notes.ts';
import { withoutUnusedPorts } from './port-waits.ts';

export interface FailingContainer {
  readonly node: string;
  /** The short ID. */
  readonly id: string;
  readonly name: string;
  /** A few words that follow the name, such as `is in a restart loop`. */
  readonly label: string;
  /** The names of its services in the catalog. */
  readonly registeredAs: readonly string[];
  /** Set if its only fault is a critical check of one of those services. */
  readonly failsOnlyCheck?: true;
}

type Report = Pick<ReceivedHostReport, 'node' | 'containers' | 'exits' | 'deployed'>;

interface Context {
  readonly nowMs: number;
  /** The default looks for replacements only on the same host. */
  readonly hasSuccessor?: HasSuccessor | undefined;
  /** Returns the checks of a service. They can be newer than the verdicts, which are not read again after a check. */
  readonly checksOf?: (serviceId: string) => readonly HealthCheck[];
}

/**
 * A container is failing if its agent has found a fault that no user has caused, if it has crashed and was neither
 * restarted nor replaced, or if it runs without the service that its definition asks for.
 */
export function failingContainers(report: Report, context: Context): readonly FailingContainer[] {
  const { node, containers, exits, deployed = [] } = report;
  const { nowMs, hasSuccessor = successorsIn([report]), checksOf } = context;
  const deployedOf = new Map(deployed.map((record) => [record.id, record]));
  const replacedIds = new Set(exits.filter(hasSuccessor).map(({ id }) => id));
  const failing = new Map<string, FailingContainer>();
  const add = (id: string, name: string, registeredAs: readonly string[], fault: DeployedFault | undefined): void => {
    if (fault === undefined || !isBroken({ fault })) return;
    const ofCheck = fault === 'check-failing' && { failsOnlyCheck: true as const };
    failing.set(id, { node, id, name, label: faultLabelOf(fault), registeredAs, ...ofCheck });
  };

  for (const container of containers) {
    const { id, name, state, services, verdict } = container;
    // Only the record in `deployed` takes a release in progress into account.
    const record = deployedOf.get(id);
    const isReplaced = record === undefined && state !== 'restarting' && replacedIds.has(id);
    if (record?.isReleasing === true || isReplaced || hasForeignCheckFault(container)) continue;
    if (lacksRegistration(container)) failing.set(id, { node, id, name, label: 'is not registered', registeredAs: [] });
    const checks = checksOf === undefined ? [] : services.flatMap((service) => checksOf(service.id));
    const registeredAs = services.map((service) => service.name);
    add(id, name, registeredAs, currentFault(container, (record ?? verdict)?.fault, checks));
  }
  // A report can have a container only in `deployed`, and a container that has removed itself only in `exits`.
  const listedIds = new Set(containers.map(({ id }) => id));
  for (const { id, name, registeredAs, fault } of deployed) if (!listedIds.has(id)) add(id, name, registeredAs, fault);
  for (const { severity, container: name, label } of exitFindings(report, nowMs, hasSuccessor)) {
    if (severity !== 'critical' || [...failing.values()].some((each) => each.name === name)) continue;
    const own = containers.find((each) => each.name === name) ?? exits.findLast((each) => each.container === name);
    if (own !== undefined) failing.set(own.id, { node, id: own.id, name, label, registeredAs: [] });
  }
  return [...failing.values()];
}

/** The report of an agent that is down is outdated, so its containers do not count. */
export function failingContainersIn(
  reports: readonly ReceivedHostReport[],
  nowMs: number,
): readonly FailingContainer[] {
  const hasSuccessor = successorsIn(reports);
  return reports.flatMap((report) =>
    report.status === 'alive' ? failingContainers(report, { nowMs, hasSuccessor }) : [],
  );
}

/** Returns a clause such as `2 containers are failing`. */
export const describeFailing = ({ length }: readonly FailingContainer[]): string =>
  `${count(length, 'container is', 'containers are')} failing`;

const lacksRegistration = ({ state, services, skipped }: ReportedContainer): boolean =>
  state === 'running' && services.length === 0 && skipped.some(({ meant }) => !meant);

/** Applies the agent's rule for `check-failing` to checks that may be newer than its verdict. */
function currentFault(
  { state, verdict }: ReportedContainer,
  fault: DeployedFault | undefined,
  checks: readonly HealthCheck[],
): DeployedFault | undefined {
  if (checks.length === 0 || state !== 'running' || (fault !== undefined && fault !== 'check-failing')) return fault;
  const isExcused =
    verdict?.health === 'starting' ||
    isStarting(checks) ||
    serviceMaintenanceIn(checks) !== undefined ||
    checks.some(({ Output }) => stateNoteKindOf(Output) === 'stopping');
  const fails = withoutUnusedPorts(checks).some(hasFailed);
  return fails && !isExcused ? 'check-failing' : undefined;
}
