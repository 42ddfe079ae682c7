/**
 * Compiles a discovery chain: the route of a request to a service, as defined by the config entries of all services
 * involved. A chain has at most one router, then splitters, then resolvers with their targets. Compilation rejects
 * mismatched protocols, unknown subsets and cycles.
 */
import {
  CallError,
  type CompiledDiscoveryChain,
  type ConfigEntryKind,
  type ConfigEntryOf,
  defaultNamespace,
  type DiscoveryGraphNode,
  type DiscoveryRoute,
  type DiscoverySplit,
  type DiscoveryTarget,
  type MeshGatewayConfig,
  normalizeSplitWeight,
  proxyDefaultsName,
  type ServiceResolver,
  type ServiceRoute,
} from '../../base/model/index.ts';

/** Looks up a config entry, and returns undefined if it does not exist. */
export type FindEntry = <K extends ConfigEntryKind>(kind: K, name: string) => ConfigEntryOf<K> | undefined;

export interface ChainRequest {
  readonly service: string;
  /** The default datacenter of targets. */
  readonly datacenter: string;
  /** The datacenter where the chain is used. Mesh gateways apply only to targets in other datacenters. */
  readonly useInDatacenter: string;
  readonly trustDomain: string;
  readonly overrideProtocol?: string;
  readonly overrideMeshGateway?: MeshGatewayConfig;
  /** Overrides the connect timeout, in ns. */
  readonly overrideConnectTimeout?: number;
  /** Whether {@link targetReferencesMax} applies. */
  readonly limitsTargets?: boolean;
}

/** The connect timeout of a resolver that sets none, in ns. */
const connectTimeoutDefaultNs = 5e9;
/** The protocols that carry individual requests, unlike `tcp`. Only these can be used with routers and splitters. */
const httpLike: readonly string[] = ['http', 'http2', 'grpc'];
/**
 * The maximum nesting depth of splitters. Together with `flattenedSplitsMax`, it rejects an oversized chain before the
 * stack or the heap runs out. Every server compiles chains while it applies a Raft command, so all servers must reject
 * the same chains.
 */
const splitterDepthMax = 256;
/** The maximum number of splits that flattening may create. The number can double with each level of splitters. */
const flattenedSplitsMax = 250_000;
/**
 * The maximum number of references to targets and nested splitters in a chain. Each subset repeats a wildcard failover,
 * so two entries can describe millions of targets. The limit does not apply to committed Raft entries, which older
 * versions accepted.
 */
const targetReferencesMax = 10_000;
/**
 * The maximum numbers of references and flattened splits in all chains that one write affects. Applying the write
 * compiles all of these chains without yielding. The limits do not apply to committed Raft entries either.
 */
const writeReferencesMax = 25_000;
const writeSplitsMax = 500_000;

type Mutable<T> = { -readonly [K in keyof T]: T[K] };
type Target = Mutable<DiscoveryTarget>;
interface Customized {
  protocol: boolean;
  meshGateway: boolean;
  connectTimeout: boolean;
}

/**
 * The result of a compilation. `chain` has no `CustomizationHash` yet. `customized` records which settings the
 * request's overrides changed.
 */
export interface CompiledChain {
  readonly chain: Omit<CompiledDiscoveryChain, 'CustomizationHash'>;
  readonly customized: Readonly<Customized>;
}

/** @throws CallError if the config entries are inconsistent. */
export function compileDiscoveryChain(find: FindEntry, request: ChainRequest): CompiledChain {
  return new Compiler(find, request).compile();
}

/** Throws the same errors as {@link compileDiscoveryChain}, but does not build the result, which costs the most. */
export function validateDiscoveryChain(find: FindEntry, request: ChainRequest): void {
  new Compiler(find, request).validate();
}

/**
 * Checks the size of the chains that one write affects. Other problems of the chains are ignored.
 * @throws CallError if a chain has too many targets, or if the chains are too large in total.
 */
export function requireChainSizesWithinLimit(find: FindEntry, requests: readonly ChainRequest[]): void {
  let references = 0;
  let splits = 0;
  for (const request of requests) {
    const size = new Compiler(find, { ...request, limitsTargets: true }).measure();
    references += size.references;
    splits += size.splits;
    if (references <= writeReferencesMax && splits <= writeSplitsMax) continue;
    const limit = splits > writeSplitsMax ? `${writeSplitsMax} splits` : `${writeReferencesMax} targets`;
    throw new CallError(
      `the ${requests.length} discovery chains that use this config entry have more than ${limit} in total; ` +
        'remove routes, splits or failover targets from them first',
    );
  }
}

class Compiler {
  readonly #find: FindEntry;
  readonly #request: ChainRequest;
  readonly #nodes = new Map<string, Mutable<DiscoveryGraphNode>>();
  readonly #targets = new Map<string, Target>();
  readonly #retained = new Set<string>();
  readonly #customized: Customized = { protocol: false, meshGateway: false, connectTimeout: false };
  #protocol = '';
  #advanced = false;
  #targetReferences = 0;
  #flattenedSplits = 0;

  constructor(find: FindEntry, request: ChainRequest) {
    this.#find = find;
    this.#request = request;
  }

  /** Builds and checks the graph, and returns its start node. */
  validate(): string {
    const { service } = this.#request;
    const startNode = this.#assemble();
    this.#rejectCycles(startNode);
    this.#flattenSplitters();
    if (this.#advanced && !httpLike.includes(this.#protocol)) {
      throw new CallError(
        `discovery chain "${service}" uses a protocol "${this.#protocol}" ` +
          'that does not permit advanced routing or splitting behavior',
      );
    }
    return startNode;
  }

  compile(): CompiledChain {
    const { service, datacenter, overrideProtocol } = this.#request;
    const startNode = this.validate();
    this.#removeUnused(startNode);
    if (overrideProtocol && overrideProtocol !== this.#protocol) {
      this.#protocol = overrideProtocol;
      this.#customized.protocol = true;
    }
    const targets = [...this.#targets].filter(([id]) => this.#retained.has(id));
    return {
      chain: {
        ServiceName: service,
        Namespace: defaultNamespace,
        Datacenter: datacenter,
        Protocol: this.#protocol,
        StartNode: startNode,
        Nodes: Object.fromEntries(this.#nodes),
        Targets: Object.fromEntries(targets),
      },
      customized: this.#customized,
    };
  }

  /** @throws CallError if the chain has too many targets. After any other error, it returns the size up to that error. */
  measure(): { readonly references: number; readonly splits: number } {
    try {
      this.validate();
    } catch (error) {
      if (!(error instanceof CallError) || this.#targetReferences > targetReferencesMax) throw error;
    }
    return { references: this.#targetReferences, splits: this.#flattenedSplits };
  }

  /** Builds the graph and returns its start node. Only the router of the chain's own service is used. */
  #assemble(): string {
    const { service } = this.#request;
    const router = this.#findHttpEntry('service-router', service);
    if (router === undefined) return this.#splitterOrResolver(service);
    const name = `${service}.${defaultNamespace}`;
    const routes: DiscoveryRoute[] = [];
    this.#advanced = true;
    this.#recordProtocol(service);
    for (const route of router.Routes ?? []) {
      const to = route.Destination?.Service || service;
      const subset = route.Destination?.ServiceSubset ?? '';
      const NextNode = subset === '' ? this.#splitterOrResolver(to) : this.#resolver(this.#target(to, subset));
      routes.push({ Definition: withNamespace(route), NextNode });
    }
    routes.push({
      Definition: {
        Match: { HTTP: { PathPrefix: '/' } },
        Destination: { Service: service, Namespace: defaultNamespace },
      },
      NextNode: this.#splitterOrResolver(service),
    });
    return this.#record({ Type: 'router', Name: name, Routes: routes });
  }

  /**
   * Looks up a router or splitter. Returns undefined if the request overrides the protocol with a non-HTTP protocol
   * such as `tcp`.
   */
  #findHttpEntry<K extends 'service-router' | 'service-splitter'>(
    kind: K,
    service: string,
  ): ConfigEntryOf<K> | undefined {
    const entry = this.#find(kind, service);
    const { overrideProtocol } = this.#request;
    if (entry === undefined || !overrideProtocol || httpLike.includes(overrideProtocol)) return entry;
    this.#customized.protocol = true;
    return undefined;
  }

  #splitterOrResolver(service: string): string {
    return this.#splitter(service) ?? this.#resolver(this.#target(service, ''));
  }

  #splitter(service: string, depth = 1): string | undefined {
    const key = `splitter:${service}.${defaultNamespace}`;
    if (this.#nodes.has(key)) return key;
    const splitter = this.#findHttpEntry('service-splitter', service);
    if (splitter === undefined) return undefined;
    this.#limitDepth(depth);
    const splits: DiscoverySplit[] = [];
    // The node is recorded before its splits are followed, so that the recursion stops if splitters refer to each
    // other.
    this.#record({ Type: 'splitter', Name: `${service}.${defaultNamespace}`, Splits: splits });
    this.#advanced = true;
    // The splitter's own protocol is ignored. Only the protocols of its destinations are checked.
    for (const split of splitter.Splits ?? []) {
      const to = split.Service || service;
      const subset = split.ServiceSubset ?? '';
      const further = to !== service && subset === '' ? this.#splitter(to, depth + 1) : undefined;
      if (further !== undefined) this.#countReference();
      const NextNode = further ?? this.#resolver(this.#target(to, subset));
      splits.push({ Weight: split.Weight ?? 0, NextNode });
    }
    return key;
  }

  /** @returns the key of the node that resolves `wanted`, after redirects and default subsets. */
  #resolver(wanted: Target): string {
    const { target, resolver } = this.#redirected(wanted);
    const key = `resolver:${target.ID}`;
    if (this.#nodes.has(key)) return key;
    const node = this.#resolverNode(target, resolver);
    this.#record(node);
    const targets = this.#failoverTargets(target, resolver);
    if (targets.length > 0) {
      node.Resolver = {
        ...node.Resolver!,
        Failover: {
          Targets: targets.map((failover) => {
            const resolved = this.#redirected(failover);
            this.#resolverNode(resolved.target, resolved.resolver);
            return resolved.target.ID;
          }),
        },
      };
    }
    return key;
  }

  #redirected(wanted: Target): { readonly target: Target; readonly resolver: ServiceResolver | undefined } {
    const history = new Set<string>();
    let target = wanted;
    for (;;) {
      this.#recordProtocol(target.Service);
      const resolver = this.#find('service-resolver', target.Service);
      if (history.has(target.ID)) {
        throw new CallError(`detected circular resolver redirect: [${[...history, target.ID].join(' -> ')}]`);
      }
      history.add(target.ID);
      const next = resolver?.Redirect === undefined ? target : this.#rewritten(target, resolver.Redirect);
      if (next.ID !== target.ID) {
        target = next;
      } else if (target.ServiceSubset === undefined && resolver?.DefaultSubset) {
        target = this.#rewritten(target, { ServiceSubset: resolver.DefaultSubset });
      } else {
        const subset = target.ServiceSubset;
        if (subset !== undefined && !Object.hasOwn(resolver?.Subsets ?? {}, subset)) {
          throw new CallError(`service "${target.Service}" does not have a subset named "${subset}"`);
        }
        return { target, resolver };
      }
    }
  }

  #resolverNode(target: Target, resolver: ServiceResolver | undefined): Mutable<DiscoveryGraphNode> {
    let connectTimeout = resolver?.ConnectTimeout ?? 0;
    if (connectTimeout < 1) connectTimeout = connectTimeoutDefaultNs;
    const override = this.#request.overrideConnectTimeout ?? 0;
    if (override > 0 && override !== connectTimeout) {
      connectTimeout = override;
      this.#customized.connectTimeout = true;
    }
    if (target.ServiceSubset !== undefined) target.Subset = resolver?.Subsets?.[target.ServiceSubset] ?? {};
    const externalSni = this.#find('service-defaults', target.Service)?.ExternalSNI;
    if (externalSni) {
      target.SNI = externalSni;
      target.External = true;
      this.#validateExternal(target.Service, resolver);
    }
    target.MeshGateway = this.#meshGateway(target);
    this.#retained.add(target.ID);
    return {
      Type: 'resolver',
      Name: target.ID,
      Resolver: { Default: isDefaultResolver(resolver), ConnectTimeout: connectTimeout, Target: target.ID },
    };
  }

  #validateExternal(service: string, resolver: ServiceResolver | undefined): void {
    const what =
      resolver?.Redirect !== undefined
        ? 'redirects'
        : Object.keys(resolver?.Subsets ?? {}).length > 0
          ? 'subsets'
          : Object.keys(resolver?.Failover ?? {}).length > 0
            ? 'failover'
            : undefined;
    if (what === undefined) return;
    throw new CallError(`service "${service}" has an external SNI set; cannot define ${what} for external services`);
  }

  #meshGateway(target: Target): MeshGatewayConfig {
    if (target.Datacenter === this.#request.useInDatacenter) return {};
    if (target.External === true) return { Mode: 'none' };
    let mode = this.#find('service-defaults', target.Service)?.MeshGateway?.Mode;
    mode ||= this.#find('proxy-defaults', proxyDefaultsName)?.MeshGateway?.Mode;
    const override = this.#request.overrideMeshGateway?.Mode;
    if (override && override !== mode) {
      mode = override;
      this.#customized.meshGateway = true;
    }
    return mode ? { Mode: mode } : {};
  }

  #failoverTargets(target: Target, resolver: ServiceResolver | undefined): Target[] {
    const all = resolver?.Failover ?? {};
    const subset = target.ServiceSubset ?? '';
    const failover = Object.hasOwn(all, subset) ? all[subset] : all['*'];
    if (failover === undefined) return [];
    const datacenters = failover.Datacenters?.length ? failover.Datacenters : [''];
    return datacenters
      .map((Datacenter) => this.#rewritten(target, { ...failover, Datacenter }))
      .filter(({ ID }) => ID !== target.ID);
  }

  #rewritten(
    target: Target,
    to: { readonly Service?: string; readonly ServiceSubset?: string; readonly Datacenter?: string },
  ): Target {
    const service = to.Service || target.Service;
    // If the target changes to another service, the original service's subset is dropped.
    const subset = to.ServiceSubset || (service === target.Service ? target.ServiceSubset : '');
    return this.#target(service, subset ?? '', to.Datacenter || target.Datacenter);
  }

  #countReference(): void {
    if (this.#request.limitsTargets === true && ++this.#targetReferences > targetReferencesMax) {
      throw new CallError(
        `discovery chain "${this.#request.service}" refers to more than ${targetReferencesMax} targets`,
      );
    }
  }

  #target(service: string, subset: string, datacenter = this.#request.datacenter): Target {
    this.#countReference();
    const prefix = subset === '' ? '' : `${subset}.`;
    const ID = `${prefix}${service}.${defaultNamespace}.${datacenter}`;
    const known = this.#targets.get(ID);
    if (known !== undefined) return known;
    const sni = `${ID}.internal.${this.#request.trustDomain}`;
    const target: Target = {
      ID,
      Service: service,
      ...(subset === '' ? {} : { ServiceSubset: subset }),
      Namespace: defaultNamespace,
      Datacenter: datacenter,
      MeshGateway: {},
      Subset: {},
      SNI: sni,
      Name: sni,
    };
    this.#targets.set(ID, target);
    return target;
  }

  #recordProtocol(service: string): void {
    const protocol = protocolOf(this.#find, service);
    if (this.#protocol === '') this.#protocol = protocol;
    if (this.#protocol === protocol) return;
    throw new CallError(
      `discovery chain "${this.#request.service}" uses inconsistent protocols; ` +
        `service "${service}" has "${protocol}" which is not "${this.#protocol}"`,
    );
  }

  #record(node: Mutable<DiscoveryGraphNode>): string {
    const key = `${node.Type}:${node.Name}`;
    this.#nodes.set(key, node);
    return key;
  }

  #rejectCycles(key: string, path = new Set<string>(), acyclic = new Set<string>()): void {
    if (acyclic.has(key)) return;
    if (path.has(key)) throw new CallError(`detected circular reference: [${[...path, key].join(' -> ')}]`);
    path.add(key);
    for (const next of nextNodes(this.#nodes.get(key))) this.#rejectCycles(next, path, acyclic);
    path.delete(key);
    acyclic.add(key);
  }

  /** Flattens nested splitters into one level. Cycles have already been rejected. */
  #flattenSplitters(): void {
    const append = (splits: Mutable<DiscoverySplit>[], split: DiscoverySplit, depth: number): void => {
      const inner = this.#nodes.get(split.NextNode)?.Splits;
      if (inner === undefined) {
        splits.push({ Weight: split.Weight, NextNode: split.NextNode });
        return;
      }
      this.#limitDepth(depth);
      const start = splits.length;
      for (const next of inner) append(splits, next, depth + 1);
      this.#flattenedSplits += splits.length - start;
      if (this.#flattenedSplits > flattenedSplitsMax) {
        throw new CallError(
          `discovery chain "${this.#request.service}" expands to more than ${flattenedSplitsMax} splits`,
        );
      }
      for (let at = start; at < splits.length; at++) {
        splits[at]!.Weight = normalizeSplitWeight((split.Weight * splits[at]!.Weight) / 100);
      }
    };
    for (const node of this.#nodes.values()) {
      if (node.Splits === undefined) continue;
      const splits: DiscoverySplit[] = [];
      for (const split of node.Splits) append(splits, split, 2);
      node.Splits = splits;
    }
  }

  #limitDepth(depth: number): void {
    if (depth <= splitterDepthMax) return;
    throw new CallError(`discovery chain "${this.#request.service}" nests more than ${splitterDepthMax} splitters`);
  }

  #removeUnused(startNode: string): void {
    const used = new Set<string>();
    const visit = (key: string): void => {
      if (used.has(key)) return;
      used.add(key);
      nextNodes(this.#nodes.get(key)).forEach(visit);
    };
    visit(startNode);
    for (const key of this.#nodes.keys()) if (!used.has(key)) this.#nodes.delete(key);
  }
}

/**
 * Fills in the default namespace of a route's destination. A compiled route must have it, but a config entry may omit
 * it.
 */
function withNamespace(route: ServiceRoute): ServiceRoute {
  const { Destination } = route;
  if (Destination === undefined || Destination.Namespace) return route;
  return { ...route, Destination: { ...Destination, Namespace: defaultNamespace } };
}

function nextNodes(node: DiscoveryGraphNode | undefined): readonly string[] {
  return [...(node?.Routes ?? []), ...(node?.Splits ?? [])].map(({ NextNode }) => NextNode);
}

/** Returns whether a service has no resolver, or one that changes nothing. */
function isDefaultResolver(resolver: ServiceResolver | undefined): boolean {
  if (resolver === undefined) return true;
  const { DefaultSubset, Subsets, Redirect, Failover, ConnectTimeout, RequestTimeout, LoadBalancer } = resolver;
  if (DefaultSubset || Redirect || ConnectTimeout || RequestTimeout || LoadBalancer) return false;
  return Object.keys({ ...Subsets, ...Failover }).length === 0;
}

/**
 * Returns the protocol of a service. It comes from the service's service-defaults entry if there is one, and otherwise
 * from proxy-defaults. If that entry sets no protocol, the result is tcp.
 */
export function protocolOf(find: FindEntry, service: string): string {
  const own = find('service-defaults', service);
  const globalDefault = find('proxy-defaults', proxyDefaultsName)?.Config?.['protocol'];
  const protocol = own === undefined ? (typeof globalDefault === 'string' ? globalDefault : '') : (own.Protocol ?? '');
  return protocol === '' ? 'tcp' : protocol.toLowerCase();
}
