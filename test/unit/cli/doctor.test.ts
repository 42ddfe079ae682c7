// Tests the verdict and the exit code of `doctor` against a fake agent.
import { expect, test } from 'vitest';
import { consulServerTags } from '../../../src/cluster/gossip/index.ts';
import { memberStatus } from '../../../src/base/model/index.ts';
import { fakeAgent, type FakeResponse, type Outcome, run } from '../../helpers/components/cli.ts';
import { sampleResponses } from './host-sample.ts';

const argv = ['doctor', '-metadata=never', '-advertise=10.0.0.1'];
const env = { DOCKER_HOST: 'unix:///nonexistent/docker.sock' };

function server(number: number, Status: number = memberStatus.alive): object {
  const identity = { datacenter: 'dc1', nodeId: `id-${number}`, version: '1.8.7', revision: '', aclMode: '0' } as const;
  const role = { port: 8300, wanPort: undefined, bootstrap: false, bootstrapExpect: 3, nonVoter: false, useTls: false };
  const Tags = consulServerTags({ ...identity, ...role }, 'lan');
  return { Name: `server-${number}`, Addr: `10.0.0.${number}`, Port: 8301, Tags, Status };
}

const voters = ['10.0.0.1:8300', '10.0.0.2:8300', '10.0.0.3:8300'];
const healthy = {
  problems: { json: { problems: [] } },
  members: { json: [server(1), server(2), server(3)] },
  'virtual-addresses': { json: { enabled: false, addresses: [] } },
  self: { json: { Config: { Server: true }, Member: { Addr: '10.0.0.1' } } },
  leader: { json: voters[0] },
  peers: { json: voters },
  configuration: { status: 403, text: 'Permission denied' },
};
const folders: Readonly<Record<string, string>> = { leader: 'status', peers: 'status', configuration: 'operator/raft' };

async function doctor(
  changes: Partial<Record<keyof typeof healthy, FakeResponse>>,
  ...flags: string[]
): Promise<Outcome> {
  const routes = Object.entries({ ...healthy, ...changes }).map(
    ([name, response]) => [`GET /v1/${folders[name] ?? 'agent'}/${name}`, response] as const,
  );
  const agent = await fakeAgent(Object.fromEntries(routes));
  try {
    return await agent.run([...argv, ...flags], { env });
  } finally {
    await agent.close();
  }
}

const missing = { status: 404, text: '' };
const disconnect: FakeResponse = (_, response) => void response.destroy();

test('the verdict comes first, and warnings about the host do not change the exit code', async () => {
  const pattern =
    /^The agent reports no problems, but there .* warnings?\.\n[^]*Docker daemon is unavailable[^]*\n\nEnvironment\n/;
  expect(await doctor({})).toMatchObject({ exit: 0, stdout: expect.stringMatching(pattern) });
});

test('an unreachable Docker daemon is listed once if the agent reports it too', async () => {
  const problem = {
    code: 'docker_unreachable',
    severity: 'critical',
    title: 'Docker daemon is unreachable',
    cause: 'Container changes are not registered.',
    remedy: 'Start Docker.',
    subject: '',
    since: new Date().toISOString(),
  };
  const { exit, stdout } = await doctor({ problems: { json: { problems: [problem] } } });
  expect([exit, stdout.match(/Docker daemon is un\w+/g)]).toEqual([1, [problem.title]]);
});

test('doctor shows an advisory problem, and still succeeds', async () => {
  const problem = {
    code: 'public_address',
    severity: 'warning',
    title: 'Services use a public address',
    cause: 'The other hosts have private addresses.',
    remedy: 'Set the advertise address.',
    subject: '',
    since: new Date().toISOString(),
  };
  const { exit, stdout } = await doctor({ problems: { json: { problems: [problem] } } });
  expect(stdout).toContain(problem.title);
  expect(exit).toBe(0);
});

test('doctor fails if no agent listens, also as JSON', async () => {
  const options = { env: { ...env, CONSUL_HTTP_ADDR: 'unix:///nonexistent/agent.sock' } };
  const verdict = 'No agent responds at unix:///nonexistent/agent.sock.';
  const [text, json] = [await run(argv, options), await run([...argv, '-format=json'], options)];
  expect([text.exit, text.stdout.split('\n')[0], json.exit]).toEqual([1, verdict, 1]);
  expect(JSON.parse(json.stdout)).toMatchObject({ verdict, agent: { state: 'unreachable' }, problems: [] });
});

test('doctor asks for a token only if the agent has denied the request', async () => {
  const withoutLeader = async (problems: FakeResponse): Promise<string> =>
    (await doctor({ leader: { json: '' }, problems })).stdout;
  expect(await withoutLeader({ status: 403, text: 'Permission denied' })).toContain('pass a token');
  expect(await withoutLeader(disconnect)).not.toContain('pass a token');
});

test("doctor repeats the registrator's warning about a running container, and still succeeds", async () => {
  const warnings = ['port 5432 is published, so it is not private'];
  const containers = [
    { name: 'db', warnings },
    { name: 'old', warnings, ageMs: Infinity },
  ];
  const { self, ...host } = sampleResponses(containers);
  const { exit, stdout } = await doctor({
    ...Object.fromEntries(Object.entries(host).map(([name, json]) => [name, { json }])),
    self: { json: { ...self, Config: { ...self.Config, Server: true } } },
  });
  expect(exit).toBe(0);
  expect(stdout).toMatch(
    /db on host-1 is misconfigured\. Port 5432 is published, so it is not private\.\n.*portolan ps db/,
  );
  expect(stdout).not.toContain('The container old');
});

test('doctor counts the failing services and containers of its host, and still succeeds', async () => {
  const withCheck = (name: string, Status: string, Output: string) => ({
    name: `${name}-1`,
    services: [{ name, check: { Status, Output, hasResult: Output !== '' } }],
  });
  const { self, registrator, ...host } = sampleResponses([
    withCheck('web', 'critical', 'connection refused'),
    withCheck('db', 'critical', 'no space left'),
    withCheck('starting', 'critical', ''),
    withCheck('cache', 'passing', 'ok'),
  ]);
  const exits = [{ id: 'a', container: 'mailer-1', services: ['mailer'], at: 1, exitCode: 3, cause: 'crashed' }];
  const bodies = { ...host, self, registrator: { ...registrator, exits } };
  const { exit, stdout } = await doctor(
    Object.fromEntries(Object.entries(bodies).map(([name, json]) => [name, { json }])),
  );
  expect([exit, stdout.split('\n')[0]]).toEqual([
    0,
    'The agent works, but 3 containers on host-1 are failing. Run "portolan ps". 1 instance has a critical check with no output yet.',
  ]);
  expect(stdout).toMatch(
    /db in db-1 \(critical\): no space left\n.*Its log cannot be read here: .*\n.*portolan doctor db-1\n[^]*docker logs --tail 50 mailer-1/,
  );
});

test.each([
  [
    'a TTL check that was never reported',
    { Type: 'ttl', Output: '', hasResult: false },
    /^The agent works, but 1 instance on host-1 is critical[^]*TTL check has not been reported/,
  ],
  [
    'a container in its start period',
    { CheckID: 'service:web:health', Type: 'ttl', Output: 'refused', isStarting: true },
    /^The agent reports no problems, [^\n]*\. 1 instance is starting\.\n(?![^]*refused)/,
  ],
])('doctor describes %s, and succeeds', async (_, check, text) => {
  const host = sampleResponses([
    { name: 'web-1', services: [{ name: 'web', check: { Status: 'critical', ...check } }] },
  ]);
  const { exit, stdout } = await doctor(
    Object.fromEntries(Object.entries(host).map(([name, json]) => [name, { json }])),
    '-show-logs',
  );
  expect([exit, stdout]).toEqual([0, expect.stringMatching(text)]);
});

test('doctor reports a check without output as failed if it has a result', async () => {
  const check = { Name: 'probe', Type: 'docker', Status: 'critical', Output: '', hasResult: true };
  const host = sampleResponses([{ name: 'web-1', services: [{ name: 'web', check }] }]);
  const { stdout } = await doctor(Object.fromEntries(Object.entries(host).map(([name, json]) => [name, { json }])));
  expect(stdout).toMatch(
    /^The agent works, but 1 container on host-1 is failing\. [^]*web in web-1 \(critical\): no output\n/,
  );
});

test('doctor says so if it cannot read the services', async () => {
  expect((await doctor({})).stdout).toContain('the services of this host were not checked');
});

test('doctor fails if the token file is missing', async () => {
  expect(await doctor({}, '-token-file=/nonexistent/token')).toMatchObject({ exit: 1, stdout: '' });
});

test.each([
  ['the problem list is denied', { problems: { status: 403, text: 'Permission denied' } }],
  ['the connection ends during the request for the problems', { problems: disconnect }],
  ['the problem list is not JSON', { problems: { status: 200, text: '<html>' } }],
  ['the problem list has another form', { problems: { json: {} } }],
  ['the virtual addresses fail', { 'virtual-addresses': { status: 500, text: 'failed' } }],
  ['the agent does not describe its addresses and ports', { self: disconnect }],
  ['another program has the port', { problems: missing, members: missing, leader: missing, peers: missing }],
])('doctor fails if %s', async (_, changes) => {
  const stdout = expect.stringMatching(/^The agent at \S+ cannot be read\.\n/);
  expect(await doctor(changes)).toMatchObject({ exit: 1, stdout });
});

test.each([
  ['no leader that the agent does not report yet', { leader: { json: '' } }, 'No cluster leader'],
  ['a client without servers', { leader: { status: 500, text: 'No known Consul servers' } }, 'no firewall blocks'],
  [
    'a failed voter',
    { members: { json: [server(1), server(2), server(3, memberStatus.failed)] } },
    'No server responds at 10.0.0.3:8300',
  ],
  ['a voter that is not a member', { members: { json: [server(1), server(2)] } }, '2 of the 3 expected voters'],
  [
    'a replacement server that does not vote yet',
    { configuration: { json: { Servers: voters.map((Address, at) => ({ Address, Voter: at < 2 })) } } },
    '2 of the 3 expected voters',
  ],
  [
    'fewer voters than bootstrap_expect',
    { members: { json: [server(1)] }, peers: { json: voters.slice(0, 1) } },
    '1 of the 3 expected voters',
  ],
])('doctor finds %s', async (_, changes, text) => {
  const { exit, stdout } = await doctor(changes);
  expect([exit, stdout.split('\n')[0]]).toEqual([1, '1 problem found.']);
  expect(stdout).toContain(text);
});

test('doctor advises to start a server only if one is not running', async () => {
  const configuration = { json: { Servers: voters.map((Address, at) => ({ Address, Voter: at < 2 })) } };
  expect((await doctor({ configuration })).stdout).toMatch(/fix: Enough servers run/);
  const members = { json: [server(1), server(2)] };
  expect((await doctor({ configuration, members })).stdout).toMatch(/fix: Start the missing servers/);
});

test('a heading separates the warnings from the problems that the verdict counts', async () => {
  const { stdout } = await doctor({ members: { json: [server(1), server(2)] } });
  expect(stdout).toMatch(/^1 problem found\.\n {2}! .*voters.*\n +fix: .*\nWarnings:\n {2}! /);
});

test('servers that ACLs hide are not reported as missing', async () => {
  const members: FakeResponse = (_, response) =>
    void response.writeHead(200, { 'X-Consul-Results-Filtered-By-ACLs': 'true' }).end(JSON.stringify([server(1)]));
  expect(await doctor({ members })).toMatchObject({ exit: 0 });
});

test('doctor says that a Consul agent has no problem list', async () => {
  const stdout = expect.stringContaining('has no problem list');
  expect(await doctor({ problems: missing, 'virtual-addresses': missing })).toMatchObject({ exit: 0, stdout });
});

test('doctor gives only the number of names without instances if there are many', async () => {
  const gone = Array.from({ length: 21 }, (_, at) => ({ name: `gone${at}`, connections: 0, instances: [] }));
  const addresses = [...gone, { name: 'db', address: '198.18.0.1', connections: 0, instances: null }];
  const { stdout } = await doctor({ 'virtual-addresses': { json: { enabled: true, addresses } } });
  expect(stdout).toMatch(/db is 198\.18\.0\.1[^]*21 names without a healthy instance/);
  expect(stdout).not.toContain('gone');
});

test('doctor lists the instances that a virtual address leaves out, with the reasons', async () => {
  const instance = { node: 'host-b', id: 'db', address: '10.0.0.2', port: 5432, weight: 1, excluded: '' };
  const instances = [instance, { ...instance, address: 'fd00::2', excluded: 'Its address is IPv6.' }];
  const addresses = [{ name: 'db.virtual.consul', address: '198.18.0.1', connections: 0, instances }];
  const { stdout } = await doctor({ 'virtual-addresses': { json: { enabled: true, addresses } } });
  expect(stdout).toContain('with 1 instance and');
  expect(stdout).toContain('[fd00::2]:5432 on host-b is left out. Its address is IPv6.');
});
