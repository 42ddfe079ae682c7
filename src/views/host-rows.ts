/**
 * Builds the rows of the page that lists one host's services, from the agent's responses. There is one row for each
 * container port that is registered or unintentionally skipped, and one for each service without a container. Problems
 * come first, then the newest rows. The functions are pure.
 */
import {
  type ContainerExit,
  type DeployedContainer,
  type DetailedCheck,
  type HasSuccessor,
  type HealthCheck,
  type HostReport,
  type NodeInfo,
  type NodeService,
  type ReportedService,
  type ServiceChange,
  type Skipped,
  withOwnResult,
} from '../base/model/index.ts';
import type { ContainerExplanation } from '../host/registrator/index.ts';
import { describeUnverified, unverifiedSinceMs } from './check-caveats.ts';
import { withCheckDetails } from './check-details.ts';
import { type FailingContainer, failingContainers } from './failing-containers.ts';
import { hostFindings } from './findings/container-findings.ts';
import { capitalize, portText, formatFullList, formatList } from './format.ts';
import { groupBy } from './group-by.ts';
import { bySeverity, isHealthy, type State, stateName, worstOf } from './health-states.ts';
import { type DisplayedHealth, healthOf, passesChecks, shownStateOf, stateSinceMs } from './instance-health.ts';

export interface HostRow {
  /** Identifies the row in URLs, by container and port or by service ID. */
  readonly key: string;
  readonly container?: ContainerExplanation;
  /** Whether this is the first row of its container. */
  readonly isFirst: boolean;
  /** The port, such as `80`, or "" if there is none. */
  readonly port: string;
  readonly service?: ReportedService;
  /** The metadata of the container's service. */
  readonly meta?: Readonly<Record<string, string>> | undefined;
  /** Set if the agent lacks the container's service, because a check's timeout or an API client has removed it. */
  readonly isDeregistered?: true;
  /** The service, if it was registered through the API or a configuration file. */
  readonly own?: NodeService;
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
  /** The same as `health.state`. */
  readonly state: State;
  /** The wall-clock time of the last state change in ms, or undefined if it is unknown. */
  readonly since: number | undefined;
}

export interface HostView {
  readonly rows: readonly HostRow[];
  /** All containers, with or without a row. */
  readonly containers: readonly ContainerExplanation[];
  /** The containers that are intentionally not registered. */
  readonly excluded: readonly {
    readonly name: string;
    readonly reason: string;
    readonly hint: string;
    readonly warnings?: readonly string[];
  }[];
  /** The deployed containers that have no row, such as workers. */
  readonly deployed: readonly DeployedContainer[];
  readonly failing: readonly FailingContainer[];
  /** Whether a container has a finding, which can also be one about an earlier failure. */
  readonly hasFindings: boolean;
  /** The other containers that are not running. */
  readonly stopped: readonly ContainerExplanation[];
  /** The names of the services that each container had at its last exit, by its ID. */
  readonly formerServices: ReadonlyMap<string, readonly string[]>;
}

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
  state: 'none',
} as const;

/** What decides whether a container that has exited still counts as failing. */
export interface HostHistory {
  readonly exits: readonly ContainerExit[];
  readonly nowMs: number;
  /** It can know the replacements on other hosts. */
  readonly hasSuccessor?: HasSuccessor | undefined;
}

export function hostView(input: {
  readonly history: HostHistory;
  readonly containers: readonly ContainerExplanation[];
  readonly deployed?: readonly DeployedContainer[] | undefined;
  readonly services: readonly NodeService[];
  readonly checks: readonly HealthCheck[];
  readonly changes: readonly ServiceChange[];
  /** The node's address, which is shown for services without their own address. It is "" while it is unknown. */
  readonly nodeAddress?: string;
}): HostView {
  const { containers, services, changes, nodeAddress = '' } = input;
  const checksOf = checksByService(input.checks);
  const nodeChecks = checksOf('').filter(({ Status }) => Status !== 'passing');
  const changeOf = new Map(changes.map((change) => [change.serviceId, change]));
  const healthFields = (
    serviceId: string,
    startedMs?: number,
  ): Pick<HostRow, 'checks' | 'nodeChecks' | 'health' | 'state' | 'since' | 'unverified'> => {
    const checks = checksOf(serviceId);
    const health = healthOf([...checks, ...checksOf('')], serviceId);
    const since = stateSinceMs([...checks, ...checksOf('')], changeOf.get(serviceId), startedMs);
    const sinceMs = unverifiedSinceMs(checks);
    const unverified = sinceMs !== undefined && { unverified: describeUnverified(sinceMs, input.history.nowMs) };
    return { checks, nodeChecks, health, state: health.state, since, ...unverified };
  };
  const metaOf = new Map(services.map(({ ID, Meta }) => [ID, Meta ?? undefined]));
  const rows: HostRow[] = [];
  const excluded: HostView['excluded'][number][] = [];
  const stopped: ContainerExplanation[] = [];
  const deployedOf = new Map(input.deployed?.map((each) => [each.id, each]));
  const deployed: DeployedContainer[] = [];
  const known = new Set<string>();
  const usedKeys = new Set<string>();
  // Removed containers come last, so that a replacement with the same name gets that name as its key.
  const ordered = [...containers].sort((a, b) => Number(a.state === 'removed') - Number(b.state === 'removed'));
  const byContainer = ordered.map((container) => {
    const own: HostRow[] = [];
    const { warnings = [] } = container;
    const startedMs = Date.parse(container.startedAt) || undefined;
    for (const service of container.services) {
      known.add(service.id);
      const port = portText(service.containerPort);
      own.push({
        key: takeKey(usedKeys, container.name, port),
        container,
        isFirst: own.length === 0,
        port,
        service,
        meta: metaOf.get(service.id),
        ...(!metaOf.has(service.id) && { isDeregistered: true }),
        warnings: own.length === 0 ? warnings : [],
        ...healthFields(service.id, startedMs),
      });
    }
    const unregistered = container.skipped.filter((each) => !each.meant);
    for (const skipped of unregistered) {
      const port = skipped.port.replace(/\/tcp$/, '');
      own.push({
        key: takeKey(usedKeys, container.name, port),
        container,
        isFirst: own.length === 0,
        port,
        skipped,
        warnings: own.length === 0 ? warnings : [],
        ...notRegistered,
        since: startedMs,
      });
    }
    const worker = own.length === 0 ? deployedOf.get(container.id) : undefined;
    if (worker !== undefined) deployed.push(worker);
    if (own.length === 0 && (worker === undefined || warnings.length > 0)) {
      const { reason = '', hint = '' } = container.skipped[0] ?? {};
      if (container.startedAt === '') stopped.push(container);
      else excluded.push({ name: container.name, reason, hint, ...(warnings.length > 0 && { warnings }) });
    }
    return { own, startedMs: startedMs ?? 0 };
  });
  // A full report can have a worker only in `deployed`.
  const listed = new Set(containers.map(({ id }) => id));
  deployed.push(
    ...(input.deployed ?? []).filter(({ id, registeredAs }) => !listed.has(id) && registeredAs.length === 0),
  );
  const withoutContainer = services
    .filter(({ ID, Kind }) => !known.has(ID) && !Kind)
    .map((service): { own: HostRow[]; startedMs: number } => {
      const own = { ...service, Address: service.Address || nodeAddress };
      const fields = healthFields(own.ID);
      const port = portText(String(own.Port));
      return {
        own: [{ key: `=${own.ID}`, isFirst: true, port, own, warnings: [], ...fields }],
        startedMs: fields.since ?? 0,
      };
    });
  const groups = [...byContainer, ...withoutContainer].filter(({ own }) => own.length > 0);
  // Containers are sorted by the worst state among their rows, then newest first. The rows of a container stay
  // together.
  const sorted = groups
    .map((group) => ({ ...group, worst: worstOf(group.own.map(severityOf)) }))
    .sort((a, b) => bySeverity(a.worst, b.worst) || b.startedMs - a.startedMs);
  for (const { own } of sorted) rows.push(...own);
  const { exits, nowMs, hasSuccessor } = input.history;
  const report = { node: '', containers, exits, deployed: input.deployed ?? [] };
  const failing = failingContainers(report, { nowMs, hasSuccessor });
  const formerServices = new Map(exits.map(({ id, services: names }) => [id, names]));
  const hasFindings = hostFindings(report, nowMs, hasSuccessor).length > 0;
  stopped.sort((a, b) => Number(!exitCodeOf(a)) - Number(!exitCodeOf(b)));
  return { rows, containers, excluded, deployed, failing, hasFindings, stopped, formerServices };
}

/** Returns the names under which a user may look for a container that has no service now. */
export const absentServicesOf = (
  view: HostView,
  { id, requestedNames = [] }: ContainerExplanation,
): readonly string[] => [...new Set([...(view.formerServices.get(id) ?? []), ...requestedNames])];

/** Adds a row for each container that has none, but fails or has a warning. It is for the lists that select a row. */
export function selectableRows(view: HostView): readonly HostRow[] {
  const { rows, containers, failing } = view;
  const withRow = new Set(rows.map(({ container }) => container?.id));
  const usedKeys = new Set(rows.map(({ key }) => key));
  const added = failing
    .filter(({ id }) => !withRow.has(id))
    .map((failure): HostRow => {
      const { id, name, label } = failure;
      const unlisted = { id, name, image: '', state: 'unknown', startedAt: '', services: [], skipped: [], notes: [] };
      const container = containers.find((each) => each.id === id) ?? unlisted;
      return {
        key: takeKey(usedKeys, name, ''),
        container,
        isFirst: true,
        port: '',
        failure,
        absentServices: absentServicesOf(view, container),
        warnings: [],
        checks: [],
        nodeChecks: [],
        health: { state: 'critical', label: 'failing', line: capitalize(label) },
        state: 'critical',
        since: undefined,
      };
    });
  for (const { id } of failing) withRow.add(id);
  const misconfigured = containers
    .filter(({ id, startedAt, warnings = [] }) => !withRow.has(id) && startedAt !== '' && warnings.length > 0)
    .map((container): HostRow => ({
      key: takeKey(usedKeys, container.name, ''),
      container,
      isFirst: true,
      port: '',
      skipped: container.skipped[0] ?? notInCatalog,
      absentServices: absentServicesOf(view, container),
      warnings: container.warnings!,
      ...notRegistered,
      since: Date.parse(container.startedAt) || undefined,
    }));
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
export function reportedHostView(
  node: Pick<NodeInfo, 'Address' | 'Services' | 'Checks'>,
  report: HostReport | undefined,
  history: Omit<HostHistory, 'exits'>,
): HostView {
  const services = node.Services ?? [];
  const inCatalog = new Set(services.map(({ ID }) => ID));
  // The checks of a service that is missing from the catalog are unknown, so it must not be shown as healthy.
  const containers = (report?.containers ?? []).map((container) => {
    const listed = container.services.filter(({ id }) => inCatalog.has(id));
    if (listed.length > 0 || container.services.length === 0) return { ...container, services: listed };
    return { ...container, services: [], skipped: [notInCatalog, ...container.skipped] };
  });
  return hostView({
    history: { ...history, exits: report?.exits ?? [] },
    containers,
    deployed: report?.deployed,
    services,
    checks: withCheckDetails(node.Checks ?? [], report?.checks),
    changes: report?.changes ?? [],
    nodeAddress: node.Address,
  });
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
export const isPassingRow = ({ state, health, checks, nodeChecks }: HostRow): boolean =>
  health.isUnused ? passesChecks([...checks, ...nodeChecks]) : isHealthy(state);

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
