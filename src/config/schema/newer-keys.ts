/**
 * Maps the keys of newer Consul versions to their older equivalents. A setting that has no equivalent and would be
 * unsafe to ignore is rejected, and the error names the key to use instead.
 */
import type { SourceLocations } from '../sources/source-locations.ts';
import type { FilledConfig } from './defaults.ts';
import type { RawConfig, RawTls } from './keys.ts';
import { ConfigError } from './types-and-merging.ts';

/** Pairs of a key from a newer Consul version and its equivalent in Consul 1.8. */
const renamedKeys: readonly (readonly [newer: string, older: string])[] = [
  ['ui_config.enabled', 'ui'],
  ['ui_config.dir', 'ui_dir'],
  ['ui_config.content_path', 'ui_content_path'],
  ['acl.tokens.initial_management', 'acl.tokens.master'],
  ['acl.tokens.agent_recovery', 'acl.tokens.agent_master'],
];

/**
 * Moves the values of newer keys to their older equivalents. It runs on each file before the files are merged, so that
 * the usual precedence of files and flags applies. It modifies `raw` in place, which is safe because no other code has
 * that object yet.
 */
export function applyNewerKeys(raw: RawConfig, origins: SourceLocations): RawConfig {
  const containerOf = (path: readonly string[]): Record<string, unknown> | undefined =>
    path
      .slice(0, -1)
      .reduce<unknown>((container, key) => (container as Record<string, unknown> | undefined)?.[key], raw) as
      | Record<string, unknown>
      | undefined;
  for (const [newer, older] of renamedKeys.map((pair) => pair.map((path) => path.split('.')))) {
    const [from, to] = [containerOf(newer!), containerOf(older!)];
    const [key, oldKey] = [newer!.at(-1)!, older!.at(-1)!];
    if (from?.[key] === undefined || to === undefined) continue;
    to[oldKey] = from[key];
    origins.copyOrigin(from, key, to, oldKey);
    delete from[key];
  }
  return raw;
}

/** The `tls` settings that newer Consul versions allow per listener, but that all listeners must share in Portolan. */
const sharedTlsKeys = ['ca_file', 'ca_path', 'cert_file', 'key_file', 'tls_min_version', 'tls_cipher_suites'] as const;

/** Maps the `tls` block onto the older top-level keys. @throws ConfigError */
export function withTlsBlock(c: FilledConfig): FilledConfig {
  if (c.tls === undefined) return c;
  const { defaults = {}, internal_rpc: rpc = {}, https = {}, grpc = {} } = c.tls;
  const of = <K extends keyof RawTls>(listener: RawTls, key: K): RawTls[K] => listener[key] ?? defaults[key];
  const result: { -readonly [K in keyof FilledConfig]: FilledConfig[K] } = { ...c };
  for (const key of sharedTlsKeys) {
    const given = Object.entries({ internal_rpc: rpc, https, grpc }).filter(
      ([, listener]) => listener[key] !== undefined,
    );
    const value = defaults[key] ?? given[0]?.[1][key];
    const other = given.find(([, listener]) => listener[key] !== value);
    if (other !== undefined) {
      throw new ConfigError(
        `tls.${other[0]}.${key} differs from the value of the other listeners, but all listeners must share one ${key}. ` +
          `Set tls.defaults.${key} or the top-level ${key}`,
        `tls.${other[0]}.${key}`,
      );
    }
    if (value === undefined) continue;
    // TLSv1_2 is the newer spelling of tls12.
    if (key === 'tls_min_version') result[key] = value.replace(/^TLSv(\d)_(\d)$/i, 'tls$1$2');
    else result[key] = value;
  }
  // The top-level keys still apply to a listener for which the block has no value.
  const allVerify = defaults.verify_incoming ?? c.verify_incoming ?? false;
  const rpcVerifies = rpc.verify_incoming ?? (c.verify_incoming_rpc === true || allVerify);
  const httpsVerifies = https.verify_incoming ?? (c.verify_incoming_https === true || allVerify);
  if (grpc.verify_incoming === true && !(rpcVerifies && httpsVerifies)) {
    throw new ConfigError(
      'tls.grpc.verify_incoming is not supported, because the gRPC port does not use TLS. Remove it, and set ' +
        'addresses.grpc to an address that only trusted hosts can reach',
      'tls.grpc.verify_incoming',
    );
  }
  const verifiesAny = [defaults, rpc, https].some((listener) => listener.verify_incoming !== undefined);
  if (verifiesAny) {
    result.verify_incoming = rpcVerifies && httpsVerifies;
    result.verify_incoming_rpc = rpcVerifies;
    result.verify_incoming_https = httpsVerifies;
  }
  const outgoing = of(rpc, 'verify_outgoing');
  const hostname = of(rpc, 'verify_server_hostname');
  if (outgoing !== undefined) result.verify_outgoing = outgoing;
  if (hostname !== undefined) result.verify_server_hostname = hostname;
  return result;
}

/** @throws ConfigError for an unsupported setting that would be unsafe to ignore. */
export function rejectUnsafeSettings(c: FilledConfig): void {
  const reject = (key: string, reason: string): never => {
    throw new ConfigError(`${key} ${reason}`, key);
  };
  const intentions = c.default_intention_policy;
  if (intentions !== undefined && intentions !== '' && intentions !== c.acl.default_policy) {
    reject('default_intention_policy', 'is not supported: acl.default_policy also applies to intentions');
  }
  if (c.partition !== undefined && c.partition !== '' && c.partition !== 'default') {
    reject('partition', 'is a Consul Enterprise configuration. Remove it, or set it to "default"');
  }
}

/**
 * Maps the path of an unsupported key to a hint for the error message. It covers keys that Consul has removed, and
 * service and check keys that only newer Consul versions have.
 */
const hints: Readonly<Record<string, string>> = {
  'check.script': 'use args, which is a list: args = ["/bin/sh", "-c", "…"]',
  recursor: 'use recursors, which is a list',
  statsd_addr: 'use telemetry { statsd_address = "…" }',
  statsite_addr: 'use telemetry { statsite_address = "…" }',
  statsite_prefix: 'use telemetry { metrics_prefix = "…" }',
  dogstatsd_addr: 'use telemetry { dogstatsd_addr = "…" }',
  dogstatsd_tags: 'use telemetry { dogstatsd_tags = […] }',
  http_api_response_headers: 'use http_config { response_headers { … } }',
  retry_join_ec2: 'use retry_join = ["provider=aws tag_key=… tag_value=…"]',
  retry_join_gce: 'use retry_join = ["provider=gce …"]',
  retry_join_azure: 'use retry_join = ["provider=azure …"]',
  'addresses.rpc': 'remove it: the CLI uses the HTTP API',
  'ports.rpc': 'remove it: the CLI uses the HTTP API, and the server RPC port is ports.server',
  'service.connect.proxy': 'use connect { sidecar_service { } }',
  'proxy.mode': 'transparent proxies are not supported',
  'proxy.transparent_proxy': 'transparent proxies are not supported',
  'upstreams.destination_peer': 'cluster peering is not supported',
  'upstreams.destination_partition': 'a Consul Enterprise configuration',
  'upstreams.local_bind_socket_path': 'use local_bind_port; upstreams cannot be bound to a Unix socket',
  'upstreams.local_bind_socket_mode': 'use local_bind_port; upstreams cannot be bound to a Unix socket',
};

/** Returns the hint for an unsupported key, given its path. */
export function hintForUnsupportedKey(path: string): string | undefined {
  const plain = path
    .replaceAll(/\[[^\]]*\]/g, '')
    .replace(/\bservices\b/g, 'service')
    .replace(/\bchecks\b/g, 'check');
  const parts = plain.split('.');
  return [plain, parts.slice(-2).join('.'), parts.length === 1 ? plain : ''].map((key) => hints[key]).find(Boolean);
}
