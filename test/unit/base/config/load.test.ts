import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Config, ConfigFormat, ConfigHost } from '../../../../src/base/config/index.ts';
import {
  agentFlags,
  ConfigError,
  configFormatOf,
  debugConfigSliced,
  loadConfig,
  loadConfigSliced,
  logLevelProblem,
  parseFlags,
} from '../../../../src/base/config/index.ts';
import { runSliced, runSync, sliceMsMax } from '../../../../src/base/lib/index.ts';
import { BusyClock } from '../../../helpers/busy-clock.ts';

const host: ConfigHost = {
  hostname: 'box',
  interfaces: [{ name: 'eth0', address: '10.0.0.5', prefixLength: 24, family: 4, up: true, loopback: false }],
};

type Files = Readonly<Record<string, string>>;

function load(argv: readonly string[], files: Files = {}, on: Partial<ConfigHost> = {}) {
  const { values } = parseFlags(agentFlags, argv);
  const read = Object.entries(files).map(([path, text]) => ({ path, text, format: configFormatOf(path)! }));
  return loadConfig({ flags: values, files: read, host: { ...host, ...on } });
}
const dev = (files: Files = {}, ...argv: string[]): Config => load(['-dev', ...argv], files).config;
const devJson = (settings: object): Config => dev({ 'c.json': JSON.stringify(settings) });

test.each([
  [{ addresses: { http: '10.0.0.5' } }, ['127.0.0.1', '10.0.0.5']],
  [{ addresses: { http: 'unix:///run/agent.sock' } }, ['127.0.0.1', 'unix:///run/agent.sock']],
  [{ client_addr: '10.0.0.5' }, ['127.0.0.1', '10.0.0.5']],
  [{ addresses: { http: '10.0.0.5 127.0.0.1' } }, ['10.0.0.5', '127.0.0.1']],
  [{ client_addr: '0.0.0.0' }, ['0.0.0.0']],
  [{ client_addr: '::' }, ['::']],
])('with addresses.keep_loopback, %j serves HTTP on %j', (settings, expected) => {
  const config = dev({ 'c.json': JSON.stringify(settings) }, '-hcl=addresses { keep_loopback = true }');
  expect(config.addresses.http).toEqual(expected);
});

describe('empty strings', () => {
  test.each([
    { node_name: '' },
    { node_id: '' },
    { primary_datacenter: '' },
    { addresses: { dns: '', http: '', https: '', grpc: ' ' } },
    { acl: { default_policy: '', down_policy: '' } },
    { acl_default_policy: '', acl_down_policy: '', acl_replication_token: '' },
    { tls_min_version: '', tls: { defaults: { tls_min_version: '' } } },
    { ui_content_path: '', ui_config: { content_path: '' } },
    { log_level: '' },
    { registrator: { naming: '', name_from: '', deregister: '', check_target: '' } },
  ])('%j selects the defaults', (settings) => {
    expect(devJson(settings)).toEqual(dev());
  });

  test('an empty flag resets a value from a file to the default', () => {
    expect(dev({ 'c.hcl': 'node_name = "a"' }, '-node=').nodeName).toBe('box');
  });

  test('an empty string does not override the identity, gossip key or default policy of a cluster secret', () => {
    const token = { accessor: 'a', secret: 's' };
    const secret = {
      kind: 'host',
      datacenter: 'eu',
      domain: 'consul',
      gossipKey: 'AAAA',
      ca: '',
      join: [],
      token,
      nodeName: 'h1',
    } as const;
    const text = JSON.stringify({ node_name: '', primary_datacenter: '', encrypt: '', acl: { default_policy: '' } });
    const { config } = loadConfig({
      flags: { 'data-dir': '/d' },
      files: [{ path: 'c.json', text, format: 'json' }],
      secret,
      host,
    });
    expect(config).toMatchObject({
      nodeName: 'h1',
      primaryDatacenter: 'eu',
      gossip: { encrypt: 'AAAA' },
      acl: { defaultPolicy: 'deny' },
    });
  });

  test('an empty key does not hide its old name', () => {
    const config = devJson({
      primary_datacenter: '',
      acl_datacenter: 'A',
      acl: { default_policy: '' },
      acl_default_policy: 'deny',
    });
    expect(config).toMatchObject({ primaryDatacenter: 'a', acl: { enabled: true, defaultPolicy: 'deny' } });
  });

  test('an empty ID counts as the name when duplicates are detected', () => {
    const services = (...names: string[]): object => ({ services: names.map((name) => ({ id: '', name })) });
    expect(devJson(services('a', 'b')).services).toHaveLength(2);
    expect(devJson(services('a', 'a')).services).toHaveLength(1);
  });

  test('empty strings in a watch handler select the defaults', () => {
    const http = {
      type: 'nodes',
      handler_type: 'http',
      http_handler_config: { path: 'http://a', method: '', timeout: '' },
    };
    const script = { type: 'nodes', handler_type: '', handler: '', args: ['a'] };
    expect(devJson({ watches: [http, script] }).watches).toMatchObject([
      { handler: { method: 'POST', timeoutMs: 10_000 } },
      { handler: { kind: 'script' } },
    ]);
  });
});

describe('old ACL keys', () => {
  const old = {
    acl_default_policy: 'deny',
    acl_down_policy: 'allow',
    acl_ttl: '1h',
    acl_enable_key_list_policy: true,
    enable_acl_replication: true,
  };

  test('a value in the acl block takes precedence even if it is the default', () => {
    const acl = {
      default_policy: 'allow',
      down_policy: 'extend-cache',
      token_ttl: '30s',
      enable_key_list_policy: false,
      enable_token_replication: false,
    };
    expect(dev({ 'a.json': JSON.stringify({ acl }), 'b.json': JSON.stringify(old) }).acl).toEqual(dev().acl);
  });

  test('acl_replication_token enables token replication unless a key disables it', () => {
    const replicates = (settings: object): boolean =>
      devJson({ acl_replication_token: 't', ...settings }).acl.enableTokenReplication;
    expect(replicates({})).toBe(true);
    expect(replicates({ enable_acl_replication: false })).toBe(false);
    expect(replicates({ acl: { enable_token_replication: false } })).toBe(false);
  });
});

test('a null entry of a map or a list is empty, and a null block in a list is skipped', () => {
  const check = { http: 'http://a', interval: '1s', header: { a: null } };
  const service = {
    name: 'a',
    tags: [null],
    meta: { a: null },
    tagged_addresses: { lan: null },
    checks: [null, check],
  };
  expect(devJson({ node_meta: { a: null }, services: [null, service] })).toMatchObject({
    nodeMeta: { a: '' },
    services: [
      { tags: [''], meta: { a: '' }, taggedAddresses: { lan: { Address: '' } }, checks: [{ header: { a: [] } }] },
    ],
  });
});

const manyServices = Array.from({ length: 3_000 }, (_, index) => ({
  id: `web-${index}`,
  name: 'web',
  port: index,
  check: { name: 'alive' },
}));
test.each<[string, ConfigFormat, string]>([
  ['JSON', 'json', JSON.stringify({ services: manyServices })],
  [
    'HCL',
    'hcl',
    manyServices
      .map(
        ({ id, name, port }) =>
          `service {\n  id = "${id}"\n  name = "${name}"\n  port = ${port}\n  check {\n    name = "alive"\n  }\n}\n`,
      )
      .join(''),
  ],
  [
    'YAML',
    'yaml',
    `services:\n${manyServices
      .map(
        (each) =>
          `  - ${JSON.stringify(each)
            .slice(1, -1)
            .replaceAll(/,?"(id|name|port|check)":(?!"alive)/g, '\n    $1: ')}\n`,
      )
      .join('')}`,
  ],
  ['an HCL list', 'hcl', `services = ${JSON.stringify(manyServices).replaceAll(/"(\w+)":/g, '$1 = ')}`],
])(
  'loading thousands of services yields to the event loop and gives the same result as loading synchronously: %s',
  { tags: 'ci' },
  async (_, format, text) => {
    const input = { flags: { dev: true }, files: [{ path: 'c', text, format }], host };
    // This clock advances only when it is read. If a loading phase never checks the time, it never yields, and the
    // assertion below fails.
    const clock = new BusyClock(sliceMsMax / 100);
    const { config } = await runSliced(clock, loadConfigSliced(input));
    // The loader yields once per 100 steps, and each service needs at least six steps, including parsing, decoding,
    // conversion, validation of the service and of its checks, and the search for duplicates.
    expect(clock.yields).toBeGreaterThan((6 * manyServices.length) / 100 - 5);
    expect(config).toEqual(loadConfig(input).config);
    expect(config.services).toHaveLength(manyServices.length);
  },
);

describe('error messages', () => {
  test.each<[string, readonly string[], Files, string]>([
    ['data_dir', [], {}, 'data_dir cannot be empty'],
    ['datacenter', ['-dev', '-datacenter='], {}, 'datacenter cannot be empty'],
    ['datacenter', ['-dev', '-datacenter=A b'], {}, 'datacenter cannot be "a b". Please use only [a-z0-9-_]'],
    ['node name', ['-dev', '-node= '], {}, 'node_name cannot be empty'],
    [
      'duration',
      ['-dev', '-retry-interval=5'],
      {},
      '1 error occurred:\n\t* retry_interval: invalid duration: "5": time: missing unit in duration "5"\n\n',
    ],
    [
      'origin',
      ['-dev'],
      { 'a.json': '{"http_config": {"allowed_origins": ["ops.example", "https://ops.example/ui/"]}}' },
      '1 error occurred:\n\t* http_config.allowed_origins: "https://ops.example/ui/" is not a valid origin. Use "https://host", "https://host:port" or "host"\n\t  a.json\n\n',
    ],
    ['port', ['-dev', '-http-port=70000'], {}, '1 error occurred:\n\t* ports.http: invalid port: 70000\n\n'],
    ['same address', ['-dev', '-http-port=8600'], {}, 'HTTP address 127.0.0.1:8600 already configured for DNS'],
    ['advertise', ['-dev', '-advertise=0.0.0.0'], {}, 'Advertise address cannot be 0.0.0.0, :: or [::]'],
    ['advertise', ['-dev', '-advertise=x'], {}, '1 error occurred:\n\t* advertise_addr: invalid ip address: x\n\n'],
    [
      'advertise',
      ['-dev', '-advertise=1.1.1.1 2.2.2.2'],
      {},
      '1 error occurred:\n\t* advertise_addr: multiple addresses found: 1.1.1.1 2.2.2.2\n\n',
    ],
    [
      'bind',
      ['-dev', '-bind=127.0.0.1 127.0.0.2'],
      {},
      "bind_addr cannot contain multiple addresses. Use 'addresses.{dns,http,https}' instead.",
    ],
    ['bind', ['-dev', '-bind=unix:///x'], {}, 'bind_addr cannot be a unix socket'],
    ['bind', ['-dev', '-bind='], {}, 'bind_addr cannot be empty'],
    [
      'bind, with the reason',
      ['-dev', '-bind=localhost'],
      {},
      'bind_addr cannot be empty\n  (bind_addr is "localhost": "localhost" is not an IP address)',
    ],
    ['bootstrap', ['-data-dir=/d', '-bootstrap'], {}, "'bootstrap = true' requires 'server = true'"],
    [
      'bootstrap',
      ['-data-dir=/d', '-bootstrap-expect=-1'],
      {},
      'bootstrap_expect cannot be -1. Must be greater than or equal to zero',
    ],
    ['bootstrap', ['-data-dir=/d', '-bootstrap-expect=3'], {}, "'bootstrap_expect > 0' requires 'server = true'"],
    [
      'bootstrap',
      ['-data-dir=/d', '-server', '-bootstrap', '-bootstrap-expect=3'],
      {},
      "'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive",
    ],
    ['bootstrap', ['-dev', '-bootstrap-expect=3'], {}, "'bootstrap_expect > 0' not allowed in dev mode"],
    [
      'template',
      ['-dev', '-client={{ Frob }}'],
      {},
      '1 error occurred:\n\t* client_addr: error parsing "{{ Frob }}": unable to parse template "{{ Frob }}": ' +
        'function "Frob" not defined\n\n',
    ],
    ['client', ['-dev', '-client=unix:///x'], {}, '1 error occurred:\n\t* client_addr cannot be a unix socket\n\n'],
    [
      'alt domain',
      ['-dev', '-alt-domain=node.x'],
      {},
      'alt_domain cannot start with {service,connect,node,query,addr,dc1}',
    ],
    ['recursor', ['-dev', '-recursor=::'], {}, 'DNS recursor address cannot be 0.0.0.0, :: or [::]'],
    [
      'node meta',
      ['-dev', '-node-meta=a b:c'],
      {},
      "node_meta invalid: Couldn't load metadata pair ('a b', 'c'): Key contains invalid characters",
    ],
    ['encrypt', ['-dev', '-encrypt=!!!!'], {}, 'encrypt has invalid key: illegal base64 data at input byte 0'],
    [
      'unknown key',
      ['-dev'],
      { 'c.json': '{"frob": 1}' },
      'failed to parse c.json: 1 error occurred:\n\t* invalid config key frob\n\n',
    ],
    [
      'unknown keys with suggestions',
      ['-dev'],
      { 'c.json': '{"log_levl": "x",\n "ports": {"htp": 1}}' },
      'failed to parse c.json: 2 errors occurred:\n\t* invalid config key log_levl\n\t  line 1: did you mean log_level?\n' +
        '\t* invalid config key ports.htp\n\t  line 2: did you mean http?\n\n',
    ],
    [
      'wrong types',
      ['-dev'],
      { 'c.json': '{"log_level": 1, "retry_join": "x"}' },
      "failed to parse c.json: 2 error(s) decoding:\n\n* 'log_level' expected type 'string', got unconvertible type " +
        "'float64'\n  put the value in quotes\n* 'retry_join': source data must be an array or slice, got string\n  use a " +
        'list: put the value in [ ]',
    ],
    [
      'JSON syntax',
      ['-dev'],
      { 'c.json': '{"a" 1}' },
      "failed to parse c.json: invalid character '1' after object key (line 1, column 6)",
    ],
    ['JSON list', ['-dev'], { 'c.json': '[]' }, 'failed to parse c.json: settings must be an object, got a list'],
    [
      'HCL syntax',
      ['-dev'],
      { 'c.hcl': 'ports {\n  http = 1\n ' },
      'failed to parse c.hcl: At 3:3: object expected closing RBRACE got: EOF: a } is missing',
    ],
    ...[
      ['datacenter = dc1', '1:14: unknown token: IDENT: put the value in quotes'],
      ['bind_addr = 10.0.0.1', '1:17: expected: IDENT | STRING got: FLOAT: put the value in quotes'],
      [
        'check_update_interval = 5m\n',
        `2:1: key expected start of object ('{') or assignment ('='): put the value in quotes`,
      ],
      ['acl_token = s3cret', '1:13: the value of acl_token must be in double quotes'],
      ['encrypt = czNj//V0cg==', '1:11: the value of encrypt must be in double quotes'],
      ['acl { tokens { master = "a" agent = s3cret } }', '1:37: the value of agent must be in double quotes'],
      ['acl { tokens {\n  default = 7f3a-s3cret\n\n} }', '4:1: the value of default must be in double quotes'],
      ['# token = x\nnode_name = "token=x"\ndatacenter = dc1', '3:14: unknown token: IDENT: put the value in quotes'],
      ['server = True', '1:10: unknown token: IDENT: write true'],
      [`datacenter = 'dc1'`, '1:14: illegal character: strings must use double quotes'],
      ['datacenter: "dc1"', '1:11: illegal character: use = between the key and the value'],
      [
        'retry_join = ["a" "b"]',
        '1:19: error parsing list, expected comma or list end, got: STRING: a comma is missing before it',
      ],
      ['node_name = "a\nserver = true', '1:13: literal not terminated: a closing " is missing'],
      ['ports {\n}\n}', '3:1: unexpected token: RBRACE: there is an extra }'],
    ].map(([text, message]): [string, string[], Record<string, string>, string] => [
      `a common HCL mistake: ${text}`,
      ['-dev'],
      { 'c.hcl': text! },
      `failed to parse c.hcl: At ${message}`,
    ]),
    [
      'HCL in a JSON file',
      ['-dev'],
      { 'c.json': 'datacenter = "dc1"' },
      "failed to parse c.json: invalid character 'd' looking for beginning of value (line 1, column 1). The content looks like HCL: give the file the extension .hcl",
    ],
    [
      'an invalid registrator value',
      ['-dev'],
      { 'c.hcl': 'registrator {\n  deregister = "sometimes"\n}' },
      'registrator.deregister cannot be "sometimes". Use one of always, on-success, never\n  c.hcl, line 2, column 16',
    ],
    [
      'fragment',
      ['-dev', '-hcl=frob = 1'],
      {},
      'failed to parse -hcl: 1 error occurred:\n\t* invalid config key frob\n\n',
    ],
    ['CA provider', ['-dev'], { 'c.hcl': 'connect { ca_provider = "zz" }' }, 'zz is not a valid CA provider'],
    [
      'TLS',
      ['-dev'],
      { 'c.hcl': 'tls_cipher_suites = "x"' },
      '1 error occurred:\n\t* tls_cipher_suites: invalid tls cipher suites: unsupported cipher "x"\n\t  c.hcl\n\n',
    ],
    ['TLS', ['-dev'], { 'c.hcl': 'auto_encrypt { tls = true }' }, 'auto_encrypt.tls can only be used on a client.'],
    [
      'limits',
      ['-dev'],
      { 'c.hcl': 'performance { raft_multiplier = 0 }' },
      'performance.raft_multiplier cannot be 0. Must be between 1 and 10',
    ],
    [
      'weights',
      ['-dev'],
      { 'c.hcl': 'service { name = "x" weights { passing = 0 warning = 1 } }' },
      '1 error occurred:\n\t* Invalid weight definition for service x: Passing must be greater than 0\n\t  c.hcl\n\n',
    ],
    [
      'removed keys',
      ['-dev'],
      { 'c.json': '{"check": {"name": "a", "script": "x"}}' },
      'invalid config key check.script',
    ],
    ['registrator', ['-dev'], { 'c.hcl': 'registrator { naming = "x" }' }, 'registrator.naming cannot be "x"'],
    ['watch', ['-dev'], { 'c.json': '{"watches": [{"type": "x", "args": ["y"]}]}' }, 'unsupported watch type: x'],
  ])('an invalid configuration (%s) is rejected with the expected message: %j %j', (_name, argv, files, message) => {
    expect(() => load(argv, files)).toThrow(ConfigError);
    try {
      load(argv, files);
    } catch (error) {
      const text = (error as Error).message;
      if (message.endsWith('\n')) expect(text).toBe(message);
      else expect(text).toContain(message);
    }
  });

  test('YAML errors include the position', () => {
    expect(() => dev({ 'c.yaml': 'ports:\n  http: [1' })).toThrow(
      /^failed to parse c\.yaml: .*\(line 2, column \d+\)$/s,
    );
  });

  test('a YAML alias bomb is rejected', { tags: 'ci' }, () => {
    const bomb = [
      'a: &a [x, x, x, x, x, x, x, x, x, x]',
      ...Array.from('bcdef', (c, i) => `${c}: &${c} [${`*${'abcdef'[i]},`.repeat(9)}]`),
    ];
    expect(() => dev({ 'c.yaml': bomb.join('\n') })).toThrow('failed to parse c.yaml');
  });

  test('data_dir must not be a file', () => {
    expect(() => load(['-data-dir=/f'], {}, { isOtherThanDirectory: (path) => path === '/f' })).toThrow(
      new ConfigError('data_dir "/f" is not a directory', 'data_dir'),
    );
  });

  test('an unknown log level is detected', () => {
    expect(logLevelProblem('frob')).toBe(
      'Invalid log level: frob. Valid log levels are: [TRACE DEBUG INFO WARN ERR ERROR]',
    );
    expect(logLevelProblem('err')).toBeNull();
  });
});

describe('merging', () => {
  test("flags, files and -hcl fragments are merged in Consul's order", () => {
    const config = dev(
      {
        'a.hcl': 'retry_join = ["file-a"] log_level = "WARN" node_meta { a = "1" b = "1" } ports { dns = 1 http = 2 }',
        'b.json':
          '{"retry_join": ["file-b"], "node_meta": {"b": "2"}, "ports": {"http": 3}, "http_config": {"allow_write_http_from": ["10.0.0.0/8"]}}',
      },
      '-retry-join=flag',
      '-log-level=ERR',
      '-node-meta=c:3',
      '-allow-write-http-from=127.0.0.0/8',
      '-hcl=retry_join = ["hcl"]',
      '-hcl=ports { https = 4 }',
    );
    expect(config.join.retry).toEqual(['flag', 'file-a', 'file-b', 'hcl']);
    expect(config.log.level).toBe('ERR');
    expect(config.nodeMeta).toEqual({ a: '1', b: '2', c: '3' });
    expect(config.ports).toMatchObject({ dns: 1, http: 3, https: 4 });
    expect(config.http.allowWriteFrom).toEqual(['10.0.0.0/8', '127.0.0.0/8']);
  });

  test('the SOA block of a later file replaces the whole earlier block instead of being merged with it', () => {
    const config = dev({
      'a.hcl': 'dns_config { soa { refresh = 1 retry = 2 } node_ttl = "1s" }',
      'b.hcl': 'dns_config { soa { expire = 3 } }',
    });
    expect(config.dns.soa).toEqual({ refresh: 3600, retry: 600, expire: 3, minTtl: 0 });
    expect(config.dns.nodeTtlMs).toBe(1000);
  });

  test('within one file, the definition under `service` comes after the definitions under `services`', () => {
    const config = dev({ 'a.json': '{"service": {"name": "c"}, "services": [{"name": "a"}, {"name": "b"}]}' });
    expect(config.services.map((service) => service.name)).toEqual(['a', 'b', 'c']);
  });

  test('duplicate recursors are removed', () => {
    expect(devJson({ recursors: ['1.1.1.1', '2.2.2.2', '1.1.1.1'] }).dns.recursors).toEqual(['1.1.1.1', '2.2.2.2']);
  });

  test('JSON, HCL and YAML produce the same config', () => {
    const json =
      '{"ports": {"http": 1}, "services": [{"name": "web", "tags": ["a"], "check": {"tcp": "x:1", "interval": "1s"}}]}';
    const hcl = 'ports { http = 1 } services { name = "web" tags = ["a"] check { tcp = "x:1" interval = "1s" } }';
    const yaml = 'ports: {http: 1}\nservices:\n  - name: web\n    tags: [a]\n    check: {tcp: "x:1", interval: 1s}\n';
    expect(dev({ 'c.hcl': hcl })).toEqual(dev({ 'c.json': json }));
    // HCL 1 also accepts JSON, so JSON is valid in an .hcl file and in the -hcl flag.
    expect(dev({ 'c.hcl': `\n${json}` })).toEqual(dev({ 'c.json': json }));
    expect(dev({}, `-hcl=${json}`)).toEqual(dev({ 'c.json': json }));
    expect(dev({ 'c.yml': yaml })).toEqual(dev({ 'c.json': json }));
  });

  test('keys are case-insensitive, and only five check keys have CamelCase aliases such as ServiceID', () => {
    const config = devJson({
      LOG_LEVEL: 'WARN',
      check: {
        Name: 'c',
        ServiceID: 's',
        ScriptArgs: ['x'],
        DockerContainerID: 'd',
        TLSSkipVerify: true,
        Interval: '1s',
      },
    });
    expect(config.log.level).toBe('WARN');
    expect(config.checks).toEqual([
      { name: 'c', serviceId: 's', scriptArgs: ['x'], dockerContainerId: 'd', tlsSkipVerify: true, intervalMs: 1000 },
    ]);
    expect(() => devJson({ DataDir: '/x' })).toThrow('invalid config key DataDir');
    expect(() => devJson({ service: { name: 'x', EnableTagOverride: true } })).toThrow('EnableTagOverride');
  });

  test('a one-element list is unwrapped, null is ignored, and fractions are truncated', () => {
    const config = devJson({ log_level: ['WARN'], ports: [{ http: 80.9 }], node_name: null });
    expect(config).toMatchObject({ nodeName: 'box', log: { level: 'WARN' }, ports: { http: 80 } });
  });

  test('a random configuration either loads or fails with a ConfigError', { tags: 'ci' }, async () => {
    const key = fc.constantFrom('ports', 'http', 'service', 'check', 'retry_join', 'node_meta', 'acl', 'tokens', 'x');
    const value = fc.letrec<{ tree: unknown }>((tie) => ({
      tree: fc.oneof(
        { maxDepth: 4 },
        fc.constantFrom(1, 'a', true, null),
        fc.array(tie('tree')),
        fc.dictionary(key, tie('tree')),
      ),
    })).tree;
    await fc.assert(
      fc.property(fc.dictionary(key, value), (settings) => {
        try {
          devJson(settings);
        } catch (error) {
          expect(error).toBeInstanceOf(ConfigError);
        }
      }),
      { numRuns: 300 },
    );
  });
});

describe('the resulting config', () => {
  test('a client with only a data directory gets the defaults', () => {
    const { config, warnings } = load(['-data-dir=/d']);
    expect(warnings).toEqual([]);
    expect(config).toMatchObject({
      devMode: false,
      dataDir: '/d',
      nodeName: 'box',
      datacenter: 'dc1',
      primaryDatacenter: 'dc1',
      leaveOnTerminate: true,
      skipLeaveOnInterrupt: false,
      server: { enabled: false },
      addresses: { bind: '0.0.0.0', advertise: null, http: ['127.0.0.1'] },
      ports: { http: 8500, https: -1, grpc: -1, dns: 8600 },
      raft: { heartbeatTimeoutMs: 5000, electionTimeoutMs: 5000, leaderLeaseTimeoutMs: 2500 },
      dns: { domain: 'consul.', udpAnswerLimit: 3, maxStaleMs: 87_600 * 3_600_000 },
      registrator: { enabled: false, cleanup: false, resyncMs: 60_000 },
      enableLocalScriptChecks: false,
      disableRemoteExec: true,
    });
  });

  test('-dev configures a single server with short election timeouts', () => {
    expect(dev()).toMatchObject({
      devMode: true,
      dataDir: null,
      server: { enabled: true, bootstrap: false },
      addresses: { bind: '127.0.0.1' },
      ports: { grpc: 8502 },
      raft: { heartbeatTimeoutMs: 35, electionTimeoutMs: 52, leaderLeaseTimeoutMs: 20 },
      gossip: { lan: { probeIntervalMs: 100, suspicionMult: 3, gossipNodes: 3 } },
      connect: { enabled: true },
      log: { level: 'INFO' },
      leaveOnTerminate: false,
      skipLeaveOnInterrupt: true,
      registrator: { enabled: 'auto' },
    });
  });

  test('address templates are expanded', () => {
    const config = dev({}, '-bind={{ GetPrivateIP }}', '-retry-join={{ GetInterfaceIP "eth0" }}', '-retry-join=a b=c');
    expect(config.addresses.bind).toBe('10.0.0.5');
    expect(config.join.retry).toEqual(['10.0.0.5', 'a b=c']);
  });

  test('an advertise template that fails or is empty falls back to the bind address', () => {
    const { config, warnings } = load(['-dev', '-advertise={{ Frob }}', '-advertise-wan={{ GetPublicIP }}']);
    expect(config.addresses).toMatchObject({ advertise: null, advertiseWan: null });
    expect(warnings).toEqual([expect.stringContaining('advertise_addr is ignored: error parsing "{{ Frob }}"')]);
  });

  test('a service definition is converted with all its fields', () => {
    const config = dev({
      'c.hcl': `service {
        name = "web" id = "web-1" kind = "frob" tags = [] port = 80 meta { a = "b" } token = "t"
        tagged_addresses { lan = { address = "10.0.0.1" port = 81 } }
        weights { passing = 2 warning = 1 }
        checks = [{ http = "http://x", interval = "10s", header { X-A = ["1", "2"] } }, { ttl = "1m", status = "passing" }]
        connect { sidecar_service { proxy { upstreams { destination_name = "db" local_bind_port = 5 config { a = 1 } } } } }
      }`,
    });
    expect(config.services).toEqual([
      {
        name: 'web',
        id: 'web-1',
        tags: [],
        port: 80,
        meta: { a: 'b' },
        token: 't',
        taggedAddresses: { lan: { Address: '10.0.0.1', Port: 81 } },
        weights: { Passing: 2, Warning: 1 },
        checks: [
          { http: 'http://x', intervalMs: 10_000, header: { 'X-A': ['1', '2'] } },
          { ttlMs: 60_000, status: 'passing' },
        ],
        connect: {
          sidecarService: {
            proxy: {
              Upstreams: [
                {
                  DestinationType: 'service',
                  DestinationName: 'db',
                  Datacenter: '',
                  LocalBindPort: 5,
                  Config: { a: 1 },
                  MeshGateway: {},
                },
              ],
              MeshGateway: {},
              Expose: {},
            },
          },
        },
      },
    ]);
  });

  test('watches support all three handler types', () => {
    const { watches } = devJson({
      watches: [
        { type: 'key', key: 'a', args: ['x'] },
        { type: 'service', service: 's', tag: ['a', 'b'], passingonly: true, handler: 'x y' },
        { type: 'nodes', handler_type: 'http', http_handler_config: { path: 'http://h', header: { A: ['b'] } } },
      ],
    });
    expect(watches.map((watch) => watch.handler)).toEqual([
      { kind: 'script', args: ['x'] },
      { kind: 'shell', command: 'x y' },
      { kind: 'http', url: 'http://h', method: 'POST', timeoutMs: 10_000, header: { A: ['b'] }, tlsSkipVerify: false },
    ]);
    expect(watches[1]).toMatchObject({ tags: ['a', 'b'], passingOnly: true });
  });

  test('legacy ACL keys map into the acl block, whose own values take precedence', () => {
    const { config, warnings } = load(['-dev'], {
      'c.hcl':
        'acl_datacenter = "DC2" acl_token = "old" acl_default_policy = "deny" acl { tokens { agent = "new" } } acl_agent_token = "old"',
    });
    expect(config.primaryDatacenter).toBe('dc2');
    expect(config.acl).toMatchObject({
      enabled: true,
      defaultPolicy: 'deny',
      tokens: { default: 'old', agent: 'new' },
    });
    expect(warnings).toEqual([
      "The 'acl_datacenter' field is deprecated. Use the 'primary_datacenter' field instead. (c.hcl)",
    ]);
  });

  test('keys without effect and Enterprise keys are accepted with a warning, but -segment is rejected', () => {
    const { warnings } = load(['-dev'], {
      'c.hcl': 'ae_interval = "1s" snapshot_agent { x = 1 } audit { enabled = true }',
    });
    expect(warnings).toEqual([
      '"audit" is a Consul Enterprise configuration and will have no effect (c.hcl)',
      'no effect in this version: ae_interval (c.hcl)',
      'no effect in this version: snapshot_agent: run "portolan snapshot save" from cron or a systemd timer (c.hcl)',
    ]);
    expect(() => load(['-dev', '-segment=a'])).toThrow('"segment" is a Consul Enterprise configuration');
  });

  test('the web UI can be enabled without ui_dir', () => {
    const { config, warnings } = load(['-dev'], { 'c.hcl': 'ui = true' });
    expect(config.ui).toMatchObject({ enabled: true, dir: '' });
    expect(warnings).toEqual([]);
  });

  test('risky settings cause warnings', () => {
    const { warnings } = load(['-dev', '-bootstrap', '-node=a b', '-enable-script-checks']);
    expect(warnings.map((text) => text.slice(0, 30))).toEqual([
      'Node name "a b" will not be di',
      'bootstrap = true: do not enabl',
      'using enable-script-checks wit',
    ]);
    expect(load(['-data-dir=/d', '-server', '-bootstrap-expect=3']).warnings).toEqual([
      'bootstrap_expect > 0: expecting 3 servers',
    ]);
  });

  test('a single server causes a warning only if other hosts can reach it', () => {
    const flags = ['-data-dir=/d', '-server', '-bootstrap-expect=1'];
    expect(load(flags).warnings).toEqual(['BootstrapExpect is set to 1; this is the same as Bootstrap mode.']);
    expect(load([...flags, '-bind=127.0.0.1']).warnings).toEqual([]);
  });

  test.each(['foo.example.com', 'under_score'])('a node name that is valid in DNS causes no warning: %s', (node) => {
    expect(load(['-dev', `-node=${node}`]).warnings).toEqual([]);
  });

  test('the config is deeply frozen', () => {
    const config = devJson({ services: [{ name: 'a', tags: ['x'] }] });
    expect(Object.isFrozen(config.services[0]?.tags)).toBe(true);
    expect(Object.isFrozen(config.dns.soa)).toBe(true);
  });

  const detected = { nodeId: 'i', advertise: '10.0.0.5', advertiseWan: '192.0.2.1', tagged: { lan: '10.0.0.5' } };
  const viewOf = (config: Config) => runSync(debugConfigSliced(config, detected));

  test("the debug config uses Consul's field names", () => {
    const view = viewOf(dev({ 'c.hcl': 'ports { https = 8501 } enable_debug = true' }));
    expect(view).toMatchObject({
      ACLsEnabled: false,
      ConnectEnabled: true,
      DNSDomain: 'consul.',
      DNSPort: 8600,
      EnableDebug: true,
      GRPCAddrs: ['tcp://127.0.0.1:8502'],
      GRPCPort: 8502,
      HTTPSAddrs: ['tcp://127.0.0.1:8501'],
      MaxQueryTime: '10m0s',
      SerfAdvertiseAddrLAN: 'tcp://10.0.0.5:8301',
      SerfAdvertiseAddrWAN: 'tcp://192.0.2.1:8302',
      ServerMode: true,
    });
  });

  test('building the debug config for thousands of services yields to the event loop', { tags: 'ci' }, async () => {
    const services = Array.from({ length: 3_000 }, (_, at) => ({ id: `s${at}`, name: 's', port: at }));
    const clock = new BusyClock();
    const view = await runSliced(clock, debugConfigSliced(devJson({ services }), detected));
    expect(clock.yields).toBeGreaterThan(3);
    expect(view['Services']).toHaveLength(services.length);
  });

  test('the debug config contains no secrets', () => {
    const config = dev(
      {
        'c.hcl':
          'acl { tokens { default = "s3cret" } } service { name = "a" token = "s3cret" check { http = "http://x" interval = "1s" header { Authorization = ["s3cret"] } } }',
      },
      '-encrypt=czNjcmV0czNjcmV0czNjcg==',
      '-retry-join=provider=aws secret_access_key=s3cret session_token=s3cret region="x y"',
    );
    const view = viewOf(config);
    expect(JSON.stringify(view)).not.toMatch(/s3cret|czNjcmV0/);
    expect(view).toMatchObject({
      NodeName: 'box',
      ACLToken: 'hidden',
      ACLAgentToken: '',
      EncryptKey: 'hidden',
      RetryJoinLAN: ['provider=aws secret_access_key=hidden session_token=hidden region="x y"'],
    });
  });
});
