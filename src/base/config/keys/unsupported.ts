/**
 * The keys that are accepted, so that files written for Consul load, but that this version does not implement. None is
 * ignored silently. Some still have a field, because `/v1/agent/self` shows them.
 */
import {
  bool,
  computed,
  duration,
  expandTemplates,
  ignored,
  int,
  isDisabled,
  list,
  noField,
  port,
  text,
} from './key-types.ts';

/** Each of these keys causes a warning, unless it has its default value. */
export const enterpriseKeys = {
  'autopilot.redundancy_zone_tag': noField('string'),
  'autopilot.upgrade_version_tag': noField('string'),
  'autopilot.disable_upgrade_migration': noField('bool'),
  'dns_config.prefer_namespace': noField('bool'),
  'acl.msp_disable_bootstrap': noField('bool'),
  'acl.tokens.managed_service_provider': noField('any'),
  non_voting_server: noField('bool', { default: false }),
  read_replica: noField('bool', { default: false }),
  audit: noField('any'),
};

/** These keys would be unsafe to ignore, so `rejectUnsafeSettings` checks them. */
export const unsafeKeys = {
  segment: noField('string', { empty: 'unset', help: 'The agent rejects these keys.' }),
  segments: noField('any', { empty: 'unset', describedWith: 'segment' }),
  partition: noField('string', { empty: 'unset', help: 'The agent rejects any value except `default`.' }),
  default_intention_policy: noField('string', {
    empty: 'unset',
    help: 'The agent rejects `deny` unless `acl.default_policy`, which also applies to intentions, is `deny`.',
  }),
};

const circonus = ignored('string', 'metrics can be sent to statsd, statsite or DogStatsD, or scraped by Prometheus');
const noGrpcListener = 'the agent has no gRPC listener';
const fixedHttpTimeouts = ignored('string', 'the HTTP API has fixed timeouts');
const meshAddressRange = ignored('string', 'calls by name use virtual_addresses.range');

const autoConfigKeys = {
  enabled: 'bool',
  intro_token: 'string',
  intro_token_file: 'string',
  server_addresses: 'strings',
  dns_sans: 'strings',
  ip_sans: 'strings',
  authorization: 'any',
} as const;

/** The first three keys are the newer names of other keys, and are moved there when a file is read. */
const uiConfigKeys = {
  enabled: 'bool',
  dir: 'string',
  content_path: 'string',
  metrics_provider: 'string',
  metrics_provider_files: 'strings',
  metrics_provider_options_json: 'string',
  metrics_proxy: 'any',
  dashboard_url_templates: 'map',
} as const;

export const keysWithoutEffect = {
  advertise_addr_wan_ipv6: computed('addresses.advertiseWanIpv6', 'string', { noEffect: 'set advertise_addr_wan' }),
  'unix_sockets.user': text('unixSockets.user', { noEffect: 'only unix_sockets.mode is supported' }),
  'unix_sockets.group': text('unixSockets.group', { noEffect: 'only unix_sockets.mode is supported' }),
  'ports.expose_min_port': port('ports.exposeMin', { default: 21_500, noEffect: '' }),
  'ports.expose_max_port': port('ports.exposeMax', { default: 21_755, noEffect: '' }),
  'ports.proxy_min_port': port('ports.proxyMin', { default: 20_000, noEffect: '' }),
  'ports.proxy_max_port': port('ports.proxyMax', { default: 20_255, noEffect: '' }),
  primary_gateways: list('join.primaryGateways', {
    convert: expandTemplates,
    noEffect: '',
    isHarmless: (gateways) => gateways.length === 0,
  }),
  primary_gateways_interval: duration('join.primaryGatewaysIntervalMs', { default: '30s', noEffect: '' }),
  protocol: int('server.protocol', { default: 2, noEffect: '' }),
  raft_protocol: int('server.raftProtocol', { default: 3, noEffect: 'the Raft protocol version is always 3' }),
  enable_central_service_config: bool('server.centralServiceConfig', { noEffect: '' }),
  auto_config: ignored(
    { block: autoConfigKeys },
    'the agent runs without the ACLs, gossip key and TLS that the servers would have given it; set acl, encrypt, retry_join and either certificates or auto_encrypt in its own configuration',
    ({ enabled }) => enabled !== true,
  ),
  'connect.ca_provider': text('connect.caProvider', {
    noEffect: 'only the built-in CA is supported',
    isHarmless: (provider) => provider === 'consul',
  }),
  'connect.enable_mesh_gateway_wan_federation': bool('connect.meshGatewayWanFederation', {
    noEffect:
      'servers connect to other datacenters directly; list their servers in retry_join_wan and open ports 8300 and 8302',
  }),
  enable_syslog: bool('log.syslog', { noEffect: 'collect the log from standard output, or set log_file' }),
  syslog_facility: text('log.syslogFacility', { default: 'LOCAL0', noEffect: '' }),
  'telemetry.circonus_api_app': circonus,
  'telemetry.circonus_api_token': circonus,
  'telemetry.circonus_api_url': circonus,
  'telemetry.circonus_broker_id': circonus,
  'telemetry.circonus_broker_select_tag': circonus,
  'telemetry.circonus_check_display_name': circonus,
  'telemetry.circonus_check_force_metric_activation': circonus,
  'telemetry.circonus_check_id': circonus,
  'telemetry.circonus_check_instance_id': circonus,
  'telemetry.circonus_check_search_tag': circonus,
  'telemetry.circonus_check_tags': circonus,
  'telemetry.circonus_submission_interval': circonus,
  'telemetry.circonus_submission_url': circonus,

  // These keys are internal to Consul, which also ignores their configured values.
  ae_interval: ignored('string'),
  check_reap_interval: ignored('string'),
  check_deregister_interval_min: ignored('string'),
  sync_coordinate_interval_min: ignored('string'),
  sync_coordinate_rate_target: ignored('float'),
  segment_limit: ignored('int'),
  segment_name_limit: ignored('int'),
  consul: ignored('any'),
  revision: ignored('string'),
  version: ignored('string'),
  version_prerelease: ignored('string'),
  version_metadata: ignored('string'),
  build_date: ignored('string'),
  license_poll_base_time: ignored('string'),
  license_poll_max_time: ignored('string'),
  license_update_base_time: ignored('string'),
  license_update_max_time: ignored('string'),
  'connect.test_ca_leaf_root_change_spread': ignored('string'),
  acl_disabled_ttl: ignored('string'),
  snapshot_agent: ignored('any', 'run "portolan snapshot save" from cron or a systemd timer'),

  // Keys of earlier Portolan versions.
  'registrator.leave_services': ignored('bool', 'with a data directory, drains and check results survive a restart'),

  // Keys of newer Consul versions.
  ui_config: ignored(
    { block: uiConfigKeys },
    'only enabled, dir and content_path are supported',
    (block) => Object.keys(block).length === 0,
  ),
  'ports.grpc_tls': ignored('int', noGrpcListener, isDisabled),
  'addresses.grpc_tls': ignored('string', noGrpcListener),
  'limits.grpc_max_conns_per_client': ignored('int', noGrpcListener),
  'performance.grpc_keepalive_interval': ignored('string'),
  'performance.grpc_keepalive_timeout': ignored('string'),
  'performance.enable_xds_load_balancing': ignored('bool'),
  'http_config.max_header_bytes': ignored('int'),
  'http_config.read_timeout': fixedHttpTimeouts,
  'http_config.read_header_timeout': fixedHttpTimeouts,
  'http_config.write_timeout': fixedHttpTimeouts,
  'http_config.idle_timeout': fixedHttpTimeouts,
  'limits.rpc_max_header_bytes': ignored('int', 'the header of an RPC request has a fixed size limit'),
  'connect.virtual_ip_cidr_v4': meshAddressRange,
  'connect.virtual_ip_cidr_v6': meshAddressRange,
  'limits.request_limits': ignored('any'),
  'limits.rpc_client_timeout': ignored('string'),
  'dns_config.recursor_strategy': ignored(
    'string',
    'recursors are always queried in the configured order',
    (strategy) => strategy === '' || strategy === 'sequential',
  ),
  'telemetry.certificate': ignored('any', 'the agent always reports certificates that expire soon'),
  'telemetry.disable_compat_1.9': ignored('bool'),
  'telemetry.disable_compat_19': ignored('bool'),
  'telemetry.disable_per_tenancy_usage_metrics': ignored('bool'),
  'telemetry.enable_host_metrics': ignored('bool', '', isDisabled),
  'telemetry.retry_failed_connection': ignored('bool'),
  'tls.https.verify_outgoing': ignored('bool', '', isDisabled),
  'tls.https.verify_server_hostname': ignored('bool', '', isDisabled),
  'tls.grpc.verify_outgoing': ignored('bool', '', isDisabled),
  'tls.grpc.verify_server_hostname': ignored('bool', '', isDisabled),
  'tls.grpc.tls_ecdh_curves': ignored('string', noGrpcListener, isDisabled),
  auto_reload_config: ignored('bool', 'run "portolan reload" or send SIGHUP', isDisabled),
  cloud: ignored('any'),
  disable_kv_key_validation: ignored('bool', 'KV keys are never validated', (value) => value),
  experiments: ignored('strings'),
  feature_gates: ignored('any'),
  federation_state_anti_entropy_sync_interval: ignored('string'),
  license_path: ignored('string', 'no licence is required'),
  locality: ignored('any', 'set locality on each service'),
  log_sublevels: ignored('map', 'log_level applies to all components'),
  peering: ignored(
    { block: { enabled: 'bool', test_allow_peer_registrations: 'bool' } },
    '',
    ({ enabled }) => enabled === false,
  ),
  raft_boltdb: ignored('any'),
  raft_logstore: ignored('any'),
  raft_prevote_disabled: ignored('bool'),
  reporting: ignored('any', 'the agent sends no usage reports'),
  rpc: ignored({ block: { enable_streaming: 'bool' } }, '', (block) => block.enable_streaming === false),
  server_rejoin_age_max: ignored('string'),
  token_dirs: ignored('string'),
  use_streaming_backend: ignored('bool', '', isDisabled),
  xds: ignored('any'),
};
