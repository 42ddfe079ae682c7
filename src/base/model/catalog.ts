/**
 * The catalog's records, with the field names of Consul's wire format. Records are immutable once stored. Lists and
 * maps may be null, because the state store distinguishes Go's nil from an empty value. Durations in records are in
 * nanoseconds.
 */
export interface RaftIndex {
  /** Log index of the write that created the record. */
  readonly CreateIndex: number;
  /** Log index of the last write that changed it. */
  readonly ModifyIndex: number;
}

export interface Node extends RaftIndex {
  /** The node's UUID, or "" if it has none. */
  readonly ID: string;
  readonly Node: string;
  readonly Address: string;
  readonly Datacenter: string;
  readonly TaggedAddresses: Readonly<Record<string, string>> | null;
  readonly Meta: Readonly<Record<string, string>> | null;
}

export interface ServiceAddress {
  readonly Address: string;
  readonly Port: number;
}

/** One named port of a multi-port service. */
export interface ServicePort {
  readonly Name: string;
  readonly Port: number;
  readonly Default: boolean;
}

export interface Weights {
  readonly Passing: number;
  readonly Warning: number;
}

/** The location of an instance, so that nearby instances can be preferred. */
export interface Locality {
  readonly Region: string;
  readonly Zone: string;
}

export interface MeshGatewayConfig {
  readonly Mode?: string;
}

export interface ExposePath {
  readonly ListenerPort?: number;
  readonly Path?: string;
  readonly LocalPathPort?: number;
  readonly Protocol?: string;
  readonly ParsedFromCheck: boolean;
}

export interface ExposeConfig {
  readonly Checks?: boolean;
  readonly Paths?: readonly ExposePath[];
}

export interface Upstream {
  readonly DestinationType: string;
  readonly DestinationNamespace?: string;
  readonly DestinationName: string;
  readonly Datacenter: string;
  readonly LocalBindAddress?: string;
  readonly LocalBindPort: number;
  readonly Config: Readonly<Record<string, unknown>> | null;
  readonly MeshGateway: MeshGatewayConfig;
  /** The host names that an ingress gateway routes to this upstream. */
  readonly IngressHosts?: readonly string[] | null;
}

export interface ConnectProxyConfig {
  readonly DestinationServiceName?: string;
  readonly DestinationServiceID?: string;
  readonly LocalServiceAddress?: string;
  readonly LocalServicePort?: number;
  readonly Config?: Readonly<Record<string, unknown>> | null;
  readonly Upstreams?: readonly Upstream[] | null;
  readonly MeshGateway: MeshGatewayConfig;
  readonly Expose: ExposeConfig;
}

export interface ServiceConnect {
  readonly Native?: boolean;
}

/** The kind of a service. It is "" for an ordinary service, which is neither a proxy nor a gateway. */
export type ServiceKind = string;

export interface NodeService extends RaftIndex {
  readonly Kind: ServiceKind;
  readonly ID: string;
  readonly Service: string;
  readonly Tags: readonly string[] | null;
  readonly Address: string;
  readonly TaggedAddresses: Readonly<Record<string, ServiceAddress>> | null;
  readonly Meta: Readonly<Record<string, string>> | null;
  readonly Port: number;
  /** The ports of a multi-port service. `Port` is then the default one. */
  readonly Ports?: readonly ServicePort[];
  /** The path of a Unix socket that clients use instead of the address and port. Newer Consul versions set it. */
  readonly SocketPath?: string;
  readonly Locality?: Locality | null;
  readonly Weights: Weights | null;
  readonly EnableTagOverride: boolean;
  readonly Proxy: ConnectProxyConfig;
  readonly Connect: ServiceConnect;
  readonly LocallyRegisteredAsSidecar?: boolean;
}

/** Returns the default port of the list, or 0 if it has none. */
export function defaultPortOf(ports: readonly ServicePort[] | undefined): number {
  return ports?.find(({ Default }) => Default)?.Port ?? 0;
}

/**
 * Sets `Port` of a multi-port service to its default port, unless `Port` is already set. Consul 1.22 leaves `Port` at
 * 0, but Portolan always fills it in, because Consul 1.8 does not know the `Ports` field.
 */
export function withDefaultPort<T extends Pick<NodeService, 'Port' | 'Ports'>>(service: T): T {
  return service.Ports === undefined || service.Port !== 0
    ? service
    : { ...service, Port: defaultPortOf(service.Ports) };
}

export const emptyProxy: ConnectProxyConfig = Object.freeze({
  MeshGateway: Object.freeze({}),
  Expose: Object.freeze({}),
});
export const emptyConnect: ServiceConnect = Object.freeze({});

/**
 * A service in which every field has its zero value. Decoders start from it and overwrite the fields that they read.
 */
export const emptyService: Omit<NodeService, keyof RaftIndex> = Object.freeze({
  Kind: '',
  ID: '',
  Service: '',
  Tags: null,
  Address: '',
  TaggedAddresses: null,
  Meta: null,
  Port: 0,
  Weights: null,
  EnableTagOverride: false,
  Proxy: emptyProxy,
  Connect: emptyConnect,
});

/** A service joined with its node's columns, as `Catalog.ServiceNodes` returns it. */
export interface ServiceNode extends RaftIndex {
  readonly ID: string;
  readonly Node: string;
  readonly Address: string;
  readonly Datacenter: string;
  readonly TaggedAddresses: Readonly<Record<string, string>> | null;
  readonly NodeMeta: Readonly<Record<string, string>> | null;
  readonly ServiceKind: ServiceKind;
  readonly ServiceID: string;
  readonly ServiceName: string;
  readonly ServiceTags: readonly string[];
  readonly ServiceAddress: string;
  readonly ServiceTaggedAddresses: Readonly<Record<string, ServiceAddress>> | null;
  readonly ServiceWeights: Weights;
  readonly ServiceMeta: Readonly<Record<string, string>>;
  readonly ServicePort: number;
  readonly ServicePorts?: readonly ServicePort[];
  readonly ServiceSocketPath?: string;
  readonly ServiceLocality?: Locality | null;
  readonly ServiceEnableTagOverride: boolean;
  readonly ServiceProxy: ConnectProxyConfig;
  readonly ServiceConnect: ServiceConnect;
}

const noTags: readonly string[] = Object.freeze([]);
const noMeta: Readonly<Record<string, string>> = Object.freeze({});
export const defaultWeights: Weights = Object.freeze({ Passing: 1, Warning: 1 });

/** Joins a service with its node. */
export function serviceNodeOf(node: Node, service: NodeService): ServiceNode {
  return {
    ID: node.ID,
    Node: node.Node,
    Address: node.Address,
    Datacenter: node.Datacenter,
    TaggedAddresses: node.TaggedAddresses,
    NodeMeta: node.Meta,
    ServiceKind: service.Kind,
    ServiceID: service.ID,
    ServiceName: service.Service,
    ServiceTags: service.Tags ?? noTags,
    ServiceAddress: service.Address,
    ServiceTaggedAddresses: service.TaggedAddresses,
    ServiceWeights: service.Weights ?? defaultWeights,
    ServiceMeta: service.Meta ?? noMeta,
    ServicePort: service.Port,
    ...(service.Ports && { ServicePorts: service.Ports }),
    ...(service.SocketPath && { ServiceSocketPath: service.SocketPath }),
    ...(service.Locality && { ServiceLocality: service.Locality }),
    ServiceEnableTagOverride: service.EnableTagOverride,
    ServiceProxy: service.Proxy,
    ServiceConnect: service.Connect,
    CreateIndex: service.CreateIndex,
    ModifyIndex: service.ModifyIndex,
  };
}

export const checkStatuses = ['passing', 'warning', 'critical'] as const;
export type CheckStatus = (typeof checkStatuses)[number];

/** A check's definition as the servers store it, with durations in ns. An agent leaves it empty for its own checks. */
export interface HealthCheckDefinition {
  readonly HTTP?: string;
  readonly TLSSkipVerify?: boolean;
  readonly TLSServerName?: string;
  readonly DisableRedirects?: boolean;
  readonly Header?: Readonly<Record<string, readonly string[]>> | null;
  readonly Method?: string;
  readonly Body?: string;
  readonly TCP?: string;
  readonly TCPUseTLS?: boolean;
  readonly UDP?: string;
  readonly H2PING?: string;
  readonly H2PingUseTLS?: boolean;
  readonly OSService?: string;
  readonly Interval?: number;
  readonly OutputMaxSize?: number;
  readonly Timeout?: number;
  readonly DeregisterCriticalServiceAfter?: number;
  readonly ScriptArgs?: readonly string[] | null;
  readonly DockerContainerID?: string;
  readonly Shell?: string;
  readonly GRPC?: string;
  readonly GRPCUseTLS?: boolean;
  readonly AliasNode?: string;
  readonly AliasService?: string;
  readonly TTL?: number;
}

export interface HealthCheck extends RaftIndex {
  readonly Node: string;
  readonly CheckID: string;
  readonly Name: string;
  /** The status, normally a {@link CheckStatus}. The type is wider, because servers store any string. */
  readonly Status: string;
  readonly Notes: string;
  readonly Output: string;
  /** "" for a node-level check. */
  readonly ServiceID: string;
  readonly ServiceName: string;
  readonly ServiceTags: readonly string[] | null;
  /**
   * One of `ttl`, `http`, `tcp`, `grpc`, `script`, `docker`, `alias` and `maintenance`, or "" if the check has no type.
   */
  readonly Type: string;
  /** The check's interval as a Go duration. Only newer Consul agents report it, together with `Timeout`. */
  readonly Interval?: string;
  readonly Timeout?: string;
  readonly Definition: HealthCheckDefinition;
}

export const emptyCheckDefinition: HealthCheckDefinition = Object.freeze({});

/** An empty check definition as Consul's API client serializes it. These fields are always present. */
export const apiEmptyCheckDefinition = {
  Interval: '0s',
  Timeout: '0s',
  DeregisterCriticalServiceAfter: '0s',
  HTTP: '',
  Header: null,
  Method: '',
  Body: '',
  TLSSkipVerify: false,
  TCP: '',
} as const;

export interface CheckServiceNode {
  readonly Node: Node;
  readonly Service: NodeService;
  readonly Checks: readonly HealthCheck[];
}

/** A node with its services and checks, as the UI reads it. */
export interface NodeInfo {
  readonly ID: string;
  readonly Node: string;
  readonly Address: string;
  readonly TaggedAddresses: Readonly<Record<string, string>> | null;
  readonly Meta: Readonly<Record<string, string>> | null;
  readonly Services: readonly NodeService[];
  readonly Checks: readonly HealthCheck[];
}

/** The check that the leader registers for every member. */
export const serfHealthCheckId = 'serfHealth';
export const serfHealthCheckName = 'Serf Health Status';
export const serfHealthAliveOutput = 'Agent alive and reachable';
/** The service every server registers for itself. */
export const consulServiceId = 'consul';
export const consulServiceName = 'consul';
export const nodeMaintenanceCheckId = '_node_maintenance';
export const serviceMaintenanceCheckPrefix = '_service_maintenance:';
