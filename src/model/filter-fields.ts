/**
 * The fields that a filter expression can select in each kind of record. Indexes, definitions and hashes cannot be
 * selected. Any other name fails with `Selector "X" is not valid`.
 */

import type { FilterField, FilterFields } from '../codec/index.ts';

export type { FilterFields };

const meshGateway: FilterField = { struct: { Mode: 'string' } };
const serviceAddresses: FilterField = { map: { Address: 'string', Port: 'int' } };
const weights: FilterField = { struct: { Passing: 'int', Warning: 'int' } };
const connect: FilterField = { struct: { Native: 'bool' } };
const proxy: FilterField = {
  struct: {
    DestinationServiceName: 'string',
    DestinationServiceID: 'string',
    LocalServiceAddress: 'string',
    LocalServicePort: 'int',
    MeshGateway: meshGateway,
    Upstreams: {
      list: {
        DestinationType: 'string',
        DestinationNamespace: 'string',
        DestinationName: 'string',
        Datacenter: 'string',
        LocalBindAddress: 'string',
        LocalBindPort: 'int',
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
  ServiceEnableTagOverride: 'bool',
  ServiceProxy: proxy,
  ServiceConnect: connect,
};

/** The filter fields of `catalog/node`, `catalog/node-services` and `agent/services`, which use the same names. */
export const nodeServiceFilterFields: FilterFields = {
  Kind: 'string',
  ID: 'string',
  Service: 'string',
  Tags: 'strings',
  Meta: 'string-map',
  Port: 'int',
  Address: 'string',
  TaggedAddresses: serviceAddresses,
  Weights: weights,
  EnableTagOverride: 'bool',
  Proxy: proxy,
  Connect: connect,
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
