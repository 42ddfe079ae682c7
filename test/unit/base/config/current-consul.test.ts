// Tests that a configuration loads if current Consul accepts it. The keys and values are taken from Consul's source.
import { describe, expect, test } from 'vitest';
import { watchPlan } from '../../../../src/api-client/index.ts';
import { agentFlags, loadConfig, type LoadedConfig, parseFlags } from '../../../../src/base/config/index.ts';
import { opensslCipherSuite } from '../../../../src/base/lib/index.ts';

/** Loads HCL files with the names `a.hcl`, `b.hcl` and so on. */
function load(texts: string | readonly string[], ...argv: string[]): LoadedConfig {
  const files = [texts].flat().map((text, index) => ({ path: `${'abc'[index]}.hcl`, text, format: 'hcl' as const }));
  const { values: flags } = parseFlags(agentFlags, ['-dev', ...argv]);
  return loadConfig({ flags, files, host: { hostname: 'box', interfaces: [] } });
}

const proxy = (text: string): string =>
  `service { name = "web" port = 80 connect { sidecar_service { proxy { ${text} } } } }`;
const sidecarPath = 'services[0].connect.sidecar_service';

test.each([
  ['http_config.read_timeout', '"30s"'],
  ['http_config.write_timeout', '"30s"'],
  ['http_config.read_header_timeout', '"5s"'],
  ['http_config.idle_timeout', '"1m"'],
  ['telemetry.certificate', '{ enabled = true warning_threshold_days = 30 }'],
  ['performance.enable_xds_load_balancing', 'false'],
  ['limits.grpc_max_conns_per_client', '100'],
  ['limits.rpc_max_header_bytes', '512'],
  ['token_dirs', '"/var/run/secrets"'],
  ['feature_gates', '{ bootstrap { "api-gateway-upstream-routing" = true } }'],
  ['federation_state_anti_entropy_sync_interval', '"5s"'],
  ['connect.virtual_ip_cidr_v4', '"240.0.0.0/4"'],
  ['connect.virtual_ip_cidr_v6', '"2000::/3"'],
  ['raft_boltdb', '{ NoFreelistSync = true }'],
  ['license_poll_base_time', '"1s"'],
  ['tls.grpc.verify_incoming', 'true'],
  ['tls.grpc.tls_ecdh_curves', '"X25519"'],
])('%s is accepted with one warning', (key, value) => {
  const blocks = key.split('.');
  const text = `${blocks.join(' { ')} = ${value}${' }'.repeat(blocks.length - 1)}`;
  expect(load(text).warnings).toEqual([expect.stringContaining(`no effect in this version: ${key}`)]);
});

test('the warnings about auto_config name the consequence and the remedy', () => {
  expect(load('auto_config { enabled = true }').warnings).toEqual([
    expect.stringMatching(/runs without the ACLs, gossip key and TLS .*; set acl, encrypt/),
  ]);
  expect(load('auto_config { authorization { enabled = true } }').warnings).toEqual([
    expect.stringMatching(/auto_config\.authorization\.enabled: this server refuses .*; set acl, encrypt/),
  ]);
  expect(load('auto_config { enabled = false authorization { enabled = false } }').warnings).toEqual([]);
});

describe('a client with auto_config', () => {
  const loadClient = (own: string): LoadedConfig => {
    const text = `data_dir = "/d" ca_file = "ca.pem" verify_outgoing = true auto_config { enabled = true } ${own}`;
    const files = [{ path: 'a.hcl', text, format: 'hcl' as const }];
    return loadConfig({ flags: {}, files, host: { hostname: 'box', interfaces: [] } });
  };

  test.each([
    '',
    'retry_join = ["10.0.0.1"]',
    'encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="',
    'auto_encrypt { tls = true }',
    'cert_file = "c.pem" key_file = "k.pem"',
    'tls { defaults { cert_file = "c.pem" key_file = "k.pem" } }',
  ])('is rejected without ACLs of its own: %j', (own) => {
    expect(() => loadClient(own)).toThrow(/^auto_config is not supported, .* Set acl, encrypt, retry_join/);
  });

  test('gets only a warning with ACLs of its own', () => {
    const { warnings } = loadClient('acl { enabled = true }');
    expect(warnings).toContainEqual(expect.stringContaining('no effect in this version: auto_config'));
  });
});

test('the flag -read-replica is accepted with a warning', () => {
  expect(load([], '-read-replica').warnings).toEqual([expect.stringContaining('"read_replica"')]);
});

test('a default intention policy that allows more than the ACL policy causes a warning', () => {
  const { warnings } = load('default_intention_policy = "allow" acl { default_policy = "deny" }');
  expect(warnings).toEqual([expect.stringContaining('no effect in this version: default_intention_policy')]);
});

test('bootstrap intentions are skipped only if they deny nothing', () => {
  const entriesOf = (source: string) =>
    load(`config_entries { bootstrap = [{ Kind = "service-intentions" Name = "db" Sources = [${source}] }] }`).config
      .server.configEntries;
  expect(entriesOf('{ Name = "a" Action = "allow" }')).toEqual([]);
  expect(entriesOf('{ Name = "a" Action = "allow" }, { Name = "b" Action = "deny" }')).toHaveLength(1);
  expect(entriesOf('{ Name = "a" Permissions = [{ Action = "deny" }] }')).toHaveLength(1);
});

describe('services and watches', () => {
  test.each([
    ['mode = "transparent"', 'proxy.mode'],
    ['transparent_proxy { outbound_listener_port = 15001 }', 'proxy.transparent_proxy'],
    ['local_service_socket_path = "/run/web.sock"', 'proxy.local_service_socket_path'],
    ['expose { port = 9 }', 'proxy.expose.port'],
  ])('the proxy setting %s is accepted with a warning', (text, key) => {
    expect(load(proxy(text)).warnings).toEqual([expect.stringContaining(`${sidecarPath}.${key}`)]);
  });

  test.each([
    'destination_peer = "other" local_bind_port = 2',
    'destination_partition = "other" local_bind_port = 2',
    'destination_port = "admin" local_bind_port = 2',
    'local_bind_socket_path = "/run/db.sock"',
  ])('an upstream with %s is skipped, so that it cannot reach the wrong destination', (text) => {
    const kept = '{ destination_name = "cache" destination_partition = "default" local_bind_port = 1 }';
    const { config, warnings } = load(proxy(`upstreams = [${kept}, { destination_name = "db" ${text} }]`));
    expect(config.services[0]?.connect?.sidecarService?.proxy?.Upstreams).toMatchObject([{ DestinationName: 'cache' }]);
    expect(warnings).toEqual([expect.stringMatching(/upstreams\[1\].*the upstream is skipped \(a\.hcl\)$/)]);
  });

  test("a mesh gateway's offer of federation is dropped with a warning", () => {
    const { config, warnings } = load(
      'service { name = "g" kind = "mesh-gateway" port = 1 meta { consul-wan-federation = "1" a = "b" } }',
    );
    expect(config.services[0]?.meta).toEqual({ a: 'b' });
    expect(warnings).toEqual([expect.stringContaining('services[0].meta.consul-wan-federation')]);
  });

  test('a watch of an unsupported type is skipped, and a filter applies', () => {
    const { config, warnings } = load(`watches = [
      { type = "agent_service" service_id = "web" args = ["true"] },
      { type = "checks" state = "critical" filter = "a in ServiceTags" args = ["true"] }]`);
    expect(warnings).toEqual([expect.stringContaining('watches[0]: watches of the type agent_service')]);
    expect(config.watches.map((watch) => watchPlan(watch).query)).toEqual([{ filter: 'a in ServiceTags' }]);
  });
});

describe('TLS', () => {
  test.each([
    ['tls_min_version = "TLSv1_3"', 'tls13'],
    ['tls { defaults { tls_min_version = "TLS_AUTO" } }', 'tls12'],
  ])('%s selects %s', (text, version) => {
    expect(load(text).config.tls.minVersion).toBe(version);
  });

  test('the IANA names of the ChaCha20 suites are accepted', () => {
    const { tls } = load('tls_cipher_suites = "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"').config;
    expect(tls.cipherSuites.map(opensslCipherSuite)).toEqual(['ECDHE-RSA-CHACHA20-POLY1305']);
  });

  test('if the blocks disagree, each listener gets only its own values and the defaults', () => {
    const { config, warnings } = load(`tls {
      defaults { cert_file = "a" key_file = "k" }
      https { cert_file = "b" ca_file = "clients" tls_min_version = "TLSv1_3" }
      grpc { cert_file = "c" } }`);
    expect(config.tls).toMatchObject({ certFile: 'a', keyFile: 'k', caFile: '', minVersion: 'tls12' });
    expect(config.tls.https).toMatchObject({ certFile: 'b', keyFile: 'k', caFile: 'clients', minVersion: 'tls13' });
    expect(warnings).toEqual([expect.stringContaining('no effect in this version: tls.grpc.cert_file')]);
  });
});

// The expected services and checks are those that Consul 1.8.7 registers.
describe('repeated IDs', () => {
  test('the last service applies, and the warning names both files', () => {
    const service = (port: number): string => `service { name = "web" port = ${port} check { ttl = "${port}s" } }`;
    const { config, warnings } = load([service(1), service(2)]);
    expect(config.services).toMatchObject([{ port: 2, checks: [{ id: 'service:web', ttlMs: 2000 }] }]);
    expect(warnings).toEqual([
      expect.stringMatching(/^service id "web" is defined more than once.* a\.hcl .*\(b\.hcl\)$/),
    ]);
  });

  test('the other checks and the sidecar of a replaced service remain', () => {
    const { config } = load([
      'service { id = "w" name = "a" checks = [{ ttl = "1s" }, { ttl = "2s" }] connect { sidecar_service {} } }',
      'service { id = "w" name = "b" check { ttl = "3s" } }',
    ]);
    const checks = [{ id: 'service:w:1' }, { id: 'service:w:2' }, { id: 'service:w' }];
    expect(config.services).toMatchObject([{ name: 'b', checks, connect: { sidecarService: {} } }]);
  });

  test('the last check applies, and standalone checks come after those of services', () => {
    const { config, warnings } = load([
      'checks = [{ name = "service:z:1" ttl = "1s" }, { name = "n" ttl = "1s" }] service { name = "x" check { id = "c" ttl = "1s" } }',
      `check { name = "n" ttl = "2s" }
       services = [{ name = "y" check { id = "c" ttl = "2s" } }, { name = "z" checks = [{ ttl = "1s" }, { ttl = "2s" }] }]`,
    ]);
    const checkIds = config.services.map(({ name, checks = [] }) => [name, ...checks.map(({ id }) => id)]);
    expect(checkIds).toEqual([['x'], ['y', 'c'], ['z', 'service:z:2']]);
    expect(config.checks).toMatchObject([{ name: 'service:z:1' }, { name: 'n', ttlMs: 2000 }]);
    expect(warnings).toHaveLength(3);
    for (const warning of warnings) expect(warning).toMatch(/^check id .*(a\.hcl.*b\.hcl|b\.hcl.*a\.hcl)/);
  });

  test('a service keeps the position of its first definition', () => {
    const { config } = load(['service { name = "a" }', 'service { name = "b" }', 'service { name = "a" }']);
    expect(config.services.map(({ name }) => name)).toEqual(['a', 'b']);
  });

  test('an error in a later service still names its own file', () => {
    const texts = ['service { name = "a" }', 'service { name = "a" }', 'service { name = "b" address = "0.0.0.0" }'];
    expect(() => load(texts)).toThrow(/Invalid service address\n {2}c\.hcl/);
  });
});
