/** The default settings and the `-dev` overrides. */
import type { RawConfig } from './keys.ts';

export const defaults = {
  datacenter: 'dc1',
  disable_host_node_id: true,
  bind_addr: '0.0.0.0',
  client_addr: '127.0.0.1',
  translate_wan_addrs: false,
  ports: {
    dns: 8600,
    http: 8500,
    https: -1,
    grpc: -1,
    serf_lan: 8301,
    serf_wan: 8302,
    server: 8300,
    sidecar_min_port: 21_000,
    sidecar_max_port: 21_255,
    expose_min_port: 21_500,
    expose_max_port: 21_755,
    proxy_min_port: 20_000,
    proxy_max_port: 20_255,
  },
  retry_interval: '30s',
  retry_interval_wan: '30s',
  retry_max: 0,
  retry_max_wan: 0,
  rejoin_after_leave: false,
  reconnect_timeout: '72h',
  reconnect_timeout_wan: '72h',
  advertise_reconnect_timeout: '0s',
  primary_gateways_interval: '30s',
  server: false,
  bootstrap: false,
  bootstrap_expect: 0,
  protocol: 2,
  raft_protocol: 3,
  raft_snapshot_threshold: 16_384,
  raft_snapshot_interval: '30s',
  raft_trailing_logs: 10_240,
  autopilot: {
    cleanup_dead_servers: true,
    last_contact_threshold: '200ms',
    max_trailing_logs: 250,
    min_quorum: 0,
    server_stabilization_time: '10s',
  },
  performance: {
    raft_multiplier: 5,
    leave_drain_time: '5s',
    rpc_hold_timeout: '7s',
    remember_answers: true,
    service_view: true,
  },
  session_ttl_min: '10s',
  non_voting_server: false,
  http_config: { use_cache: true },
  limits: {
    http_max_conns_per_client: 200,
    https_handshake_timeout: '5s',
    rpc_handshake_timeout: '5s',
    rpc_rate: -1,
    rpc_max_burst: 1000,
    rpc_max_conns_per_client: 100,
    rpc_max_streams_per_client: 131_072,
    kv_max_value_size: 524_288,
    txn_max_req_len: 524_288,
  },
  default_query_time: '300s',
  max_query_time: '600s',
  discovery_max_stale: '0s',
  cache: { entry_fetch_rate: Infinity, entry_fetch_max_burst: 2 },
  disable_http_unprintable_char_filter: false,
  dns_config: {
    allow_stale: true,
    max_stale: '87600h',
    node_ttl: '0s',
    enable_truncate: false,
    only_passing: false,
    recursor_timeout: '2s',
    udp_answer_limit: 3,
    a_record_limit: 0,
    disable_compression: false,
    enable_additional_node_meta_txt: true,
    use_cache: false,
    cache_max_age: '0s',
  },
  domain: 'consul.',
  ui: false,
  ui_content_path: '/ui/',
  enable_debug: false,
  encrypt_verify_incoming: true,
  encrypt_verify_outgoing: true,
  disable_keyring_file: false,
  gossip_lan: {
    gossip_interval: '200ms',
    gossip_nodes: 3,
    probe_interval: '1s',
    probe_timeout: '500ms',
    suspicion_mult: 4,
    retransmit_mult: 4,
  },
  gossip_wan: {
    gossip_interval: '500ms',
    gossip_nodes: 3,
    probe_interval: '5s',
    probe_timeout: '3s',
    suspicion_mult: 6,
    retransmit_mult: 4,
  },
  tls_min_version: 'tls12',
  tls_prefer_server_cipher_suites: false,
  acl: {
    default_policy: 'allow',
    down_policy: 'extend-cache',
    token_ttl: '30s',
    policy_ttl: '30s',
    role_ttl: '0s',
    enable_key_list_policy: false,
    enable_token_replication: false,
    enable_token_persistence: false,
  },
  enable_central_service_config: false,
  enable_script_checks: false,
  check_update_interval: '5m',
  check_output_max_size: 4096,
  discard_check_output: false,
  disable_remote_exec: true,
  disable_coordinates: false,
  log_level: 'INFO',
  log_json: false,
  log_rotate_duration: '24h',
  log_rotate_bytes: 0,
  log_rotate_max_files: 0,
  enable_syslog: false,
  syslog_facility: 'LOCAL0',
  disable_update_check: false,
  disable_anonymous_signature: false,
  telemetry: {
    metrics_prefix: 'consul',
    disable_hostname: false,
    filter_default: true,
    prometheus_retention_time: '0s',
  },
} as const satisfies RawConfig;

/** A `RawConfig` in which every key that has a default is present. */
type Filled<R, D> = R & {
  readonly [K in keyof D & keyof R]-?: D[K] extends Readonly<Record<string, unknown>>
    ? Filled<NonNullable<R[K]>, D[K]>
    : NonNullable<R[K]>;
};
export type FilledConfig = Filled<RawConfig, typeof defaults>;

export const soaDefaults = { refresh: 3600, retry: 600, expire: 86_400, min_ttl: 0 } as const;

const devGossip = { gossip_interval: '100ms', probe_interval: '100ms', probe_timeout: '100ms', suspicion_mult: 3 };

export const devDefaults: RawConfig = {
  bind_addr: '127.0.0.1',
  server: true,
  disable_keyring_file: true,
  disable_anonymous_signature: true,
  disable_update_check: true,
  enable_debug: true,
  ui: true,
  connect: { enabled: true },
  ports: { grpc: 8502 },
  performance: { raft_multiplier: 1 },
  gossip_lan: devGossip,
  gossip_wan: devGossip,
};

/** Raft's timeouts at multiplier 1, in ms. */
export const raftTimesMs = { heartbeatTimeout: 1000, electionTimeout: 1000, leaderLeaseTimeout: 500 } as const;
/** Raft's timeouts with `-dev`, in ms. They are short enough that an election is not noticeable. */
export const raftTimesDevMs = { heartbeatTimeout: 35, electionTimeout: 52, leaderLeaseTimeout: 20 } as const;
/** The interval of autopilot's server health check, in ms. */
export const serverHealthIntervalMs = 2000;
export const serverHealthIntervalDevMs = 10;
/** The interval at which a server applies batched coordinate updates, in ms. */
export const coordinateUpdatePeriodMs = 5000;
export const coordinateUpdatePeriodDevMs = 100;
