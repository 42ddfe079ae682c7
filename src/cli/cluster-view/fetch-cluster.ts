/** Reads the catalog and the hosts' reports, either of the whole datacenter or of one name. */
import { type AgentClient, type ClientQuery, orMissing } from '../../api-client/index.ts';
import { parseGoJson } from '../../base/codec/index.ts';
import { messageOf } from '../../base/lib/index.ts';
import {
  baseNameOf,
  type CheckServiceNode,
  type HostReportsView,
  mayBelongTo,
  type NodeInfo,
  readServiceMeta,
  type ReceivedHostReport,
  reportAbout,
} from '../../base/model/index.ts';
import { checksByService, describeIncompleteReports, type Instance, withReportedChecks } from '../../views/index.ts';

/** The time limit for the reports, in ms. They need a leader, and the commands must stay useful without one. */
const reportsTimeoutMs = 15_000;
/** The maximum number of services that are read for one name. A container can have thousands. */
const servicesMax = 32;

/** A name such as `../x` would select another endpoint, and an agent refuses a path with an unprintable character. */
const unsafeInPath = /(?:^|\/)\.{0,2}(?:\/|$)|(?! )[\p{C}\p{Z}]/u;

const unsupportedGap = 'The agent or its servers do not support host reports, so only the catalog is shown.';

export type ClusterNode = Pick<NodeInfo, 'Node' | 'Address' | 'Services' | 'Checks'> & Partial<Pick<NodeInfo, 'Meta'>>;

export interface Cluster {
  readonly nodes: readonly ClusterNode[];
  readonly instances: readonly Instance[];
  readonly reports: readonly ReceivedHostReport[];
  /** Why reports are missing in general, as a sentence. It is "" if only single hosts may lack one. */
  readonly reportsGap: string;
}

export interface NamedCluster extends Cluster {
  /** The names of all services that the token may read. */
  readonly serviceNames: readonly string[];
  /** Whether ACLs have removed services from those names. */
  readonly isFiltered: boolean;
  /** Why a host may have the name although no report shows it, as a sentence, or "". */
  readonly uncertainty: string;
  /** The problems of all running agents, including those of hosts that have nothing of this name. */
  readonly problemsByNode: ReadonlyMap<string, ReceivedHostReport['problems']>;
}

interface Scope {
  /** Another datacenter. */
  readonly dc?: string | undefined;
  /** What the local agent shows of its own host. It replaces the leader's report of that host, which can be older. */
  readonly localReport?: ReceivedHostReport | undefined;
}

export async function fetchCluster(agent: AgentClient, { localReport }: Scope): Promise<Cluster> {
  const [{ nodes, instances }, { reports, reportsGap }] = await Promise.all([
    fetchNodes(agent, {}),
    fetchReports(agent, {}, localReport),
  ]);
  return { nodes, instances: withReportedChecks(instances, reports), reports, reportsGap };
}

async function fetchNodes(agent: AgentClient, query: ClientQuery): Promise<Pick<Cluster, 'nodes' | 'instances'>> {
  const dump = await agent.json<readonly NodeInfo[]>('GET', '/v1/internal/ui/nodes', { query });
  // The API writes an empty list as null.
  const nodes = dump.map((node) => ({ ...node, Services: node.Services ?? [], Checks: node.Checks ?? [] }));
  const instances = nodes.flatMap((Node) => {
    const checksOf = checksByService(Node.Checks);
    return Node.Services.map((Service) => ({
      Node,
      Service,
      Checks: [...checksOf(''), ...checksOf(Service.ID)],
    }));
  });
  return { nodes, instances };
}

/** Reads the instances of these services. Those whose names cannot be in a path are taken from the list of all nodes. */
async function fetchInstances(
  agent: AgentClient,
  services: readonly string[],
  query: ClientQuery,
): Promise<readonly Instance[]> {
  const names = [...new Set(services.map((it) => it.toLowerCase()))];
  const unusual = names.filter((name) => unsafeInPath.test(name));
  const reads = names
    .filter((name) => !unusual.includes(name))
    .map((name) => agent.json<readonly CheckServiceNode[]>('GET', `/v1/health/service/${name}`, { query }));
  const [all, ...found] = await Promise.all([unusual.length === 0 ? undefined : fetchNodes(agent, query), ...reads]);
  const others = all?.instances.filter(({ Service }) => unusual.includes(Service.Service.toLowerCase())) ?? [];
  return [...found.flat(), ...others];
}

/** Reads the instances of the service `name`, of its ports (`NAME-PORT`), and of the containers and short names that match it. */
export async function fetchName(agent: AgentClient, name: string, { dc, localReport }: Scope): Promise<NamedCluster> {
  const query = { dc, stale: true };
  const [catalog, { reports, reportsGap }] = await Promise.all([
    orMissing(agent.ok('GET', '/v1/catalog/services', { query })),
    fetchReports(agent, { name, dc }, dc === undefined ? localReport && reportAbout(localReport, name) : undefined),
  ]);
  const serviceNames = catalog === undefined ? [] : Object.keys(parseGoJson(catalog.body) as object);
  const reported = reports.flatMap(({ containers }) => containers.flatMap(({ services }) => services));
  const [reportedNames, reportedIds] = [new Set(reported.map((it) => it.name)), new Set(reported.map((it) => it.id))];
  const isNamed = (each: string): boolean => mayBelongTo(name, each);
  const wanted = [
    ...serviceNames.filter(isNamed),
    ...serviceNames.filter((it) => !isNamed(it) && reportedNames.has(it)),
    // Without reports, only the metadata of `PROJECT-NAME` tells that the name is its short name.
    ...serviceNames.filter((it) => (baseNameOf(it) ?? it).toLowerCase().endsWith(`-${name.toLowerCase()}`)),
  ].slice(0, servicesMax);
  const instances = withReportedChecks(await fetchInstances(agent, wanted, query), reports).filter(
    ({ Service }) =>
      isNamed(Service.Service) ||
      reportedIds.has(Service.ID) ||
      readServiceMeta(Service.Meta).shortName?.toLowerCase() === name.toLowerCase(),
  );
  const relevant = reports.filter(
    ({ node, containers, exits, deployed = [] }) =>
      containers.length + exits.length + deployed.length > 0 || instances.some(({ Node }) => Node.Node === node),
  );
  return {
    nodes: nodesOf(instances, relevant),
    instances,
    reports: relevant,
    reportsGap,
    uncertainty: describeIncompleteReports(reports) || (reportsGap === unsupportedGap ? '' : reportsGap),
    serviceNames,
    isFiltered: isFiltered(catalog),
    problemsByNode: new Map(reports.filter(({ status }) => status === 'alive').map((it) => [it.node, it.problems])),
  };
}

/** Returns the names of the services that the token may read, or undefined if the catalog cannot be read. */
export const listServiceNames = (agent: AgentClient): Promise<readonly string[] | undefined> =>
  agent.json<object>('GET', '/v1/catalog/services', { query: { stale: true } }).then(Object.keys, () => undefined);

const isFiltered = (response: Awaited<ReturnType<AgentClient['ok']>> | undefined): boolean =>
  response?.headers['x-consul-results-filtered-by-acls'] === 'true';

/** Returns the nodes that have one of the instances or one of the reports. */
function nodesOf(instances: readonly Instance[], reports: readonly ReceivedHostReport[]): ClusterNode[] {
  const byNode = Map.groupBy(instances, ({ Node }) => Node.Node);
  return [...new Set([...byNode.keys(), ...reports.map(({ node }) => node)])].sort().map((Node) => {
    const own = byNode.get(Node) ?? [];
    const checks = new Map(own.flatMap(({ Checks }) => Checks.map((check) => [check.CheckID, check] as const)));
    return {
      Node,
      Address: own[0]?.Node.Address ?? '',
      Services: own.map(({ Service }) => Service),
      Checks: [...checks.values()],
    };
  });
}

/** Reads the reports of the given nodes again, because only the report of a single node says where values come from. */
export async function withRegistrationDetails(
  agent: AgentClient,
  cluster: Cluster,
  name: string,
  nodes: readonly string[],
  localReport: ReceivedHostReport,
): Promise<Cluster> {
  const reports = cluster.reports.map(async (report) => {
    if (!nodes.includes(report.node)) return report;
    const own = report.node === localReport.node ? reportAbout(localReport, name) : undefined;
    return (await fetchReports(agent, { node: report.node, name }, own)).reports[0] ?? report;
  });
  return { ...cluster, reports: await Promise.all(reports) };
}

async function fetchReports(
  agent: AgentClient,
  query: Readonly<Record<string, string | undefined>>,
  localReport: ReceivedHostReport | undefined,
): Promise<Pick<Cluster, 'reports' | 'reportsGap'>> {
  const result = (hosts: Cluster['reports'], reportsGap: string) => ({
    reports: localReport === undefined ? hosts : withLocalReport(hosts, localReport),
    reportsGap,
  });
  try {
    const response = await orMissing(agent.ok('GET', '/v1/internal/ui/hosts', { query, timeoutMs: reportsTimeoutMs }));
    const view = response && (parseGoJson(response.body) as HostReportsView);
    if (view?.isSupported !== true) {
      return result([], unsupportedGap);
    }
    return result(
      view.hosts,
      isFiltered(response) ? 'The token lacks agent:read for some hosts, so their reports are hidden.' : '',
    );
  } catch (error) {
    return result([], `The host reports cannot be read, so only the catalog is shown: ${messageOf(error)}`);
  }
}

/** The stored report is kept only if it has all containers, and the agent cannot list them now. */
function withLocalReport(hosts: Cluster['reports'], localReport: ReceivedHostReport): Cluster['reports'] {
  const stored = hosts.find(({ node }) => node === localReport.node);
  if (stored === undefined) return [...hosts, localReport];
  const keepsStored =
    localReport.engineErrors.length > 0 && stored.engineErrors.length === 0 && stored.omittedContainers === 0;
  // The details of the checks do not depend on the engine.
  const { checks } = localReport;
  const report = keepsStored ? { ...stored, ...(checks?.length && { checks }) } : localReport;
  return hosts.map((each) => (each === stored ? report : each));
}
