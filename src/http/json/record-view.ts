/**
 * Formats records for responses. Each view function defines the field order of one record type, which empty fields are
 * omitted, and where null becomes [].
 */
import { formatGoDuration } from '../../base/codec/index.ts';
import { byteStringToUtf8, redactUrl, redactUrls } from '../../base/lib/index.ts';
import {
  type CheckServiceNode,
  type ConnectProxyConfig,
  type DirEntry,
  type ExposeConfig,
  type HealthCheck,
  type HealthCheckDefinition,
  type Member,
  type Node,
  type NodeInfo,
  type NodeService,
  type ServiceConnect,
  type ServiceNode,
  type Upstream,
  type Weights,
  apiEmptyCheckDefinition,
} from '../../base/model/index.ts';

/** Converts a record to the object that is encoded. Undefined fields are omitted. */
type View<T> = (record: T) => Readonly<Record<string, unknown>>;

const weightsDefault: Weights = { Passing: 1, Warning: 1 };

function nonEmpty<T extends string | number | boolean>(value: T | undefined): T | undefined {
  return value === undefined || value === '' || value === 0 || value === false ? undefined : value;
}

function nonEmptyMap<T extends object>(value: T | null | undefined): T | undefined {
  return value == null || Object.keys(value).length === 0 ? undefined : value;
}

/** Converts an object to a Map, because the JSON encoder sorts the keys of a Map. */
function sorted<T>(value: Readonly<Record<string, T>> | null): ReadonlyMap<string, T> | null {
  return value === null ? null : new Map(Object.entries(value));
}

export const memberView: View<Member> = (member) => ({ ...member, Tags: sorted(member.Tags) });

export const nodeView: View<Node> = (node) => ({
  ID: node.ID,
  Node: node.Node,
  Address: node.Address,
  Datacenter: node.Datacenter,
  TaggedAddresses: sorted(node.TaggedAddresses),
  Meta: sorted(node.Meta),
  CreateIndex: node.CreateIndex,
  ModifyIndex: node.ModifyIndex,
});

export const serviceView: View<NodeService> = (service) => ({
  Kind: nonEmpty(service.Kind),
  ID: service.ID,
  Service: service.Service,
  Tags: service.Tags ?? [],
  Address: service.Address,
  TaggedAddresses: sorted(nonEmptyMap(service.TaggedAddresses) ?? null) ?? undefined,
  Meta: sorted(service.Meta),
  Port: service.Port,
  Ports: nonEmptyMap(service.Ports),
  SocketPath: nonEmpty(service.SocketPath),
  Locality: service.Locality ?? undefined,
  Weights: service.Weights ?? weightsDefault,
  EnableTagOverride: service.EnableTagOverride,
  Proxy: proxyView(service.Proxy),
  Connect: connectView(service.Connect),
  CreateIndex: service.CreateIndex,
  ModifyIndex: service.ModifyIndex,
});

/**
 * Formats a service for `agent/services` and `agent/service/:id`. The result has no Raft indexes. It includes `Proxy`
 * only for proxies and gateways, and `Connect` only for Connect-native services.
 */
export function agentServiceView(service: NodeService, contentHash?: string): Readonly<Record<string, unknown>> {
  return {
    Kind: nonEmpty(service.Kind),
    ID: service.ID,
    Service: service.Service,
    Tags: service.Tags ?? [],
    Meta: sorted(service.Meta ?? {}),
    Port: service.Port,
    Ports: nonEmptyMap(service.Ports),
    Address: service.Address,
    SocketPath: nonEmpty(service.SocketPath),
    Locality: service.Locality ?? undefined,
    TaggedAddresses: sorted(nonEmptyMap(service.TaggedAddresses) ?? null) ?? undefined,
    Weights: service.Weights ?? weightsDefault,
    EnableTagOverride: service.EnableTagOverride,
    ContentHash: contentHash,
    Proxy: kindsWithProxy.includes(service.Kind) ? proxyView(service.Proxy, { terse: true }) : undefined,
    Connect: service.Connect.Native === true ? { Native: true } : undefined,
  };
}

/** The service kinds that have proxy settings. The agent accepts other kinds but gives them no meaning. */
const kindsWithProxy: readonly string[] = ['connect-proxy', 'mesh-gateway', 'terminating-gateway', 'ingress-gateway'];

function proxyView(proxy: ConnectProxyConfig, { terse } = { terse: false }): unknown {
  return {
    DestinationServiceName: nonEmpty(proxy.DestinationServiceName),
    DestinationServiceID: nonEmpty(proxy.DestinationServiceID),
    LocalServiceAddress: nonEmpty(proxy.LocalServiceAddress),
    LocalServicePort: nonEmpty(proxy.LocalServicePort),
    Config: nonEmptyMap(proxy.Config),
    Upstreams:
      proxy.Upstreams == null || proxy.Upstreams.length === 0
        ? undefined
        : proxy.Upstreams.map((upstream) => upstreamView(upstream, terse)),
    MeshGateway: { Mode: nonEmpty(proxy.MeshGateway.Mode) },
    Expose: exposeView(proxy.Expose),
  };
}

function upstreamView(upstream: Upstream, terse: boolean): unknown {
  return {
    DestinationType: terse ? nonEmpty(upstream.DestinationType) : upstream.DestinationType,
    DestinationNamespace: nonEmpty(upstream.DestinationNamespace),
    DestinationName: upstream.DestinationName,
    Datacenter: terse ? nonEmpty(upstream.Datacenter) : upstream.Datacenter,
    LocalBindAddress: nonEmpty(upstream.LocalBindAddress),
    LocalBindPort: upstream.LocalBindPort,
    Config: terse ? nonEmptyMap(upstream.Config) : upstream.Config,
    MeshGateway: { Mode: nonEmpty(upstream.MeshGateway.Mode) },
  };
}

function exposeView(expose: ExposeConfig): unknown {
  return {
    Checks: nonEmpty(expose.Checks),
    Paths:
      expose.Paths === undefined || expose.Paths.length === 0
        ? undefined
        : expose.Paths.map((path) => ({
            ListenerPort: nonEmpty(path.ListenerPort),
            Path: nonEmpty(path.Path),
            LocalPathPort: nonEmpty(path.LocalPathPort),
            Protocol: nonEmpty(path.Protocol),
            ParsedFromCheck: path.ParsedFromCheck,
          })),
  };
}

function connectView(connect: ServiceConnect): unknown {
  return { Native: nonEmpty(connect.Native) };
}

export const serviceNodeView: View<ServiceNode> = (row) => ({
  ID: row.ID,
  Node: row.Node,
  Address: row.Address,
  Datacenter: row.Datacenter,
  TaggedAddresses: sorted(row.TaggedAddresses),
  NodeMeta: sorted(row.NodeMeta),
  ServiceKind: row.ServiceKind,
  ServiceID: row.ServiceID,
  ServiceName: row.ServiceName,
  ServiceTags: row.ServiceTags ?? [],
  ServiceAddress: row.ServiceAddress,
  ServiceTaggedAddresses: sorted(nonEmptyMap(row.ServiceTaggedAddresses) ?? null) ?? undefined,
  ServiceWeights: row.ServiceWeights ?? weightsDefault,
  ServiceMeta: sorted(row.ServiceMeta ?? {}),
  ServicePort: row.ServicePort,
  ServicePorts: nonEmptyMap(row.ServicePorts),
  ServiceSocketPath: nonEmpty(row.ServiceSocketPath),
  ServiceLocality: row.ServiceLocality ?? undefined,
  ServiceEnableTagOverride: row.ServiceEnableTagOverride,
  ServiceProxy: proxyView(row.ServiceProxy),
  ServiceConnect: connectView(row.ServiceConnect),
  CreateIndex: row.CreateIndex,
  ModifyIndex: row.ModifyIndex,
});

export const checkView: View<HealthCheck> = (check) => ({
  Node: check.Node,
  CheckID: check.CheckID,
  Name: check.Name,
  Status: check.Status,
  Notes: check.Notes,
  Output: check.Output,
  ServiceID: check.ServiceID,
  ServiceName: check.ServiceName,
  ServiceTags: check.ServiceTags ?? [],
  Type: check.Type,
  Interval: nonEmpty(check.Interval),
  Timeout: nonEmpty(check.Timeout),
  Definition: definitionView(check.Definition),
  CreateIndex: check.CreateIndex,
  ModifyIndex: check.ModifyIndex,
});

function definitionView(definition: HealthCheckDefinition): unknown {
  const duration = (nanoseconds: number | undefined): string | undefined =>
    nonEmpty(nanoseconds) === undefined ? undefined : formatGoDuration(nanoseconds!);
  return {
    Interval: duration(definition.Interval),
    OutputMaxSize: nonEmpty(definition.OutputMaxSize),
    Timeout: duration(definition.Timeout),
    DeregisterCriticalServiceAfter: duration(definition.DeregisterCriticalServiceAfter),
    HTTP: nonEmpty(redactUrl(definition.HTTP ?? '')),
    TLSSkipVerify: nonEmpty(definition.TLSSkipVerify),
    Header: nonEmptyMap(definition.Header),
    Method: nonEmpty(definition.Method),
    Body: nonEmpty(definition.Body),
    TLSServerName: nonEmpty(definition.TLSServerName),
    DisableRedirects: nonEmpty(definition.DisableRedirects),
    TCP: nonEmpty(definition.TCP),
    TCPUseTLS: nonEmpty(definition.TCPUseTLS),
    UDP: nonEmpty(definition.UDP),
    H2PING: nonEmpty(definition.H2PING),
    H2PingUseTLS: nonEmpty(definition.H2PingUseTLS),
    OSService: nonEmpty(definition.OSService),
    ScriptArgs: nonEmptyMap(definition.ScriptArgs?.map((arg) => redactUrls(arg))),
    DockerContainerID: nonEmpty(definition.DockerContainerID),
    Shell: nonEmpty(definition.Shell),
    GRPC: nonEmpty(definition.GRPC),
    GRPCUseTLS: nonEmpty(definition.GRPCUseTLS),
    AliasNode: nonEmpty(definition.AliasNode),
    AliasService: nonEmpty(definition.AliasService),
    TTL: nonEmpty(definition.TTL),
  };
}

/**
 * Formats a check for `agent/health/service`. The format follows the check struct of Consul's Go client library, so
 * `Definition` always has the same empty fields.
 */
export const agentHealthCheckView: View<HealthCheck> = (check) => ({
  Node: check.Node,
  CheckID: check.CheckID,
  Name: check.Name,
  Status: check.Status,
  Notes: check.Notes,
  Output: check.Output,
  ServiceID: check.ServiceID,
  ServiceName: check.ServiceName,
  ServiceTags: check.ServiceTags === null || check.ServiceTags.length === 0 ? null : check.ServiceTags,
  Type: '',
  Definition: apiEmptyCheckDefinition,
  CreateIndex: check.CreateIndex,
  ModifyIndex: check.ModifyIndex,
});

export const checkServiceNodeView: View<CheckServiceNode> = (entry) => ({
  Node: nodeView(entry.Node),
  Service: serviceView(entry.Service),
  Checks: entry.Checks.map(checkView),
});

export const nodeInfoView: View<NodeInfo> = (node) => ({
  ID: node.ID,
  Node: node.Node,
  Address: node.Address,
  TaggedAddresses: sorted(node.TaggedAddresses),
  Meta: sorted(node.Meta),
  // Unlike in other responses, null lists are not converted to [] here.
  Services: node.Services.map((service) => ({ ...serviceView(service), Tags: service.Tags })),
  Checks: node.Checks.map((check) => ({ ...checkView(check), ServiceTags: check.ServiceTags })),
});

export const kvView: View<DirEntry> = (entry) => ({
  LockIndex: entry.LockIndex,
  Key: byteStringToUtf8(entry.Key),
  Flags: entry.Flags,
  Value: entry.Value === null || entry.Value.length === 0 ? null : entry.Value,
  Session: nonEmpty(entry.Session),
  CreateIndex: entry.CreateIndex,
  ModifyIndex: entry.ModifyIndex,
});
