/**
 * Builds the three lists that `top` shows: this host's rows, the cluster's services and the cluster's nodes. All three
 * have the same interface. The functions are pure.
 */
import type { HealthCheck, NodeSummary, ServiceSummary } from '../../model/index.ts';
import {
  type QueryTarget,
  count,
  curlCommand,
  digCommand,
  summarizeOutput,
  formatList,
  snippetOf,
  type State,
} from '../../views/index.ts';
import {
  type SplitTable,
  drawHostTable,
  drawSplitTable,
  rowDetails,
  type RowDetailsOptions,
  type Host,
  type Line,
  type RenderOptions,
  healthSummary,
  nameOf,
  styled,
  type Section,
  styleOf,
} from '../host-view/index.ts';

/** The agent's summary of its datacenter. */
export interface Cluster {
  readonly services: readonly ServiceSummary[];
  readonly nodes: readonly NodeSummary[];
  /** The checks that are not passing, with critical ones first. */
  readonly failingChecks: readonly HealthCheck[];
}

interface Entry {
  readonly key: string;
  /** The lowercase text that the filter searches. */
  readonly words: string;
  /** The service name for example queries, if the entry is a service. */
  readonly service: string | undefined;
  /** The configuration snippet that the `e` key copies for this entry. */
  readonly setting?: string | undefined;
  readonly explain: (options: RowDetailsOptions) => readonly Section[];
}

export interface Listing {
  readonly title: string;
  readonly summary: (isWide: boolean) => Line;
  readonly entries: readonly Entry[];
  /** Draws the entries at these indexes. */
  readonly draw: (indexes: readonly number[], renderOptions: RenderOptions) => SplitTable;
}

export function hostListing(host: Host): Listing {
  const { view, isRegistratorEnabled } = host;
  return {
    title: host.name,
    summary: (isWide) => healthSummary(view, isRegistratorEnabled, isWide),
    entries: view.rows.map((line) => {
      const { container, port, state, service, own: agentService, skipped } = line;
      const tags = service?.tags ?? agentService?.Tags ?? [];
      const status = state === 'none' ? 'not registered' : state;
      const marks = line.warnings.length > 0 ? ['warning', 'misconfigured'] : [];
      // Pressing `e` copies a setting. For a skipped port, it is the setting that would register the port. For a
      // registered service, it is the first setting that can change one of the service's values.
      const set = skipped?.set[0] ?? service?.decisions.find((decision) => decision.set.length > 0)?.set[0];
      return {
        key: line.key,
        words: [container?.name, container?.image, port, nameOf(line), status, ...tags, ...marks]
          .join(' ')
          .toLowerCase(),
        service: skipped === undefined ? nameOf(line) : undefined,
        setting: set === undefined || container === undefined ? undefined : snippetOf(set, container),
        explain: (options) => rowDetails(line, options),
      };
    }),
    draw(indexes, renderOptions) {
      const lines = indexes.map((entryIndex, index) => {
        const line = view.rows[entryIndex]!;
        const before = view.rows[indexes[index - 1] ?? -1];
        // `isFirst` is computed again, so that a container's name still appears if the filter has removed its first
        // row.
        return { ...line, isFirst: line.container === undefined || line.container !== before?.container };
      });
      // A filtered list omits the footer about excluded and stopped containers.
      const isUnfiltered = indexes.length === view.rows.length;
      return drawHostTable(isUnfiltered ? view : { rows: lines, excluded: [], stoppedCount: 0 }, renderOptions);
    },
  };
}

const stateOf = ({ Critical, Warning }: Pick<ServiceSummary, 'Critical' | 'Warning'>): State =>
  Critical > 0 ? 'critical' : Warning > 0 ? 'warning' : 'passing';

/** Formats a service's health as `critical 1 of 3`. */
const healthOf = (it: ServiceSummary): string => {
  const state = stateOf(it);
  return state === 'passing' || it.Instances === 1 ? state : `${state} ${it.Critical || it.Warning} of ${it.Instances}`;
};

const ranks = { critical: 0, warning: 1 } as Readonly<Partial<Record<State, number>>>;
const worstFirst = <T extends Pick<ServiceSummary, 'Critical' | 'Warning'>>(items: readonly T[]): readonly T[] =>
  [...items].sort((a, b) => (ranks[stateOf(a)] ?? 2) - (ranks[stateOf(b)] ?? 2));

function summarizeStates(items: readonly Pick<ServiceSummary, 'Critical' | 'Warning'>[], one: string): Line {
  const of = (state: State): number => items.filter((item) => stateOf(item) === state).length;
  const states = (['critical', 'warning', 'passing'] as const).filter((state) => of(state) > 0);
  const parts = states.flatMap((state, index) => [
    styled(`${index === 0 ? '' : ', '}${of(state)} `),
    styled(state, styleOf(state)),
  ]);
  return [styled(`${count(items.length, one)}${parts.length === 0 ? '' : ': '}`), ...parts];
}

/** Formats the output of each check, prefixed with its node or service. */
const checkOutputLines = (checks: readonly HealthCheck[], labelOf: (check: HealthCheck) => string): Line[] =>
  checks.map((check) => [styled(`  ${labelOf(check)}: `), styled(summarizeOutput(check).trimEnd(), 'dim')]);

export function servicesListing(datacenter: string, cluster: Cluster, queryTarget: QueryTarget): Listing {
  const services = worstFirst(cluster.services);
  const failingChecksOf = ({ Name }: ServiceSummary) =>
    cluster.failingChecks.filter(({ ServiceName }) => ServiceName === Name);
  const where = ({ Node }: HealthCheck): string => Node;
  return {
    title: datacenter,
    summary: () => summarizeStates(services, 'service'),
    entries: services.map((it) => ({
      key: it.Name,
      words: [it.Name, stateOf(it), ...it.Tags].join(' ').toLowerCase(),
      service: it.Name,
      explain: () => {
        const state = stateOf(it);
        const rest = healthOf(it).slice(state.length);
        const head: Line = [styled(`${it.Name} is `), styled(state, styleOf(state)), styled(rest)];
        const details = [
          [styled(`  instances  ${it.Instances} on ${count(it.Nodes, 'node')}`)],
          [styled(`  tags       ${it.Tags.join(',') || 'none'}`)],
        ];
        const exampleQueries = [digCommand(it.Name, queryTarget), curlCommand(it.Name, queryTarget)].filter(
          (line) => line !== undefined,
        );
        return [
          [head, ...checkOutputLines(failingChecksOf(it), where)],
          details,
          exampleQueries.map((line) => [styled(line)]),
        ];
      },
    })),
    draw: (indexes, renderOptions) =>
      drawSplitTable(
        indexes.map((entryIndex) => services[entryIndex]!),
        {
          left: [{ head: 'INSTANCES', text: (it) => `${it.Instances} on ${count(it.Nodes, 'node')}` }],
          right: [
            { head: 'SERVICE', text: ({ Name }) => Name, canShrink: true },
            { head: 'HEALTH', text: healthOf, isHealth: true },
          ],
          tail: { head: 'TAGS', text: ({ Tags }) => Tags.join(',') },
          stateOf,
        },
        '',
        renderOptions,
      ),
  };
}

export function nodesListing(datacenter: string, cluster: Cluster): Listing {
  const nodes = worstFirst(cluster.nodes);
  const failingChecksOf = (it: NodeSummary) => cluster.failingChecks.filter(({ Node }) => Node === it.Node);
  const what = ({ ServiceName, Name }: HealthCheck): string => ServiceName || Name;
  return {
    title: datacenter,
    summary: () => summarizeStates(nodes, 'node'),
    entries: nodes.map((it) => ({
      key: it.Node,
      words: [it.Node, it.Address, stateOf(it), ...it.Services].join(' ').toLowerCase(),
      service: undefined,
      explain: () => {
        const state = stateOf(it);
        const head: Line = [styled(`${it.Node} is `), styled(state, styleOf(state))];
        const details = [
          [styled(`  address   ${it.Address}`)],
          [styled(`  services  ${formatList(it.Services, it.ServiceCount) || 'none'}`)],
        ];
        return [
          [head, ...checkOutputLines(failingChecksOf(it), what)],
          details,
          [[styled('Run "portolan ps" on that host for details.')]],
        ];
      },
    })),
    draw: (indexes, renderOptions) =>
      drawSplitTable(
        indexes.map((entryIndex) => nodes[entryIndex]!),
        {
          left: [{ head: 'NODE', text: ({ Node }) => Node, canShrink: true }],
          right: [
            { head: 'ADDRESS', text: ({ Address }) => Address },
            { head: 'HEALTH', text: stateOf, isHealth: true },
          ],
          tail: { head: 'SERVICES', text: (it) => formatList(it.Services, it.ServiceCount) },
          stateOf,
        },
        '',
        renderOptions,
      ),
  };
}
