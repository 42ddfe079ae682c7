/**
 * Builds the rows of the page that lists one host's services, from the agent's responses. There is one row for each
 * container port that is registered or unintentionally skipped, and one for each service without a container. Problems
 * come first, then the newest rows. The functions are pure.
 */
import { groupBy } from '../base/lib/index.ts';
import {
  type DeployedContainer,
  type DetailedCheck,
  type HasSuccessor,
  type HealthCheck,
  type HostReport,
  lastServiceChanges,
  type NodeInfo,
  type ReportedService,
  type Skipped,
  type TimelineEvent,
  withOwnResult,
} from '../base/model/index.ts';
import type { ContainerExplanation } from '../host/registrator/index.ts';
import type { RegistratorView } from '../http/index.ts';
import { describeUnverified } from './check-caveats.ts';
import { withCheckDetails } from './check-details.ts';
import { type FailingContainer, failingContainers } from './failing-containers.ts';
import { hostFindings } from './findings/container-findings.ts';
import { capitalize, portText, formatFullList, formatList } from './format.ts';
import { bySeverity, isHealthy, type State, stateName, worstOf } from './health-states.ts';
import { type DisplayedHealth, healthOf, passesChecks, shownStateOf, stateSinceMs } from './instance-health.ts';

export interface HostRow {
  /** Identifies the row in URLs, by container and port or by service ID. */
  readonly key: string;
  /** It is undefined for a service from the API or a configuration file, and if the report lacks its container. */
  readonly container?: ContainerExplanation;
  /** Whether this is the first row of its container. */
  readonly isFirst: boolean;
  /** The port, such as `80`, or "" if there is none. */
  readonly port: string;
  readonly service?: ReportedService;
  /** The metadata of the service. */
  readonly meta?: Readonly<Record<string, string>> | undefined;
  /** Set if the agent lacks the container's service, because a check's timeout or an API client has removed it. */
  readonly isDeregistered?: true;
  readonly skipped?: Skipped;
  /** The container's warnings, such as a label that was not applied. Only its first row has them. */
  readonly warnings: readonly string[];
  /** Set if the instance is discoverable although Docker gives no result for one of its checks. It is a sentence without its full stop. */
  readonly unverified?: string;
  /** Set for a row of {@link selectableRows} whose container has no port to show. */
  readonly failure?: FailingContainer;
  /** For such a row, the services that its container had or asks for. */
  readonly absentServices?: readonly string[];
  readonly checks: readonly DetailedCheck[];
  /** The checks of the node that are not passing. They apply to every instance. */
  readonly nodeChecks: readonly DetailedCheck[];
  /** The health of the instance, which includes the checks of its node. */
  readonly health: DisplayedHealth;
  /** The wall-clock time of the last state change in ms, or undefined if it is unknown. */
  readonly since: number | undefined;
}

export interface HostView {
  readonly rows: readonly HostRow[];
  /** All containers, with or without a row. */
  readonly containers: readonly ContainerExplanation[];
  /** The containers that are intentionally not registered. */
  readonly excluded: readonly ContainerExplanation[];
  /** The deployed containers that have no row, such as workers. */
  readonly deployed: readonly DeployedContainer[];
  readonly failing: readonly FailingContainer[];
  /** Whether a container has a finding, which can also be one about an earlier failure. */
  readonly hasFindings: boolean;
  /** The other containers that are not running. */
  readonly stopped: readonly ContainerExplanation[];
  readonly report: ContainerReport;
}

/** The part of a host's report that its rows need. This host's own agent explains its containers in more detail. */
export type ContainerReport = Pick<HostReport, 'exits' | 'deployed' | 'changes' | 'checks'> & {
  readonly containers: readonly ContainerExplanation[];
};

export function localReportOf(
  registrator: RegistratorView | undefined,
  events: readonly TimelineEvent[],
): Required<ContainerReport> {
  const { engines = [], exits = [], deployed = [], checks = [] } = registrator ?? {};
  return {
    containers: engines.flatMap(({ containers }) => containers),
    exits,
    deployed,
    checks,
    changes: lastServiceChanges(events),
  };
}

export const serviceIdOf = ({ service }: HostRow): string => service?.id ?? '';
export const serviceNameOf = ({ service }: HostRow): string => service?.name ?? '';

/** Indexes checks by service ID, because a host may have thousands. Downgraded checks get their own results. */
export function checksByService(checks: readonly HealthCheck[]): (serviceId: string) => readonly HealthCheck[] {
  const known = groupBy(checks.map(withOwnResult), ({ ServiceID }) => ServiceID);
  return (serviceId) => known.get(serviceId) ?? [];
}

/**
 * Returns a unique row key and adds it to `used`. It tries the forms `web`, `web/80`, `web/80/2` and so on. The
 * suffixes are needed because one port can have several services, and containers on different engines can have the same
 * name.
 */
function takeKey(used: Set<string>, containerName: string, port: string): string {
  const withPort = `${containerName}/${port || '0'}`;
  let key = used.has(containerName) ? withPort : containerName;
  for (let number = 2; used.has(key); number++) key = `${withPort}/${number}`;
  used.add(key);
  return key;
}

const notRegistered = {
  checks: [],
  nodeChecks: [],
  health: { state: 'none', label: stateName('none'), line: '' },
} as const;

/** Builds a row of a container without its service. Only the first row has the container's warnings. */
function containerRow(usedKeys: Set<string>, container: ContainerExplanation, port = '', isFirst = true): HostRow {
  const { name, startedAt, warnings = [] } = container;
  const since = Date.parse(startedAt) || undefined;
  return {
    key: takeKey(usedKeys, name, port),
    container,
    isFirst,
    port,
    warnings: isFirst ? warnings : [],
    since,
    ...notRegistered,
  };
}

/** Stands for a container that a report has only in `deployed` or `exits`. */
export function unlistedContainer(known: DeployedContainer | FailingContainer): ContainerExplanation {
  const { id, name, image, state } = { image: '', state: 'unknown', ...known };
  return { id, name, image, state, startedAt: '', services: [], skipped: [], notes: [] };
}

type NodeRecords = Pick<NodeInfo, 'Address' | 'Services' | 'Checks'>;

interface ViewOptions {
  readonly nowMs: number;
  /** It can know the replacements on other hosts. */
  readonly hasSuccessor?: HasSuccessor | undefined;
}

/** @param node Its address is shown for services without their own. It is "" while it is unknown. */
export function hostView(node: NodeRecords, report: ContainerReport, { nowMs, hasSuccessor }: ViewOptions): HostView {
  const { containers, deployed: records = [] } = report;
  // Containers are sorted by the worst state among their rows, then newest first. The rows of a container stay together.
  const rows = groupedRows(node, report, nowMs)
    .map((own) => ({ own, worst: worstOf(own.map(severityOf)), startedMs: startOf(own[0]!) }))
    .sort((a, b) => bySeverity(a.worst, b.worst) || b.startedMs - a.startedMs)
    .flatMap(({ own }) => own);

  const withRow = new Set(rows.map(({ container }) => container?.id));
  const listed = new Set(containers.map(({ id }) => id));
  // A full report can have a worker only in `deployed`.
  const deployed = records.filter(({ id, registeredAs }) =>
    listed.has(id) ? !withRow.has(id) : registeredAs.length === 0,
  );
  const workers = new Set(deployed.map(({ id }) => id));
  const others = containers.filter(
    ({ id, warnings = [] }) => !withRow.has(id) && (!workers.has(id) || warnings.length > 0),
  );
  const excluded = others.filter(({ startedAt }) => startedAt !== '');
  const stopped = others
    .filter(({ startedAt }) => startedAt === '')
    .sort((a, b) => Number(!exitCodeOf(a)) - Number(!exitCodeOf(b)));

  const failing = failingContainers({ ...report, node: '' }, nowMs, hasSuccessor);
  const hasFindings = hostFindings({ ...report, node: '' }, nowMs, hasSuccessor).length > 0;
  return { rows, containers, excluded, deployed, failing, hasFindings, stopped, report };
}

const startOf = ({ container, since }: HostRow): number => (container ? Date.parse(container.startedAt) : since) || 0;

/** Returns the rows of each container that has one, and then the row of each service without a container. */
function groupedRows(node: NodeRecords, report: ContainerReport, nowMs: number): readonly (readonly HostRow[])[] {
  const services = node.Services ?? [];
  const checksOf = checksByService(withCheckDetails(node.Checks ?? [], report.checks));
  const nodeChecks = checksOf('').filter(({ Status }) => Status !== 'passing');
  const changeOf = new Map(report.changes.map((change) => [change.serviceId, change]));
  const metaOf = new Map(services.map(({ ID, Meta }) => [ID, Meta ?? undefined]));
  const serviceFields = (service: ReportedService, startedMs?: number) => {
    const { id } = service;
    const checks = checksOf(id);
    const health = healthOf([...checks, ...checksOf('')], id);
    const since = stateSinceMs([...checks, ...checksOf('')], changeOf.get(id), startedMs);
    const unverified = describeUnverified(checks, nowMs);
    const record = metaOf.has(id) ? { meta: metaOf.get(id) } : { isDeregistered: true as const };
    return { service, checks, nodeChecks, health, since, ...record, ...(unverified !== undefined && { unverified }) };
  };

  const usedKeys = new Set<string>();
  // Removed containers come last, so that a replacement with the same name gets that name as its key.
  const ordered = report.containers.toSorted((a, b) => Number(a.state === 'removed') - Number(b.state === 'removed'));
  const ofContainers = ordered.map((container) => {
    const own: HostRow[] = [];
    const rowOf = (port: string): HostRow => containerRow(usedKeys, container, port, own.length === 0);
    for (const service of container.services) {
      const row = rowOf(portText(service.containerPort));
      own.push({ ...row, ...serviceFields(service, row.since) });
    }
    for (const skipped of container.skipped)
      if (!skipped.meant) own.push({ ...rowOf(skipped.port.replace(/\/tcp$/, '')), skipped });
    return own;
  });
  const known = new Set(ofContainers.flat().map(serviceIdOf));
  const others = services
    .filter(({ ID, Kind }) => !known.has(ID) && !Kind)
    .map(({ ID: id, Service: name, Address, Port: port, Tags }): readonly HostRow[] => {
      const service = {
        id,
        name,
        address: Address || node.Address,
        port,
        tags: Tags ?? [],
        containerPort: '',
        decisions: [],
      };
      return [{ key: `=${id}`, isFirst: true, port: portText(String(port)), warnings: [], ...serviceFields(service) }];
    });
  return [...ofContainers.filter(({ length }) => length > 0), ...others];
}

/** Returns the names under which a user may look for a container that has no service now. */
export function absentServicesOf(
  { report }: HostView,
  { id, requestedNames = [] }: ContainerExplanation,
): readonly string[] {
  return [...new Set([...(report.exits.find((exit) => exit.id === id)?.services ?? []), ...requestedNames])];
}

/** Adds a row for each container that has none, but fails or has a warning. It is for the lists that select a row. */
export function selectableRows(view: HostView): readonly HostRow[] {
  const { rows, containers, failing } = view;
  const withRow = new Set(rows.map(({ container }) => container?.id));
  const usedKeys = new Set(rows.map(({ key }) => key));
  const rowOf = (container: ContainerExplanation): HostRow => {
    withRow.add(container.id);
    return { ...containerRow(usedKeys, container), absentServices: absentServicesOf(view, container) };
  };
  const added = failing
    .filter(({ id }) => !withRow.has(id))
    .map((failure): HostRow => {
      const row = rowOf(containers.find(({ id }) => id === failure.id) ?? unlistedContainer(failure));
      const health = { state: 'critical', label: 'failing', line: capitalize(failure.label) } as const;
      return { ...row, failure, warnings: [], health, since: undefined };
    });
  const misconfigured = containers
    .filter(({ id, startedAt, warnings = [] }) => !withRow.has(id) && startedAt !== '' && warnings.length > 0)
    .map((container): HostRow => ({ ...rowOf(container), skipped: container.skipped[0] ?? notInCatalog }));
  return [...added, ...rows, ...misconfigured];
}

const exitCodeOf = ({ run, exitCode }: ContainerExplanation): number | undefined => run?.exitCode ?? exitCode;

/** Lists the containers that are not running, those with an exit code other than 0 first. */
export function describeStopped({ stopped }: HostView): string {
  const names = stopped.map((each) => (exitCodeOf(each) ? `${each.name} (exit code ${exitCodeOf(each)})` : each.name));
  return formatList(names);
}

/** Returns the containers that are intentionally not registered, except those that fail. */
export function ignoredContainers({ excluded, failing }: HostView): HostView['excluded'] {
  const names = new Set(failing.map(({ name }) => name));
  return excluded.filter(({ name }) => !names.has(name));
}

/** Builds the rows of any host from the catalog, and from the host's report if there is one. */
export function reportedHostView(node: NodeRecords, report: HostReport | undefined, options: ViewOptions): HostView {
  const inCatalog = new Set(node.Services?.map(({ ID }) => ID));
  // The checks of a service that is missing from the catalog are unknown, so it must not be shown as healthy.
  const containers = (report?.containers ?? []).map((container) => {
    const listed = container.services.filter(({ id }) => inCatalog.has(id));
    if (listed.length > 0 || container.services.length === 0) return { ...container, services: listed };
    return { ...container, services: [], skipped: [notInCatalog, ...container.skipped] };
  });
  return hostView(node, { exits: [], changes: [], ...report, containers }, options);
}

const notInCatalog: Skipped = {
  port: '',
  reason: 'its services are not in the catalog, or the token cannot read them',
  hint: '',
  set: [],
  meant: true,
};

/** Returns the state by which a row is sorted. A healthy row with a warning ranks like a check with a warning. */
export function severityOf({ health, warnings, unverified }: HostRow): State {
  const state = health.isUnused ? 'unchecked' : shownStateOf(health);
  return warnings.length > 0 || unverified !== undefined ? worstOf([state, 'warning']) : state;
}

/** Returns whether a row leaves the exit code of `ps` at 0. */
export const isPassingRow = ({ health, checks, nodeChecks }: HostRow): boolean =>
  health.isUnused ? passesChecks([...checks, ...nodeChecks]) : isHealthy(health.state);

/** Returns the first warning of a row and the number of further ones, or "" if it has none. */
export function summarizeWarnings({ warnings, unverified }: HostRow): string {
  const [first, ...others] = unverified === undefined ? warnings : [unverified, ...warnings];
  if (first === undefined) return '';
  return others.length === 0 ? first : `${first} (and ${others.length} more)`;
}

/** Lists the deployed containers that have no row, each with its state. */
export function describeDeployed({ deployed }: HostView): string {
  return formatFullList(deployed.map(({ name, state }) => `${name} (${state})`));
}
