// Tests hand-written configuration files. Each must give the same settings as a clean file, or an error with the
// position, the cause and the fix.
import { describe, expect, test } from 'vitest';
import { type Config, configFormatOf, loadConfig } from '../../../../../src/base/config/index.ts';

function load(files: Readonly<Record<string, string>>): { config: Config; warnings: readonly string[] } {
  const read = Object.entries(files).map(([path, text]) => ({ path, text, format: configFormatOf(path)! }));
  return loadConfig({ flags: { dev: true }, files: read, host: { hostname: 'box', interfaces: [] } });
}
const read = (path: string, text: string): Config => load({ [path]: text }).config;
const names = (config: Config): readonly string[] => config.services.map(({ name }) => name);

function problemOf(path: string, text: string): string {
  try {
    load({ [path]: text });
  } catch (error) {
    return (error as Error).message;
  }
  return expect.unreachable('the file was accepted');
}

describe('repeated blocks', () => {
  test.each([
    ['a.hcl', 'service { name = "a" }\nservice { name = "b" }\nservices = [{ name = "c" }]\nservices { name = "d" }'],
    [
      'a.json',
      '{"service": {"name": "a"}, "service": {"name": "b"}, "services": [{"name": "c"}], "services": {"name": "d"}}',
    ],
    ['a.json', '{"Service": {"name": "a"}, "service": {"name": "b"}, "services": [{"name": "c"}, {"name": "d"}]}'],
    ['a.yaml', 'service: {name: a}\nservices: [{name: c}]\n---\nservice: {name: b}\nservices:\n  name: d\n'],
  ])('repeated service blocks in %s are merged: %s', (path, text) => {
    expect([...names(read(path, text))].sort()).toEqual(['a', 'b', 'c', 'd']);
  });

  test('repeated check blocks of a service are merged', () => {
    const config = read('a.hcl', 'service { name = "a" check { ttl = "1s" } check { ttl = "2s" } }');
    expect(config.services[0]?.checks?.map(({ ttlMs }) => ttlMs)).toEqual([1000, 2000]);
  });

  test('lists that are assigned twice and blocks that are split in two are merged', () => {
    const config = read(
      'a.hcl',
      'retry_join = ["x"]\nretry_join = ["y"]\nports { http = 1 }\nports { dns = 2 }\nacl { tokens { agent = "t" } }\n' +
        'acl { default_policy = "deny" }',
    );
    expect(config.join.retry).toEqual(['x', 'y']);
    expect(config.ports).toMatchObject({ http: 1, dns: 2 });
    expect(config.acl).toMatchObject({ defaultPolicy: 'deny', tokens: { agent: 't' } });
  });

  test.each([
    ['a.hcl', 'config_entries { bootstrap { kind = "proxy-defaults" name = "global" config { protocol = "http" } } }'],
    [
      'a.hcl',
      'config_entries { bootstrap = [{ kind = "proxy-defaults" name = "global" config { protocol = "http" } }] }',
    ],
    [
      'a.json',
      '{"config_entries": {"bootstrap": {"kind": "proxy-defaults", "name": "global", "config": {"protocol": "http"}}}}',
    ],
  ])('a single config entry in %s is read as a list: %s', (path, text) => {
    expect(read(path, text).server.configEntries.map(({ entry }) => entry)).toEqual([
      { kind: 'proxy-defaults', name: 'global', config: { protocol: 'http' } },
    ]);
  });

  test('a duplicate scalar uses the last value and causes a warning', () => {
    const { config, warnings } = load({ 'a.json': '{"log_level": "WARN",\n "log_level": "ERR"}' });
    expect(config.log.level).toBe('ERR');
    expect(warnings).toContain('a.json: log_level is set in line 1 and again in line 2: the last value is used');
  });
});

test('an empty file causes a warning', () => {
  expect(load({ 'a.json': '\n' }).warnings).toEqual(['a.json is empty']);
});

describe('a long YAML list', () => {
  const numbers = Array.from({ length: 300 }, (_, i) => i);
  const list = (change: Readonly<Record<number, string>>, letter = 's'): string =>
    `services:\n${numbers.map((i) => `  # number ${i}\n  - name: ${letter}${i}\n    ${change[i] ?? `port: ${i}`}\n`).join('')}`;

  test('a long YAML list keeps all elements, the surrounding keys and aliases between elements', { tags: 'ci' }, () => {
    const first = list({ 2: 'meta: &two {a: b}', 250: 'meta: *two', 251: 'meta: *all' });
    const config = read('a.yaml', `node_meta: &all {team: web}\n${first}ui: true\n---\n${list({}, 't')}`);
    expect(names(config)).toEqual(['s', 't'].flatMap((letter) => numbers.map((i) => `${letter}${i}`)));
    expect(config.services[250]?.meta).toEqual({ a: 'b' });
    expect(config.services[251]?.meta).toEqual({ team: 'web' });
    expect(config.services[252]?.port).toBe(252);
    expect(config.ui.enabled).toBe(true);
  });

  test.each([
    ['port: [', 'line 333'],
    ['port: a', 'line 331, column 11'],
    ['port: 1\n    port: 2', 'Map keys must be unique (line 332, column 5)'],
    ['prot: 1', 'invalid config key services[109].prot'],
    ['port: 1\n   id: x', '(line 332, column'],
  ])('a long YAML list reports errors at the correct position: %s', { tags: 'ci' }, (entry, position) => {
    expect(problemOf('a.yaml', list({ 109: entry }))).toContain(position);
  });
});

describe('hand-written YAML', () => {
  const specialSpace = 'the special space U+00A0: replace it with a regular space, or put the value in quotes';

  test('a number keeps its spelling in a string setting, also through an alias or a merge key', () => {
    const written = ['1.10', '010', '1e3', '0x10', '18446744073709551615'];
    const text = `node_meta: &meta {a: &version 1.10, 010: 010}
service: {name: web, tags: [${written.join(', ')}, *version], meta: {<<: *meta, b: 1e3}}`;
    expect(read('a.yaml', text).services[0]).toMatchObject({
      tags: [...written, '1.10'],
      meta: { a: '1.10', '010': '010', b: '1e3' },
    });
  });

  test('a number keeps its spelling in the tag of a watch and in a config entry', () => {
    const watch = (tag: string): string => `- {type: service, service: a, args: [x], tag: ${tag}}\n`;
    const entry = '{kind: proxy-defaults, name: global, meta: {v: 1.10}, config: {ratio: 1.10}}';
    const text = `watches:\n${['1.10', '[010, a]', '2'].map(watch).join('')}config_entries: {bootstrap: [${entry}]}`;
    const { watches, server } = read('a.yaml', text);
    expect(watches.map(({ tags }) => tags)).toEqual([['1.10'], ['010', 'a'], ['2']]);
    expect(server.configEntries[0]?.entry).toMatchObject({ meta: { v: '1.10' }, config: { ratio: 1.1 } });
  });

  test('a 64-bit integer in a value without a schema is exact, as in JSON', () => {
    const text =
      '{"service": {"name": "a", "port": 1, "kind": "connect-proxy", ' +
      '"proxy": {"destination_service_name": "b", "config": {"id": 9007199254740993}}}, ' +
      '"limits": {"kv_max_value_size": 9223372036854775807}}';
    expect(read('a.yaml', text).services[0]?.proxy?.Config).toEqual({ id: 9_007_199_254_740_993n });
    expect(read('a.yaml', text)).toEqual(read('a.json', text));
  });

  test('an alias keeps its target when the name of the anchor is used again', () => {
    const text = 'services:\n- {name: &n a}\n- &b {name: b, tags: [*n]}\n- {name: &n c}\n- {<<: *b, name: d}';
    expect(read('a.yaml', text).services[3]?.tags).toEqual(['a']);
  });

  test('typographic characters are kept where they cannot be syntax', () => {
    const meta = { a: '’90s', b: '“a” or “b”', c: '10\u00a0GB', d: '“a” said b' };
    const text = `node_meta: ${JSON.stringify(meta).replaceAll('"', ' ')}\nservice: {name: a, tags: ['“a”']}`;
    expect(read('a.yaml', text)).toMatchObject({ nodeMeta: meta, services: [{ tags: ['“a”'] }] });
  });

  test('the limit of aliased values applies to all documents together', () => {
    const document = `---\na: &a [${'1,'.repeat(300)}]\nb: [${'*a,'.repeat(200)}]\n`;
    expect(problemOf('a.yaml', document)).toContain('invalid config key');
    expect(problemOf('a.yaml', document.repeat(2))).toContain('aliases add more than 100000 values');
  });

  test('a file of more than 2 MiB is refused', () => {
    const padded = (bytes: number): string => 'ui: true\n#'.padEnd(bytes, 'x');
    expect(read('a.yaml', padded(2 ** 21)).ui.enabled).toBe(true);
    expect(problemOf('a.yaml', padded(2 ** 21 + 1))).toContain('at most 2097152 bytes: split it, or use JSON or HCL');
  });

  test('a string setting keeps its source text even if it looks like a number, boolean or date', () => {
    const config = read(
      'a.yaml',
      'service:\n  name: web\n  tags: [1.20, 007, true, 2026-01-02, 0x1F]\n  meta: {version: 1.10, 20: yes, build: 42}\n',
    );
    expect(config.services[0]).toMatchObject({
      tags: ['1.20', '007', 'true', '2026-01-02', '0x1F'],
      meta: { version: '1.10', '20': 'yes', build: '42' },
    });
  });

  test('yes, no and on are accepted for boolean settings', () => {
    expect(read('a.yaml', 'log_json: yes\ndisable_coordinates: On\ntranslate_wan_addrs: no')).toMatchObject({
      log: { json: true },
      disableCoordinates: true,
      addresses: { translateWan: false },
    });
  });

  test('YAML merge keys (<<) supply the keys that a map does not set', () => {
    const text =
      'services:\n  - &web {name: web, id: web-1, port: 80, tags: [a]}\n  - {port: 81, <<: *web, id: web-2}\n' +
      '  - {<<: [{id: web-3}, *web]}\n';
    expect(read('a.yaml', text).services.map(({ id, port, tags }) => [id, port, tags])).toEqual([
      ['web-1', 80, ['a']],
      ['web-2', 81, ['a']],
      ['web-3', 80, ['a']],
    ]);
  });

  test('CRLF line endings, a document end marker and empty documents are ignored', () => {
    expect(names(read('a.yaml', '---\r\nservice:\r\n  name: web\r\n...\r\n---\r\n# end\r\n'))).toEqual(['web']);
  });

  test.each([
    [
      'bind_addr: {{ GetPrivateIP }}',
      'a template must be a quoted string: put the value in single quotes (line 1, column 12)',
    ],
    ['bind_addr: {{ GetInterfaceIP "eth0" }}', 'a template must be a quoted string: put the value in single quotes'],
    [
      'log_level: INFO\nnode_name: “web”',
      'the text has the typographic quote “ (U+201C): replace it with ", or put the value in quotes (line 2, column 12)',
    ],
    ['“node_name”: web', 'the typographic quote “ (U+201C)'],
    ['node_name: „web“', 'the typographic quote „ (U+201E)'],
    ['service: {name: a, tags: [“a,b”]}', 'the typographic quote “ (U+201C)'],
    ['node_name: "web”\nui: true\nserver: true\ndomain: a', 'Line 1, column 16 has ” (U+201D)'],
    ['node_name:\u00a0web', `${specialSpace} (line 1, column 11)`],
    ['ports:\n  http:\u00a080', `${specialSpace} (line 2, column 8)`],
    ['server: true\nnode_name:\u00a0web', 'Line 2, column 11 has U+00A0'],
    ['node_name: web\u00a0', `${specialSpace} (line 1, column 15)`],
    ['node_name: web\u00a0# comment', `${specialSpace} (line 1, column 15)`],
    ['ports:\n\u00a0\u00a0http: 80', `${specialSpace} (line 2, column 1)`],
    ['```yaml\nnode_name: web\n```', '(line 1, column 1)'],
    ['node_meta: {1: a, "1": b}', 'Map keys must be unique (line 1, column 19)'],
    ['node_meta: &a {x: *a}', 'nested deeper than 128 levels'],
    ['node_meta: !!omap [a: b]', 'a list of pairs is not supported'],
    ['service: &a {name: a}\n---\nservice: *a', 'this alias has no anchor before it'],
    [`node_meta: ${'{{ '.repeat(20_000)}`, 'nested too deeply'],
    ['- '.repeat(20_000), 'nested too deeply'],
    ['node_name: !vault x', 'tag'],
    [
      'node_name: *x',
      'this alias has no anchor before it; put a value that starts with * in quotes (line 1, column 12)',
    ],
    ['acl: {tokens: {agent:s3cret}}', 'invalid config key acl.tokens.agent:…\n\t  line 1: put a space after the colon'],
    ['ports:\n  unknown:', 'invalid config key ports.unknown'],
    ['- a', 'settings must be an object, got a list'],
  ])('the invalid YAML %j is rejected with an error that states the cause', (text, message) => {
    expect(problemOf('a.yaml', text)).toContain(message);
  });
});

describe('error messages', () => {
  test.each([
    [
      'a.json',
      '{\n"ports": {"http": "8080"}}',
      "'int', got unconvertible type 'string'\n  line 2, column 19: remove the quotes",
    ],
    ['a.json', '{\n"server": "true"}', 'line 2, column 11: use true or false, without quotes'],
    ['a.hcl', 'check {\n  name = "x"\n  interval = 10\n}', 'line 3, column 14: add a unit and quotes, as in "30s"'],
    [
      'a.hcl',
      'check {\n  name = "x"\n  script = "y"\n}',
      'invalid config key check.script\n\t  line 3: use args, which is a list',
    ],
    ['a.hcl', 'recursor = "1.1.1.1"', 'use recursors, which is a list'],
    ['a.hcl', 'log_level = "INFO"\nretry_join_ec2 { tag_key = "x" }', 'line 2: use retry_join = ["provider=aws'],
    [
      'a.json',
      '{"Name": "web", "Port": 80}',
      'invalid config key Name\n\t  line 1: this is the format of the HTTP API',
    ],
    [
      'a.json',
      '{"server": true},\n"ports": {}}',
      'after top-level value (line 1, column 17). All settings must be inside a single',
    ],
    [
      'a.json',
      '{"node_name":\u00a0"x"}',
      'invalid character U+00A0 looking for beginning of value (line 1, column 14)',
    ],
    ['a.json', '{"server": true,}', 'remove the comma before it'],
    ['a.json', '{"server": true // yes\n}', 'JSON does not allow comments'],
    ['a.json', '{"services": [{"name": "a"},\n{"name": ""}]}', 'a.json, line 2, column 1'],
    ['a.json', '{"ports": {"http": 1}}, // x\n"server": true}', 'after top-level value'],
    ['a.hcl', '{"server": true}\nnode_name = "x"', 'after top-level value'],
    ['a.hcl', 'node_name = “x”', 'At 1:13: illegal character “ (U+201C)'],
    ['a.hcl', 'log_level = "INFO"\nretry_interval = "5"', 'missing unit in duration "5"\n\t  a.hcl, line 2, column 18'],
    ['a.hcl', 'check {\n  name = "x"\n  ttl = "5"\n}', 'a.hcl, line 3, column 9'],
    ['a.hcl', 'performance {\n  raft_multiplier = 0\n}', 'Must be between 1 and 10\n  a.hcl, line 2, column 21'],
    ['a.json', '{"services": [\n{"name": "a", "weights": {"passing": 0}}]}', 'a.json, line 2, column 26'],
  ])('the error for %s with %j contains: %s', (path, text, message) => {
    expect(problemOf(path, text)).toContain(message);
  });

  test('with several files, the error names the file that set the value', () => {
    const files = {
      'a.hcl': 'performance { raft_multiplier = 1 }',
      'b.json': '{"performance":\n{"raft_multiplier": 11}}',
    };
    expect(() => load(files)).toThrow('b.json, line 2, column 21');
  });
});

test('if only one weight is set, the other defaults to 1', () => {
  expect(read('a.hcl', 'service { name = "a" weights { passing = 5 } }').services[0]?.weights).toEqual({
    Passing: 5,
    Warning: 1,
  });
  expect(read('a.hcl', 'service { name = "a" weights { warning = 2 } }').services[0]?.weights).toEqual({
    Passing: 1,
    Warning: 2,
  });
});

test('file extensions are case-insensitive', () => {
  expect(['A.JSON', 'b.Hcl', 'c.YML', 'd.txt', 'json'].map(configFormatOf)).toEqual([
    'json',
    'hcl',
    'yaml',
    undefined,
    undefined,
  ]);
});

test.each(['acl { enabled = true default_policy = "Deny" }', 'acl_datacenter = "dc1" acl_default_policy = "Deny"'])(
  'an unknown default ACL policy is rejected: %s',
  (text) => {
    expect(problemOf('a.hcl', text)).toContain('acl.default_policy cannot be "Deny"');
  },
);

describe('configurations for newer Consul versions', () => {
  test('configuration keys of newer Consul versions set the equivalent Portolan settings', () => {
    const config = read(
      'a.hcl',
      `ui_config { enabled = true dir = "/ui" content_path = "/x" }
       acl { tokens { initial_management = "m" agent_recovery = "r" config_file_service_registration = "f" dns = "d" } }
       tls {
         defaults { ca_file = "ca" cert_file = "cert" key_file = "key" verify_incoming = true verify_outgoing = true tls_min_version = "TLSv1_2" }
         internal_rpc { verify_server_hostname = true }
         https { verify_incoming = false }
       }`,
    );
    expect(config).toMatchObject({
      ui: { enabled: true, dir: '/ui', contentPath: '/x/' },
      acl: { tokens: { master: 'm', agentMaster: 'r', fileRegistration: 'f', dns: 'd' } },
      tls: {
        caFile: 'ca',
        certFile: 'cert',
        keyFile: 'key',
        verifyIncoming: false,
        verifyIncomingRpc: true,
        verifyIncomingHttps: false,
        verifyOutgoing: true,
        verifyServerHostname: true,
        minVersion: 'tls12',
      },
    });
  });

  test('a file with all common newer keys is accepted', () => {
    const config = read(
      'a.hcl',
      `use_streaming_backend = true
       rpc { enable_streaming = true }
       peering { enabled = true }
       ports { grpc_tls = 8503 }
       addresses { grpc_tls = "127.0.0.1" }
       limits { rpc_client_timeout = "60s" request_limits { mode = "disabled" read_rate = -1 write_rate = -1 } }
       raft_logstore {
         backend = "wal" disable_log_cache = false
         verification { enabled = false interval = "60s" } boltdb { no_freelist_sync = false } wal { segment_size_mb = 64 }
       }
       dns_config { recursor_strategy = "random" }
       auto_reload_config = true
       advertise_reconnect_timeout = "15m"
       log_sublevels { agent = "debug" }
       http_config { max_header_bytes = 65536 }
       performance { grpc_keepalive_timeout = "20s" grpc_keepalive_interval = "30s" }
       disable_kv_key_validation = true
       locality { region = "eu-west-1" zone = "a" }
       xds { update_max_per_second = 250 }
       reporting { license { enabled = false } }
       license_path = "/l"
       read_replica = false
       version_metadata = ""
       build_date = "2024-01-01T00:00:00Z"
       telemetry { retry_failed_connection = true disable_compat_1.9 = true }
       ui_config {
         metrics_provider = "prometheus" metrics_proxy { base_url = "http://p" }
         dashboard_url_templates { service = "http://g" }
       }`,
    );
    expect(config.http).toBeDefined();
  });

  test.each([
    ['verify_incoming_rpc = true tls { https { verify_incoming = true } }', true, true],
    ['verify_incoming = true tls { https { verify_incoming = false } }', true, false],
    ['verify_incoming_https = true tls { internal_rpc { verify_incoming = false } }', false, true],
  ])('verify_incoming for one listener does not change the other listener: %s', (text, rpc, https) => {
    expect(read('a.hcl', text).tls).toMatchObject({ verifyIncomingRpc: rpc, verifyIncomingHttps: https });
  });

  test('certificate files set for one listener apply to all listeners', () => {
    const config = read('a.hcl', 'tls { internal_rpc { ca_file = "ca" verify_incoming = true } }');
    expect(config.tls).toMatchObject({ caFile: 'ca', verifyIncomingRpc: true, verifyIncomingHttps: false });
  });

  test.each([
    ['tls { defaults { tls_ecdh_curves = "X25519MLKEM768" } }', 'tls.defaults.tls_ecdh_curves is not supported'],
    ['default_intention_policy = "deny"', 'default_intention_policy is not supported'],
    ['partition = "team"', 'partition is a Consul Enterprise configuration'],
  ])('a setting that is unsafe to ignore is rejected: %s', (text, message) => {
    expect(problemOf('a.hcl', text)).toContain(message);
  });

  test('disabling an unsupported feature causes no warning', () => {
    const text =
      'peering { enabled = false } use_streaming_backend = false partition = "default" ports { grpc_tls = -1 }';
    expect(load({ 'a.hcl': text }).warnings).toEqual([]);
  });

  test('each unsupported setting that is safe to ignore causes one warning', () => {
    const { warnings } = load({
      'a.hcl': 'auto_reload_config = true\nlimits { request_limits { mode = "permissive" } }',
    });
    expect(warnings).toEqual([
      expect.stringContaining('no effect in this version: limits.request_limits (a.hcl, line 2'),
      expect.stringContaining('no effect in this version: auto_reload_config: run "portolan reload"'),
    ]);
  });
});

test('reusing the master token as agent_master causes a warning', () => {
  const { warnings } = load({ 'a.hcl': 'acl { tokens { master = "x" agent_master = "x" } }' });
  expect(warnings).toEqual([expect.stringContaining('acl.tokens.agent_master is the same token as acl.tokens.master')]);
});

test('bootstrap_expect = 1 is converted to bootstrap = true, even with -dev', () => {
  expect(read('a.hcl', 'bootstrap_expect = 1').server).toMatchObject({ bootstrap: true, bootstrapExpect: 0 });
  expect(read('a.hcl', 'bootstrap = true bootstrap_expect = 1').server.bootstrap).toBe(true);
});

test('the error for a file with 300 unknown keys lists all of them, but gives line numbers only for the first 100', () => {
  const text = Array.from({ length: 300 }, (_, i) => `datacentre${i} = 1\n`).join('');
  const message = problemOf('a.hcl', text);
  expect(message.match(/invalid config key datacentre/g)).toHaveLength(300);
  expect(message.match(/\n\t {2}line/g)).toHaveLength(100);
});

test('loading ten times as many services takes less than 40 times the CPU time', { tags: 'ci' }, () => {
  const text = (count: number): string =>
    Array.from({ length: count }, (_, i) => `service {\n  name = "s${i}"\n  port = 1\n  tags = ["a"]\n}\n`).join('');
  const seconds = (count: number): number => {
    const files = { 'a.hcl': text(count) };
    const start = process.cpuUsage();
    load(files);
    return process.cpuUsage(start).user;
  };
  seconds(500);
  // Linear time would give a ratio of 10 and quadratic time 100. The limit allows for a busy machine.
  expect(seconds(10_000) / seconds(1000)).toBeLessThan(40);
});
