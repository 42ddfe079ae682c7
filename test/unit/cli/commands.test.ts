// Tests the requests, output and exit code of each command against a fake agent. The expected output comes from the
// recorded commands in test/fixtures/golden/cli.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { examples } from '../../../src/cli/help-examples.ts';
import { readCapture } from '../../helpers/golden/cli-capture.ts';
import { type FakeResponse, type FakeAgent, fakeAgent, type Outcome, run } from '../../helpers/components/cli.ts';
import { useStallTolerantTimers } from './stall-tolerant-timers.ts';

const agents: FakeAgent[] = [];
afterEach(async () => {
  for (const agent of agents.splice(0)) await agent.close();
});

async function agentWith(routes: Readonly<Record<string, FakeResponse>>): Promise<FakeAgent> {
  const agent = await fakeAgent(routes);
  agents.push(agent);
  return agent;
}

/**
 * Runs the command of the recording `name` against a fake agent, and compares stdout, stderr and the exit code with the
 * recording.
 */
async function expectAsRecorded(name: string, routes: Readonly<Record<string, FakeResponse>>): Promise<FakeAgent> {
  const agent = await agentWith(routes);
  const { argv, stdin, stdout, stderr, exit } = readCapture(name);
  const expected: Outcome = { exit, stdout: stdout.text, stderr: stderr.text };
  expect(
    await agent.run(
      argv.filter((word) => !word.startsWith('-http-addr')),
      { stdin },
    ),
  ).toEqual(expected);
  return agent;
}

/** Like `expectAsRecorded`, for tests that do not inspect the requests. */
const recordedAs = async (name: string, routes: Readonly<Record<string, FakeResponse>>): Promise<void> => {
  await expectAsRecorded(name, routes);
};

const denied: FakeResponse = { status: 403, text: 'Permission denied' };
const ok: FakeResponse = { status: 200, text: '' };

function member(name: string, addr: string, role: 'consul' | 'node', status = 1, port = 8301): object {
  const server = { bootstrap: '1', ft_fs: '1', port: '8300', raft_vsn: '3', wan_join_port: '8302' };
  const id = name.startsWith('srv') ? '1' : name.charAt(4) === '1' ? '2' : '3';
  return {
    Name: name,
    Addr: addr,
    Port: port,
    Status: status,
    Tags: {
      acls: '0',
      build: '1.8.7:',
      dc: 'dc1',
      id: '11111111-1111-1111-1111-111111111111'.replaceAll('1', id),
      role,
      vsn: '2',
      vsn_max: '3',
      vsn_min: '2',
      ...(role === 'consul' && server),
    },
  };
}

describe('members', () => {
  const pool = (status2 = 1): FakeResponse => ({
    json: [
      member('cli-2', '127.0.0.3', 'node', status2),
      member('cli-1', '127.0.0.2', 'node'),
      member('srv-1', '127.0.0.1', 'consul'),
    ],
  });

  test.each([
    ['members', 1],
    ['members-detailed', 1],
    ['members-failed', 4],
    ['members-after-force-leave', 3],
    ['members-status-none', 1],
  ])('the command prints what Consul printed in the recording %s', async (name, status2) => {
    const agent = await expectAsRecorded(name, { 'GET /v1/agent/members': pool(status2) });
    expect(agent.requests[0]!.url).toBe('/v1/agent/members?segment=_all');
  });

  test('the command prints what Consul printed in the recording members-wan', async () => {
    const agent = await expectAsRecorded('members-wan', {
      'GET /v1/agent/members': { json: [member('srv-1.dc1', '127.0.0.1', 'consul', 1, 8302)] },
    });
    expect(agent.requests[0]!.url).toBe('/v1/agent/members?segment=_all&wan=1');
  });

  test('-wan -detailed adds the status of each datacenter', async () => {
    const view = { Primary: false, Leader: 'b', Servers: 1, Healthy: 1, Error: '' };
    const copy = { What: 'roles', LastSuccess: '', Error: 'main does not answer' };
    const views = [
      { ...view, Name: 'main', Primary: true, Copies: [] },
      { ...view, Name: 'branch', Copies: [copy] },
    ];
    const pool = ['main', 'branch', 'new'].map((dc) => ({
      ...member(`s.${dc}`, '10.0.0.1', 'consul', 1, 8302),
      Tags: { role: 'consul', dc },
    }));
    const routes = { 'GET /v1/agent/members': { json: pool } };
    const agent = await agentWith({ ...routes, 'GET /v1/internal/ui/datacenters': { json: views } });
    const { stdout } = await agent.run(['members', '-wan', '-detailed']);
    expect(stdout.trimEnd().split('\n')).toEqual([
      'Node      Address        Status  Tags                                 Replication',
      's.branch  10.0.0.1:8302  alive   dc=branch,role=consul,segment=<all>  roles may be stale: main does not answer',
      's.main    10.0.0.1:8302  alive   dc=main,role=consul,segment=<all>    primary',
      's.new     10.0.0.1:8302  alive   dc=new,role=consul,segment=<all>',
    ]);
    const json = JSON.parse((await agent.run(['members', '-wan', '-detailed', '-format=json'])).stdout) as object[];
    expect(json).toMatchObject([{ Datacenter: views[1] }, { Datacenter: views[0] }, { Name: 's.new' }]);
    // The datacenter status is omitted in two cases. Without -detailed, the output must match Consul's. With a Consul
    // agent, the endpoint that provides the status does not exist.
    expect((await agent.run(['members', '-wan'])).stdout).not.toContain('main does');
    const consulAgent = await agentWith({ ...routes, 'GET /v1/internal/ui/datacenters': { status: 404, text: '' } });
    expect((await consulAgent.run(['members', '-wan', '-detailed'])).stdout).toMatch(/^Node +Address +Status +Tags\n/);
  });

  test('members -wan on a client agent prints an empty list and exits with code 2', () =>
    recordedAs('members-wan-on-client', { 'GET /v1/agent/members': { json: null } }));

  test('members prints members with an unknown role or without a build tag', async () => {
    const agent = await agentWith({
      'GET /v1/agent/members': {
        json: [
          { Name: 'odd', Addr: '::1', Port: 1, Status: 2, Tags: {} },
          { Name: 'old', Addr: '10.0.0.1', Port: 2, Status: 0, Tags: { role: 'node', dc: 'd', vsn: '1' } },
        ],
      },
    });
    expect((await agent.run(['members'])).stdout.split('\n').slice(1)).toEqual([
      'odd   [::1]:1     leaving  unknown                       ',
      'old   10.0.0.1:2  none     client   < 0.3  1         d   <default>',
      '',
    ]);
  });

  test('members prints JSON for both spellings of the format flag', async () => {
    const agent = await agentWith({ 'GET /v1/agent/members': pool() });
    for (const flags of [['-format=json'], ['--format', 'json']]) {
      const { stdout, exit } = await agent.run(['members', ...flags]);
      expect(exit).toBe(0);
      expect((JSON.parse(stdout) as { Name: string; StatusText: string }[]).map((m) => [m.Name, m.StatusText])).toEqual(
        [
          ['srv-1', 'alive'],
          ['cli-1', 'alive'],
          ['cli-2', 'alive'],
        ],
      );
    }
  });

  test('members explains an empty list on a terminal but prints nothing in a script', async () => {
    const agent = await agentWith({ 'GET /v1/agent/members': { json: [] } });
    expect(await agent.run(['members'])).toMatchObject({ exit: 2, stdout: '', stderr: '' });
    expect((await agent.run(['members'], { isTTY: true })).stderr).toContain('a token with node:read permission');
  });

  test('members uses colours only on a terminal and not with NO_COLOR', async () => {
    const agent = await agentWith({ 'GET /v1/agent/members': pool(4) });
    const colored = await agent.run(['members'], { isTTY: true });
    expect(colored.stdout).toContain('\u001b[31mfailed\u001b[0m');
    const plain = await agent.run(['members'], { isTTY: true, env: { NO_COLOR: '1' } });
    expect(plain.stdout).toBe(readCapture('members-failed').stdout.text);
    // Colour codes do not affect the column widths.
    // oxlint-disable-next-line no-control-regex
    expect(colored.stdout.replaceAll(/\u001b\[\d+m/g, '')).toBe(plain.stdout);
  });
});

describe('kv get', () => {
  const entry = (Key: string, value: string, more: object = {}): object => ({
    LockIndex: 0,
    Key,
    Flags: 0,
    Value: value === '' ? null : Buffer.from(value).toString('base64'),
    CreateIndex: 22,
    ModifyIndex: 22,
    ...more,
  });
  const one: FakeResponse = { json: [entry('app/one', '1')] };

  test.each([
    ['kv-get', 'app/one', one, '?'],
    ['kv-get-stale', 'app/one', one, '?stale='],
    ['kv-get-leading-slash', 'app/one', one, '?'],
    ['kv-get-base64', 'app/one', one, '?'],
    ['kv-get-newline-value', 'app/file', { json: [entry('app/file', 'from a file\n')] }, '?'],
    ['kv-get-missing', 'nope', { status: 404, text: '' }, '?'],
    ['kv-get-acl-denied', 'a', denied, '?'],
    ['kv-get-bad-dc', 'app/one', { status: 500, text: 'No path to datacenter' }, '?dc=dc9'],
    ['kv-get-detailed', 'app/flags', { json: [entry('app/flags', 'x', { Flags: 42 })] }, '?'],
    [
      'kv-get-detailed-locked',
      'app/lock',
      { json: [entry('app/lock', '3', { LockIndex: 1, CreateIndex: 26, ModifyIndex: 27 })] },
      '?',
    ],
    [
      'kv-get-recurse-detailed',
      'app/f',
      {
        json: [
          entry('app/file', 'from a file\n', { CreateIndex: 20, ModifyIndex: 20 }),
          entry('app/flags', 'x', { Flags: 42 }),
        ],
      },
      '?recurse=',
    ],
    [
      'kv-get-recurse',
      'app/',
      {
        json: [
          entry('app/b64', 'hello'),
          entry('app/empty', ''),
          entry('app/file', 'from a file\n'),
          entry('app/flags', 'x'),
          entry('app/lock', '3'),
          entry('app/one', '1'),
          entry('app/stdin', 'from stdin\n'),
        ],
      },
      '?recurse=',
    ],
    ['kv-get-recurse-missing', 'nope/', { status: 404, text: '' }, '?recurse='],
    ['kv-get-keys-missing', 'nope/', { status: 404, text: '' }, '?keys=&separator=%2F'],
    ['kv-get-keys-top', '', { json: ['app/'] }, '?keys=&separator=%2F'],
    [
      'kv-get-keys-separator',
      'ap',
      { json: ['b64', 'empty', 'file', 'flags', 'lock', 'one', 'stdin'].map((name) => `app/${name}`) },
      '?keys=',
    ],
  ] satisfies [string, string, FakeResponse, string][])(
    'the command prints what Consul printed in the recording %s',
    async (name, key, response, query) => {
      const agent = await expectAsRecorded(name, { [`GET /v1/kv/${key}`]: response });
      expect(agent.requests[0]!.url).toBe(`/v1/kv/${key}${query === '?' ? '' : query}`);
    },
  );

  test('kv get preserves binary values and prints 64-bit flags in full precision', async () => {
    const bytes = Buffer.from([0xff, 0x00, 0xfe]);
    const agent = await agentWith({
      'GET /v1/kv/k': (_, response) =>
        response.end(`[{"Key":"k","Flags":18446744073709551615,"Value":"${bytes.toString('base64')}"}]`),
    });
    expect((await agent.run(['kv', 'get', '-base64', 'k'])).stdout).toBe('/wD+\n');
    expect((await agent.run(['kv', 'get', '-detailed', 'k'])).stdout).toContain(
      'Flags            18446744073709551615\n',
    );
  });
});

describe('kv put and delete', () => {
  const written: FakeResponse = { status: 200, text: 'true' };
  const notWritten: FakeResponse = { status: 200, text: 'false' };
  const session = '50b38626-41ac-4b93-dab9-58455f03bcbd';
  const noSession = '99999999-9999-9999-9999-999999999999';

  test.each([
    ['kv-put', 'PUT /v1/kv/app/one', written, '', '1'],
    ['kv-put-empty', 'PUT /v1/kv/app/empty', written, '', ''],
    ['kv-put-stdin', 'PUT /v1/kv/app/stdin', written, '', 'from stdin\n'],
    ['kv-put-base64', 'PUT /v1/kv/app/b64', written, '', 'hello'],
    ['kv-put-flags', 'PUT /v1/kv/app/flags', written, '?flags=42', 'x'],
    ['kv-put-cas-fail', 'PUT /v1/kv/app/one', notWritten, '?cas=1', '2'],
    ['kv-put-acquire', 'PUT /v1/kv/app/lock', written, `?acquire=${session}`, '2'],
    ['kv-put-release', 'PUT /v1/kv/app/lock', written, `?release=${session}`, '3'],
    ['kv-put-release-again', 'PUT /v1/kv/app/lock', notWritten, `?release=${session}`, '3'],
    [
      'kv-put-acquire-badsession',
      'PUT /v1/kv/app/lock',
      { status: 500, text: `invalid session "${noSession}"` },
      `?acquire=${noSession}`,
      '2',
    ],
    ['kv-put-acl-denied', 'PUT /v1/kv/a', denied, '', 'b'],
    ['kv-put-empty-key', 'PUT /v1/kv/', { status: 400, text: 'Missing key name' }, '', 'x'],
    ['kv-delete', 'DELETE /v1/kv/app/one', written, '', ''],
    ['kv-delete-missing', 'DELETE /v1/kv/nope', written, '', ''],
    ['kv-delete-recurse', 'DELETE /v1/kv/imp/', written, '?recurse=', ''],
    ['kv-delete-cas-fail', 'DELETE /v1/kv/app/flags', notWritten, '?cas=1', ''],
  ] satisfies [string, string, FakeResponse, string, string][])(
    'the command prints what Consul printed in the recording %s',
    async (name, route, response, query, body) => {
      const agent = await expectAsRecorded(name, { [route]: response });
      expect(agent.requests).toHaveLength(1);
      expect(agent.requests[0]).toMatchObject({ url: route.split(' ')[1]! + query, body });
    },
  );

  test("the -flags value of kv put uses all 64 bits, and out-of-range values are rejected with Go's message", async () => {
    const agent = await agentWith({ 'PUT /v1/kv/k': written });
    await agent.run(['kv', 'put', '-flags=18446744073709551615', 'k', 'v']);
    expect(agent.requests[0]!.url).toBe('/v1/kv/k?flags=18446744073709551615');
    for (const [text, reason] of [
      ['18446744073709551616', 'value out of range'],
      ['-1', 'parse error'],
    ]) {
      const { stderr, exit } = await agent.run(['kv', 'put', `-flags=${text}`, 'k', 'v']);
      expect(stderr.split('\n')[0]).toBe(`invalid value "${text}" for flag -flags: ${reason}`);
      expect(exit).toBe(1);
    }
  });

  test('the value can be read from a file', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'portolan-kv-'));
    writeFileSync(join(dir, 'v'), 'from a file\n');
    const agent = await agentWith({ 'PUT /v1/kv/k': written });
    await agent.run(['kv', 'put', 'k', `@${join(dir, 'v')}`]);
    rmSync(dir, { recursive: true });
    expect(agent.requests[0]!.body).toBe('from a file\n');
  });

  test.each([
    [['-modify-index=1', 'k'], 'Cannot specify -modify-index without -cas!'],
    [['-cas', '-modify-index=1', '-recurse', 'k'], 'Cannot specify both -cas and -recurse!'],
    [['a', 'b'], 'Error! Too many arguments (expected 1, got 2)'],
  ])('kv delete %j fails with: %s', async (args, message) => {
    expect(await run(['kv', 'delete', ...args])).toEqual({ exit: 1, stdout: '', stderr: `${message}\n` });
  });
});

describe('kv export and import', () => {
  test('import reads the output of export, including 64-bit flags', async () => {
    const agent = await agentWith({
      'GET /v1/kv/': (_, response) =>
        response.end('[{"Key":"a<b","Flags":18446744073709551615,"Value":"MQ=="},{"Key":"e","Flags":0,"Value":null}]'),
      'PUT /v1/kv/a<b': { status: 200, text: 'true' },
      'PUT /v1/kv/a%3Cb': { status: 200, text: 'true' },
      'PUT /v1/kv/e': { status: 200, text: 'true' },
    });
    const exported = await agent.run(['kv', 'export']);
    expect(exported.stdout).toContain(String.raw`"key": "a\u003cb"`);
    const imported = await agent.run(['kv', 'import', '-'], { stdin: exported.stdout });
    expect(imported).toEqual({ exit: 0, stdout: 'Imported: a<b\nImported: e\n', stderr: '' });
    expect(agent.requests.slice(1).map(({ url, body }) => [url, body])).toEqual([
      ['/v1/kv/a%3Cb?flags=18446744073709551615', '1'],
      ['/v1/kv/e', ''],
    ]);
  });

  test('the command prints what Consul printed in the recording kv-export', () =>
    recordedAs('kv-export', {
      'GET /v1/kv/app/f': {
        json: [
          { Key: 'app/file', Flags: 0, Value: 'ZnJvbSBhIGZpbGUK' },
          { Key: 'app/flags', Flags: 42, Value: 'eA==' },
        ],
      },
    }));

  test('the command prints what Consul printed in the recording kv-export-missing', () =>
    recordedAs('kv-export-missing', {}));

  test.each(['kv-import', 'kv-import-arg'])('the command prints what Consul printed in the recording %s', (name) =>
    recordedAs(
      name,
      Object.fromEntries(['a', 'b', 'c'].map((key) => [`PUT /v1/kv/imp/${key}`, { status: 200, text: 'true' }])),
    ),
  );

  test('import stops at the first error', async () => {
    const agent = await agentWith({ 'PUT /v1/kv/a': { status: 200, text: 'true' }, 'PUT /v1/kv/b': denied });
    const data = JSON.stringify(['a', 'b', 'c'].map((key) => ({ key, flags: 0, value: '' })));
    expect(await agent.run(['kv', 'import', data])).toEqual({
      exit: 1,
      stdout: 'Imported: a\n',
      stderr: 'Error! Failed writing data for key b: Unexpected response code: 403 (Permission denied)\n',
    });
  });

  test.each([
    ['', 'Error! Empty DATA argument'],
    ['[] x', "Cannot unmarshal data: invalid character 'x' after top-level value (line 1, column 4)"],
    ['{}', 'Cannot unmarshal data: expected a list of {"key", "flags", "value"} objects'],
    ['[{"key":1}]', 'Cannot unmarshal data: "key" of entry 1 must be a string'],
    ['[{"flags":-1}]', 'Cannot unmarshal data: "flags" of entry 1 must be an integer from 0 to 2^64-1'],
    ['[{"key":"k","value":"YQ"}]', 'Error base 64 decoding value for key k: illegal base64 data at input byte 0'],
  ])('import rejects %j', async (data, message) => {
    expect(await run(['kv', 'import', data])).toEqual({ exit: 1, stdout: '', stderr: `${message}\n` });
  });
});

describe('catalog', () => {
  const node = (name: string, n: number, meta: object = {}): object => ({
    ID: '11111111-1111-1111-1111-111111111111'.replaceAll('1', String(n)),
    Node: name,
    Address: `127.0.0.${name === 'srv-1' ? 1 : n}`,
    Datacenter: 'dc1',
    TaggedAddresses: Object.fromEntries(
      ['wan', 'lan', 'wan_ipv4', 'lan_ipv4'].map((key) => [key, `127.0.0.${name === 'srv-1' ? 1 : n}`]),
    ),
    Meta: { 'consul-network-segment': '', ...meta },
  });
  const all = [node('cli-1', 2), node('cli-2', 3), node('srv-1', 1, { rack: 'a' })];

  test.each([
    ['catalog-nodes', all, ''],
    ['catalog-nodes-detailed', all, ''],
    ['catalog-nodes-near', all, '?near=_agent'],
    ['catalog-nodes-filter', [all[0]], '?filter=Node+%3D%3D+%22cli-1%22'],
    ['catalog-nodes-meta', [all[2]], '?node-meta=rack%3Aa'],
  ])('the command prints what Consul printed in the recording %s', async (name, json, query) => {
    const agent = await expectAsRecorded(name, { 'GET /v1/catalog/nodes': { json } });
    expect(agent.requests[0]!.url).toBe(`/v1/catalog/nodes${query}`);
  });

  test('the command prints what Consul printed in the recording catalog-nodes-service', () =>
    recordedAs('catalog-nodes-service', {
      'GET /v1/catalog/service/web': { json: [{ ...(all[2] as object), NodeMeta: {}, ServiceName: 'web' }] },
    }));

  test('the command prints what Consul printed in the recording catalog-nodes-service-none', () =>
    recordedAs('catalog-nodes-service-none', { 'GET /v1/catalog/service/nope': { json: [] } }));

  test('the command prints what Consul printed in the recording catalog-nodes-bad-filter', () =>
    recordedAs('catalog-nodes-bad-filter', {
      'GET /v1/catalog/nodes': {
        status: 500,
        text: /\((Failed.*)\)\n/.exec(readCapture('catalog-nodes-bad-filter').stderr.text)![1]!,
      },
    }));

  const services = { web: ['v1', 'primary'], api: [], cache: ['b', 'a'], consul: [], db: [], edge: [] };
  test.each(['catalog-services', 'catalog-services-tags'])(
    'the command prints what Consul printed in the recording %s',
    (name) => recordedAs(name, { 'GET /v1/catalog/services': { json: services } }),
  );

  test('the command prints what Consul printed in the recording catalog-services-node', () =>
    recordedAs('catalog-services-node', {
      'GET /v1/catalog/node/srv-1': {
        json: {
          Services: Object.fromEntries(
            ['web', 'api', 'cache', 'consul', 'db'].map((Service) => [Service, { Service, Tags: null }]),
          ),
        },
      },
    }));

  test('the command prints what Consul printed in the recording catalog-services-node-none', () =>
    recordedAs('catalog-services-node-none', { 'GET /v1/catalog/node/nope': { json: null } }));

  test('catalog datacenters matches its recording and supports JSON output', async () => {
    const routes = { 'GET /v1/catalog/datacenters': { json: ['dc1'] } };
    const agent = await expectAsRecorded('catalog-datacenters', routes);
    expect(JSON.parse((await agent.run(['catalog', 'datacenters', '-format=json'])).stdout)).toEqual(['dc1']);
  });

  test.each(['datacenters', 'nodes', 'services'])('catalog %s takes no arguments', async (name) => {
    expect((await run(['catalog', name, 'x'])).stderr).toBe('Too many arguments (expected 0, got 1)\n');
  });
});

describe('info', () => {
  test.each(['info-server', 'info-client'])(
    'the command prints what Consul printed in the recording %s',
    async (name) => {
      const Stats: Record<string, Record<string, string>> = {};
      let section = '';
      for (const line of readCapture(name).stdout.text.trimEnd().split('\n')) {
        const found = /^\t(.*?) = (.*)$/.exec(line);
        if (found === null) Stats[(section = line.slice(0, -1))] = {};
        else Stats[section] = { [found[1]!]: found[2]!, ...Stats[section] };
      }
      await expectAsRecorded(name, { 'GET /v1/agent/self': { json: { Stats } } });
    },
  );

  test('the command prints what Consul printed in the recording info-acl-denied', () =>
    recordedAs('info-acl-denied', { 'GET /v1/agent/self': denied }));
});

describe('membership commands', () => {
  test('the command prints what Consul printed in the recordings join, join-several and join-wan', async () => {
    await expectAsRecorded('join', { 'PUT /v1/agent/join/127.0.0.2': ok });
    await expectAsRecorded('join-several', {
      'PUT /v1/agent/join/127.0.0.2': ok,
      'PUT /v1/agent/join/127.0.0.3': ok,
    });
    const agent = await expectAsRecorded('join-wan', { 'PUT /v1/agent/join/127.0.0.1': ok });
    expect(agent.requests[0]!.url).toBe('/v1/agent/join/127.0.0.1?wan=1');
  });

  test.each(['join-bad', 'join-mixed'])('the command prints what Consul printed in the recording %s', (name) =>
    recordedAs(name, {
      'PUT /v1/agent/join/127.0.0.9': {
        status: 500,
        text: '1 error occurred:\n\t* Failed to join 127.0.0.9: dial tcp 127.0.0.9:8301: connect: connection refused\n\n',
      },
      'PUT /v1/agent/join/127.0.0.2': ok,
    }),
  );

  test('force-leave works with and without -prune and fails for an unknown node', async () => {
    await expectAsRecorded('force-leave', { 'PUT /v1/agent/force-leave/cli-2': ok });
    const agent = await expectAsRecorded('force-leave-prune', { 'PUT /v1/agent/force-leave/cli-2': ok });
    expect(agent.requests[0]!.url).toBe('/v1/agent/force-leave/cli-2?prune=1');
    await expectAsRecorded('force-leave-unknown', {
      'PUT /v1/agent/force-leave/nope': { status: 500, text: "agent: No node found with name 'nope'" },
    });
  });

  test('leave and reload match their recordings', async () => {
    await expectAsRecorded('leave', { 'PUT /v1/agent/leave': ok });
    const agent = await expectAsRecorded('reload', { 'PUT /v1/agent/reload': ok });
    expect(agent.requests).toHaveLength(1);
  });

  test('a failed reload prints the reason', async () => {
    const agent = await agentWith({ 'PUT /v1/agent/reload': { status: 500, text: 'invalid config key frob' } });
    expect(await agent.run(['reload'])).toEqual({
      exit: 1,
      stdout: '',
      stderr: 'Error reloading: Unexpected response code: 500 (invalid config key frob)\n',
    });
  });
});

describe('maint', () => {
  const self: FakeResponse = { json: { Config: { NodeName: 'srv-1' } } };
  const check = (CheckID: string, Notes: string, ServiceID = ''): object => ({ CheckID, Notes, ServiceID });
  const byDefault =
    'Maintenance mode is enabled for this service, but no reason was provided. This is a default message.';

  test.each([
    ['maint-status', {}],
    ['maint-status-enabled', { a: check('serfHealth', ''), _: check('_node_maintenance', 'upgrade') }],
    [
      'maint-service-status',
      {
        s: check('_service_maintenance:db-1', byDefault, 'db-1'),
        _: check('_node_maintenance', 'upgrade'),
      },
    ],
  ])('the command prints what Consul printed in the recording %s', (name, json) =>
    recordedAs(name, { 'GET /v1/agent/self': self, 'GET /v1/agent/checks': { json } }),
  );

  test.each([
    ['maint-enable', '/v1/agent/maintenance?enable=true&reason=upgrade', ok],
    ['maint-disable', '/v1/agent/maintenance?enable=false', ok],
    ['maint-service-enable', '/v1/agent/service/maintenance/db-1?enable=true&reason=', ok],
    ['maint-disable-service', '/v1/agent/service/maintenance/db-1?enable=false', ok],
    [
      'maint-service-unknown',
      '/v1/agent/service/maintenance/nope?enable=true&reason=',
      { status: 404, text: 'No service registered with ID "nope"' },
    ],
  ] satisfies [string, string, FakeResponse][])(
    'the command prints what Consul printed in the recording %s',
    async (name, url, response) => {
      const agent = await expectAsRecorded(name, {
        'GET /v1/agent/self': self,
        'GET /v1/agent/services': { json: {} },
        'GET /v1/agent/registrator/nope': { status: 404, text: '' },
        [`PUT ${url.split('?')[0]}`]: response,
      });
      expect(agent.requests.filter(({ method }) => method === 'PUT').map((request) => request.url)).toEqual([url]);
    },
  );
});

describe('monitor', () => {
  test('monitor prints lines as they arrive and exits with code 0 when interrupted', async () => {
    const agent = await agentWith({
      'GET /v1/agent/monitor': (_, response) => {
        response.writeHead(200).write('one\ntwo\n');
      },
    });
    let interrupt = (): void => undefined;
    const outcome = await agent.run(['monitor', '-log-level=debug'], {
      onReady: (callback) => (interrupt = callback),
      onOutput: () => interrupt(),
    });
    expect(outcome).toEqual({ exit: 0, stdout: 'one\ntwo\n', stderr: '' });
    expect(agent.requests[0]!.url).toBe('/v1/agent/monitor?loglevel=debug');
  });

  test('monitor exits with code 1 when the agent ends the stream', async () => {
    const agent = await agentWith({ 'GET /v1/agent/monitor': (_, response) => response.end('one\n') });
    expect(await agent.run(['monitor'])).toEqual({
      exit: 1,
      stdout: 'one\n',
      stderr: 'Remote side ended the monitor! This usually means that the\nremote side has exited or crashed.\n',
    });
  });

  test('the command prints what Consul printed in the recording monitor-bad-level', () =>
    recordedAs('monitor-bad-level', {
      'GET /v1/agent/monitor': { status: 400, text: 'Bad request: Unknown log level: blah' },
    }));
});

test('members -wan prints nothing and exits with code 2 when the agent returns null', async () => {
  const agent = await agentWith({ 'GET /v1/agent/members': { json: null } });
  expect(await agent.run(['members', '-wan'])).toEqual({ exit: 2, stdout: '', stderr: '' });
});

describe('health', () => {
  beforeEach(useStallTolerantTimers);

  test.each([
    [{ json: '127.0.0.1:8300' }, 0, 'Leader: 127.0.0.1:8300\n', ''],
    [{ json: '' }, 1, '', 'The agent is running, but the cluster has no leader\n'],
    [
      { status: 500, text: 'No known Consul servers' },
      1,
      '',
      'Error querying agent: Unexpected response code: 500 (No known Consul servers)\n',
    ],
  ] satisfies [FakeResponse, number, string, string][])(
    'health -leader maps the response %j to exit code %i',
    async (response, exit, stdout, stderr) => {
      const agent = await agentWith({ 'GET /v1/status/leader': response });
      expect(await agent.run(['health', '-leader'])).toEqual({ exit, stdout, stderr });
    },
  );

  test.each([
    [{ status: 200, text: 'Consul Agent' }, 0],
    [{ status: 301, text: '' }, 0],
    [{ status: 404, text: '' }, 0],
    [{ status: 500, text: 'internal error' }, 1],
  ] satisfies [FakeResponse, number][])(
    'without -leader, only the agent is queried and the response %j gives exit code %i',
    async (response, exit) => {
      const agent = await agentWith({ 'GET /': response });
      expect(await agent.run(['health'])).toMatchObject({ exit, stdout: exit === 0 ? 'The agent is running\n' : '' });
      expect(agent.requests.map(({ url }) => url)).toEqual(['/']);
    },
  );
});

describe('services', () => {
  const ok = { 'PUT /v1/agent/service/register': { status: 200, text: '' } };

  test('register warns when a file defines no service', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'portolan-services-'));
    const file = join(dir, 'empty.json');
    writeFileSync(file, '');
    const agent = await agentWith(ok);
    const outcome = await agent.run(['services', 'register', file]);
    rmSync(dir, { recursive: true });
    expect(outcome).toEqual({
      exit: 0,
      stdout: '',
      stderr: `${file} is empty\nNo service definitions found in ${file}\n`,
    });
  });

  test('register sends the service that the flags describe', async () => {
    const agent = await expectAsRecorded('services-register-flags', ok);
    expect(JSON.parse(agent.requests[0]!.body)).toEqual({
      Name: 'cache',
      Port: 6379,
      Tags: ['a', 'b'],
      Meta: { k: 'v' },
      TaggedAddresses: { lan: { Address: '10.0.0.1', Port: 80 } },
    });
  });

  test.each([
    ['10.0.0.1', { Address: '10.0.0.1', Port: 0 }],
    ['host:80', { Address: 'host', Port: 80 }],
    ['fd00::1', { Address: 'fd00::1', Port: 0 }],
    ['[fd00::1]:80', { Address: 'fd00::1', Port: 80 }],
  ])('a tagged address may be %s', async (text, expected) => {
    const agent = await agentWith(ok);
    await agent.run(['services', 'register', '-name=x', `-tagged-address=wan=${text}`]);
    expect(JSON.parse(agent.requests[0]!.body)).toMatchObject({ TaggedAddresses: { wan: expected } });
  });

  test('an invalid tagged address is rejected', async () => {
    const { exit, stderr } = await run(['services', 'register', '-name=x', '-tagged-address=wan=a:b:c']);
    expect({ exit, stderr }).toEqual({
      exit: 1,
      stderr: 'Tagged address "wan": "a:b:c" must be ADDR, ADDR:PORT or [IPV6]:PORT\n',
    });
  });

  test('a definition file is registered with its checks and deregistered by ID', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'portolan-services-'));
    const file = join(dir, 'web.hcl');
    writeFileSync(file, 'service { id = "web-1" name = "web" check { http = "http://x/" interval = "10s" } }');
    const agent = await agentWith({ ...ok, 'PUT /v1/agent/service/deregister/web-1': { status: 200, text: '' } });
    expect((await agent.run(['services', 'register', file])).stdout).toBe('Registered service: web\n');
    expect((await agent.run(['services', 'deregister', file])).stdout).toBe('Deregistered service: web-1\n');
    rmSync(dir, { recursive: true });
    expect(JSON.parse(agent.requests[0]!.body)).toEqual({
      ID: 'web-1',
      Name: 'web',
      Checks: [{ HTTP: 'http://x/', Interval: '10s' }],
    });
  });
});

// Examples that name an input file are omitted, because the file does not exist.
test.each(Object.values(examples).filter((example) => /^(acl|catalog|intention|operator) [^@]*$/.test(example)))(
  'the example "%s" passes validation and sends a request',
  async (example) => {
    const agent = await agentWith({});
    const words = example.match(/(?:[^ '"]|'[^']*'|"[^"]*")+/g) ?? [];
    await agent.run(words.map((word) => word.replace(/(['"])(.*)\1/, '$2')));
    expect(agent.requests).not.toEqual([]);
  },
);

test.each([
  ['catalog nodes -stale', true],
  ['catalog nodes -stale -service=web', true],
  ['acl auth-method read -stale -name=ci', true],
  ['acl binding-rule read -stale -id=1', true],
  ['acl policy read -stale -name=shop', true],
  ['acl role read -stale -name=seller', true],
  ['acl token read -stale -self', true],
  ['acl translate-rules -stale -token-accessor 1', true],
  ['intention check -stale a b', true],
  ['intention get -stale a b', true],
  ['intention list -stale', true],
  ['intention match -stale a', true],
  ['catalog nodes', false],
  ['acl role update -stale -id=1', false],
])('"%s" requests a stale read: %s', async (line, isStale) => {
  const agent = await agentWith({});
  await agent.run(line.split(' '));
  expect(agent.requests.map(({ url }) => url.includes('stale='))).toEqual([isStale]);
});
