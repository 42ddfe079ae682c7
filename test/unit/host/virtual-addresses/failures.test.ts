// Tests what the agent does about failed nodes, and which failed calls it reports.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { memberStatus, restoredCheckPrefix } from '../../../../src/base/model/index.ts';
import { containerMeta, SimulatedHost } from './simulated-host.ts';

const failed = { agent: 'critical' };
let host: SimulatedHost;

beforeEach(async () => void (host = await SimulatedHost.start()));
afterEach(() => host.virtual.stop());

describe('the last resort', () => {
  const member = { Name: 'node-10.0.0.1', Addr: '10.0.0.1' };
  const [alive, failedMember] = [
    { ...member, Status: memberStatus.alive },
    { ...member, Status: memberStatus.failed },
  ];
  const fixedPort = { Port: 8080, Meta: containerMeta('a', 80) };
  const clusterPort = { Port: 32_768, Meta: containerMeta('a', 80, { 'portolan-cluster-port': '56001' }) };
  /** Lets the host be silent until it counts as dead. Another machine then answers at its address. */
  const replaceHost = async (): Promise<void> => {
    host.responding.clear();
    await host.clock.advance(12_000);
    host.responding.add('10.0.0.1');
    await host.clock.advance(6000);
  };

  beforeEach(async () => {
    host.responding.add('10.0.0.1');
    await host.setMembers(alive);
    await host.setMembers(failedMember);
  });

  test('an instance whose agent has failed is used only while the name has no healthy one', async () => {
    await host.register('db', '10.0.0.1', failed);
    await host.register('db', '10.0.0.2');
    expect(await host.targets('db')).toEqual(['10.0.0.2:3000']);
    await host.register('db', '10.0.0.2', { status: 'critical' });
    expect(await host.targets('db')).toEqual(['10.0.0.1:3000']);
    expect(await host.virtual.status()).toMatchObject([
      { instances: [{ target: '10.0.0.1:3000', isLastResort: true }] },
    ]);
  });

  test.each([
    ['a cluster port', clusterPort, ['10.0.0.1:56001']],
    ['a fixed port', fixedPort, ['10.0.0.1:8080']],
    ['a high fixed port', { Port: 50_051, Meta: containerMeta('a', 50_051) }, ['10.0.0.1:50051']],
    ['a port that Docker chose', { Port: 32_768, Meta: containerMeta('a', 80) }, []],
    [
      'a fixed port in the dynamic range',
      { Port: 32_768, Meta: containerMeta('a', 80, { 'portolan-host-port': 'fixed' }) },
      [],
    ],
    ['a fixed port below the dynamic range', { ...fixedPort, Port: 32_767 }, ['10.0.0.1:32767']],
    [
      "an ECS task's port with the container's own number",
      { Port: 50_051, Meta: containerMeta('a', 50_051, { 'portolan-host-port': 'dynamic' }) },
      [],
    ],
    ['a low dynamic port', { Port: 21_000, Meta: containerMeta('a', 80, { 'portolan-host-port': 'dynamic' }) }, []],
    ["a container's own address", { Port: 80, NodeAddress: '10.0.0.9', Meta: containerMeta('a', 80) }, []],
    ['a failing check of its own', { status: 'critical' }, []],
  ])('an instance with %s', async (_, fields, targets) => {
    await host.register('db', '10.0.0.1', { ...failed, ...fields });
    expect(await host.targets('db')).toEqual(targets);
  });

  describe.each([
    ['a fixed port', fixedPort, '10.0.0.1:8080'],
    ['a cluster port', clusterPort, '10.0.0.1:56001'],
    ['a registration through the API', {}, '10.0.0.1:3000'],
  ])('with %s', (_, fields, target) => {
    beforeEach(() => host.register('db', '10.0.0.1', { ...failed, ...fields }));

    test('a host that was dead is not used until its node has been alive again', async () => {
      expect(await host.targets('db')).toEqual([target]);
      await replaceHost();
      expect(await host.targets('db')).toEqual([]);
      await host.register('db', '10.0.0.1', fields);
      await host.register('db', '10.0.0.1', { ...failed, ...fields });
      expect(await host.targets('db')).toEqual([target]);
    });

    test('a host that was dead before the first lookup is not used', async () => {
      await replaceHost();
      expect(await host.targets('db')).toEqual([]);
    });

    test('an address that a live node has is not used, also after that node has left', async () => {
      expect(await host.targets('db')).toEqual([target]);
      await host.setMembers(failedMember, { ...alive, Name: 'successor' });
      expect(await host.targets('db')).toEqual([]);
      await host.setMembers(failedMember);
      expect(await host.targets('db')).toEqual([]);
    });

    test("the target stays in use after a restart of the caller's agent", async () => {
      await host.lookUp('db');
      await host.setMembers();
      await host.restart();
      expect(await host.targets('db')).toEqual([target]);
    });
  });

  // The delays cover the phases of the probes and of the reads of the members.
  test.each(Array.from({ length: 20 }, (_, at) => at * 500))(
    'a host that is dead for one name is dead for a later one (%i ms)',
    async (delayMs) => {
      for (const name of ['db', 'cache']) await host.register(name, '10.0.0.1', { ...failed, ...fixedPort });
      await host.lookUp('db');
      await host.clock.advance(delayMs);
      host.responding.clear();
      while (host.kernel.keys('dead').length === 0) await host.clock.advance(50);
      host.responding.add('10.0.0.1');
      await host.clock.advance(6000);
      expect([await host.targets('db'), await host.targets('cache')]).toEqual([[], []]);
    },
  );

  test('a failed member with instances of two datacenters gets one probe in each round', async () => {
    await host.register('db', '10.0.0.1', { ...failed, ...clusterPort });
    await host.lookUp('db');
    await host.lookUp('db', { datacenter: 'dc2' });
    host.probes.length = 0;
    await host.clock.advance(10_000);
    expect(host.probes).toEqual(Array(4).fill('10.0.0.1:8301'));
  });

  test('a silent member without a called instance is probed only twice, and its connections are not reset', async () => {
    host.responding.clear();
    host.probes.length = 0;
    await host.clock.advance(60_000);
    expect([host.probes.length, host.kernel.keys('dead')]).toEqual([2, []]);
  });

  test.each(Array.from({ length: 16 }, (_, at) => at * 500))(
    'a member whose firewall drops the probes is not dead if an instance answers that is called %i ms later',
    async (delayMs) => {
      await host.register('db', '10.0.0.1', failed);
      host.responding = new Set(['10.0.0.1:3000']);
      await host.clock.advance(delayMs);
      await host.lookUp('db');
      await host.clock.advance(20_000);
      expect(host.kernel.batches.join('')).not.toContain('dead { 10');
    },
  );

  test("a fixed port of a host that was dead stays unused after a restart of the caller's agent", async () => {
    await host.register('db', '10.0.0.1', { ...failed, ...fixedPort });
    await host.lookUp('db');
    await replaceHost();
    await host.restart();
    expect(await host.targets('db')).toEqual([]);
  });

  test('of a node that this agent has never seen alive, only a cluster port is used', async () => {
    await host.restart();
    await host.register('db', '10.0.0.1', { ...failed, ...fixedPort });
    await host.register('web', '10.0.0.1', { ...failed, ...clusterPort });
    expect([await host.targets('db'), await host.targets('web')]).toEqual([[], ['10.0.0.1:56001']]);
  });

  test('a host of another datacenter is used until it is dead, and its connections are not reset', async () => {
    const targets = () => host.targets('db', 1, { datacenter: 'dc2' });
    await host.register('db', '10.0.0.1', fixedPort);
    await targets();
    await host.register('db', '10.0.0.1', { ...failed, ...fixedPort });
    expect(await targets()).toEqual(['10.0.0.1:8080']);
    await replaceHost();
    expect(await targets()).toEqual([]);
    expect(host.kernel.batches.join('')).not.toContain('dead { 10');
  });

  test('an instance stays in use while its returning agent compares it with Docker', async () => {
    const restored = { check: `${restoredCheckPrefix}db`, status: 'critical' };
    await host.register('db', '10.0.0.1', restored);
    await host.setLocal([{ Service: 'web', Meta: containerMeta('a', 80), ...restored }], [{ serviceId: 'web' }]);
    expect([await host.targets('db'), await host.targets('web')]).toEqual([['10.0.0.1:3000'], ['172.17.0.2:80']]);
  });

  test('an instance that its returning agent has not yet compared is not used while its address is dead', async () => {
    await host.register('db', '10.0.0.1', failed);
    await host.lookUp('db');
    host.responding.clear();
    await host.clock.advance(12_000);
    await host.register('web', '10.0.0.1', { Node: 'other', check: `${restoredCheckPrefix}web`, status: 'critical' });
    expect(await host.targets('web')).toEqual([]);
  });

  test('a tagged name has none, and the setting turns it off', async () => {
    await host.register('db', '10.0.0.1', { ...failed, Tags: ['primary'] });
    expect(await host.targets('db', 1, { tag: 'primary' })).toEqual([]);
    await host.restart({ usesLastResort: false });
    expect(await host.targets('db')).toEqual([]);
  });
});

describe('dead hosts', () => {
  let address: string | undefined;

  beforeEach(async () => {
    await host.register('db', '10.0.0.1');
    address = await host.lookUp('db');
  });

  test('a failed host that is silent for five seconds has its connections reset until its address replies', async () => {
    await host.register('db', '10.0.0.1', failed);
    await host.clock.advance(4000);
    expect(host.kernel.keys('dead')).toEqual([]);
    await host.clock.advance(1000);
    expect([host.kernel.keys('dead'), host.kernel.targets(address)]).toEqual([['10.0.0.1'], {}]);
    await host.clock.advance(60_000);
    expect(host.kernel.batches.at(-1)).toContain('dead { 10.0.0.1 timeout 15s }');
    host.responding.add('10.0.0.1');
    await host.clock.advance(5000);
    expect([host.kernel.keys('dead'), host.kernel.targets(address)]).toEqual([[], {}]);
  });

  test('a host that refuses its gossip port is alive, and its instances are not probed', async () => {
    host.responding.add('10.0.0.1');
    await host.register('db', '10.0.0.1', failed);
    await host.clock.advance(60_000);
    expect([host.kernel.keys('dead'), new Set(host.probes)]).toEqual([[], new Set(['10.0.0.1:8301'])]);
  });

  test('a host whose instance still answers is never dead, even if that instance is drained', async () => {
    host.responding.add('10.0.0.1:3000');
    await host.register('db', '10.0.0.1', { ...failed, status: 'critical' });
    await host.clock.advance(60_000);
    expect(host.kernel.batches.join('')).not.toContain('dead { 10');
  });

  test('a host stays dead after its node has been removed, and a healthy instance revives it at once', async () => {
    await host.register('db', '10.0.0.1', failed);
    await host.single.call('Catalog.Deregister', { Node: 'node-10.0.0.1' });
    await host.clock.advance(60_000);
    expect(host.kernel.keys('dead')).toEqual(['10.0.0.1']);
    await host.register('db', '10.0.0.1');
    expect(host.kernel.keys('dead')).toEqual([]);
  });

  test('a second host is dead after five seconds too, and both are renewed with one batch in each round', async () => {
    await host.register('db', '10.0.0.1', failed);
    await host.register('db', '10.0.0.2', failed);
    await host.clock.advance(4700);
    expect(host.kernel.keys('dead')).toEqual(['10.0.0.1', '10.0.0.2']);
    const batches = host.kernel.batches.length;
    await host.clock.advance(25_000);
    expect(host.kernel.batches.length - batches).toBe(10);
  });

  test('a healthy host is not probed', async () => {
    await host.register('db', '10.0.0.1', { status: 'critical' });
    await host.clock.advance(10_000);
    expect(host.probes).toEqual([]);
  });
});

describe('failed calls', () => {
  let address: string | undefined;

  beforeEach(async () => {
    await host.register('db', '10.0.0.1');
    address = await host.lookUp('db');
    await host.clock.advance(60_000);
  });

  test('a name without an instance is a problem while it is called', async () => {
    await host.single.call('Catalog.Deregister', { Node: 'node-10.0.0.1' });
    await host.clock.advance(12_000);
    expect(host.problems.current).toEqual([]);
    host.kernel.observe('refused', `${address} . tcp . 5432`);
    await host.clock.advance(12_000);
    expect(host.problems.current).toMatchObject([
      {
        code: 'name_without_instance',
        subject: 'db.virtual.consul',
        cause: expect.stringMatching(/on port 5432, but it has no instance\. It last ran on node-10.0.0.1\.$/),
        graceMs: 10_000,
      },
    ]);
    host.kernel.sets!.get('refused')!.clear();
    await host.clock.advance(2000);
    expect(host.problems.current).toEqual([]);
  });

  test('that problem names a host in maintenance mode', async () => {
    const Check = { CheckID: '_node_maintenance', Name: 'Node Maintenance Mode', Status: 'critical' };
    await host.single.call('Catalog.Register', { Node: 'node-10.0.0.1', Address: '10.0.0.1', Check } as never);
    host.kernel.observe('refused', `${address} . tcp . 5432`);
    await host.clock.advance(12_000);
    expect(host.problems.current).toMatchObject([
      { cause: expect.stringContaining('has no usable instance. Its host node-10.0.0.1 is in maintenance mode.') },
    ]);
  });

  test('earlier refusals are no problem once the name has an instance', async () => {
    host.kernel.observe('refused', `${address} . tcp . 5432`);
    await host.clock.advance(12_000);
    expect(host.problems.current).toEqual([]);
  });

  test('datagrams and calls to an address without a name are reported', async () => {
    host.kernel.observe('refused', `${address} . udp . 8125`);
    host.kernel.observe('refused', '198.18.0.7 . tcp . 80');
    await host.clock.advance(12_000);
    expect(host.problems.current).toMatchObject([
      { subject: 'udp db.virtual.consul', remedy: expect.stringContaining('db.service.consul.') },
      { subject: 'address 198.18.0.7' },
    ]);
  });

  test('a healthy instance that answers no attempt is reported with the command that finds the cause, until it answers', async () => {
    const number = host.kernel.numberOf('10.0.0.1:3000');
    host.kernel.observe('attempted', number);
    await host.clock.advance(22_000);
    expect(host.problems.current).toMatchObject([
      {
        code: 'instance_unreachable',
        subject: '10.0.0.1:3000',
        remedy: expect.stringMatching(/^To find the cause, run "portolan doctor db.virtual.consul -from CONTAINER"/),
      },
    ]);
    host.kernel.observe('replied', number);
    await host.clock.advance(2000);
    expect(host.problems.current).toEqual([]);
  });

  test('one lost attempt is no problem', async () => {
    for (let expires = 30; expires > 0; expires--) {
      host.kernel.observe('attempted', host.kernel.numberOf('10.0.0.1:3000'), expires);
      await host.clock.advance(1000);
      expect(host.problems.current).toEqual([]);
    }
  });
});

test('a kernel that forwards no packets of a container bridge is reported until it does again', async () => {
  const flag = '/proc/sys/net/ipv4/conf/docker0/forwarding';
  const hasProblem = (): boolean => host.problems.current.some(({ code }) => code === 'ip_forwarding_disabled');
  for (const [value, isReported] of [
    ['1\n', false],
    ['0\n', true],
    ['1\n', false],
  ] as const) {
    host.procFiles[flag] = value;
    await host.clock.advance(2500);
    expect(hasProblem()).toBe(isReported);
  }
});
