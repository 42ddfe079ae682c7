/**
 * Builds the three lists of `top` with one interface: the host's rows, and the cluster's services and nodes. The
 * functions are pure.
 */
import type { HealthCheck, NodeSummary, ServiceSummary } from '../../model/index.ts';
import { type AskedAt, count, curlLine, digLine, gist, some, snippetOf, type State } from '../../views/index.ts';
import {
  type Coast,
  drawCoast,
  drawShore,
  explanation,
  type ExplanationOptions,
  type Host,
  type Line,
  type Look,
  matterOf,
  nameOf,
  say,
  type Section,
  toneOf,
} from '../host-view/index.ts';

/** The agent's summary of its datacenter. */
export interface Cluster {
  readonly services: readonly ServiceSummary[];
  readonly nodes: readonly NodeSummary[];
  /** The checks that are not passing, with critical ones first. */
  readonly trouble: readonly HealthCheck[];
}

export interface Entry {
  readonly key: string;
  /** The lowercase text that the filter searches. */
  readonly words: string;
  /** The service name for example queries, if the entry is a service. */
  readonly service: string | undefined;
  /** A configuration snippet for the first setting that applies to the entry. */
  readonly setting?: string | undefined;
  readonly explain: (options: ExplanationOptions) => readonly Section[];
}

export interface Listing {
  readonly title: string;
  readonly matter: (isWide: boolean) => Line;
  readonly entries: readonly Entry[];
  /** Draws the entries at these indexes. */
  readonly draw: (places: readonly number[], look: Look) => Coast;
}

export function hostListing(host: Host): Listing {
  const { view, isRegistering } = host;
  return {
    title: host.name,
    matter: (isWide) => matterOf(view, isRegistering, isWide),
    entries: view.lines.map((line) => {
      const { container, port, state, service, own, skipped } = line;
      const tags = service?.tags ?? own?.Tags ?? [];
      const status = state === 'none' ? 'not registered' : state;
      // This is the setting that would register the port, or else the one that changes the service name.
      const set = skipped?.set[0] ?? service?.decisions.find((decision) => decision.set.length > 0)?.set[0];
      return {
        key: line.key,
        words: [container?.name, container?.image, port, nameOf(line), status, ...tags].join(' ').toLowerCase(),
        service: skipped === undefined ? nameOf(line) : undefined,
        setting: set === undefined || container === undefined ? undefined : snippetOf(set, container),
        explain: (options) => explanation(line, options),
      };
    }),
    draw(places, look) {
      const lines = places.map((place, index) => {
        const line = view.lines[place]!;
        const before = view.lines[places[index - 1] ?? -1];
        // After filtering, the first remaining row of a container shows its name.
        return { ...line, isFirst: line.container === undefined || line.container !== before?.container };
      });
      // A filtered list omits the footer about excluded and stopped containers.
      const isWhole = places.length === view.lines.length;
      return drawCoast(isWhole ? view : { lines, meant: [], ended: 0 }, look);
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
const troubleFirst = <T extends Pick<ServiceSummary, 'Critical' | 'Warning'>>(items: readonly T[]): readonly T[] =>
  [...items].sort((a, b) => (ranks[stateOf(a)] ?? 2) - (ranks[stateOf(b)] ?? 2));

function matterOfAll(items: readonly Pick<ServiceSummary, 'Critical' | 'Warning'>[], one: string): Line {
  const of = (state: State): number => items.filter((item) => stateOf(item) === state).length;
  const states = (['critical', 'warning', 'passing'] as const).filter((state) => of(state) > 0);
  const parts = states.flatMap((state, index) => [
    say(`${index === 0 ? '' : ', '}${of(state)} `),
    say(state, toneOf(state)),
  ]);
  return [say(`${count(items.length, one)}${parts.length === 0 ? '' : ': '}`), ...parts];
}

/** Formats the output of each check, prefixed with its node or service. */
const saidBy = (checks: readonly HealthCheck[], who: (check: HealthCheck) => string): Line[] =>
  checks.map((check) => [say(`  ${who(check)}: `), say(gist(check).trimEnd(), 'dim')]);

export function servicesListing(datacenter: string, cluster: Cluster, askedAt: AskedAt): Listing {
  const services = troubleFirst(cluster.services);
  const troubleOf = ({ Name }: ServiceSummary) => cluster.trouble.filter(({ ServiceName }) => ServiceName === Name);
  const where = ({ Node }: HealthCheck): string => Node;
  return {
    title: datacenter,
    matter: () => matterOfAll(services, 'service'),
    entries: services.map((it) => ({
      key: it.Name,
      words: [it.Name, stateOf(it), ...it.Tags].join(' ').toLowerCase(),
      service: it.Name,
      explain: () => {
        const state = stateOf(it);
        const rest = healthOf(it).slice(state.length);
        const head: Line = [say(`${it.Name} is `), say(state, toneOf(state)), say(rest)];
        const facts = [
          [say(`  instances  ${it.Instances} on ${count(it.Nodes, 'node')}`)],
          [say(`  tags       ${it.Tags.join(',') || 'none'}`)],
        ];
        const ask = [digLine(it.Name, askedAt), curlLine(it.Name, askedAt)].filter((line) => line !== undefined);
        return [[head, ...saidBy(troubleOf(it), where)], facts, ask.map((line) => [say(line)])];
      },
    })),
    draw: (places, look) =>
      drawShore(
        places.map((place) => services[place]!),
        {
          land: [{ head: 'INSTANCES', text: (it) => `${it.Instances} on ${count(it.Nodes, 'node')}` }],
          sea: [
            { head: 'SERVICE', text: ({ Name }) => Name, isSoft: true },
            { head: 'HEALTH', text: healthOf, isHealth: true },
          ],
          tail: { head: 'TAGS', text: ({ Tags }) => Tags.join(',') },
          stateOf,
        },
        '',
        look,
      ),
  };
}

export function nodesListing(datacenter: string, cluster: Cluster): Listing {
  const nodes = troubleFirst(cluster.nodes);
  const troubleOf = (it: NodeSummary) => cluster.trouble.filter(({ Node }) => Node === it.Node);
  const what = ({ ServiceName, Name }: HealthCheck): string => ServiceName || Name;
  return {
    title: datacenter,
    matter: () => matterOfAll(nodes, 'node'),
    entries: nodes.map((it) => ({
      key: it.Node,
      words: [it.Node, it.Address, stateOf(it), ...it.Services].join(' ').toLowerCase(),
      service: undefined,
      explain: () => {
        const state = stateOf(it);
        const head: Line = [say(`${it.Node} is `), say(state, toneOf(state))];
        const facts = [
          [say(`  address   ${it.Address}`)],
          [say(`  services  ${some(it.Services, it.ServiceCount) || 'none'}`)],
        ];
        return [[head, ...saidBy(troubleOf(it), what)], facts, [[say(`On that host, portolan ps says why.`)]]];
      },
    })),
    draw: (places, look) =>
      drawShore(
        places.map((place) => nodes[place]!),
        {
          land: [{ head: 'NODE', text: ({ Node }) => Node, isSoft: true }],
          sea: [
            { head: 'ADDRESS', text: ({ Address }) => Address },
            { head: 'HEALTH', text: stateOf, isHealth: true },
          ],
          tail: { head: 'SERVICES', text: (it) => some(it.Services, it.ServiceCount) },
          stateOf,
        },
        '',
        look,
      ),
  };
}
