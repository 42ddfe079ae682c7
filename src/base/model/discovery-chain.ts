/** Types for compiled discovery chains and their RPC. A chain describes how mesh traffic to a service is routed. */
import type { MeshGatewayConfig } from './catalog.ts';
import type { ServiceResolverSubset, ServiceRoute } from './config-entry.ts';
import type { DCRequest, QueryMeta } from './query-options.ts';

export interface DiscoveryRoute {
  readonly Definition: ServiceRoute;
  readonly NextNode: string;
}

export interface DiscoverySplit {
  readonly Weight: number;
  readonly NextNode: string;
}

export interface DiscoveryResolver {
  /** Whether the resolver has the default settings, because its `service-resolver` entry is missing or empty. */
  readonly Default: boolean;
  /** The connect timeout, in ns. */
  readonly ConnectTimeout: number;
  readonly Target: string;
  readonly Failover?: { readonly Targets: readonly string[] };
}

/** `Type` determines which one of `Routes`, `Splits` and `Resolver` is set. */
export interface DiscoveryGraphNode {
  readonly Type: 'router' | 'splitter' | 'resolver';
  readonly Name: string;
  readonly Routes?: readonly DiscoveryRoute[];
  readonly Splits?: readonly DiscoverySplit[];
  readonly Resolver?: DiscoveryResolver;
}

export interface DiscoveryTarget {
  readonly ID: string;
  readonly Service: string;
  readonly ServiceSubset?: string;
  readonly Namespace: string;
  readonly Datacenter: string;
  readonly MeshGateway: MeshGatewayConfig;
  readonly Subset: ServiceResolverSubset;
  readonly External?: boolean;
  readonly SNI: string;
  readonly Name: string;
}

export interface CompiledDiscoveryChain {
  readonly ServiceName: string;
  readonly Namespace: string;
  readonly Datacenter: string;
  /** 8 hex digits if the request's overrides changed the chain, otherwise "". */
  readonly CustomizationHash: string;
  readonly Protocol: string;
  readonly StartNode: string;
  readonly Nodes: Readonly<Record<string, DiscoveryGraphNode>>;
  readonly Targets: Readonly<Record<string, DiscoveryTarget>>;
}

export interface DiscoveryChainRequest extends DCRequest {
  readonly Name: string;
  readonly EvaluateInDatacenter?: string;
  /** The namespace in which the chain is compiled. It is either the default namespace or empty. */
  readonly EvaluateInNamespace?: string;
  readonly OverrideMeshGateway?: MeshGatewayConfig;
  readonly OverrideProtocol?: string;
  /** Overrides the connect timeout, in ns. */
  readonly OverrideConnectTimeout?: number;
}

export interface DiscoveryChainCalls {
  'DiscoveryChain.Get': {
    request: DiscoveryChainRequest;
    reply: QueryMeta & { readonly Chain: CompiledDiscoveryChain };
  };
}
