/** Examines all hosts of the datacenter, for `doctor -cluster`. */
import type { AgentClient } from '../../api-client/index.ts';
import { problemKindOf } from '../../base/interfaces/index.ts';
import { messageOf } from '../../base/lib/index.ts';
import { memberStatus, type ReceivedHostReport } from '../../base/model/index.ts';
import {
  count,
  criticalFirst,
  datacenterFindings,
  describeReportAge,
  type DisplayedProblem,
  failingContainersIn,
  type Finding,
  formatList,
  isAgentCheck,
  isNodeDown,
  isRevoked,
  problemFinding,
  revokedHostFinding,
} from '../../views/index.ts';
import { type AgentFindings, examineAgent, fixForReadError } from '../shared/cluster/agent-problems.ts';
import { type Cluster, type ClusterNode, fetchCluster } from '../cluster-view/index.ts';
import { fetchHost, ownReport } from '../host-view/index.ts';
import { collectEvidence, type EvidenceScope } from './containers/add-evidence.ts';
import { clusterVerdict } from './cluster-verdict.ts';
import type { Diagnosis } from './diagnosis.ts';
import { explainDownNodes } from './down-nodes.ts';
import type { ProbeSystem } from './probe/system.ts';

/** Stands for the agent's node if the token cannot read its name. The command may run on another machine. */
const unknownNode = 'this host';

export async function diagnoseCluster(
  agent: AgentClient,
  system: ProbeSystem,
  options: Pick<EvidenceScope, 'openEngine' | 'showsLogs'>,
): Promise<Diagnosis> {
  const [local, host] = await Promise.all([examineAgent(agent), fetchHost(agent).catch(() => undefined)]);
  const localReport = host && ownReport(host);
  const read = await fetchCluster(agent, { localReport }).catch((error: unknown) => messageOf(error));
  const cluster: Cluster = typeof read === 'string' ? { nodes: [], instances: [], reports: [], reportsGap: '' } : read;
  const readError = local.error?.message ?? (typeof read === 'string' ? read : undefined);

  // Autopilot removes a failed server from the catalog, so the members are consulted too.
  const inCatalog = new Set(cluster.nodes.map(({ Node }) => Node));
  const removed = local.members
    .filter(({ Name, Status }) => Status === memberStatus.failed && !inCatalog.has(Name))
    .map(({ Name, Addr }): ClusterNode => ({ Node: Name, Address: Addr, Services: [], Checks: [] }));
  const down = [...cluster.nodes.filter((node) => isNodeDown(node.Checks) && !isRevoked(node)), ...removed];
  const reportOf = new Map(cluster.reports.map((report) => [report.node, report]));
  const hosts = [...cluster.nodes.filter(({ Checks }) => Checks.some(isAgentCheck)), ...removed].map((node) => {
    if (isRevoked(node)) return { node: node.Node, report: undefined, state: 'revoked' };
    const report = reportOf.get(node.Node);
    return { node: node.Node, report, state: down.includes(node) ? 'down' : report ? 'up' : 'unknown' };
  });

  // An agent that others cannot reach alternates between failed and alive, and its own report has the cause.
  const unexplained = down.filter(({ Node }) => !reportOf.get(Node)?.problems.some(isUnreachable));
  const findings = criticalFirst([
    ...(await explainDownNodes(system, unexplained, local.members)),
    ...cluster.nodes.filter(isRevoked).map(({ Node }) => revokedHostFinding(Node)),
    ...datacenterFindings(cluster.instances, cluster.reports, Date.now()),
    ...problemFindings(cluster.reports, { node: host?.name ?? unknownNode, problems: local.problems }),
    ...(readError === undefined ? [] : [readErrorFinding(readError, local)]),
    ...unknownFindings(
      hosts.filter(({ state }) => state === 'unknown').map(({ node }) => node),
      cluster,
    ),
  ]);
  const evidence = await collectEvidence(findings, { ...options, host, reports: cluster.reports, nowMs: Date.now() });
  const failing = failingContainersIn(cluster.reports, Date.now());
  const describeFailing = (node: string): string => {
    const { length } = failing.filter((each) => each.node === node);
    return length === 0 ? '' : `${count(length, 'container')} failing, `;
  };
  return {
    verdict: clusterVerdict(findings, failing, hosts.length),
    hasFailed: findings.some(({ severity }) => severity === 'critical'),
    findings: findings.map((finding) => ({ ...finding, ...evidence.get(finding)! })),
    sections: {
      Hosts: hosts.map(({ node, state, report }) => [node, state, describeFailing(node) + describeReport(report)]),
    },
    details: { hosts: hosts.map(({ node, state, report }) => ({ node, state, reportAgeMs: report?.ageMs ?? null })) },
  };
}

function describeReport(report: ReceivedHostReport | undefined): string {
  if (report === undefined) return 'no report';
  const running = report.containers.filter(({ startedAt }) => startedAt !== '').length;
  const omitted = report.omittedContainers > 0 ? ` and ${report.omittedContainers} omitted` : '';
  const containers = report.engineErrors.length > 0 ? 'containers unknown' : count(running, 'running container');
  return `${containers}${omitted}, ${describeReportAge(report)}`;
}

const isUnreachable = ({ code }: DisplayedProblem): boolean => code === 'address_unreachable';

/** Lists a problem once, even if many agents have it. As for a single host, all but advisory ones fail the command. */
function problemFindings(
  reports: readonly ReceivedHostReport[],
  local: { readonly node: string; readonly problems: readonly DisplayedProblem[] },
): Finding[] {
  const others = reports
    .filter(({ node, status }) => status !== 'left' && node !== local.node)
    .map((report) =>
      report.status === 'alive' ? report : { ...report, problems: report.problems.filter(isUnreachable) },
    );
  const all = [local, ...others].flatMap(({ node, problems }) => problems.map((problem) => ({ node, problem })));
  return [...Map.groupBy(all, ({ problem }) => JSON.stringify([problem.code, problem.subject])).values()].map(
    (group) => {
      const { node, problem } = group[0]!;
      const where = formatList(group.map((each) => (each.node === unknownNode ? "the agent's host" : each.node)));
      const finding = problemFinding(problem, node);
      const severity = problemKindOf(problem.code)?.isAdvisory ? 'warning' : 'critical';
      return { ...finding, severity, cause: `On ${where}: ${finding.cause}` };
    },
  );
}

function readErrorFinding(message: string, local: AgentFindings): Finding {
  return {
    code: 'cluster_unreadable',
    severity: 'critical',
    node: '',
    services: [],
    cause: `The cluster cannot be examined completely: ${message}`,
    remedy: local.error === undefined ? 'Run "portolan doctor" on a server.' : fixForReadError(local),
  };
}

function unknownFindings(nodes: readonly string[], { reportsGap }: Cluster): Finding[] {
  if (nodes.length === 0) return [];
  const why = reportsGap || 'An agent sends no report if it is Consul, or has only just started.';
  return [
    {
      code: 'host_unknown',
      severity: 'warning',
      node: nodes[0]!,
      services: [],
      cause: `The containers and problems of ${formatList(nodes)} are unknown. ${why}`,
      remedy: 'Run "portolan doctor" and "portolan ps" there.',
    },
  ];
}
