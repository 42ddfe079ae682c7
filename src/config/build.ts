/**
 * Validates the merged settings and builds the {@link Config}. It checks the address rules first, then the collected
 * conversion errors, then the services. This is Consul's order, which matters because only the first failure is
 * reported.
 */
import { mapSliced } from '../interfaces/index.ts';
import { frozenList, invariant } from '../lib/index.ts';
import { metaProblem } from '../model/index.ts';
import { buildAddresses, joinAddresses } from './addresses.ts';
import { caSettings } from './ca-key-mapping.ts';
import type { ClusterSecret } from './cluster-secret/format.ts';
import { embeddedFilesOf } from './cluster-secret/settings.ts';
import type { Config, GossipConfig } from './config.ts';
import { Conversions } from './conversions.ts';
import { registratorConfig } from './registrator-config.ts';
import {
  coordinateUpdatePeriodDevMs,
  coordinateUpdatePeriodMs,
  type FilledConfig,
  raftTimesDevMs,
  raftTimesMs,
  serverHealthIntervalDevMs,
  serverHealthIntervalMs,
  soaDefaults,
} from './schema/defaults.ts';
import { warnAboutEnterprise, withDeprecated } from './schema/deprecated.ts';
import type { RawConfig } from './schema/keys.ts';
import { rejectUnsafeSettings, withTlsBlock } from './schema/newer-keys.ts';
import { ConfigError, type Warn } from './schema/types-and-merging.ts';
import { withSpecialValues } from './schema/numeric-edge-cases.ts';
import { supportedConfigEntries, warnAboutUnsupported } from './schema/unsupported.ts';
import {
  checkDefinition,
  validateDefinitionsSliced,
  serviceDefinition,
  warnAboutKindsSliced,
  watchDefinition,
} from './service-check-watch-definitions.ts';
import type { SourceLocations } from './sources/source-locations.ts';
import {
  cipherSuitesOf,
  type ConfigHost,
  requireBase64,
  validateAddresses,
  validateLimits,
  validateNames,
  validateTelemetry,
  warnAboutRisks,
} from './validate.ts';

export interface BuildInput {
  /** The settings from flags and files. */
  readonly given: RawConfig;
  /** The defaults, overridden by the settings in `given`. */
  readonly merged: RawConfig;
  readonly devMode: boolean;
  readonly secret?: ClusterSecret | undefined;
  readonly host: ConfigHost;
  /** The source locations of the settings in `given`. */
  readonly origins: SourceLocations;
  readonly warn: Warn;
}

/** Builds the config, yielding after each service or check definition. @throws ConfigError */
export function* buildConfigSliced({
  given,
  merged,
  devMode,
  secret,
  host,
  origins,
  warn,
}: BuildInput): Generator<void, Config> {
  invariant(merged.datacenter !== undefined, 'the defaults are part of the merged settings');
  const c = withSpecialValues(withTlsBlock(withDeprecated(merged as FilledConfig, warn)), warn);
  warnAboutEnterprise(c, warn);
  rejectUnsafeSettings(c);
  warnAboutUnsupported(given, c, warn);
  const problems = new Conversions(host, given, origins);
  const ms = (key: string, text: string): number => problems.durationMs(key, text);

  const ports: Config['ports'] = {
    dns: problems.port('ports.dns', c.ports.dns),
    http: problems.port('ports.http', c.ports.http),
    https: problems.port('ports.https', c.ports.https),
    grpc: problems.port('ports.grpc', c.ports.grpc),
    serfLan: problems.port('ports.serf_lan', c.ports.serf_lan),
    serfWan: problems.port('ports.serf_wan', c.ports.serf_wan),
    server: problems.port('ports.server', c.ports.server),
    sidecarMin: problems.port('ports.sidecar_min_port', c.ports.sidecar_min_port),
    sidecarMax: problems.port('ports.sidecar_max_port', c.ports.sidecar_max_port),
    exposeMin: problems.port('ports.expose_min_port', c.ports.expose_min_port),
    exposeMax: problems.port('ports.expose_max_port', c.ports.expose_max_port),
    proxyMin: problems.port('ports.proxy_min_port', c.ports.proxy_min_port),
    proxyMax: problems.port('ports.proxy_max_port', c.ports.proxy_max_port),
  };
  const addresses = buildAddresses(c, problems, host, warn);
  const dataDir = c.data_dir ?? '';
  const datacenter = c.datacenter.toLowerCase();
  const primaryDatacenter = (c.primary_datacenter ?? c.datacenter).toLowerCase();
  const nodeName = (c.node_name ?? host.hostname).trim();
  const recursors = [...new Set((c.recursors ?? []).flatMap((text) => problems.words('recursors', text)))];

  if (datacenter === '') throw new ConfigError('datacenter cannot be empty', 'datacenter');
  if (!/^[a-z0-9_-]+$/.test(datacenter)) {
    throw new ConfigError(
      `datacenter cannot be ${JSON.stringify(datacenter)}. Please use only [a-z0-9-_]`,
      'datacenter',
    );
  }
  if (dataDir === '' && !devMode) throw new ConfigError('data_dir cannot be empty', 'data_dir');
  if (host.isOtherThanDirectory?.(dataDir) === true) {
    throw new ConfigError(`data_dir ${JSON.stringify(dataDir)} is not a directory`, 'data_dir');
  }
  validateLimits(c, devMode, host);
  if (nodeName === '') throw new ConfigError('node_name cannot be empty', 'node_name');
  validateAddresses(addresses, ports, recursors);
  validateNames(c, datacenter);
  validateTelemetry(c);
  const nodeMeta = c.node_meta ?? {};
  const metaText = metaProblem(nodeMeta);
  if (metaText !== null) throw new ConfigError(`node_meta invalid: ${metaText}`, 'node_meta');
  const encrypt = c.encrypt ?? '';
  requireBase64(encrypt);
  if (c.auto_encrypt?.tls === true && c.server) {
    throw new ConfigError('auto_encrypt.tls can only be used on a client.', 'auto_encrypt.tls');
  }
  const advertiseReconnectTimeoutMs = ms('advertise_reconnect_timeout', c.advertise_reconnect_timeout);
  if (advertiseReconnectTimeoutMs > 0 && c.server) {
    warn(
      'advertise_reconnect_timeout has no effect on a server. Set it only on client agents',
      'advertise_reconnect_timeout',
    );
  }
  warnAboutRisks(c, nodeName, warn);
  yield* warnAboutKindsSliced(c.services ?? [], warn);

  const gossip = (name: 'gossip_lan' | 'gossip_wan'): GossipConfig => ({
    gossipIntervalMs: ms(`${name}.gossip_interval`, c[name].gossip_interval),
    gossipNodes: c[name].gossip_nodes,
    probeIntervalMs: ms(`${name}.probe_interval`, c[name].probe_interval),
    probeTimeoutMs: ms(`${name}.probe_timeout`, c[name].probe_timeout),
    suspicionMult: c[name].suspicion_mult,
    retransmitMult: c[name].retransmit_mult,
  });
  const times = devMode ? raftTimesDevMs : raftTimesMs;
  const multiplier = devMode ? 1 : c.performance.raft_multiplier;
  const aclEnabled = c.acl.enabled ?? false;
  const verifyServerHostname = c.verify_server_hostname ?? false;
  const prefixes = c.telemetry.prefix_filter ?? [];
  for (const prefix of prefixes) {
    if (!/^[+-]/.test(prefix)) {
      warn(`Filter rule must begin with either '+' or '-': ${JSON.stringify(prefix)}`, 'telemetry.prefix_filter');
    }
  }

  const config: Config = {
    devMode,
    dataDir: dataDir === '' ? null : dataDir,
    nodeName,
    nodeId: c.node_id ?? null,
    disableHostNodeId: c.disable_host_node_id,
    datacenter,
    primaryDatacenter,
    nodeMeta,
    addresses,
    unixSockets: {
      user: c.unix_sockets?.user ?? '',
      group: c.unix_sockets?.group ?? '',
      mode: c.unix_sockets?.mode ?? '',
    },
    ports,
    join: {
      start: joinAddresses(c.start_join, 'start_join', problems),
      startWan: joinAddresses(c.start_join_wan, 'start_join_wan', problems),
      retry: joinAddresses(c.retry_join, 'retry_join', problems),
      retryWan: joinAddresses(c.retry_join_wan, 'retry_join_wan', problems),
      retryIntervalMs: ms('retry_interval', c.retry_interval),
      retryIntervalWanMs: ms('retry_interval_wan', c.retry_interval_wan),
      retryMax: c.retry_max,
      retryMaxWan: c.retry_max_wan,
      rejoinAfterLeave: c.rejoin_after_leave,
      primaryGateways: joinAddresses(c.primary_gateways, 'primary_gateways', problems),
      primaryGatewaysIntervalMs: ms('primary_gateways_interval', c.primary_gateways_interval),
    },
    leaveOnTerminate: c.leave_on_terminate ?? !c.server,
    skipLeaveOnInterrupt: c.skip_leave_on_interrupt ?? c.server,
    reconnectTimeoutMs: ms('reconnect_timeout', c.reconnect_timeout),
    reconnectTimeoutWanMs: ms('reconnect_timeout_wan', c.reconnect_timeout_wan),
    advertiseReconnectTimeoutMs,
    server: {
      enabled: c.server,
      // `bootstrap_expect = 1` is equivalent to `bootstrap = true`.
      bootstrap: c.bootstrap || c.bootstrap_expect === 1,
      bootstrapExpect: c.bootstrap_expect === 1 ? 0 : c.bootstrap_expect,
      protocol: c.protocol,
      raftProtocol: c.raft_protocol,
      healthIntervalMs: devMode ? serverHealthIntervalDevMs : serverHealthIntervalMs,
      coordinateUpdatePeriodMs: devMode ? coordinateUpdatePeriodDevMs : coordinateUpdatePeriodMs,
      sessionTtlMinMs: ms('session_ttl_min', c.session_ttl_min),
      configEntries: supportedConfigEntries(c, warn),
      centralServiceConfig: c.enable_central_service_config,
    },
    raft: {
      heartbeatTimeoutMs: times.heartbeatTimeout * multiplier,
      electionTimeoutMs: times.electionTimeout * multiplier,
      leaderLeaseTimeoutMs: times.leaderLeaseTimeout * multiplier,
      snapshotThreshold: c.raft_snapshot_threshold,
      snapshotIntervalMs: ms('raft_snapshot_interval', c.raft_snapshot_interval),
      trailingLogs: c.raft_trailing_logs,
    },
    autopilot: {
      cleanupDeadServers: c.autopilot.cleanup_dead_servers,
      lastContactThresholdMs: ms('autopilot.last_contact_threshold', c.autopilot.last_contact_threshold),
      maxTrailingLogs: c.autopilot.max_trailing_logs,
      minQuorum: c.autopilot.min_quorum,
      serverStabilizationTimeMs: ms('autopilot.server_stabilization_time', c.autopilot.server_stabilization_time),
    },
    performance: {
      raftMultiplier: c.performance.raft_multiplier,
      leaveDrainTimeMs: ms('performance.leave_drain_time', c.performance.leave_drain_time),
      rpcHoldTimeoutMs: ms('performance.rpc_hold_timeout', c.performance.rpc_hold_timeout),
      rememberAnswers: c.performance.remember_answers,
      serviceView: c.performance.service_view,
    },
    http: {
      blockEndpoints: c.http_config.block_endpoints ?? [],
      responseHeaders: c.http_config.response_headers ?? {},
      allowWriteFrom: problems.cidrs('allow_write_http_from', c.http_config.allow_write_http_from ?? []),
      allowedOrigins: problems.origins('http_config.allowed_origins', c.http_config.allowed_origins ?? []),
      useCache: c.http_config.use_cache,
      disableUnprintableCharFilter: c.disable_http_unprintable_char_filter,
    },
    limits: {
      httpMaxConnsPerClient: c.limits.http_max_conns_per_client,
      httpsHandshakeTimeoutMs: ms('limits.https_handshake_timeout', c.limits.https_handshake_timeout),
      rpcHandshakeTimeoutMs: ms('limits.rpc_handshake_timeout', c.limits.rpc_handshake_timeout),
      rpcRate: c.limits.rpc_rate,
      rpcMaxBurst: c.limits.rpc_max_burst,
      rpcMaxConnsPerClient: c.limits.rpc_max_conns_per_client,
      rpcMaxStreamsPerClient: c.limits.rpc_max_streams_per_client,
      kvMaxValueBytes: c.limits.kv_max_value_size,
      txnMaxBytes: c.limits.txn_max_req_len,
    },
    defaultQueryTimeMs: ms('default_query_time', c.default_query_time),
    maxQueryTimeMs: ms('max_query_time', c.max_query_time),
    discoveryMaxStaleMs: ms('discovery_max_stale', c.discovery_max_stale),
    cache: { entryFetchRate: c.cache.entry_fetch_rate, entryFetchMaxBurst: c.cache.entry_fetch_max_burst },
    dns: {
      domain: domainOf(c.domain),
      altDomain: c.alt_domain === undefined || c.alt_domain === '' ? '' : domainOf(c.alt_domain),
      recursors,
      allowStale: c.dns_config.allow_stale,
      maxStaleMs: ms('dns_config.max_stale', c.dns_config.max_stale),
      nodeTtlMs: ms('dns_config.node_ttl', c.dns_config.node_ttl),
      serviceTtlMs: Object.fromEntries(
        Object.entries(c.dns_config.service_ttl ?? {}).map(([service, ttl]) => [
          service,
          ms(`dns_config.service_ttl[${JSON.stringify(service)}]`, ttl),
        ]),
      ),
      enableTruncate: c.dns_config.enable_truncate,
      onlyPassing: c.dns_config.only_passing,
      recursorTimeoutMs: ms('dns_config.recursor_timeout', c.dns_config.recursor_timeout),
      udpAnswerLimit: c.dns_config.udp_answer_limit,
      aRecordLimit: c.dns_config.a_record_limit,
      disableCompression: c.dns_config.disable_compression,
      nodeMetaTxt: c.dns_config.enable_additional_node_meta_txt,
      soa: {
        refresh: c.dns_config.soa?.refresh ?? soaDefaults.refresh,
        retry: c.dns_config.soa?.retry ?? soaDefaults.retry,
        expire: c.dns_config.soa?.expire ?? soaDefaults.expire,
        minTtl: c.dns_config.soa?.min_ttl ?? soaDefaults.min_ttl,
      },
      useCache: c.dns_config.use_cache,
      cacheMaxAgeMs: ms('dns_config.cache_max_age', c.dns_config.cache_max_age),
    },
    ui: {
      enabled: c.ui || (c.ui_dir ?? '') !== '',
      dir: c.ui_dir ?? '',
      contentPath: contentPathOf(c.ui_content_path),
    },
    enableDebug: c.enable_debug,
    gossip: {
      encrypt,
      verifyIncoming: c.encrypt_verify_incoming,
      verifyOutgoing: c.encrypt_verify_outgoing,
      disableKeyringFile: c.disable_keyring_file,
      lan: gossip('gossip_lan'),
      wan: gossip('gossip_wan'),
    },
    tls: {
      caFile: c.ca_file ?? '',
      caPath: c.ca_path ?? '',
      certFile: c.cert_file ?? '',
      keyFile: c.key_file ?? '',
      ...(secret && { embeddedFiles: embeddedFilesOf(secret) }),
      verifyIncoming: c.verify_incoming ?? false,
      verifyIncomingRpc: c.verify_incoming_rpc ?? false,
      verifyIncomingHttps: c.verify_incoming_https ?? false,
      verifyOutgoing: (c.verify_outgoing ?? false) || verifyServerHostname,
      verifyServerHostname,
      serverName: c.server_name ?? '',
      minVersion: c.tls_min_version,
      cipherSuites: cipherSuitesOf(c.tls_cipher_suites ?? '', problems),
      preferServerCipherSuites: c.tls_prefer_server_cipher_suites,
      forChecks: c.enable_agent_tls_for_checks ?? false,
    },
    autoEncrypt: {
      tls: c.auto_encrypt?.tls ?? false,
      allowTls: c.auto_encrypt?.allow_tls ?? false,
      dnsSan: c.auto_encrypt?.dns_san ?? [],
      ipSan: c.auto_encrypt?.ip_san ?? [],
    },
    acl: {
      enabled: aclEnabled,
      defaultPolicy: c.acl.default_policy,
      downPolicy: c.acl.down_policy,
      tokenTtlMs: ms('acl.token_ttl', c.acl.token_ttl),
      policyTtlMs: ms('acl.policy_ttl', c.acl.policy_ttl),
      roleTtlMs: ms('acl.role_ttl', c.acl.role_ttl),
      enableKeyListPolicy: c.acl.enable_key_list_policy,
      enableTokenReplication: c.acl.enable_token_replication,
      enableTokenPersistence: c.acl.enable_token_persistence,
      tokens: {
        default: c.acl.tokens?.default ?? '',
        agent: c.acl.tokens?.agent ?? '',
        agentMaster: c.acl.tokens?.agent_master ?? '',
        replication: c.acl.tokens?.replication ?? '',
        master: c.acl.tokens?.master ?? '',
        dns: c.acl.tokens?.dns ?? '',
        fileRegistration: c.acl.tokens?.config_file_service_registration ?? '',
        containers: c.registrator?.tokens ?? {},
        containerDefault: c.registrator?.default_token ?? '',
      },
      ...(secret?.kind === 'server' && { initialTokens: secret.tokens }),
    },
    connect: {
      // `auto_encrypt.allow_tls` also enables Connect, as in Consul, because the service mesh CA signs the certificates
      // of client agents.
      enabled: c.connect?.enabled === true || c.auto_encrypt?.allow_tls === true,
      caProvider: c.connect?.ca_provider ?? '',
      caConfig: caSettings(c),
      meshGatewayWanFederation: c.connect?.enable_mesh_gateway_wan_federation ?? false,
    },
    services: yield* mapSliced(c.services ?? [], (service) => deepFreeze(serviceDefinition(service, problems))),
    checks: yield* mapSliced(c.checks ?? [], (check) => deepFreeze(checkDefinition(check, problems))),
    watches: (c.watches ?? []).map((watch) => watchDefinition(watch, problems)),
    enableRemoteScriptChecks: c.enable_script_checks,
    enableLocalScriptChecks: c.enable_local_script_checks ?? c.enable_script_checks,
    checkUpdateIntervalMs: ms('check_update_interval', c.check_update_interval),
    checkOutputMaxSize: c.check_output_max_size,
    discardCheckOutput: c.discard_check_output,
    disableRemoteExec: c.disable_remote_exec,
    disableCoordinates: c.disable_coordinates,
    registrator: registratorConfig(c.registrator ?? {}, devMode, ms),
    log: {
      level: c.log_level,
      json: c.log_json,
      file: c.log_file ?? '',
      rotateDurationMs: ms('log_rotate_duration', c.log_rotate_duration),
      rotateBytes: c.log_rotate_bytes,
      rotateMaxFiles: c.log_rotate_max_files,
      syslog: c.enable_syslog,
      syslogFacility: c.syslog_facility,
    },
    pidFile: c.pid_file ?? '',
    disableUpdateCheck: c.disable_update_check,
    telemetry: {
      metricsPrefix: c.telemetry.metrics_prefix,
      disableHostname: c.telemetry.disable_hostname,
      filterDefault: c.telemetry.filter_default,
      allowedPrefixes: prefixes.filter((prefix) => prefix.startsWith('+')).map((prefix) => prefix.slice(1)),
      blockedPrefixes: prefixes.filter((prefix) => prefix.startsWith('-')).map((prefix) => prefix.slice(1)),
      prometheusRetentionMs: ms('telemetry.prometheus_retention_time', c.telemetry.prometheus_retention_time),
      statsdAddress: c.telemetry.statsd_address ?? '',
      statsiteAddress: c.telemetry.statsite_address ?? '',
      dogstatsdAddress: c.telemetry.dogstatsd_addr ?? '',
      dogstatsdTags: c.telemetry.dogstatsd_tags ?? [],
    },
  };
  problems.throwIfAny();
  yield* validateDefinitionsSliced(config.services, config.checks);
  return deepFreeze(config);
}

const domainOf = (text: string): string => `${text.toLowerCase().replace(/\.+$/, '')}.`;
const contentPathOf = (text: string): string => `/${text.replaceAll(/^\/+|\/+$/g, '')}/`.replace('//', '/');

function deepFreeze<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return value;
  if (Array.isArray(value)) frozenList(value);
  else Object.freeze(value);
  // The recursion stops at long arrays, which `frozenList` leaves unfrozen for performance. Their elements are service
  // or check definitions, which are already frozen.
  if (Object.isFrozen(value)) for (const field of Object.values(value)) deepFreeze(field);
  return value;
}
