/**
 * Detects empty non-terminals, which are names that have subdomains but no records. They occur because nodes, tags and
 * prepared queries may contain dots. They must not get NXDOMAIN, because resolvers with QNAME minimization (RFC 9156)
 * would then never query their subdomains.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import type { Lookup } from '../parse-query-name.ts';
import { nameBytesMax } from '../wire/name.ts';
import type { Catalog } from './catalog.ts';

/**
 * How long the lists of node and prepared query names are cached, in ms. Nonexistent names are queried often, and a
 * client agent must fetch each list by RPC.
 */
const cacheTtlMs = 10_000;
/** Selects the nodes whose names contain a dot, so that a lookup of a missing node does not download all nodes. */
const dottedNodes = 'Node matches "[.]"';

interface CachedSuffixes {
  readonly untilMs: number;
  /** The domain suffixes of all names, such as `dom.example` and `example` for a node `n8.dom.example`. */
  readonly suffixes: ReadonlySet<string>;
}

export class EmptyNonTerminals {
  readonly #clock: Clock;
  readonly #catalog: Catalog;
  readonly #nodes = new Map<string, CachedSuffixes>();
  readonly #queries = new Map<string, CachedSuffixes>();

  constructor(clock: Clock, catalog: Catalog) {
    this.#clock = clock;
    this.#catalog = catalog;
  }

  /** Returns whether `node` is a domain suffix of another node's name. @throws CallError */
  async hasNodeSubdomains(datacenter: string, node: string): Promise<boolean> {
    const suffixes = await this.#allSuffixes(this.#nodes, datacenter, async () =>
      (await this.#catalog.nodes(datacenter, dottedNodes)).map(({ Node }) => Node),
    );
    return suffixes.has(node);
  }

  /** Like {@link hasNodeSubdomains}, for the prepared queries that the token can see. @throws CallError */
  async hasQuerySubdomains(datacenter: string, query: string): Promise<boolean> {
    const suffixes = await this.#allSuffixes(this.#queries, datacenter, async () =>
      (await this.#catalog.queries(datacenter)).map(({ Name }) => Name),
    );
    return suffixes.has(query);
  }

  async #allSuffixes(
    lists: Map<string, CachedSuffixes>,
    datacenter: string,
    names: () => Promise<readonly string[]>,
  ): Promise<ReadonlySet<string>> {
    const now = this.#clock.monotonicMs();
    let cached = lists.get(datacenter);
    if (cached === undefined || cached.untilMs <= now) {
      const all = await names();
      cached = {
        untilMs: now + cacheTtlMs,
        suffixes: new Set(all.flatMap((name) => suffixesOf(name))),
      };
      lists.set(datacenter, cached);
    }
    return cached.suffixes;
  }

  /**
   * Returns whether a service name has subdomains. There are two such cases. The name's tag can be the end of a longer
   * tag, as `2` is for the tag `v1.2`. Or the name can be an RFC 2782 protocol label, such as `_tcp`.
   * @throws CallError
   */
  async hasServiceSubdomains(datacenter: string, lookup: Extract<Lookup, { kind: 'service' }>): Promise<boolean> {
    if (lookup.tag === '') return lookup.service.startsWith('_');
    const { Nodes } = await this.#catalog.serviceInstances(datacenter, { ...lookup, tag: '' });
    return Nodes.some(({ Service }) => Service.Tags?.some((tag) => tag.toLowerCase().endsWith(`.${lookup.tag}`)));
  }
}

/** Returns the lower-case suffix after each dot. A name that is too long for DNS cannot be queried and has none. */
function suffixesOf(name: string): string[] {
  if (name.length > nameBytesMax) return [];
  const lower = name.toLowerCase();
  const suffixes: string[] = [];
  for (let dot = lower.indexOf('.'); dot >= 0; dot = lower.indexOf('.', dot + 1)) suffixes.push(lower.slice(dot + 1));
  return suffixes;
}
