/** The msgpack wire shapes of nodes, services and checks. */
import { converted, optOmitEmpty, nil, opt, record, shapes, withSharedZero } from '../../codec/index.ts';
import type { DeregisterRequest, RegisterRequest, Unindexed } from '../calls.ts';
import {
  type CheckServiceNode,
  type ConnectProxyConfig,
  defaultPortOf,
  defaultWeights,
  type ExposeConfig,
  type ExposePath,
  type HealthCheck,
  type HealthCheckDefinition,
  type Locality,
  type MeshGatewayConfig,
  type Node,
  type NodeInfo,
  type NodeService,
  type RaftIndex,
  type ServiceAddress,
  type ServiceConnect,
  type ServiceNode,
  type ServicePort,
  type Upstream,
  type Weights,
  withDefaultPort,
} from '../catalog.ts';
import { optionalIndexFields, raftIndexFields, rows, writeFields } from './common-fields.ts';

const { any, bool, durationNs, fullList, fullMap, index, int, list, map, nullable, str } = shapes;

type WithOptionalIndexes<T extends RaftIndex> = Unindexed<T> & Partial<RaftIndex>;

const nodeFields = {
  ID: str,
  Node: str,
  Address: str,
  Datacenter: str,
  TaggedAddresses: map(str),
  Meta: map(str),
};
export const node = record<Node>({ ...nodeFields, ...raftIndexFields });
export const requestNode = record<WithOptionalIndexes<Node>>({ ...nodeFields, ...optionalIndexFields });

const serviceAddress = record<ServiceAddress>({ Address: str, Port: int });
const locality = record<Locality>({ Region: str, Zone: str });
const servicePorts = list(record<ServicePort>({ Name: str, Port: int, Default: bool }));
/** Most services have the default weights, so they share one object. */
const weights = converted<Weights, Weights>(record<Weights>({ Passing: int, Warning: int }), {
  to: (value) => value,
  from: (value) =>
    value.Passing === defaultWeights.Passing && value.Warning === defaultWeights.Warning ? defaultWeights : value,
});
export const meshGateway = record<MeshGatewayConfig>({ Mode: opt(str) });
const exposePath = record<ExposePath>({
  ListenerPort: opt(int),
  Path: opt(str),
  LocalPathPort: opt(int),
  Protocol: opt(str),
  ParsedFromCheck: bool,
});
export const expose = record<ExposeConfig>({ Checks: opt(bool), Paths: opt(list(exposePath)) });
const upstream = record<Upstream>({
  DestinationType: str,
  DestinationNamespace: opt(str),
  DestinationName: str,
  Datacenter: str,
  LocalBindAddress: opt(str),
  LocalBindPort: int,
  Config: map(any),
  MeshGateway: meshGateway,
  IngressHosts: opt(list(str)),
});
const proxyConfig = record<ConnectProxyConfig>({
  DestinationServiceName: opt(str),
  DestinationServiceID: opt(str),
  LocalServiceAddress: opt(str),
  LocalServicePort: opt(int),
  Config: opt(map(any)),
  Upstreams: opt(list(upstream)),
  MeshGateway: meshGateway,
  Expose: expose,
});
/** `SidecarService` is always nil on the wire, because the agent registers a sidecar as a separate service. */
const serviceConnect = record<ServiceConnect>({ Native: opt(bool) }, { SidecarService: nil });

const serviceFields = {
  Kind: str,
  ID: str,
  Service: str,
  Tags: list(str),
  Address: str,
  TaggedAddresses: map(serviceAddress),
  Meta: map(str),
  Port: int,
  Weights: nullable(weights),
  EnableTagOverride: bool,
  Proxy: withSharedZero(proxyConfig),
  Connect: withSharedZero(serviceConnect),
  LocallyRegisteredAsSidecar: opt(bool),
};
/**
 * The fields that newer Consul versions added. They come last, because the array encoding identifies fields by
 * position.
 */
const newerServiceFields = {
  SocketPath: optOmitEmpty(str),
  Locality: optOmitEmpty(nullable(locality)),
  Ports: optOmitEmpty(servicePorts),
};
/** Newer Consul versions send a multi-port service with port 0, so the reader fills in the default port. */
const defaultPort = { to: <T>(service: T): T => service, from: withDefaultPort };
export const nodeService = converted<NodeService, NodeService>(
  record<NodeService>({ ...serviceFields, ...raftIndexFields, ...newerServiceFields }),
  defaultPort,
);
export const requestService = converted<WithOptionalIndexes<NodeService>, WithOptionalIndexes<NodeService>>(
  record<WithOptionalIndexes<NodeService>>({ ...serviceFields, ...optionalIndexFields, ...newerServiceFields }),
  defaultPort,
);

const serviceNodeRecord = record<ServiceNode>({
  ...raftIndexFields,
  ID: str,
  Node: str,
  Address: str,
  Datacenter: str,
  TaggedAddresses: map(str),
  NodeMeta: map(str),
  ServiceKind: str,
  ServiceID: str,
  ServiceName: str,
  ServiceTags: fullList(str),
  ServiceAddress: str,
  ServiceTaggedAddresses: map(serviceAddress),
  ServiceWeights: weights,
  ServiceMeta: fullMap(str),
  ServicePort: int,
  ServiceEnableTagOverride: bool,
  ServiceProxy: withSharedZero(proxyConfig),
  ServiceConnect: withSharedZero(serviceConnect),
  ServiceSocketPath: optOmitEmpty(str),
  ServiceLocality: optOmitEmpty(nullable(locality)),
  ServicePorts: optOmitEmpty(servicePorts),
});
export const serviceNode = converted<ServiceNode, ServiceNode>(serviceNodeRecord, {
  to: (row) => row,
  from: (row) =>
    row.ServicePorts === undefined || row.ServicePort !== 0
      ? row
      : { ...row, ServicePort: defaultPortOf(row.ServicePorts) },
});

const definition = record<HealthCheckDefinition>({
  HTTP: opt(str),
  TLSSkipVerify: opt(bool),
  Header: opt(map(fullList(str))),
  Method: opt(str),
  Body: opt(str),
  TCP: opt(str),
  Interval: opt(durationNs),
  OutputMaxSize: opt(index),
  Timeout: opt(durationNs),
  DeregisterCriticalServiceAfter: opt(durationNs),
  ScriptArgs: opt(list(str)),
  DockerContainerID: opt(str),
  Shell: opt(str),
  GRPC: opt(str),
  GRPCUseTLS: opt(bool),
  AliasNode: opt(str),
  AliasService: opt(str),
  TTL: opt(durationNs),
  TLSServerName: optOmitEmpty(str),
  DisableRedirects: optOmitEmpty(bool),
  TCPUseTLS: optOmitEmpty(bool),
  UDP: optOmitEmpty(str),
  H2PING: optOmitEmpty(str),
  H2PingUseTLS: optOmitEmpty(bool),
  OSService: optOmitEmpty(str),
});
const checkFields = {
  Node: str,
  CheckID: str,
  Name: str,
  Status: str,
  Notes: str,
  Output: str,
  ServiceID: str,
  ServiceName: str,
  ServiceTags: list(str),
  Type: str,
  Definition: withSharedZero(definition),
};
const newerCheckFields = { Interval: optOmitEmpty(str), Timeout: optOmitEmpty(str) };
export const healthCheck = record<HealthCheck>({ ...checkFields, ...raftIndexFields, ...newerCheckFields });
export const requestCheck = record<WithOptionalIndexes<HealthCheck>>({
  ...checkFields,
  ...optionalIndexFields,
  ...newerCheckFields,
});

export const checkServiceNode = record<CheckServiceNode>({
  Node: node,
  Service: nodeService,
  Checks: rows(healthCheck),
});

export const nodeInfo = record<NodeInfo>({
  ID: str,
  Node: str,
  Address: str,
  TaggedAddresses: map(str),
  Meta: map(str),
  Services: fullList(nodeService),
  Checks: fullList(healthCheck),
});

export const registerFields = {
  Datacenter: str,
  ID: opt(str),
  Node: str,
  Address: str,
  TaggedAddresses: opt(map(str)),
  NodeMeta: opt(map(str)),
  Service: opt(nullable(requestService)),
  Check: opt(nullable(requestCheck)),
  Checks: opt(list(requestCheck)),
  SkipNodeUpdate: opt(bool),
  Token: writeFields.Token,
};
export const registerRequest = record<RegisterRequest>(registerFields, raftIndexFields);

export const deregisterRequest = record<DeregisterRequest>({
  ...writeFields,
  Node: str,
  ServiceID: opt(str),
  CheckID: opt(str),
});
