// Tests `doctor NAME`, `doctor -cluster` and `ps` for other hosts against a fake agent.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callMetaKeys, drainReason, memberStatus, reportAbout } from '../../../src/base/model/index.ts';
import { fakeAgent, type FakeResponse, type Outcome } from '../../helpers/components/cli.ts';

const healthStartingNote = 'the container is starting, and its HEALTHCHECK has not passed yet';
const startingDetails = {
  id: 'service:h2:web-1:80:health',
  service: 'web',
  status: 'critical',
  hasResult: true,
  isStarting: true,
};

const listener = createServer((socket) => socket.on('error', () => undefined).end('hello'));
let openPort: number;
/** Nothing listens on this loopback address at the port of the listener. */
const closedAddress = '127.0.0.2';

beforeAll(async () => {
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  openPort = (listener.address() as AddressInfo).port;
});
afterAll(() => void listener.close());

const minute = 60_000;
const agentCheck = { CheckID: 'serfHealth', Name: 'Serf', Status: 'passing', ServiceID: '', Output: '', Notes: '' };

function instance(Node: string, Service: string, check: object = {}, service: object = {}) {
  const ID = `${Node}:${Service}-1:80`;
  const Meta = { 'portolan-port': '2380/tcp' };
  return {
    Node: { Node, Address: '127.0.0.1' },
    Service: { ID, Service, Address: '', Port: openPort, Tags: ['v1'], Meta, ...service },
    Checks: [
      agentCheck,
      { ...agentCheck, Node, CheckID: `service:${ID}`, Name: 'probe', ServiceID: ID, Output: 'ok', ...check },
    ],
  };
}
type Instance = ReturnType<typeof instance>;

function container({ Service }: Instance, ageMs = 60 * minute) {
  const service = { id: Service.ID, name: Service.Service, address: '', port: 1, tags: [], containerPort: '80/tcp' };
  return {
    id: Service.ID,
    name: `${Service.Service}-1`,
    image: 'acme/app:2',
    state: 'running',
    startedAt: new Date(Date.now() - ageMs).toISOString(),
    services: [{ ...service, decisions: [] }],
    skipped: [],
    notes: [],
  };
}

function report(node: string, fields: object = {}) {
  const lists = { engineErrors: [], containers: [], exits: [], changes: [], problems: [] };
  return { node, status: 'alive', ageMs: 5_000, isRegistering: true, omittedContainers: 0, ...lists, ...fields };
}

function crash(name: string, fields: object = {}) {
  const flags = { hasRestarted: false, isRemoved: false };
  return {
    id: 'x',
    container: `${name}-0`,
    services: [name],
    at: Date.now() - 2 * minute,
    exitCode: 3,
    cause: 'crashed',
    ...flags,
    ...fields,
  };
}

/** @param reports Undefined stands for Consul servers. */
async function run(
  argv: readonly string[],
  instances: readonly Instance[],
  reports: readonly object[] | undefined,
  routes: Readonly<Record<string, FakeResponse>> = {},
): Promise<Outcome> {
  const names = instances.map(({ Service }) => Service.Service);
  const nodes = ['h1', 'h2', 'h3'].map((Node) => {
    const own = instances.filter((each) => each.Node.Node === Node);
    const Checks = [own[0]?.Checks[0] ?? agentCheck, ...own.map((each) => each.Checks[1])];
    return {
      Node,
      Address: '127.0.0.1',
      Services: own.length === 0 ? null : own.map(({ Service }) => Service),
      Checks,
    };
  });
  const members = nodes.map(({ Node }) => ({
    Name: Node,
    Addr: closedAddress,
    Port: openPort,
    Tags: {},
    Status: memberStatus.alive,
  }));
  const bodies = {
    'agent/self': { Config: { NodeName: 'h1', Datacenter: 'dc1' }, DebugConfig: {}, Member: { Addr: '127.0.0.1' } },
    'agent/services': {},
    'agent/checks': {},
    'agent/problems': { problems: [] },
    'agent/members': members,
    'status/leader': '127.0.0.1:8300',
    'status/peers': [],
    'internal/ui/nodes': nodes,
    'internal/ui/hosts': { isSupported: reports !== undefined, hosts: reports ?? [] },
    'catalog/services': Object.fromEntries(names.map((name) => [name, []])),
    ...Object.fromEntries(
      names.map((name) => [`health/service/${name}`, instances.filter(({ Service }) => Service.Service === name)]),
    ),
  };
  const agent = await fakeAgent({
    ...Object.fromEntries(Object.entries(bodies).map(([path, json]) => [`GET /v1/${path}`, { json }])),
    ...routes,
  });
  try {
    return await agent.run(argv);
  } finally {
    await agent.close();
  }
}

const codesOf = async (argv: readonly string[], ...cluster: [Instance[], object[] | undefined]): Promise<string[]> =>
  JSON.parse((await run([argv[0]!, '-format=json', ...argv.slice(1)], ...cluster)).stdout).findings.map(
    ({ code, severity }: Record<string, string>) => `${severity} ${code}`,
  );

test('doctor NAME explains instances whose HEALTHCHECK may be waiting for each other', async () => {
  const members = ['h2', 'h3'].map((node) =>
    instance(node, 'etcd', { CheckID: `service:${node}:etcd-1:80:health`, Status: 'critical', Output: 'no quorum' }),
  );
  const { exit, stdout } = await run(['doctor', 'etcd'], members, []);
  expect(exit).toBe(1);
  expect(stdout).toMatch(/^Calls to etcd were not tested:\n.* on h2 fails its HEALTHCHECK: No quorum\./);
  expect(stdout).toContain('SERVICE_2380_CHECK_HEALTH=false');
  expect(await codesOf(['doctor', 'etcd'], [members[0]!, instance('h3', 'etcd')], [])).toEqual([
    'warning check_failing',
  ]);
});

test('doctor NAME connects to the target of the virtual address, and follows a name without its port suffix', async () => {
  const queue = instance(
    'h2',
    'queue-5672',
    {},
    { Meta: { [callMetaKeys.baseName]: 'queue', 'portolan-port': '5672/tcp' } },
  );
  const route = { node: 'h2', id: queue.Service.ID, address: '127.0.0.1', port: openPort, excluded: '' };
  const name = { name: 'queue.virtual.consul', service: 'queue', tag: '', datacenter: 'dc1', address: '240.0.0.1' };
  const target = `${closedAddress}:${openPort}`;
  const addresses = [{ ...name, connections: 4, instances: [{ ...route, target }] }];
  const routes = { 'GET /v1/agent/virtual-addresses': { json: { enabled: true, addresses } } };
  const { exit, stdout } = await run(['doctor', 'queue:5672'], [queue], [], routes);
  expect([exit, stdout]).toEqual([1, expect.stringContaining(`A connection from this host to ${target} is refused`)]);
  expect(stdout).toMatch(/^Calls to queue fail:\n.* listens on cannot be read/);
  expect((await run(['doctor', 'queue:80'], [queue], [], routes)).stdout).toContain(
    'No instance of queue has port 80.',
  );
});

test('doctor NAME accepts flags after the name, and -from needs a name', async () => {
  const { stdout } = await run(
    ['doctor', 'http://app:s3cret@web.service.consul:1', '-format=json'],
    [instance('h2', 'web')],
    [],
  );
  expect(JSON.parse(stdout)).toMatchObject({ name: 'web.service.consul', containerCall: null });
  expect(stdout).not.toContain('s3cret');
  expect(await run(['doctor', '-from=app'], [], [])).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('-from needs'),
  });
});

test('doctor NAME follows a short name without reports, and names each project that has it', async () => {
  const instances = ['blog', 'shop'].map((project) =>
    instance('h2', `${project}-db`, {}, { Meta: { [callMetaKeys.project]: project, [callMetaKeys.shortName]: 'db' } }),
  );
  const routes = { 'GET /v1/agent/virtual-addresses': { json: { enabled: true, addresses: [] } } };
  const { exit, stdout } = await run(['doctor', 'db'], instances, undefined, routes);
  expect([exit, stdout]).toEqual([
    0,
    expect.stringMatching(/^Connections to db reach 1 of 1 instance\.\n.* blog and shop each have/),
  ]);
  expect(stdout).toContain("Only the host's path was tested, because the agent runs without -container-dns.");
});

test('doctor NAME does not advise SERVICE_NAME for a Compose service that has its default name', async () => {
  const db = instance('h2', 'shop-db');
  const containers = [{ ...container(db), compose: { project: 'shop', service: 'db' } }];
  const { stdout } = await run(['doctor', 'db.service.consul'], [db], [report('h2', { containers })]);
  expect(stdout).toContain('Other programs call shop-db.');
  expect(stdout).not.toContain('SERVICE_NAME');
});

test('doctor NAME explains a wrong tag, a similar name and a container with another service name', async () => {
  const web = instance('h2', 'shop-web');
  expect((await run(['doctor', 'v2.shop-web.service.consul'], [web], [])).stdout).toContain('Their tags are v1.');
  expect((await run(['doctor', 'shop-wbe'], [web], [])).stdout).toContain('Did you mean shop-web.service.consul?');
  const { stdout } = await run(['doctor', 'web'], [web], [report('h2', { containers: [container(web)] })]);
  expect(stdout).toContain('is registered as shop-web, and not as web.');
});

test('a crash is a problem without another instance, a warning with one, and nothing after a replacement', async () => {
  const web = instance('h3', 'web');
  const crashed = report('h2', { exits: [crash('web')] });
  const withWeb = (ageMs: number): object[] => [crashed, report('h3', { containers: [container(web, ageMs)] })];
  expect(await codesOf(['doctor', '-cluster'], [], [crashed, report('h3')])).toEqual(['critical container_crashed']);
  expect(await codesOf(['doctor', '-cluster'], [web], withWeb(60 * minute))).toEqual(['warning container_crashed']);
  expect(await codesOf(['doctor', '-cluster'], [web], withWeb(minute))).toEqual([]);
});

test.each([
  ['a new container that has not passed yet', { Status: 'critical' }, minute, undefined, []],
  ['a container that has never passed', { Status: 'critical' }, 3 * minute, undefined, ['warning check_failing']],
  ['a new container that had passed', { Status: 'critical' }, minute, 'passing', ['warning check_failing']],
  ['a recent drain', { drainedMs: minute }, 60 * minute, undefined, []],
  ['a forgotten drain', { drainedMs: 6 * minute }, 60 * minute, undefined, ['warning instance_drained']],
])('beside a healthy instance, doctor -cluster judges %s', async (_, state, ageMs, from, codes) => {
  const check =
    'drainedMs' in state
      ? { CheckID: '_service_maintenance:x', Status: 'critical', Notes: drainReason(Date.now() - state.drainedMs) }
      : state;
  const web = instance('h2', 'web', check);
  const changes = from === undefined ? [] : [{ kind: 'turned', serviceId: web.Service.ID, at: Date.now(), from }];
  const reports = [report('h2', { containers: [container(web, ageMs)], changes }), report('h3')];
  expect(await codesOf(['doctor', '-cluster'], [web, instance('h3', 'web')], reports)).toEqual(codes);
});

test.each([
  ['prints nothing', undefined, []],
  ['prints an error', 'refused', ['warning check_failing']],
])(
  'a long start beside a healthy instance is reported only with output: its probe %s',
  async (_name, privateOutput, codes) => {
    const web = instance('h2', 'web', {
      CheckID: 'service:h2:web-1:80:health',
      Type: 'ttl',
      Status: 'critical',
      Output: healthStartingNote,
    });
    const checks = [{ ...startingDetails, privateOutput }];
    const reports = [report('h2', { containers: [container(web, 10 * minute)], checks }), report('h3')];
    expect(await codesOf(['doctor', '-cluster'], [web, instance('h3', 'web')], reports)).toEqual(codes);
  },
);

test("a service's only instance in its start period fails doctor -cluster, but is not counted as a problem", async () => {
  const check = { CheckID: 'service:h2:web-1:80:health', Type: 'ttl', Status: 'critical', Output: healthStartingNote };
  const web = instance('h2', 'web', check);
  const reports = [report('h2', { containers: [container(web, minute)], checks: [startingDetails] }), report('h3')];
  const { exit, stdout } = await run(['doctor', '-cluster'], [web], reports);
  expect([exit, ...stdout.split('\n').slice(0, 2)]).toEqual([
    1,
    '1 service is starting and has no healthy instance yet.',
    '  - The instance web-1 of web on h2 is starting, and has not passed its HEALTHCHECK yet.',
  ]);
  expect(stdout).toContain('fix: Wait for the check to pass.');
  expect(await codesOf(['doctor', '-cluster'], [web], reports)).toEqual(['critical check_failing']);
  const withCrash = await run(['doctor', '-cluster'], [web], [reports[0]!, report('h3', { exits: [crash('db')] })]);
  expect(withCrash.stdout).toMatch(/^1 container is failing\. 1 service is starting/);
});

test('a problem of several agents is listed once, and the outdated report of a failed agent is not used', async () => {
  const problems = [{ code: 'memory_low', severity: 'warning', title: 'Low', subject: '', cause: 'C.', remedy: 'R.' }];
  const { exit, stdout } = await run(
    ['doctor', '-cluster'],
    [],
    [report('h2', { problems }), report('h3', { problems })],
  );
  expect([exit, stdout]).toEqual([1, expect.stringMatching(/^1 problem found\.\n {2}! On h2 and h3: Low\. C\./)]);
  const web = instance('h2', 'web');
  web.Checks[0] = { ...agentCheck, Status: 'critical' };
  const reports = [report('h2', { status: 'failed', problems, exits: [crash('db')] }), report('h3')];
  expect(await codesOf(['doctor', '-cluster'], [web], reports)).toEqual(['critical agent_stopped']);
});

test.each(['passing', 'critical'])(
  'a revoked host whose agent is %s is shown as revoked, and fails no monitor',
  async (Status) => {
    const node = { Node: 'h2', Address: '', Meta: { 'portolan-revoked': 'true' }, Checks: [{ ...agentCheck, Status }] };
    const routes = { 'GET /v1/internal/ui/nodes': { json: [node] } };
    const { exit, stdout } = await run(['doctor', '-cluster'], [], [], routes);
    expect([exit, stdout]).toEqual([0, expect.stringMatching(/The secret of h2 was revoked[^]*h2 +revoked/)]);
    expect((await run(['ps', '-cluster'], [], [], routes)).stdout).toContain('h2: revoked');
  },
);

test('with Consul servers, the commands show the catalog and call the other hosts unknown', async () => {
  const instances = [instance('h2', 'web', { Status: 'critical', Output: 'refused' })];
  expect(await codesOf(['doctor', '-cluster'], instances, undefined)).toEqual([
    'critical check_failing',
    'warning host_unknown',
  ]);
  expect((await run(['doctor', '-cluster'], [], undefined)).stdout).not.toContain('No problems found');
  const { exit, stdout } = await run(['ps', '-cluster'], instances, undefined);
  expect([exit, stdout]).toEqual([
    1,
    expect.stringContaining('h2: 1 critical (no report, so its containers are unknown)'),
  ]);
  const hosts = JSON.parse((await run(['ps', '-cluster', '-format=json'], instances, undefined)).stdout);
  expect(hosts).toMatchObject([{ state: 'up' }, { node: 'h2', state: 'unknown', reportAgeMs: null }, { node: 'h3' }]);
});

test.each([
  ['up', "the agent's own report", 'current'],
  ['down', "the leader's report", 'stored'],
])('while the local engine is %s, ps -cluster shows %s of the local host', async (state, _, name) => {
  const web = instance('h1', 'web');
  const stored = [report('h1', { containers: [{ ...container(web), name: 'stored' }] })];
  const containers = state === 'up' ? [{ ...container(web), name: 'current' }] : [];
  const engines = [{ status: { engine: { name: 'unix:///run/docker.sock', state } }, containers }];
  const routes = { 'GET /v1/agent/registrator': { json: { engines } } };
  const [host] = JSON.parse((await run(['ps', '-cluster', '-format=json'], [web], stored, routes)).stdout);
  expect(host).toMatchObject({ node: 'h1', rows: [{ container: name }] });
});

test('ps NAME shows a service of another host but exits with 2, and its JSON rows name the node', async () => {
  const web = instance('h2', 'web');
  const reports = [report('h2', { containers: [container(web)] })];
  const { exit, stdout, stderr } = await run(['ps', 'web'], [web], reports);
  expect(stderr).toContain('No such container or service on this host: web. To accept any host, add -cluster.');
  expect((await run(['ps', '-cluster', 'web'], [web], reports)).exit).toBe(0);
  expect([exit, stdout]).toEqual([
    2,
    expect.stringMatching(/^On h2 \(reported 5 s ago\)\nContainer web-1, image acme/),
  ]);
  const rows = JSON.parse((await run(['ps', '-format=json', 'web'], [web], reports)).stdout);
  expect(rows).toMatchObject([{ node: 'h2', container: 'web-1', image: 'acme/app:2', state: 'passing' }]);
});

test.each(['team/api', '../x', '.hidden', 'a//b', 'tab\tx', 'line\nbreak', 'escape\u001b[2J'])(
  'doctor NAME finds the instances of the service %j on another host',
  async (name) => {
    const { stdout } = await run(['doctor', '-format=json', name], [instance('h2', name)], [report('h2')]);
    expect(JSON.parse(stdout)).toMatchObject({ instances: [{ node: 'h2', service: name, connection: 'connected' }] });
  },
);

test('ps NAME and doctor NAME do not deny a service if the other hosts cannot be read', async () => {
  const routes = { 'GET /v1/catalog/services': { status: 500, text: 'No known Consul servers' } };
  const { exit, stderr } = await run(['ps', 'web'], [], [], routes);
  expect([exit, stderr]).toEqual([2, expect.stringContaining('on this host: web. The other hosts cannot be read.')]);
  expect(await run(['doctor', 'web'], [], [], routes)).toMatchObject({
    exit: 1,
    stdout: expect.stringMatching(
      /^Calls to web were not tested:\n.*The instances are unknown.*No known Consul servers/,
    ),
  });
});

test.each([
  ['ps', '-cluster'],
  ['ps', 'web'],
  ['doctor', '-cluster'],
  ['doctor', 'web'],
])('%s %s prints no control characters from another host', async (...argv) => {
  const text = 'x\u001b[2J\u009b\u202e\r';
  const web = instance('h2', 'web', { Status: 'critical', Output: text, Name: text });
  const containers = [{ ...container(web), name: text, image: text, warnings: [text] }];
  const problems = [{ code: 'x', severity: 'critical', title: text, subject: text, cause: text, remedy: text }];
  const exits = [crash('web', { container: `${text}2` })];
  const { stdout } = await run(argv, [web], [report('h2', { containers, problems, exits })]);
  expect(stdout).toContain('x?[2J');
  expect(stdout).not.toMatch(/(?!\n)[\p{Cc}\p{Cf}]/u);
});

test('the problem of an unreachable agent is shown while its node counts as failed', async () => {
  const web = instance('h2', 'web');
  web.Checks[0] = { ...agentCheck, Status: 'critical' };
  const texts = { severity: 'critical', title: 'Unreachable', subject: '', cause: 'No probes.', remedy: 'Advertise.' };
  const problems = ['address_unreachable', 'memory_low'].map((code) => ({ code, ...texts }));
  const reports = [report('h2', { status: 'failed', problems }), report('h3')];
  expect(await codesOf(['doctor', '-cluster'], [web], reports)).toEqual(['critical address_unreachable']);
});

test.each([
  [{ omittedContainers: 213 }, 'The report of h2 (213 containers omitted) is incomplete.'],
  [{ engineErrors: ['no connection'] }, 'The report of h2 (its containers cannot be listed) is incomplete.'],
])('a report with %j is named instead of "No such container"', async (fields, sentence) => {
  const reports = [report('h2', fields), report('h3')];
  for (const flags of [[], ['-cluster']]) {
    const { exit, stderr } = await run(['ps', ...flags, 'worker'], [], reports);
    expect([exit, stderr.split('\n')[0]]).toEqual([2, `Cannot tell whether another host has worker. ${sentence}`]);
  }
  expect((await run(['doctor', 'worker'], [], reports)).stdout).toContain(sentence);
});

const worker = {
  id: 'a',
  name: 'shop-worker-1',
  project: 'shop',
  service: 'worker',
  state: 'running',
  registeredAs: [],
};

test('ps finds a worker that a full report has only among the deployed containers', async () => {
  const reports = [reportAbout(report('h2', { omittedContainers: 213, deployed: [worker] }), worker.name)];
  for (const flags of [[], ['-cluster']])
    expect((await run(['ps', ...flags, worker.name], [], reports)).stdout).toContain('shop-worker-1 (running)');
});

test.each([
  [0, 'running', undefined],
  [0, 'restarting', undefined],
  [1, 'restarting', 'restart-loop'],
  [1, 'exited', 'stopped'],
  [1, 'completed', undefined],
])('ps -cluster NAME exits with %i for a worker that is %s with the fault %s', async (exit, state, fault) => {
  const reports = [reportAbout(report('h2', { deployed: [{ ...worker, state, fault }] }), worker.name)];
  expect(await run(['ps', '-cluster', worker.name], [], reports)).toMatchObject({ exit });
});
