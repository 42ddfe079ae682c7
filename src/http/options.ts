/** The options of the HTTP API and their defaults. */
import type { TlsOptions } from './transport/tls-acceptor.ts';

export interface UiOptions {
  /** The URL path of the UI, with a leading and a trailing slash, as in `/ui/`. */
  readonly contentPath: string;
  /** The directory of a custom UI, or "" for the built-in UI. */
  readonly dir: string;
  /** The directory of the built-in UI. */
  readonly builtInDir: string;
  /** The DNS port that the UI shows in example commands, or 0 if DNS is disabled. */
  readonly dnsPort: number;
  /** The address on which DNS listens, or "" for all addresses. */
  readonly dnsHost: string;
  /** Whether the commands for other hosts run the CLI with `docker exec`. */
  readonly isInContainer: boolean;
  readonly version: string;
}

/** The options of the HTTP API. The agent derives them from its configuration. */
export interface HttpOptions {
  readonly datacenter: string;
  /** Whether every JSON response is indented, as with `-dev`. */
  readonly pretty: boolean;
  /** `http_config.response_headers`. The response to a plain request on the HTTPS port lacks them. */
  readonly responseHeaders: Readonly<Record<string, string>>;
  /** `http_config.block_endpoints`: path prefixes. */
  readonly blockEndpoints: readonly string[];
  /** `http_config.allow_write_http_from`: CIDR ranges. An empty list allows all addresses. */
  readonly allowWriteHttpFrom: readonly string[];
  /**
   * `http_config.allowed_origins`: the origins that may use the API, and the host names that browsers may use for this
   * agent.
   */
  readonly allowedOrigins: readonly string[];
  /** Whether the agent was started with a cluster secret, so that the tokens of `cluster init` apply. */
  readonly hasClusterSecret: boolean;
  /** `http_config.use_cache`: whether `?cached` has an effect. */
  readonly useCache: boolean;
  /** `limits.http_max_conns_per_client`, or 0 for no limit. After a reload it applies to new connections. */
  readonly maxConnsPerClient: number;
  /**
   * The limit for all connections from loopback, at which the oldest one is closed. It replaces `maxConnsPerClient` for
   * them, unless it is 0.
   */
  readonly maxLoopbackConns: number;
  /** `limits.kv_max_value_size`, bytes. */
  readonly kvMaxValueSize: number;
  /** `limits.txn_max_req_len`, in bytes. `kvMaxValueSize` applies instead if it is larger. */
  readonly txnMaxRequestSize: number;
  /**
   * `discovery_max_stale`: how stale a catalog or health read without a consistency mode may be, in ms. With 0, such
   * reads go to the leader.
   */
  readonly discoveryMaxStaleMs: number;
  /** `disable_http_unprintable_char_filter`. */
  readonly disableUnprintableFilter: boolean;
  /** `translate_wan_addrs`. */
  readonly translateWanAddrs: boolean;
  /** `disable_coordinates`. */
  readonly disableCoordinates: boolean;
  /** The DNS `domain`, for the DNS names in responses. */
  readonly dnsDomain: string;
  /** Null if the UI is disabled. A reload does not change it. */
  readonly ui: UiOptions | null;
  /** `enable_debug`: allows profiling while ACLs are disabled. */
  readonly enableDebug: boolean;
  /** The settings of HTTPS listeners, or null if there are none. */
  readonly tls: TlsOptions | null;
  /** The default wait time of a blocking query (`default_query_time`). */
  readonly defaultQueryTimeMs: number;
  /** The maximum wait time of a blocking query (`max_query_time`). */
  readonly maxQueryTimeMs: number;
}

/** Consul 1.8's defaults. */
export const httpOptionDefaults: Omit<HttpOptions, 'datacenter'> = {
  pretty: false,
  responseHeaders: {},
  blockEndpoints: [],
  hasClusterSecret: false,
  allowWriteHttpFrom: [],
  allowedOrigins: [],
  useCache: true,
  maxConnsPerClient: 200,
  maxLoopbackConns: 0,
  kvMaxValueSize: 512 * 1024,
  txnMaxRequestSize: 512 * 1024,
  discoveryMaxStaleMs: 0,
  disableUnprintableFilter: false,
  translateWanAddrs: false,
  disableCoordinates: false,
  dnsDomain: 'consul.',
  ui: null,
  enableDebug: false,
  tls: null,
  defaultQueryTimeMs: 300_000,
  maxQueryTimeMs: 600_000,
};
