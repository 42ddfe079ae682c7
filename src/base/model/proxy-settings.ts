/**
 * The proxy settings that Consul versions after 1.8 added to config entries. Portolan runs no proxies, so it only
 * stores and returns them. It keeps an empty object distinct from an unset field, because clients such as Terraform
 * compare what they read with what they wrote.
 */

export interface TransparentProxyConfig {
  readonly OutboundListenerPort?: number;
  readonly DialedDirectly?: boolean;
}

/** The settings that `service-defaults` and `proxy-defaults` share. */
export interface ProxyModeSettings {
  readonly Mode?: string;
  readonly TransparentProxy?: TransparentProxyConfig;
  readonly MutualTLSMode?: string;
}

export interface AccessLogsConfig {
  readonly Enabled?: boolean;
  readonly DisableListenerLogs?: boolean;
  readonly Type?: string;
  readonly Path?: string;
  readonly JSONFormat?: string;
  readonly TextFormat?: string;
}

export interface ConnectionLimits {
  readonly MaxConnections?: number;
  readonly MaxPendingRequests?: number;
  readonly MaxConcurrentRequests?: number;
}

export interface PassiveHealthCheck {
  readonly Interval?: number;
  readonly MaxFailures?: number;
  readonly EnforcingConsecutive5xx?: number;
  readonly MaxEjectionPercent?: number;
  readonly BaseEjectionTime?: number;
}

export interface IngressLimits extends ConnectionLimits {
  readonly PassiveHealthCheck?: PassiveHealthCheck;
}

export interface UpstreamSettings {
  readonly Name?: string;
  readonly Protocol?: string;
  readonly ConnectTimeoutMs?: number;
  readonly Limits?: ConnectionLimits;
  readonly PassiveHealthCheck?: PassiveHealthCheck;
  readonly MeshGateway?: { readonly Mode?: string };
  readonly BalanceOutboundConnections?: string;
}

export interface UpstreamConfiguration {
  readonly Overrides?: readonly UpstreamSettings[];
  readonly Defaults?: UpstreamSettings;
}

/** The addresses of a service outside the catalog. */
export interface ExternalDestination {
  readonly Addresses?: readonly string[];
  readonly Port?: number;
}

export interface HeaderModifiers {
  readonly Add?: Readonly<Record<string, string>>;
  readonly Set?: Readonly<Record<string, string>>;
  readonly Remove?: readonly string[];
}

export interface HeaderSettings {
  readonly RequestHeaders?: HeaderModifiers;
  readonly ResponseHeaders?: HeaderModifiers;
}

export interface HashPolicy {
  readonly Field?: string;
  readonly FieldValue?: string;
  readonly CookieConfig?: { readonly Session?: boolean; readonly TTL?: number; readonly Path?: string };
  readonly SourceIP?: boolean;
  readonly Terminal?: boolean;
}

export interface LoadBalancer {
  readonly Policy?: string;
  readonly RingHashConfig?: { readonly MinimumRingSize?: number; readonly MaximumRingSize?: number };
  readonly LeastRequestConfig?: { readonly ChoiceCount?: number };
  readonly HashPolicies?: readonly HashPolicy[];
}
