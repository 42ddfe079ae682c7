/** Renders the output of `ps` for several hosts. The functions are pure. */
import { belongsToEcsTask, type ReceivedHostReport, successorsIn } from '../../base/model/index.ts';
import {
  absenceFindings,
  count,
  criticalFirst,
  datacenterFindings,
  describeReportAge,
  exitFindings,
  type Finding,
  hostFindings,
  type HostView,
  isAgentCheck,
  isNodeDown,
  isPassingRow,
  isRevoked,
  reportedHostView,
} from '../../views/index.ts';
import {
  deployedParagraph,
  drawHostTable,
  findingParagraphs,
  healthSummary,
  type Host,
  joinSections,
  type Line,
  problemParagraphs,
  type RenderOptions,
  rowDetails,
  styled,
  toJsonRow,
  warningsOfIgnored,
} from '../host-view/index.ts';
import type { Cluster, ClusterNode, NamedCluster } from './fetch-cluster.ts';

/** The maximum width of wrapped text, in cells. */
const textWidthMax = 100;

interface ClusterHost {
  readonly node: ClusterNode;
  readonly report: ReceivedHostReport | undefined;
  readonly view: HostView;
  readonly isDown: boolean;
}

/** @param nowMs It affects only the failing containers of each view. */
function hostsOf({ nodes, reports }: Cluster, nowMs = 0): readonly ClusterHost[] {
  const history = { nowMs, hasSuccessor: successorsIn(reports) };
  const reportOf = new Map(reports.map((report) => [report.node, report]));
  return nodes.map((node) => {
    const report = isRevoked(node) ? undefined : reportOf.get(node.Node);
    const isDown = !isRevoked(node) && (isNodeDown(node.Checks) || (report?.status ?? 'alive') !== 'alive');
    return { node, report, view: reportedHostView(node, report, history), isDown };
  });
}

const hasInstance = ({ rows, deployed }: HostView): boolean =>
  rows.length > 0 || deployed.some(({ fault, state }) => fault === undefined && state !== 'completed');

/**
 * Returns whether every host is up, every row is healthy, and no service lacks an instance because of a failure.
 * @param needsInstance Whether a result fails unless it has a row or a worker without a fault, as it does for a name.
 */
export function isClusterPassing(cluster: Cluster, nowMs: number, needsInstance: boolean): boolean {
  const hosts = hostsOf(cluster);
  return (
    (!needsInstance || hosts.some(({ view }) => hasInstance(view))) &&
    hosts.every(({ view, isDown }) => !isDown && view.rows.every(isPassingRow)) &&
    datacenterFindings(cluster.instances, cluster.reports, nowMs).every(({ severity }) => severity === 'warning')
  );
}

export function clusterJson(cluster: Cluster): readonly { readonly rows: readonly object[] }[] {
  return hostsOf(cluster).map(({ node, report, view, isDown }) => ({
    node: node.Node,
    address: node.Address,
    state: isRevoked(node) ? 'revoked' : isDown ? 'down' : report === undefined ? 'unknown' : 'up',
    reportAgeMs: report?.ageMs ?? null,
    rows: view.rows.map((row) => ({ node: node.Node, ...toJsonRow(row) })),
    ...(report?.omittedContainers && { omittedContainers: report.omittedContainers }),
    exits: report?.exits ?? null,
    ...(report?.deployed?.length && { deployed: report.deployed }),
    problems: report?.problems ?? null,
  }));
}

function sourceOf({ node, report }: ClusterHost): string {
  if (report !== undefined) return describeReportAge(report);
  return node.Checks.some(isAgentCheck) ? 'no report, so its containers are unknown' : 'no agent';
}

function heading(host: ClusterHost): Line {
  const { node, report, view, isDown } = host;
  const engineErrors = report?.engineErrors ?? [];
  const summary = healthSummary({ view, isWithoutEngine: engineErrors.length === 0, engineErrors }, false);
  return [
    styled(node.Node, 'strong'),
    styled(': '),
    ...(isRevoked(node) ? [styled('revoked', 'warning')] : isDown ? [styled('down', 'critical')] : summary),
    styled(` (${sourceOf(host)})`, 'dim'),
  ];
}

function gapLines({ reportsGap, uncertainty = '' }: Cluster & Partial<NamedCluster>): Line[] {
  return [...new Set([reportsGap, uncertainty])].filter((text) => text !== '').map((text) => [styled(text, 'warning')]);
}

/** Renders each host with its problems, its failed containers and its table. */
export function clusterPage(cluster: Cluster, options: RenderOptions): readonly Line[] {
  const width = Math.min(options.width, textWidthMax);
  const hasSuccessor = successorsIn(cluster.reports);
  const sections = hostsOf(cluster, options.nowMs).map((host): Line[] => {
    const { report, view, isDown } = host;
    const current = isDown ? undefined : report;
    const { head, rows } = drawHostTable(view, options);
    const omitted = report?.omittedContainers ?? 0;
    const findings = current === undefined ? [] : criticalFirst(hostFindings(current, options.nowMs, hasSuccessor));
    const paragraphs = (isHistory?: true): readonly Line[] =>
      findingParagraphs(
        findings.filter((it) => it.isHistory === isHistory),
        width,
      );
    return [
      heading(host),
      ...problemParagraphs(current?.problems ?? [], width).slice(0, -1),
      ...paragraphs(),
      ...(rows.length === 0 ? [] : [head, ...rows.map(({ line }) => line)]),
      ...(isDown ? [] : [...deployedParagraph(view, width), ...warningsOfIgnored(view, width)]),
      ...paragraphs(true),
      ...(omitted > 0 ? [[styled(`The report omits ${count(omitted, 'container')}.`, 'dim')]] : []),
    ];
  });
  return joinSections(
    [gapLines(cluster), ...sections].filter(({ length }) => length > 0),
    true,
  );
}

/** Renders the details of a name on the given nodes, and names the command for the remaining ones. */
export function namePage(
  cluster: Cluster,
  { name, nodes }: { readonly name: string; readonly nodes: readonly string[] },
  { queryTarget, virtualAddresses }: Host,
  { width: terminalWidth, nowMs }: RenderOptions,
): readonly Line[] {
  const width = Math.min(terminalWidth, textWidthMax);
  const sections = hostsOf(cluster)
    .filter(({ node }) => nodes.includes(node.Node))
    .flatMap((host): (readonly Line[])[] => {
      const { node, report, view } = host;
      const details = view.rows.map((row): Line[] => [
        ...(row.container ? [[styled(`Container ${row.container.name}, image ${row.container.image}`)]] : []),
        ...joinSections(rowDetails(row, { events: [], queryTarget, virtualAddresses, nowMs, width }), true),
      ]);
      const title: Line = [styled(`On ${node.Node}`, 'strong'), styled(` (${sourceOf(host)})`, 'dim')];
      const [first = [], ...others] = details;
      const findings = report ? withoutRow(name, cluster, report, view, nowMs) : [];
      const workers = host.isDown ? [] : deployedParagraph(view, width);
      // The command that prints this page would be no help.
      const paragraphs = findingParagraphs(findings, width, { topics: ['registration'] });
      return [[title, ...paragraphs, ...workers, ...first], ...others];
    });
  const more = cluster.nodes.length - nodes.length;
  const rest = more > 0 ? [[[styled(`Add -cluster to list ${count(more, 'more host')}.`)]]] : [];
  return joinSections(
    [gapLines(cluster), ...sections, ...rest].filter(({ length }) => length > 0),
    true,
  );
}

/** Explains the containers that have no row, because they have exited or are ignored. */
function withoutRow(
  name: string,
  { instances, reports }: Cluster,
  report: ReceivedHostReport,
  { rows, deployed }: HostView,
  nowMs: number,
): readonly Finding[] {
  const shown = new Set(rows.map(({ container }) => container?.name));
  // A worker has its own paragraph, and needs no port.
  if (report.status === 'alive') for (const worker of deployed) shown.add(worker.name);
  const failed = exitFindings(report, nowMs, successorsIn(reports)).filter((it) => !it.isOutsideSelector);
  // Each deployment in ECS leaves stopped containers, which matter only if the name has no instance.
  const isOfEarlierTask = ({ code, container = '' }: Finding): boolean =>
    instances.length > 0 && code === 'container_stopped' && belongsToEcsTask({ name: container });
  const others = absenceFindings(name, [report], failed, nowMs).filter(
    (it) => !shown.has(it.container) && !isOfEarlierTask(it),
  );
  return [...failed, ...others];
}
