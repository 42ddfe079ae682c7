/**
 * The fields that a filter expression can select in each kind of record. Indexes, definitions and hashes cannot be
 * selected. Any other name fails with `Selector "X" is not valid`. The fields of features that Portolan lacks, such as
 * `PeerName`, are always empty.
 */

import type { FilterField, FilterFields } from '../codec/index.ts';

export type { FilterFields };

const meshGateway: FilterField = { struct: { Mode: 'string' } };
const serviceAddresses: FilterField = { map: { Address: 'string', Port: 'int' } };
const weights: FilterField = { struct: { Passing: 'int', Warning: 'int' } };
const connect: FilterField = { struct: { Native: 'bool' } };
const locality: FilterField = { struct: { Region: 'string', Zone: 'string' }, isZeroIfAbsent: true };
const ports: FilterField = { list: { Name: 'string', Port: 'int', Default: 'bool' } };
const proxy: FilterField = {
  struct: {
    DestinationServiceName: 'string',
    DestinationServiceID: 'string',
    LocalServiceAddress: 'string',
    LocalServicePort: 'int',
    LocalServiceSocketPath: 'string',
    Mode: 'string',
    TransparentProxy: { struct: { OutboundListenerPort: 'int', DialedDirectly: 'bool' }, isZeroIfAbsent: true },
    MeshGateway: meshGateway,
    Upstreams: {
      list: {
        DestinationType: 'string',
        DestinationNamespace: 'string',
        DestinationPartition: 'string',
        DestinationPeer: 'string',
        DestinationName: 'string',
        Datacenter: 'string',
        LocalBindAddress: 'string',
        LocalBindPort: 'int',
        LocalBindSocketPath: 'string',
        LocalBindSocketMode: 'string',
        MeshGateway: meshGateway,
      },
    },
    Expose: {
      struct: {
        Checks: 'bool',
        Paths: {
          list: {
            Path: 'string',
            ListenerPort: 'int',
            LocalPathPort: 'int',
            Protocol: 'string',
            ParsedFromCheck: 'bool',
          },
        },
      },
    },
  },
};

/** The filter fields of the `catalog/nodes` endpoint. */
export const nodeFilterFields: FilterFields = {
  ID: 'string',
  Node: 'string',
  Address: 'string',
  Datacenter: 'string',
  Partition: 'string',
  PeerName: 'string',
  TaggedAddresses: 'string-map',
  Meta: 'string-map',
};

/** The filter fields of the `catalog/service` and `catalog/connect` endpoints. */
export const serviceNodeFilterFields: FilterFields = {
  ID: 'string',
  Node: 'string',
  Address: 'string',
  Datacenter: 'string',
  TaggedAddresses: 'string-map',
  NodeMeta: 'string-map',
  ServiceKind: 'string',
  ServiceID: 'string',
  ServiceName: 'string',
  ServiceTags: 'strings',
  ServiceAddress: 'string',
  ServiceTaggedAddresses: serviceAddresses,
  ServiceWeights: weights,
  ServiceMeta: 'string-map',
  ServicePort: 'int',
  ServicePorts: ports,
  ServiceEnableTagOverride: 'bool',
  ServiceProxy: proxy,
  ServiceConnect: connect,
  ServiceSocketPath: 'string',
  ServiceLocality: locality,
  PeerName: 'string',
};

/** The filter fields of `catalog/node`, `catalog/node-services` and `agent/services`, which use the same names. */
export const nodeServiceFilterFields: FilterFields = {
  Kind: 'string',
  ID: 'string',
  Service: 'string',
  Tags: 'strings',
  Meta: 'string-map',
  Port: 'int',
  Ports: ports,
  Address: 'string',
  TaggedAddresses: serviceAddresses,
  Weights: weights,
  EnableTagOverride: 'bool',
  Proxy: proxy,
  Connect: connect,
  SocketPath: 'string',
  Locality: locality,
  PeerName: 'string',
};

/** The filter fields of `health/node`, `health/checks`, `health/state` and `agent/checks`. */
export const healthCheckFilterFields: FilterFields = {
  Node: 'string',
  CheckID: 'string',
  Name: 'string',
  Status: 'string',
  Notes: 'string',
  Output: 'string',
  ServiceID: 'string',
  ServiceName: 'string',
  ServiceTags: 'strings',
  Type: 'string',
  Interval: 'string',
  Timeout: 'string',
  ExposedPort: 'int',
  PeerName: 'string',
};

/** The filter fields of the `agent/members` endpoint. */
export const memberFilterFields: FilterFields = {
  Name: 'string',
  Addr: 'string',
  Port: 'int',
  Tags: 'string-map',
  Status: 'int',
  ProtocolMin: 'int',
  ProtocolMax: 'int',
  ProtocolCur: 'int',
  DelegateMin: 'int',
  DelegateMax: 'int',
  DelegateCur: 'int',
};

/** The filter fields of `health/service`, `health/connect`, `health/ingress` and `internal/ui/services`. */
export const checkServiceNodeFilterFields: FilterFields = {
  Node: { struct: nodeFilterFields },
  Service: { struct: nodeServiceFilterFields },
  Checks: { list: healthCheckFilterFields },
};

/** The filter fields of the `internal/ui/nodes` endpoint. */
export const nodeInfoFilterFields: FilterFields = {
  ID: 'string',
  Node: 'string',
  Address: 'string',
  TaggedAddresses: 'string-map',
  Meta: 'string-map',
  Services: { list: nodeServiceFilterFields },
  Checks: { list: healthCheckFilterFields },
};

/** The filter fields of the `connect/intentions` endpoint. */
export const intentionFilterFields: FilterFields = {
  ID: 'string',
  Description: 'string',
  SourcePeer: 'string',
  SourceNS: 'string',
  SourceName: 'string',
  DestinationNS: 'string',
  DestinationName: 'string',
  SourceType: 'string',
  Action: 'string',
  DefaultAddr: 'string',
  DefaultPort: 'int',
  Precedence: 'int',
  Meta: 'string-map',
};

/** The filter fields of the `config/:kind` endpoint. No stored entry has a `MutualTLSMode`, but clients filter by it. */
export const configEntryFilterFields: FilterFields = {
  Kind: 'string',
  Name: 'string',
  Meta: 'string-map',
  Protocol: 'string',
  MeshGateway: meshGateway,
  ExternalSNI: 'string',
  MutualTLSMode: 'string',
};

/** The field tables of the endpoints that have a filter in Consul 1.8. */
export const filterFieldTables: readonly FilterFields[] = [
  checkServiceNodeFilterFields,
  serviceNodeFilterFields,
  nodeServiceFilterFields,
  healthCheckFilterFields,
  nodeInfoFilterFields,
  nodeFilterFields,
  intentionFilterFields,
];
