// Runs the registrator with real port assignment and a stand-in for the table.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ClusterPorts } from '../../../../../src/host/cluster-ports/index.ts';
import type { HostModel } from '../../../../../src/host/host-model/index.ts';
import { sleep } from '../../../../../src/base/interfaces/index.ts';
import type { InterfaceAddress } from '../../../../../src/base/model/index.ts';
import type { Registrator, RegistratorOptions } from '../../../../../src/host/registrator/index.ts';
import { hostModelOf } from '../../../../helpers/components/host-model.ts';
import type { FakeContainerSpec } from '../../../../helpers/sim/fake-engine.ts';
import { MemoryFiles } from '../../../../helpers/sim/memory-files.ts';
import { clusterPortsOf, FakeTable } from '../../cluster-ports/support.ts';
import { hostAddress } from '../../../../helpers/components/registrator.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { Host } from './simulated-host.ts';

const eth0 = { name: 'eth0', address: hostAddress, prefixLength: 24, family: 4, up: true, loopback: false } as const;
const chosenPort = { '80/tcp': [{ HostIp: '', HostPort: '' }] };
const unpublished = { published: {}, labels: { SERVICE_NAME: 'db', SERVICE_CLUSTER_PORTS: '5432' } };

class HostWithTable extends Host {
  readonly files = new MemoryFiles();
  readonly table = new FakeTable();
  /** The services that were registered with a cluster port that the kernel did not translate for them. */
  readonly untranslated: string[] = [];
  readonly log = recordingLogger();
  interfaces: readonly InterfaceAddress[] = [eth0];
  model!: HostModel;
  registrator!: Registrator;

  constructor() {
    super();
    this.table.delay = () => sleep(this.clock, 5);
    this.backend.refuse = ({ id, meta }) => {
      const port = Number(meta?.['portolan-cluster-port']);
      const isWritten = this.table.written.some((each) => each.serviceId === id && each.clusterPort === port);
      if (port > 0 && !isWritten) this.untranslated.push(id!);
      return undefined;
    };
  }

  async startAgent(options: Partial<RegistratorOptions> = {}, engines: string[] = []): Promise<this> {
    const scannedEngines = [this.engine.endpoint, ...engines];
    const host = (this.model = hostModelOf({ clock: this.clock, scannedEngines, interfaces: () => this.interfaces }));
    this.table.follow(host);
    const clusterPorts = clusterPortsOf(this.files, {
      registrations: host.registrations,
      registeredPorts: () => this.ids.flatMap((id) => this.clusterPortOf(id) || []),
      onPortLost: () => this.registrator.reconcile(),
    });
    const hostPorts = { host, clusterPorts, table: () => this.table };
    this.registrator = this.boot({ clusterPortAccess: 'members', ...options }, this.log.logger, { host, hostPorts });
    await this.settle();
    return this;
  }

  stopAgent(): Promise<void> {
    return this.registrator.stop('leave-services');
  }

  async start(name: string, spec: Partial<FakeContainerSpec>): Promise<string> {
    const id = this.run(name, spec);
    await this.settle();
    return id;
  }

  clusterPortOf(serviceId: string): number {
    return Number(this.backend.services.get(serviceId)?.meta['portolan-cluster-port']);
  }

  get ports() {
    return this.model.snapshot.ports;
  }

  get listed(): string[] {
    return this.ports.map(({ serviceId }) => serviceId);
  }

  async explain(name: string) {
    return (await this.registrator.explain(name)).containers[0]!;
  }
}

describe('registration', () => {
  test('each kind of port is listed, and is registered after the kernel has its cluster port', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('fixed', {});
    await host.start('chosen', { published: chosenPort });
    await host.start('db', unpublished);
    const [chosen, db] = [host.clusterPortOf('reghost:chosen:80'), host.clusterPortOf('reghost:db:5432')];
    expect(host.ports).toMatchObject([
      {
        serviceId: 'reghost:fixed:80',
        address: '172.17.0.2',
        port: 80,
        clusterPort: undefined,
        publishedOn: hostAddress,
      },
      { serviceId: 'reghost:chosen:80', hardwareAddress: '02:42:ac:11:00:03', clusterPort: chosen, engine: 'docker' },
      { serviceId: 'reghost:db:5432', port: 5432, clusterPort: db, publishedOn: undefined },
    ]);
    expect([...host.backend.services.values()].map(({ port }) => port)).toEqual([8000, 32_768, db]);
    expect(host.untranslated).toEqual([]);
  });

  test('a restart of the containers in another order changes their published ports, but not their cluster ports', async () => {
    const host = await new HostWithTable().startAgent();
    const names = ['billing', 'mail'];
    for (const name of names) await host.start(name, { published: chosenPort, labels: { SERVICE_NAME: name } });
    const before = host.ports;
    await host.stopAgent();
    for (const name of names) host.engine.stop(name);
    host.engine.nextHostPort = 32_768;
    for (const name of names.toReversed()) host.engine.start(name);
    await host.startAgent();
    expect(host.backend.services.get('reghost:mail:80')!.port).toBe(32_768);
    for (const { serviceId, clusterPort, run } of before) {
      expect(host.clusterPortOf(serviceId)).toBe(clusterPort);
      expect(host.table.written.find((each) => each.serviceId === serviceId)!.run).not.toBe(run);
    }
    expect(host.untranslated).toEqual([]);
  });

  test.each([
    ['name', { SERVICE_NAME: 'cache' }],
    ['alias', { SERVICE_ALIAS: 'sql' }],
    ['tag', { SERVICE_TAGS: 'replica' }],
    ['project', { 'com.docker.compose.project': 'blog' }],
    ['container port', { SERVICE_CLUSTER_PORTS: '9187' }],
  ])('a successor with another %s gets another cluster port', async (_, labels) => {
    const host = await new HostWithTable().startAgent();
    const replaceWith = async (more: object): Promise<number | undefined> => {
      await host.start('db', { ...unpublished, labels: { ...unpublished.labels, ...more } });
      const { clusterPort } = host.ports[0]!;
      host.engine.remove('db');
      await host.settle();
      return clusterPort;
    };
    const first = await replaceWith({});
    expect(await replaceWith(labels)).not.toBe(first);
    expect(await replaceWith({ SERVICE_VERSION: '2' })).toBe(first);
  });

  test(
    'an upgrade adds cluster ports to more containers than there are workers, and keeps their checks',
    { tags: 'ci' },
    async () => {
      const host = new HostWithTable();
      const old = host.boot();
      const spec = { published: chosenPort, labels: { SERVICE_CHECK_TCP: 'true' } };
      for (let index = 0; index < 40; index++) await host.start(`web-${index}`, spec);
      for (const id of host.ids) await host.backend.setCheckStatus(`service:${id}`, 'passing', '');
      await old.stop('leave-services');
      await host.startAgent();
      expect(new Set(host.ids.map((id) => host.clusterPortOf(id))).size).toBe(40);
      expect(host.untranslated).toEqual([]);
      const statuses = [...host.backend.services.values()].flatMap(({ checks }) => [...checks.values()]);
      expect(statuses.map(({ status }) => status)).toEqual(Array.from({ length: 40 }, () => 'passing'));
    },
  );

  test.each(['older', 'newer'])('a cluster port that Docker gave to the %s container is moved first', async (name) => {
    const host = await new HostWithTable().startAgent();
    // The engine lists the newest container first, so the two cases differ in the order of their steps.
    host.engine.create({ name: 'older', published: chosenPort });
    await host.start('db', unpublished);
    host.engine.create({ name: 'newer', published: chosenPort });
    const port = host.clusterPortOf('reghost:db:5432');
    await host.stopAgent();
    host.engine.nextHostPort = port;
    host.engine.start(name);
    host.backend.refuse = ({ id }) =>
      id === `reghost:${name}:80` && host.table.written.some((each) => each.clusterPort === port)
        ? 'too early'
        : undefined;
    await host.startAgent();
    expect(host.backend.services.get(`reghost:${name}:80`)!.port).toBe(port);
    const moved = host.clusterPortOf('reghost:db:5432');
    expect(host.table.written.find(({ port: each }) => each === 5432)!.clusterPort).toBe(moved);
    expect((await host.explain('db')).notes).toEqual([expect.stringContaining(`moved from ${port} to ${moved}`)]);
  });

  test('a successor gets the cluster port of a container that has stopped and still exists', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('old', unpublished);
    const port = host.clusterPortOf('reghost:old:5432');
    host.engine.stop('old');
    await host.settle();
    await host.start('new', unpublished);
    expect(host.clusterPortOf('reghost:new:5432')).toBe(port);
  });

  test('the move of a cluster port is logged once', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    const port = (host.engine.nextHostPort = host.clusterPortOf('reghost:db:5432'));
    await host.start('web', { published: chosenPort });
    host.registrator.reconcile();
    await host.settle();
    expect(host.log.lines.filter((line) => line.includes('moved a cluster port'))).toEqual([
      expect.stringMatching(`^WARN .* container=db from=${port} to=${host.clusterPortOf('reghost:db:5432')}$`),
    ]);
  });

  test('a cluster port stays if Docker publishes its number over UDP', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    const port = host.clusterPortOf('reghost:db:5432');
    await host.start('dns', { published: { '53/udp': [{ HostPort: `${port}` }] } });
    expect(host.clusterPortOf('reghost:db:5432')).toBe(port);
  });

  test('an engine on another host does not take the cluster ports of this one', async () => {
    const host = new HostWithTable();
    Object.assign(host.engine, { remoteAddress: async () => '192.0.2.7' });
    const setPublished = vi.spyOn(ClusterPorts.prototype, 'setPublished');
    onTestFinished(() => setPublished.mockRestore());
    await host.startAgent();
    await host.start('web', {});
    expect(host.backend.services.get('reghost:web:80')).toMatchObject({ address: '192.0.2.7', port: 8000 });
    expect(setPublished.mock.calls.flatMap(([, ports]) => ports)).toEqual([]);
  });

  test('a container that changes while a write of the table fails is first registered with its cluster port', async () => {
    const host = await new HostWithTable().startAgent();
    vi.spyOn(host.table, 'applied').mockImplementationOnce(async () => {
      host.engine.pause('web');
      await sleep(host.clock, 20);
      throw new Error('nft failed');
    });
    const register = vi.spyOn(host.backend, 'register');
    await host.start('web', { published: chosenPort });
    expect(register.mock.calls[0]![0].meta).toHaveProperty('portolan-cluster-port');
  });

  test('without support from the table, a published port works as before and an unpublished one is explained', async () => {
    const host = new HostWithTable();
    host.table.hasClusterPorts = false;
    await host.startAgent();
    await host.start('web', { published: chosenPort });
    await host.start('db', unpublished);
    expect(host.ports).toMatchObject([{ serviceId: 'reghost:web:80', clusterPort: undefined }]);
    expect((await host.explain('web')).notes).toEqual([]);
    expect((await host.explain('db')).skipped).toMatchObject([
      { port: '5432/tcp', reason: 'this host cannot translate cluster ports', meant: false },
    ]);
    host.table.hasClusterPorts = true;
    host.registrator.reconcile();
    await host.settle();
    expect(host.ids.filter((id) => host.clusterPortOf(id) > 0)).toEqual(['reghost:db:5432', 'reghost:web:80']);
  });

  test('a published port loses its cluster port when the table ends its support', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('web', { published: chosenPort });
    host.table.hasClusterPorts = false;
    host.registrator.reconcile();
    await host.settle();
    expect(host.backend.services.get('reghost:web:80')!.meta).not.toHaveProperty('portolan-cluster-port');
  });

  test('a service is not registered with a cluster port if the table omits its entry', async () => {
    const host = await new HostWithTable().startAgent();
    // The model omits an entry while it attributes the address to another container.
    vi.spyOn(host.model.registrations, 'setPorts').mockReturnValue();
    vi.spyOn(host.table, 'applied').mockRejectedValue(new Error('the table has no entry'));
    await host.start('db', unpublished);
    expect(host.ids).toEqual([]);
  });

  test("an address that is not the host's own gets no cluster port", async () => {
    const host = await new HostWithTable().startAgent({ ip: '203.0.113.5' });
    await host.start('web', { published: chosenPort });
    await host.start('db', unpublished);
    expect(host.ports).toMatchObject([{ clusterPort: undefined, publishedOn: '203.0.113.5' }]);
    expect((await host.explain('db')).skipped[0]!.reason).toContain('203.0.113.5 is not one');
  });

  test.each([
    ['an IPv6', { address: 'fd00::5', family: 6, prefixLength: 64 }],
    ['a loopback', { address: '127.0.0.1', loopback: true }],
  ] as const)('%s address of the host gets no cluster port', async (_, other) => {
    const host = new HostWithTable();
    host.interfaces = [eth0, { ...eth0, name: 'other', ...other }];
    await host.startAgent({ ip: other.address });
    await host.start('db', unpublished);
    expect(host.ids).toEqual([]);
    expect((await host.explain('db')).skipped[0]!.reason).toContain(`${other.address} is not one`);
  });

  test('a service keeps its cluster port if the agent restarts while the interface of its address is down', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    await host.stopAgent();
    host.interfaces = [];
    await host.startAgent();
    expect(host.backend.writes).toEqual(['register reghost:db:5432']);
  });

  test('a service whose name changes is registered after the kernel has its new cluster port', async () => {
    const host = await new HostWithTable().startAgent({ nameFrom: ['container'] });
    await host.start('db', { published: chosenPort, labels: { SERVICE_ID: 'fixed' } });
    host.engine.rename('db', 'new');
    await host.settle();
    expect([host.backend.services.get('fixed')!.name, host.untranslated]).toEqual(['new', []]);
  });

  test('while the table cannot be written, no service gets a cluster port, and a published port is registered without one', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('old', { ...unpublished, labels: { ...unpublished.labels, SERVICE_NAME: 'old' } });
    host.table.isFailing = true;
    await host.start('web', { published: chosenPort });
    await host.start('db', unpublished);
    host.registrator.reconcile();
    await host.settle();
    expect(host.ids.map((id) => [id, host.clusterPortOf(id) > 0])).toEqual([
      ['reghost:old:5432', true],
      ['reghost:web:80', false],
    ]);
    expect(host.ports.filter(({ clusterPort }) => clusterPort !== undefined)).toHaveLength(1);
    expect((await host.explain('db')).skipped[0]!.reason).toContain('nft failed');
    host.table.isFailing = false;
    await host.settle(11_000);
    expect([host.ids.filter((id) => host.clusterPortOf(id) > 0).length, host.untranslated]).toEqual([3, []]);
  });

  test('a container that Docker has published on a cluster port is not registered while the table cannot be written', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    host.engine.nextHostPort = host.clusterPortOf('reghost:db:5432');
    host.table.isFailing = true;
    await host.start('web', { published: chosenPort });
    expect(host.ids).not.toContain('reghost:web:80');
    host.table.isFailing = false;
    await host.settle(11_000);
    expect(host.ids).toEqual(['reghost:db:5432', 'reghost:web:80']);
  });

  test('a container on a former cluster port is registered once the host translates no ports at all', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    host.engine.nextHostPort = host.clusterPortOf('reghost:db:5432');
    host.table.isFailing = true;
    await host.start('web', { published: chosenPort });
    host.table.hasClusterPorts = false;
    await host.settle(11_000);
    expect(host.ids).toContain('reghost:web:80');
  });

  test('a container on a former cluster port no longer depends on the table once that has been written', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    host.engine.nextHostPort = host.clusterPortOf('reghost:db:5432');
    await host.start('web', { published: chosenPort });
    host.table.isFailing = true;
    host.engine.pause('web');
    await host.settle();
    expect(host.check('reghost:web:80', 'container')?.status).toBe('critical');
  });

  test('a container on a cluster port is deregistered at its exit although the table cannot be written', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    await host.start('web', { published: chosenPort });
    host.engine.nextHostPort = host.clusterPortOf('reghost:db:5432');
    host.table.isFailing = true;
    host.engine.silently(() => host.engine.restart('web'));
    host.registrator.reconcile();
    await host.settle();
    host.engine.die('web');
    await host.settle();
    expect(host.ids).not.toContain('reghost:web:80');
  });

  test('a full disk delays only the services that need a new cluster port', async () => {
    const host = await new HostWithTable().startAgent();
    const write = host.files.write.bind(host.files);
    host.files.write = () => Promise.reject(new Error('no space left on device'));
    await host.start('web', { published: chosenPort });
    await host.start('db', unpublished);
    expect(host.ids).toEqual(['reghost:web:80']);
    expect((await host.explain('web')).warnings).toEqual([expect.stringContaining('no space left')]);
    host.files.write = write;
    await host.settle(11_000);
    expect(host.ids.filter((id) => host.clusterPortOf(id) > 0)).toHaveLength(2);
  });
});

describe('the list of container ports', () => {
  test('the entry of a private port has the networks that may call it', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', { published: {}, networkMode: 'back', labels: { SERVICE_CLUSTER_PORTS: '5432/private' } });
    expect(host.ports).toMatchObject([{ port: 5432, privateTo: ['back'], isOnInternalNetwork: false }]);
  });

  test('the entry of a container of Podman names that engine', async () => {
    const host = new HostWithTable();
    const version = { Version: '5.4.2', ApiVersion: '1.41', Components: [{ Name: 'Podman Engine' }] };
    Object.assign(host.engine, { version: async () => version });
    await host.startAgent();
    await host.start('web', {});
    expect(host.ports).toMatchObject([{ engine: 'podman' }]);
  });

  test.each(['always', 'never'] as const)(
    "a service in Swarm's routing mesh has no entry, and is marked until its task ends (-deregister=%s)",
    async (kind) => {
      const host = await new HostWithTable().startAgent({ deregister: { kind } });
      const Ports = [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8090, PublishMode: 'ingress' }];
      host.engine.services = new Map([['shop', { Endpoint: { Ports } }]]);
      const labels = { 'com.docker.swarm.service.id': 'shop' };
      await host.start('task', { published: {}, networkMode: 'ingress', labels });
      await host.start('web', {});
      const ids = ['reghost:task:80', 'reghost:web:80'];
      const marked = (): string[] => ids.filter((id) => host.model.registrations.isRoutingMesh(id));
      expect([marked(), host.listed]).toEqual([['reghost:task:80'], ['reghost:web:80']]);
      host.engine.remove('task');
      await host.settle();
      expect(marked()).toEqual([]);
    },
  );

  test("a container that wants the ID of an API client's known service never gets an entry", async () => {
    const host = new HostWithTable();
    host.backend.addForeign('taken', 'web');
    await host.startAgent();
    await host.start('web', { labels: { SERVICE_NAME: 'web', SERVICE_ID: 'taken' } });
    expect(host.table.history.flat()).toEqual([]);
  });

  test('a restart of the agent changes nothing, also while Docker does not respond', async () => {
    const host = await new HostWithTable().startAgent();
    for (const name of ['a', 'b', 'c']) await host.start(name, unpublished);
    const [before, writes] = [host.table.written, host.backend.writes.length];
    await host.stopAgent();
    host.table.history.length = 0;
    host.engine.down();
    await host.startAgent();
    await host.settle(60_000);
    expect(host.ports).toEqual(before);
    host.engine.up();
    await host.settle(60_000);
    expect([host.table.history, host.ports]).toEqual([[], before]);
    expect(host.backend.writes).toHaveLength(writes);
  });

  test('a container whose inspection hangs at startup does not delay the cluster ports of the others', async () => {
    const host = await new HostWithTable().startAgent();
    const stuck = await host.start('a', unpublished);
    await host.stopAgent();
    host.run('b', unpublished);
    const inspect = host.engine.inspectContainer.bind(host.engine);
    host.engine.inspectContainer = async (id, signal) => {
      if (id === stuck) await sleep(host.clock, 10_000, signal);
      return await inspect(id, signal);
    };
    await host.startAgent();
    await host.settle(500);
    const state = () => [
      host.ids.length,
      host.listed.length,
      [...host.model.registrations.unconfirmed.keys()],
      host.untranslated,
    ];
    expect(state()).toEqual([2, 2, ['reghost:a:5432'], []]);
    await host.settle(10_000);
    expect(state()).toEqual([2, 2, [], []]);
  });

  test('after a restart of Docker, an entry ends as soon as another container has its address', async () => {
    const host = await new HostWithTable().startAgent();
    const { engine } = host;
    const slow = await host.start('a', unpublished);
    await host.start('b', unpublished);
    engine.down();
    for (const name of ['a', 'b']) engine.stop(name);
    engine.nextAddress = 2;
    for (const name of ['b', 'a']) engine.start(name);
    const inspect = engine.inspectContainer.bind(engine);
    engine.inspectContainer = async (id, signal) => {
      if (id === slow) await sleep(host.clock, 10_000, signal);
      return await inspect(id, signal);
    };
    engine.up();
    const addresses = () => host.table.written.map(({ serviceId, address }) => `${serviceId} ${address}`);
    await host.settle(5000);
    expect(addresses()).toEqual(['reghost:b:5432 172.17.0.2']);
    await host.settle(10_000);
    expect(addresses().sort()).toEqual(['reghost:a:5432 172.17.0.3', 'reghost:b:5432 172.17.0.2']);
  });

  test('an entry stays while the container is stopping, paused or unhealthy, and while Docker is down', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', { ...unpublished, healthcheck: { Test: ['CMD', 'true'] } });
    host.table.history.length = 0;
    const { engine } = host;
    for (const change of [
      () => engine.setHealth('db', 'unhealthy'),
      () => engine.pause('db'),
      () => engine.unpause('db'),
      () => engine.kill('db', 15),
      () => engine.down(),
    ]) {
      change();
      await host.settle(1000);
    }
    expect(host.listed).toEqual(['reghost:db:5432']);
    expect(host.table.history).toEqual([]);
  });

  test('an entry ends with the exit event, even if the service stays registered and the engine is slow', async () => {
    const host = await new HostWithTable().startAgent({ deregister: { kind: 'on-success' } });
    await host.start('db', unpublished);
    host.engine.latencyMs = 5000;
    host.engine.die('db', 1);
    await host.settle(1);
    expect(host.listed).toEqual([]);
    await host.settle(20_000);
    expect([host.ids, host.listed]).toEqual([['reghost:db:5432'], []]);
  });

  test('an entry does not return if its container exits during the registration', async () => {
    const host = await new HostWithTable().startAgent({ deregister: { kind: 'on-success' } });
    host.backend.latency = () => 200;
    await host.start('db', unpublished);
    host.engine.latencyMs = 2000;
    host.engine.die('db', 1);
    await host.settle(1000);
    expect([host.ids, host.listed]).toEqual([['reghost:db:5432'], []]);
    await host.settle(5000);
  });

  test('an entry ends with an exit that no event has reported', async () => {
    const host = await new HostWithTable().startAgent({ deregister: { kind: 'never' } });
    await host.start('db', unpublished);
    host.engine.silently(() => host.engine.die('db', 1));
    host.registrator.reconcile();
    await host.settle();
    expect([host.ids, host.listed]).toEqual([['reghost:db:5432'], []]);
  });

  test('a service that is kept as critical has no entry', async () => {
    const host = await new HostWithTable().startAgent({ deregister: { kind: 'keep-critical', keepMs: 30_000 } });
    await host.start('db', unpublished);
    host.engine.die('db', 1);
    await host.settle();
    expect([host.ids, host.listed]).toEqual([['reghost:db:5432'], []]);
  });

  test('a container whose service ID is in use gets no entry, even with the same service name', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('first', { labels: { SERVICE_NAME: 'web', SERVICE_ID: 'shared' } });
    await host.start('second', { labels: { SERVICE_NAME: 'web', SERVICE_ID: 'shared' } });
    expect(host.ports).toMatchObject([{ serviceId: 'shared', address: '172.17.0.2' }]);
  });

  test('a container that takes the ID of another service name gets its entry only with its registration', async () => {
    const host = await new HostWithTable().startAgent({ deregister: { kind: 'never' } });
    await host.start('old', { labels: { SERVICE_NAME: 'billing', SERVICE_ID: 'shared' } });
    host.engine.stop('old');
    await host.settle();
    host.backend.latency = () => 200;
    await host.start('new', { labels: { SERVICE_NAME: 'mail', SERVICE_ID: 'shared' } });
    expect([host.backend.services.get('shared')!.name, host.listed]).toEqual(['billing', []]);
    await host.settle(1000);
    expect([host.backend.services.get('shared')!.name, host.listed]).toEqual(['mail', ['shared']]);
  });

  test('after a rename, the former ID keeps its entry until the new one is registered', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    host.backend.latency = () => 100;
    host.engine.rename('db', 'new');
    await host.settle(50);
    expect(host.listed.toSorted()).toEqual(['reghost:db:5432', 'reghost:new:5432']);
    await host.settle(2_000);
    expect(host.listed).toEqual(['reghost:new:5432']);
  });

  test("an alias loses its entry before the next write if an API client's service has taken its ID", async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('web', { labels: { SERVICE_ALIAS: 'www' } });
    host.backend.addForeign('reghost:web:80:www', 'foreign');
    host.backend.latency = () => 200;
    host.registrator.reconcile();
    await host.settle(250);
    expect(host.listed).toEqual(['reghost:web:80']);
    await host.settle(1000);
  });

  test("an address from a label has an entry if it belongs to another of the host's interfaces", async () => {
    const host = new HostWithTable();
    host.interfaces = [eth0, { ...eth0, name: 'eth1', address: '192.0.2.7' }];
    await host.startAgent();
    await host.start('web', { labels: { SERVICE_IP: '192.0.2.7' } });
    expect(host.ports).toMatchObject([{ publishedOn: '192.0.2.7' }]);
  });

  test('it omits addresses from labels that lead elsewhere, and IDs that another service has', async () => {
    const host = await new HostWithTable().startAgent();
    host.backend.addForeign('taken', 'other');
    await host.start('elsewhere', { labels: { SERVICE_IP: '192.0.2.7' } });
    await host.start('here', { labels: { SERVICE_IP: hostAddress, SERVICE_ID: 'shared' } });
    await host.start('second', { labels: { SERVICE_ID: 'shared' } });
    await host.start('third', { labels: { SERVICE_ID: 'taken' } });
    expect(host.ports).toMatchObject([{ serviceId: 'shared', address: '172.17.0.3' }]);
  });

  test('a second engine delays no registration, and unclaimed ports of an earlier process stay until it has failed', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    await host.stopAgent();
    host.table.written = [{ ...host.ports[0]!, serviceId: 'unknown', address: '172.17.0.99', clusterPort: 56_000 }];
    await host.startAgent({}, ['tcp://second']);
    expect([host.ids, host.listed]).toEqual([['reghost:db:5432'], ['unknown', 'reghost:db:5432']]);
    host.model.registrations.endScan('tcp://second', 'failed');
    expect([host.listed, host.untranslated]).toEqual([['reghost:db:5432'], []]);
  });

  test('an agent without a registrator keeps no port of an earlier process', async () => {
    const host = await new HostWithTable().startAgent();
    await host.start('db', unpublished);
    const model = hostModelOf({ clock: host.clock });
    model.registrations.restorePorts(host.ports);
    expect(model.snapshot.ports).toEqual([]);
  });
});
