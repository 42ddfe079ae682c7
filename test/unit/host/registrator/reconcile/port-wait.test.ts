// A TCP service without a network check enters DNS when its port listens. The cases run the whole path on a virtual clock.
import { describe, expect, test } from 'vitest';
import { sleep } from '../../../../../src/base/interfaces/index.ts';
import { portWaitOf } from '../../../../../src/base/model/index.ts';
import { type AgentOnHost, agentOnHost } from '../../../../helpers/components/agent-on-host.ts';
import type { FakeContainerSpec } from '../../../../helpers/sim/fake-engine.ts';

const open = ['0.0.0.0:80'];
const healthcheck = { Test: ['CMD', 'true'] };
const twoPorts = { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] };

async function setUp(options = {}) {
  /** The IDs of the services that have had the check at any moment. */
  const withheld = new Set<string>();
  const names = new Set<string>();
  const host = await agentOnHost(options, undefined, (event) => {
    if ('check' in event && portWaitOf(event.check) !== undefined) {
      withheld.add(event.check.ServiceID);
      names.add(event.check.Name);
    }
  });
  const reads: number[] = [];
  const commands: number[] = [];
  const exec = { durationMs: 0 };
  host.engine.onExec = (_id, { argv }) => {
    (argv[0] === 'grep' ? reads : commands).push(host.clock.monotonicMs());
    return argv[0] === 'grep' ? exec : {};
  };
  const start = (listeners: readonly string[], spec: Partial<FakeContainerSpec> = {}) => {
    const id = host.run(8080, spec);
    host.listeners.set(id, listeners);
    return id;
  };
  const checks = () => [...host.state.checks.values()].map(({ check }) => check);
  const states = () => checks().flatMap((check) => portWaitOf(check) ?? []);
  return { host, withheld, names, reads, commands, exec, start, checks, states };
}

describe('a new container', () => {
  test('is absent until it listens, and then has no check and causes no further read', async () => {
    const { host, reads, start, checks } = await setUp();
    const id = start([]);
    for (let i = 0; i < 100; i++) expect(await host.portsAfter(20)).toEqual([]);
    expect(checks()).toMatchObject([{ Status: 'critical', Output: 'nothing in the container listens on port 80 yet' }]);

    host.listeners.set(id, open);
    expect(await host.portsAfter(600)).toEqual([8080]);
    expect(checks()).toEqual([]);

    reads.length = 0;
    host.listeners.set(id, []);
    expect(await host.portsAfter(3_600_000)).toEqual([8080]);
    expect(reads).toEqual([]);
  });

  test.each([[open], [['[::]:80']], [['172.17.0.2:80']]])(
    'that listens on %j never has the check',
    async (listeners) => {
      const { host, withheld, reads, start } = await setUp();
      start(listeners);
      expect(await host.portsAfter()).toEqual([8080]);
      expect([withheld.size, reads.length]).toEqual([0, 1]);
    },
  );

  test.each([['127.0.0.1:80'], ['[::1]:80'], ['0.0.0.0:80/udp'], ['0.0.0.0:8080']])(
    'with only the listener %s stays absent, even with a passing HEALTHCHECK',
    async (listener) => {
      const { host, start, states } = await setUp();
      host.engine.setHealth(start([listener], { healthcheck }), 'healthy');
      expect(await host.portsAfter(59_000)).toEqual([]);
      expect(states()).toEqual(['starting']);
      expect(await host.portsAfter(2000)).toEqual([]);
      expect(states()).toEqual(['failing']);
    },
  );

  test.each([
    ['0.0.0.0:3000', 'nothing in the container listens on port 80; it listens on 3000'],
    [
      '127.0.0.1:80',
      'the container listens on port 80 only at 127.0.0.1, which callers cannot reach; listen on 0.0.0.0 instead',
    ],
  ])('that listens on %s says so after its start period', async (listener, Output) => {
    const { host, start, checks } = await setUp();
    start([listener]);
    await host.clock.advance(61_000);
    expect(checks()).toMatchObject([{ Name: 'Port not open', Output }]);
  });

  test('is read with pauses that grow to a minute', async () => {
    const { host, reads, start } = await setUp();
    start([]);
    await host.clock.advance(1_800_000);
    const pauses = reads.slice(1).map((atMs, index) => Math.round((atMs - reads[index]!) / 10) * 10);
    expect(pauses).toEqual(pauses.toSorted((a, b) => a - b));
    expect([pauses[0], pauses.at(-1)]).toEqual([250, 60_000]);
  });

  test('is read at once when its HEALTHCHECK passes', async () => {
    const { host, start } = await setUp();
    const id = start([], { healthcheck });
    await host.clock.advance(600_000);
    host.listeners.set(id, open);
    host.engine.setHealth(id, 'healthy');
    expect(await host.portsAfter(50)).toEqual([8080]);
  });

  test.each(['always', 'never'])('waits again after a restart with deregister = %s', async (kind) => {
    const { host, start } = await setUp({ deregister: { kind } });
    const id = start(open);
    expect(await host.portsAfter()).toEqual([8080]);
    host.listeners.set(id, []);
    host.engine.restart(id);
    expect(await host.portsAfter()).toEqual([]);
    host.listeners.set(id, open);
    expect(await host.portsAfter(300)).toEqual([8080]);
  });

  test('that exits before it listens is no longer read, and its kept service says why', async () => {
    const { host, reads, start, checks } = await setUp({ deregister: { kind: 'never' } });
    const id = start([]);
    await host.clock.advance(1000);
    host.engine.die(id, 1);
    await host.clock.advance(10);
    reads.length = 0;
    expect(await host.portsAfter(600_000)).toEqual([]);
    expect(reads).toEqual([]);
    expect(checks().map(({ Output }) => Output)).toContain('the container has exited: exit code 1');
  });

  test.each([
    [open, [8080, 8081]],
    [['0.0.0.0:80/udp'], [8081]],
  ])('with one port on TCP and UDP is absent until it listens on %j', async (listeners, ports) => {
    const { host, start } = await setUp();
    const published = { '80/tcp': [{ HostPort: '8080' }], '80/udp': [{ HostPort: '8081' }] };
    const id = start([], { published, labels: { SERVICE_80_NAME: 'web', SERVICE_ID: '' } });
    expect(await host.portsAfter(1000)).toEqual([]);
    host.listeners.set(id, listeners);
    await host.clock.advance(300);
    expect(await host.portsAfter()).toEqual(ports);
  });

  test('keeps its alias absent too', async () => {
    const { host, start, checks } = await setUp();
    const id = start([], { labels: { SERVICE_NAME: 'main', SERVICE_ALIAS: 'web' } });
    expect(await host.portsAfter(1000)).toEqual([]);
    host.listeners.set(id, open);
    expect(await host.portsAfter(300)).toEqual([8080]);
    expect(checks().map(({ Type }) => Type)).toEqual(['alias']);
  });
});

describe('there is no wait', () => {
  test.each([
    ['with SERVICE_CHECK_TCP=false', { labels: { SERVICE_CHECK_TCP: 'false' } }, {}],
    ['with SERVICE_80_CHECK_TCP=false', { labels: { SERVICE_80_CHECK_TCP: 'false' } }, {}],
    ['with wait_for_port = false', {}, { waitForPort: false }],
    ['for the address of another machine', { labels: { SERVICE_IP: '192.0.2.99' } }, {}],
    ['for a UDP port', { published: { '80/udp': [{ HostPort: '8080' }] } }, {}],
    ['with NET_ADMIN', { hostConfig: { CapAdd: ['NET_ADMIN'] } }, {}],
    ['in a privileged container', { hostConfig: { Privileged: true } }, {}],
    ['in a sandbox', { hostConfig: { Runtime: 'runsc' } }, {}],
    ['near a limit', { pidsLimit: 4 }, {}],
  ])('%s', async (_title, spec, options) => {
    const { host, withheld, reads, start } = await setUp(options);
    start([], spec);
    expect(await host.portsAfter()).toEqual([8080]);
    await host.clock.advance(120_000);
    expect([withheld.size, reads.length]).toEqual([0, 0]);
  });

  test('if the image cannot print its table', async () => {
    const { host, withheld } = await setUp();
    host.run(8080);
    expect(await host.portsAfter()).toEqual([8080]);
    expect(withheld.size).toBe(0);
  });

  test.each([[false], [true]])('once a sidecar with NET_ADMIN has joined (removed: %s)', async (isRemoved) => {
    const { host, start } = await setUp();
    const id = start(['0.0.0.0:15001']);
    expect(await host.portsAfter(300_000)).toEqual([]);
    const hostConfig = { CapAdd: ['NET_ADMIN'] };
    const sidecar = host.engine.run({
      name: 'rules',
      networkMode: `container:${id}`,
      hostConfig,
      autoRemove: isRemoved,
    });
    await host.clock.advance(10);
    host.engine.die(sidecar);
    expect(await host.portsAfter()).toEqual([8080]);
    await host.restartRegistrator();
    expect(await host.portsAfter(300_000)).toEqual([8080]);
  });

  test.each([
    ['the first inspection', 1],
    ['every inspection', Infinity],
  ])('if a sidecar has removed itself while %s of its owner is slow', async (_title, count) => {
    const { host, start } = await setUp();
    const inspect = host.engine.inspectContainer.bind(host.engine);
    const id = start(['0.0.0.0:15001']);
    let inspections = 0;
    host.engine.inspectContainer = async (ref, signal) => {
      if (ref === id && ++inspections <= count) await sleep(host.clock, 100);
      return await inspect(ref, signal);
    };
    const hostConfig = { CapAdd: ['NET_ADMIN'] };
    const sidecar = host.engine.run({ name: 'rules', networkMode: `container:${id}`, hostConfig, autoRemove: true });
    await host.clock.advance(10);
    host.engine.die(sidecar);
    expect(await host.portsAfter(1000)).toEqual([8080]);
  });

  test('after several reads have failed, until one succeeds', async () => {
    const { host, exec, start } = await setUp();
    start([]);
    await host.clock.advance(1000);
    exec.durationMs = 60_000;
    expect(await host.portsAfter(10_000)).toEqual([]);
    expect(await host.portsAfter(15_000)).toEqual([8080]);
    exec.durationMs = 0;
    expect(await host.portsAfter(15_000)).toEqual([]);
  });
});

type Action = (host: AgentOnHost, id: string) => void;

test.each<[string, Action, Action]>([
  ['an outage of the engine', ({ engine }) => engine.down(), ({ engine }) => engine.up()],
  ['a pause', ({ engine }, id) => engine.pause(id), ({ engine }, id) => engine.unpause(id)],
])('a closed port stays absent during and after %s', async (_title, begin, end) => {
  const { host, start } = await setUp();
  const id = start([]);
  await host.clock.advance(1000);
  begin(host, id);
  expect(await host.portsAfter(900_000)).toEqual([]);
  end(host, id);
  for (let i = 0; i < 100; i++) expect(await host.portsAfter(i < 50 ? 2 : 1000)).toEqual([]);
  host.listeners.set(id, open);
  expect(await host.portsAfter(61_000)).toEqual([8080]);
});

describe('a closed port is unused', () => {
  const labels = { SERVICE_NAME: '', SERVICE_ID: '', SERVICE_80_NAME: 'web' };

  test.each([
    ['beside a working one', open, { published: twoPorts, labels }],
    [
      'beside one with a network check',
      open,
      { published: twoPorts, labels: { ...labels, SERVICE_80_CHECK_TCP: 'false' } },
    ],
    [
      'beside a UDP port',
      ['0.0.0.0:80/udp'],
      { published: { '80/tcp': twoPorts['80/tcp'], '80/udp': twoPorts['80/tcp'] } },
    ],
  ])('%s', async (_title, listeners, spec) => {
    const { host, start, states } = await setUp();
    start(listeners, spec);
    await host.clock.advance(10);
    expect(states()).toEqual(['unused']);
    await host.clock.advance(600_000);
    expect(states()).toEqual(['unused']);
  });

  test.each([
    ['with -P', { published: { '80/tcp': [{ HostPort: '' }] }, hostConfig: { PublishAllPorts: true } }],
    ['on the host network', { exposed: ['80/tcp'], networkMode: 'host' }],
  ])('if only the image exposes it, %s', async (_title, spec) => {
    const { host, states } = await setUp();
    const id = host.engine.run({ name: 'client', image: 'web', ...spec });
    host.listeners.set(id, []);
    expect(await host.portsAfter(120_000)).toEqual([]);
    expect(states()).toEqual(['unused']);
    host.listeners.set(id, open);
    expect(await host.portsAfter(60_000)).toHaveLength(1);
  });
});

describe('at a start of the agent', () => {
  test('a port that has listened is not read again', async () => {
    const { host, withheld, reads, start } = await setUp();
    const id = start(open);
    await host.clock.advance(10);
    await host.restartRegistrator(() => host.listeners.set(id, []));
    expect(await host.portsAfter(120_000)).toEqual([8080]);
    expect([withheld.size, reads.length]).toEqual([0, 1]);
  });

  test.each([
    ['a listening container', 0, 0],
    ['a slow table', 2500, 0],
    ['a table that never arrives', 60_000, 0],
    ['a listener that closes for a moment', 0, 100],
  ])('the first wait never withholds %s', async (_title, durationMs, closedMs) => {
    // A service that is not registered loses nothing while its listener is closed.
    for (const isRegistered of closedMs > 0 ? [true] : [true, false]) {
      const { host, withheld, exec, start } = await setUp({ waitForPort: false });
      const id = start(closedMs > 0 ? [] : open);
      await host.clock.advance(100);
      exec.durationMs = durationMs;
      if (!isRegistered) await host.registrator.stop('deregister-all');
      await host.restartRegistrator(undefined, { waitForPort: true });
      host.clock.after(closedMs, () => host.listeners.set(id, open));
      expect(await host.portsAfter(120_000)).toEqual([8080]);
      expect(withheld.size).toBe(0);
    }
  });

  test('an unused port stays so, its UDP twin stays in DNS, and it is read once a minute', async () => {
    const { host, withheld, reads, start, names } = await setUp();
    const published = { '80/tcp': [{ HostPort: '8080' }], '80/udp': [{ HostPort: '8081' }] };
    start(['0.0.0.0:80/udp'], { published, labels: { SERVICE_80_NAME: 'web', SERVICE_ID: '' } });
    await host.clock.advance(120_000);
    await host.restartRegistrator();
    const lists = host.engine.requestCount('list');
    reads.length = 0;
    expect(await host.portsAfter(50_000)).toEqual([8081]);
    expect([[...names], withheld.size, reads.length]).toEqual([['Unused port'], 1, 2]);
    // One list is for the first scan, and one for sidecars.
    expect(host.engine.requestCount('list') - lists).toBe(2);
    await host.clock.advance(600_000);
    expect(reads).toHaveLength(12);
  });

  test('a closed port that was listed leaves DNS', async () => {
    const { host, start } = await setUp({ waitForPort: false });
    start([]);
    expect(await host.portsAfter()).toEqual([8080]);
    await host.restartRegistrator(undefined, { waitForPort: true });
    expect(await host.portsAfter(300)).toEqual([]);
  });

  test.each([[true], [false]])('a closed port never appears (registered: %s)', async (isRegistered) => {
    const { host, start } = await setUp();
    const id = start([]);
    await host.clock.advance(120_000);
    if (!isRegistered) await host.registrator.stop('deregister-all');
    await host.restartRegistrator();
    for (let i = 0; i < 300; i++) expect(await host.portsAfter(2)).toEqual([]);
    host.listeners.set(id, open);
    expect(await host.portsAfter(300)).toEqual([8080]);
  });

  test('a container that has restarted meanwhile is read again', async () => {
    const { host, start } = await setUp();
    const id = start(open);
    await host.clock.advance(100);
    await host.restartRegistrator(() => {
      host.listeners.set(id, []);
      host.engine.restart(id);
    });
    expect(await host.portsAfter(300)).toEqual([]);
  });

  test('a closed port that is not registered never appears although its first read is slow', async () => {
    const { host, exec, start } = await setUp();
    start([]);
    await host.clock.advance(10_000);
    await host.registrator.stop('deregister-all');
    exec.durationMs = 2500;
    await host.restartRegistrator();
    for (let i = 0; i < 8; i++) expect(await host.portsAfter(400)).toEqual([]);
  });

  test('a paused container, which cannot be read, is registered at once', async () => {
    const { host, start, checks } = await setUp({ waitForPort: false });
    const id = start(open);
    await host.clock.advance(100);
    await host.registrator.stop('deregister-all');
    await host.restartRegistrator(() => host.engine.pause(id), { waitForPort: true });
    await host.clock.advance(100);
    expect(checks()).toMatchObject([{ Output: expect.stringContaining('paused') }]);
  });

  test('a slow read does not keep an unhealthy container in DNS', async () => {
    const { host, exec, start } = await setUp({ waitForPort: false });
    const id = start(open, { healthcheck });
    host.engine.setHealth(id, 'healthy');
    expect(await host.portsAfter(100)).toEqual([8080]);
    exec.durationMs = 2500;
    await host.restartRegistrator(() => host.engine.setHealth(id, 'unhealthy'), { waitForPort: true });
    expect(await host.portsAfter(100)).toEqual([]);
  });

  test('a closed port that was listed stays in DNS while the search for a sidecar fails', async () => {
    const { host, exec, start } = await setUp({ waitForPort: false });
    start([]);
    await host.clock.advance(100);
    exec.durationMs = 200;
    await host.restartRegistrator(undefined, { waitForPort: true });
    await host.clock.advance(100);
    host.engine.listContainers = () => Promise.reject(new Error('the request has timed out'));
    expect(await host.portsAfter(2000)).toEqual([8080]);
  });

  test('turning the wait off removes the check', async () => {
    const { host, start } = await setUp();
    start([]);
    expect(await host.portsAfter(1000)).toEqual([]);
    await host.restartRegistrator(undefined, { waitForPort: false });
    expect(await host.portsAfter()).toEqual([8080]);
  });

  test.each(['{"a":', '[]', '{"a":{"ports":1}}'])('the damaged file %s only causes another read', async (text) => {
    const { host, withheld, reads, start } = await setUp();
    start(open);
    await host.clock.advance(100);
    await host.restartRegistrator(() => host.files.files.set('opened-ports.json', text));
    expect(await host.portsAfter(1000)).toEqual([8080]);
    expect([withheld.size, reads.length]).toEqual([0, 2]);
  });
});

describe('the first run of a command', () => {
  const labels = { SERVICE_CHECK_DOCKER: 'ping' };

  test('has no limit while its service waits, and causes no read of its own', async () => {
    const [plain, { host, commands, reads, start }] = [await setUp(), await setUp()];
    const [plainId, id] = [plain.start([]), start([], { labels })];
    for (const each of [plain.host, host]) await each.clock.advance(100_000);
    expect(commands).toEqual([]);
    plain.host.listeners.set(plainId, open);
    host.listeners.set(id, open);
    for (const each of [plain.host, host]) expect(await each.portsAfter(30_000)).toEqual([8080]);
    expect(reads).toHaveLength(plain.reads.length);
  });

  test('comes after the start period if the port is unused, so that a failing worker is noticed', async () => {
    const { host, commands } = await setUp();
    const id = host.engine.run({ name: 'worker', exposed: ['80/tcp'], networkMode: 'host', labels });
    host.listeners.set(id, []);
    await host.clock.advance(59_000);
    expect(commands).toEqual([]);
    await host.clock.advance(7000);
    expect(commands).not.toEqual([]);
  });

  test.each([
    ['its service does not wait', { labels: { ...labels, SERVICE_CHECK_TCP: 'false' } }],
    [
      'one of its services does not wait',
      { published: twoPorts, labels: { ...labels, SERVICE_ID: '', SERVICE_81_CHECK_TCP: 'false' } },
    ],
    ['the port may be redirected', { labels, hostConfig: { CapAdd: ['NET_ADMIN'] } }],
    ['the container is too close to a limit for a read', { labels, pidsLimit: 4 }],
  ])('comes after ten seconds if %s', async (_title, spec) => {
    const { host, commands, start } = await setUp();
    start([], spec);
    await host.clock.advance(9900);
    expect(commands).toEqual([]);
    await host.clock.advance(200);
    expect(commands).toHaveLength(1);
  });
});

describe('a sidecar', () => {
  const hostConfig = { CapAdd: ['NET_ADMIN'] };

  test('ends the wait only if it has NET_ADMIN, and only in its own network', async () => {
    const { host, start } = await setUp();
    const id = start([]);
    host.listeners.set(host.run(8081), []);
    await host.clock.advance(1000);
    host.engine.run({ name: 'logs', networkMode: `container:${id}` });
    host.engine.run({ name: 'rules', networkMode: 'container:web-8081', hostConfig });
    expect(await host.portsAfter(100)).toEqual([8081]);
  });

  test('with NET_ADMIN does not end the wait of a later run, whose network namespace is new', async () => {
    const { host, start } = await setUp();
    const id = start([]);
    const sidecar = host.engine.run({ name: 'rules', networkMode: `container:${id}`, hostConfig });
    expect(await host.portsAfter(100)).toEqual([8080]);
    host.engine.remove(sidecar);
    host.engine.stop(id);
    await host.clock.advance(100);
    host.engine.start(id);
    expect(await host.portsAfter(1000)).toEqual([]);
  });

  test('with NET_ADMIN is found if it has exited while the agent was down', async () => {
    const { host, start } = await setUp();
    const networkMode = `container:${start([])}`;
    await host.clock.advance(1000);
    await host.restartRegistrator(() => {
      host.engine.run({ name: 'logs', networkMode });
      host.engine.die(host.engine.run({ name: 'rules', networkMode, hostConfig }));
    });
    expect(await host.portsAfter(1000)).toEqual([8080]);
  });
});

test('a new container whose first read is slow is registered with the check within a second', async () => {
  const { host, exec, start, checks } = await setUp();
  exec.durationMs = 2500;
  start([]);
  expect(await host.portsAfter(1000)).toEqual([]);
  expect(checks()).toMatchObject([{ Output: 'nothing in the container listens on port 80 yet' }]);
});

test('a closed port stays absent after docker rename', async () => {
  const { host, start, states } = await setUp();
  const id = start([], { labels: { SERVICE_ID: '' } });
  await host.clock.advance(1000);
  host.engine.rename(id, 'shop');
  expect([await host.portsAfter(), states()]).toEqual([[], ['starting']]);
});

test('a second port that opens during the start period enters DNS within seconds', async () => {
  const { host, start } = await setUp();
  const id = start(open, {
    published: twoPorts,
    labels: { SERVICE_ID: '', SERVICE_80_NAME: 'web', SERVICE_81_NAME: 'web' },
  });
  expect(await host.portsAfter(1000)).toEqual([8080]);
  host.listeners.set(id, [...open, '0.0.0.0:81']);
  expect(await host.portsAfter(2000)).toEqual([8080, 8081]);
});

test.each([
  ['bridge', '; it listens on 3000'],
  ['host', ''],
])('on the %s network, the output for a closed port ends with %j', async (networkMode, ending) => {
  const { host, start, checks } = await setUp({ resyncMs: 3_600_000 });
  start(['0.0.0.0:3000'], { networkMode, labels: { SERVICE_PORT: '80' } });
  await host.clock.advance(60_100);
  expect(checks()).toMatchObject([{ Output: `nothing in the container listens on port 80${ending}` }]);
});

test.each(['die', 'dieRestarting', 'remove'] as const)('Docker gets no further read after %s', async (command) => {
  const { host, start } = await setUp();
  const id = start([]);
  await host.clock.advance(100);
  host.engine[command](id);
  await host.clock.advance(10);
  const count = host.engine.requestCount('exec');
  await host.clock.advance(10_000);
  expect(host.engine.requestCount('exec')).toBe(count);
});

test.each([
  ['127.0.0.1', []],
  ['', ['starting']],
])('with -ip %j, a loopback listener on the host network has the wait states %j', async (ip, expected) => {
  const { host, start, states } = await setUp({ ip });
  start(['127.0.0.1:80'], { networkMode: 'host', labels: { SERVICE_PORT: '80' } });
  await host.clock.advance(100);
  expect([host.registrator.status().services.length, states()]).toEqual([1, expected]);
});

test('the output for an unused port does not list the working ports as alternatives', async () => {
  const { host, start, checks } = await setUp();
  start(open, { published: twoPorts, labels: { SERVICE_ID: '' } });
  await host.clock.advance(1000);
  expect(checks()).toMatchObject([{ Output: 'nothing in the container listens on port 81' }]);
});
