/** Types for the services that a gateway's config entry links to it. */
import type { CheckServiceNode, HealthCheck, Node, NodeService, RaftIndex } from './catalog.ts';
import type { DCSpecificRequest, QueryMeta, ServiceSpecificRequest } from './query-options.ts';

export interface GatewayService extends RaftIndex {
  readonly Gateway: { readonly Name: string };
  readonly Service: { readonly Name: string };
  readonly GatewayKind: 'ingress-gateway' | 'terminating-gateway';
  /** The listener's port. This field and the next two apply only to ingress gateways. */
  readonly Port?: number;
  readonly Protocol?: string;
  readonly Hosts?: readonly string[];
  /** This field and the next three apply only to terminating gateways. */
  readonly CAFile?: string;
  readonly CertFile?: string;
  readonly KeyFile?: string;
  readonly SNI?: string;
  /** Whether the service is linked through `*` instead of by name. */
  readonly FromWildcard?: boolean;
}

/** A service instance behind a gateway. The instance fields are absent if the service has no instances. */
export interface ServiceInfo {
  readonly Node?: Node;
  readonly Service?: NodeService;
  readonly Checks?: readonly HealthCheck[];
  readonly GatewayService?: GatewayService;
}

export interface ServiceDumpRequest extends DCSpecificRequest {
  readonly ServiceKind?: string;
  /** Whether to return only the instances whose kind is `ServiceKind`. */
  readonly UseServiceKind?: boolean;
}

export interface GatewayCalls {
  'Catalog.GatewayServices': {
    request: ServiceSpecificRequest;
    reply: QueryMeta & { readonly Services: readonly GatewayService[] };
  };
  'Internal.ServiceDump': {
    request: ServiceDumpRequest;
    reply: QueryMeta & { readonly Nodes: readonly CheckServiceNode[] };
  };
  'Internal.GatewayServiceDump': {
    request: ServiceSpecificRequest;
    reply: QueryMeta & { readonly Dump: readonly ServiceInfo[] };
  };
}
