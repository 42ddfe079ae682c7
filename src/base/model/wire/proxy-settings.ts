/**
 * The msgpack wire shapes of the proxy settings in config entries. An unset setting is omitted, so an entry without
 * these settings has the same bytes as in Consul 1.8.
 */
import { opt, optOmitEmpty, optOmitNil, record, shapes } from '../../codec/index.ts';
import type {
  AccessLogsConfig,
  ConnectionLimits,
  ExternalDestination,
  HashPolicy,
  HeaderModifiers,
  IngressLimits,
  LoadBalancer,
  PassiveHealthCheck,
  TransparentProxyConfig,
  UpstreamConfiguration,
  UpstreamSettings,
} from '../proxy-settings.ts';

const { bool, durationNs, int, list, map, str } = shapes;

export const proxyModeFields = {
  Mode: optOmitEmpty(str),
  TransparentProxy: optOmitNil(
    record<TransparentProxyConfig>({ OutboundListenerPort: opt(int), DialedDirectly: opt(bool) }),
  ),
  MutualTLSMode: optOmitEmpty(str),
};

export const accessLogs = record<AccessLogsConfig>({
  Enabled: opt(bool),
  DisableListenerLogs: opt(bool),
  Type: opt(str),
  Path: opt(str),
  JSONFormat: opt(str),
  TextFormat: opt(str),
});

const limitFields = {
  MaxConnections: optOmitNil(int),
  MaxPendingRequests: optOmitNil(int),
  MaxConcurrentRequests: optOmitNil(int),
};
const passiveHealthCheck = record<PassiveHealthCheck>({
  Interval: opt(durationNs),
  MaxFailures: opt(int),
  EnforcingConsecutive5xx: optOmitNil(int),
  MaxEjectionPercent: optOmitNil(int),
  BaseEjectionTime: optOmitNil(durationNs),
});

export const ingressLimitFields = { ...limitFields, PassiveHealthCheck: optOmitNil(passiveHealthCheck) };
export const ingressLimits = record<IngressLimits>(ingressLimitFields);

const upstreamSettings = record<UpstreamSettings>({
  Name: opt(str),
  Protocol: opt(str),
  ConnectTimeoutMs: opt(int),
  Limits: optOmitNil(record<ConnectionLimits>(limitFields)),
  PassiveHealthCheck: optOmitNil(passiveHealthCheck),
  MeshGateway: opt(record<NonNullable<UpstreamSettings['MeshGateway']>>({ Mode: opt(str) })),
  BalanceOutboundConnections: opt(str),
});
export const upstreamConfiguration = record<UpstreamConfiguration>({
  Overrides: opt(list(upstreamSettings)),
  Defaults: optOmitNil(upstreamSettings),
});

export const externalDestination = record<ExternalDestination>({ Addresses: opt(list(str)), Port: opt(int) });

const headerModifiers = record<HeaderModifiers>({ Add: opt(map(str)), Set: opt(map(str)), Remove: opt(list(str)) });
export const headerFields = {
  RequestHeaders: optOmitNil(headerModifiers),
  ResponseHeaders: optOmitNil(headerModifiers),
};

const hashPolicy = record<HashPolicy>({
  Field: opt(str),
  FieldValue: opt(str),
  CookieConfig: optOmitNil(
    record<NonNullable<HashPolicy['CookieConfig']>>({ Session: opt(bool), TTL: opt(durationNs), Path: opt(str) }),
  ),
  SourceIP: opt(bool),
  Terminal: opt(bool),
});
export const loadBalancer = record<LoadBalancer>({
  Policy: opt(str),
  RingHashConfig: optOmitNil(
    record<NonNullable<LoadBalancer['RingHashConfig']>>({ MinimumRingSize: opt(int), MaximumRingSize: opt(int) }),
  ),
  LeastRequestConfig: optOmitNil(record<NonNullable<LoadBalancer['LeastRequestConfig']>>({ ChoiceCount: opt(int) })),
  HashPolicies: opt(list(hashPolicy)),
});
