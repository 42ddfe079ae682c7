/**
 * The JSON fields of each kind of config entry. A non-empty field that is not listed here causes an error that names
 * it. Such unsupported fields include peers, partitions and security settings that a proxy would have to enforce, such
 * as `EnvoyExtensions` and the TLS settings of a listener.
 */
import type { ConfigEntryKind } from '../../base/model/index.ts';

export type Type =
  | 'string'
  | 'int'
  | 'uint32'
  | 'number'
  | 'bool'
  | 'duration'
  /** A duration that is encoded as a number, because Go clients cannot decode a string in this field. */
  | 'nanoseconds'
  | 'strings'
  | 'ints'
  | 'string-map'
  | 'any-map'
  /** Any JSON value, which is passed through unchanged. */
  | 'any'
  /** A nested object that is encoded as `{}` when it is empty. */
  | { readonly struct: Fields }
  /** An optional nested object, which is omitted from the JSON if it was not set. */
  | { readonly pointer: Fields }
  | { readonly list: Fields }
  | { readonly map: Fields };
export interface Field {
  readonly name: string;
  readonly type: Type;
  readonly encoded: 'always' | 'if-set' | 'if-not-empty';
}
export type Fields = readonly Field[];

export const field = (name: string, type: Type = 'string'): Field => ({ name, type, encoded: 'if-not-empty' });
const always = (name: string, type: Type = 'string'): Field => ({ name, type, encoded: 'always' });
/**
 * Declares a numeric field that is encoded whenever it is set, because its value 0 means something other than unset.
 */
const ifSet = (name: string, type: Type): Field => ({ name, type, encoded: 'if-set' });

const meshGatewayFields: Fields = [field('Mode')];
const meshGateway = field('MeshGateway', { struct: meshGatewayFields });
const expose = field('Expose', {
  struct: [
    field('Checks', 'bool'),
    field('Paths', {
      list: [
        field('ListenerPort', 'int'),
        field('Path'),
        field('LocalPathPort', 'int'),
        field('Protocol'),
        always('ParsedFromCheck', 'bool'),
      ],
    }),
  ],
});
const meta = field('Meta', 'string-map');

const transparentProxyFields: Fields = [field('OutboundListenerPort', 'int'), field('DialedDirectly', 'bool')];
const accessLogFields: Fields = [
  field('Enabled', 'bool'),
  field('DisableListenerLogs', 'bool'),
  field('Type'),
  field('Path'),
  field('JSONFormat'),
  field('TextFormat'),
];
const limitFields: Fields = [
  ifSet('MaxConnections', 'uint32'),
  ifSet('MaxPendingRequests', 'uint32'),
  ifSet('MaxConcurrentRequests', 'uint32'),
];
const passiveHealthCheck = field('PassiveHealthCheck', {
  pointer: [
    field('Interval', 'nanoseconds'),
    field('MaxFailures', 'uint32'),
    ifSet('EnforcingConsecutive5xx', 'uint32'),
    ifSet('MaxEjectionPercent', 'uint32'),
    ifSet('BaseEjectionTime', 'nanoseconds'),
  ],
});
const upstreamFields: Fields = [
  field('Name'),
  field('Protocol'),
  field('ConnectTimeoutMs', 'uint32'),
  field('Limits', { pointer: limitFields }),
  passiveHealthCheck,
  meshGateway,
  field('BalanceOutboundConnections'),
];
const headerModifiers: Type = {
  pointer: [field('Add', 'string-map'), field('Set', 'string-map'), field('Remove', 'strings')],
};
const headerFields: Fields = [field('RequestHeaders', headerModifiers), field('ResponseHeaders', headerModifiers)];
const loadBalancerFields: Fields = [
  field('Policy'),
  field('RingHashConfig', { pointer: [field('MinimumRingSize', 'uint32'), field('MaximumRingSize', 'uint32')] }),
  field('LeastRequestConfig', { pointer: [field('ChoiceCount', 'uint32')] }),
  field('HashPolicies', {
    list: [
      field('Field'),
      field('FieldValue'),
      field('CookieConfig', { pointer: [field('Session', 'bool'), field('TTL', 'nanoseconds'), field('Path')] }),
      field('SourceIP', 'bool'),
      field('Terminal', 'bool'),
    ],
  }),
];

export const subsetFields: Fields = [field('Filter'), field('OnlyPassing', 'bool')];
const routeMatch: Fields = [
  field('HTTP', {
    pointer: [
      field('PathExact'),
      field('PathPrefix'),
      field('PathRegex'),
      field('CaseInsensitive', 'bool'),
      field('Header', {
        list: [
          always('Name'),
          field('Present', 'bool'),
          field('Exact'),
          field('Prefix'),
          field('Suffix'),
          field('Regex'),
          field('Invert', 'bool'),
        ],
      }),
      field('QueryParam', { list: [always('Name'), field('Present', 'bool'), field('Exact'), field('Regex')] }),
      field('Methods', 'strings'),
    ],
  }),
];
export const routeFields: Fields = [
  field('Match', { pointer: routeMatch }),
  field('Destination', {
    pointer: [
      field('RequestTimeout', 'duration'),
      field('IdleTimeout', 'duration'),
      field('Service'),
      field('ServiceSubset'),
      field('Namespace'),
      field('PrefixRewrite'),
      field('NumRetries', 'int'),
      field('RetryOnConnectFailure', 'bool'),
      field('RetryOn', 'strings'),
      field('RetryOnStatusCodes', 'ints'),
      ...headerFields,
    ],
  }),
];

/** The settings that a discovery chain request can override. */
export const chainOverrideFields: Fields = [
  field('OverrideMeshGateway', { struct: meshGatewayFields }),
  field('OverrideProtocol'),
  field('OverrideConnectTimeout', 'duration'),
];

export const fieldsOf: Readonly<Record<ConfigEntryKind, Fields>> = {
  'service-defaults': [
    always('Protocol'),
    field('Mode'),
    field('TransparentProxy', { pointer: transparentProxyFields }),
    field('MutualTLSMode'),
    meshGateway,
    expose,
    field('ExternalSNI'),
    field('UpstreamConfig', {
      pointer: [field('Overrides', { list: upstreamFields }), field('Defaults', { pointer: upstreamFields })],
    }),
    field('Destination', { pointer: [field('Addresses', 'strings'), field('Port', 'uint32')] }),
    field('MaxInboundConnections', 'uint32'),
    field('LocalConnectTimeoutMs', 'uint32'),
    field('LocalRequestTimeoutMs', 'uint32'),
    field('BalanceInboundConnections'),
    meta,
  ],
  'proxy-defaults': [
    always('Config', 'any-map'),
    field('Mode'),
    field('TransparentProxy', { pointer: transparentProxyFields }),
    field('MutualTLSMode'),
    meshGateway,
    expose,
    field('AccessLogs', { pointer: accessLogFields }),
    meta,
  ],
  'service-router': [always('Routes', { list: routeFields }), meta],
  'service-splitter': [
    always('Splits', {
      list: [always('Weight', 'number'), field('Service'), field('ServiceSubset'), field('Namespace'), ...headerFields],
    }),
    meta,
  ],
  'service-resolver': [
    field('ConnectTimeout', 'duration'),
    field('RequestTimeout', 'duration'),
    field('DefaultSubset'),
    field('Subsets', { map: subsetFields }),
    field('Redirect', {
      pointer: [field('Service'), field('ServiceSubset'), field('Namespace'), field('Datacenter')],
    }),
    field('Failover', {
      map: [field('Service'), field('ServiceSubset'), field('Namespace'), field('Datacenters', 'strings')],
    }),
    field('LoadBalancer', { pointer: loadBalancerFields }),
    meta,
  ],
  'ingress-gateway': [
    always('TLS', { struct: [always('Enabled', 'bool')] }),
    always('Listeners', {
      list: [
        always('Port', 'int'),
        always('Protocol'),
        always('Services', {
          list: [always('Name'), always('Hosts', 'strings'), ...headerFields, ...limitFields, passiveHealthCheck, meta],
        }),
      ],
    }),
    field('Defaults', { pointer: [...limitFields, passiveHealthCheck] }),
    meta,
  ],
  'terminating-gateway': [
    always('Services', {
      list: [
        always('Name'),
        field('CAFile'),
        field('CertFile'),
        field('KeyFile'),
        field('SNI'),
        field('DisableAutoHostRewrite', 'bool'),
      ],
    }),
    meta,
  ],
};

export const serviceIntentionsFields: Fields = [
  field('Sources', {
    list: [
      field('Name'),
      field('Action'),
      field('Permissions', 'any'),
      field('Type'),
      field('Description'),
      field('LegacyMeta', 'string-map'),
      // The following fields have no effect. They are accepted because clients send back the entry that they have read.
      field('Precedence', 'any'),
      field('LegacyID', 'any'),
      field('LegacyCreateTime', 'any'),
      field('LegacyUpdateTime', 'any'),
    ],
  }),
  meta,
];
