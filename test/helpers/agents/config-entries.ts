/**
 * Config entries that use every setting that was added after Consul 1.8. They are ordered so that each entry is written
 * after those that it depends on.
 */

const headers = { RequestHeaders: { Add: { a: '1' }, Set: { b: '2' }, Remove: ['c'] }, ResponseHeaders: {} };
const limits = { MaxConnections: 0, MaxPendingRequests: 2, MaxConcurrentRequests: 3 };
const PassiveHealthCheck = {
  Interval: 1e9,
  MaxFailures: 4,
  EnforcingConsecutive5xx: 0,
  MaxEjectionPercent: 10,
  BaseEjectionTime: 0,
};
const upstream = { Protocol: 'http', ConnectTimeoutMs: 5, Limits: limits, PassiveHealthCheck };
const mesh = { MeshGateway: {}, Expose: {}, Mode: 'transparent', MutualTLSMode: 'strict' };

export const entriesWithProxySettings: readonly { Kind: string; Name: string; [field: string]: unknown }[] = [
  {
    Kind: 'proxy-defaults',
    Name: 'global',
    Config: { protocol: 'http' },
    ...mesh,
    TransparentProxy: {},
    AccessLogs: { Enabled: true, DisableListenerLogs: true, Type: 'file', Path: '/log', TextFormat: '%START_TIME%' },
  },
  {
    Kind: 'service-defaults',
    Name: 'web',
    Protocol: 'http',
    ...mesh,
    TransparentProxy: { OutboundListenerPort: 15_001, DialedDirectly: true },
    UpstreamConfig: {
      Overrides: [{ Name: 'db', ...upstream, MeshGateway: { Mode: 'local' } }],
      Defaults: { ...upstream, MeshGateway: {}, BalanceOutboundConnections: 'exact_balance' },
    },
    Destination: { Addresses: ['web.test'], Port: 443 },
    MaxInboundConnections: 6,
    LocalConnectTimeoutMs: 7,
    LocalRequestTimeoutMs: 8,
    BalanceInboundConnections: 'exact_balance',
  },
  {
    Kind: 'service-resolver',
    Name: 'web',
    ConnectTimeout: '1s',
    RequestTimeout: '15s',
    LoadBalancer: {
      Policy: 'ring_hash',
      RingHashConfig: { MinimumRingSize: 1, MaximumRingSize: 2 },
      LeastRequestConfig: { ChoiceCount: 3 },
      HashPolicies: [
        { Field: 'cookie', FieldValue: 'id', CookieConfig: { Session: true, TTL: 1e9, Path: '/' }, Terminal: true },
        { SourceIP: true },
      ],
    },
  },
  {
    Kind: 'service-splitter',
    Name: 'web',
    Splits: [
      { Weight: 99.5, ...headers },
      { Weight: 0.5, Service: 'beta' },
    ],
  },
  {
    Kind: 'service-router',
    Name: 'web',
    Routes: [
      {
        Match: { HTTP: { PathPrefix: '/admin', CaseInsensitive: true, Methods: ['GET'] } },
        Destination: { Service: 'admin', IdleTimeout: '1m0s', RetryOn: ['reset'], ...headers },
      },
    ],
  },
  {
    Kind: 'ingress-gateway',
    Name: 'ingress',
    TLS: { Enabled: false },
    Listeners: [
      {
        Port: 80,
        Protocol: 'http',
        Services: [{ Name: 'web', Hosts: ['web.test'], ...headers, ...limits, PassiveHealthCheck }],
      },
    ],
    Defaults: { ...limits, PassiveHealthCheck },
  },
  { Kind: 'terminating-gateway', Name: 'egress', Services: [{ Name: 'db', DisableAutoHostRewrite: true }] },
];
