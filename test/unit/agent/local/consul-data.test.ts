// Tests how the saved registrations of a Consul client are loaded, changed and removed, also on a failing disk.
import { describe, expect, test } from 'vitest';
import { sameService } from '../../../../src/agent/local/catalog-comparison.ts';
import { serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { Persistence } from '../../../../src/agent/local/persistence.ts';
import { ConsulData, consulPathOf, type ConsulVersion, consulVersions } from '../../../helpers/consul-data.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const clock = new VirtualClock();
const passing = { status: 'passing', output: 'from Consul' };
const critical = { status: 'critical', output: '', expiresAtMs: clock.wallMs() + 1000 } as const;

/** Files whose writes and removals fail from a given number on, as if the process had died or the disk were read-only. */
class FailingFiles extends MemoryFiles {
  changesLeft = Infinity;

  override async write(path: string, text: string, options = { sync: true }): Promise<void> {
    if (this.changesLeft-- <= 0) throw new Error('EROFS');
    await super.write(path, text, options);
  }

  override async remove(path: string, options = { sync: false }): Promise<void> {
    if (this.changesLeft-- <= 0) throw new Error('EROFS');
    await super.remove(path, options);
  }
}

function filesOf(data: Pick<ConsulData, 'files'>): FailingFiles {
  const files = new FailingFiles();
  for (const [path, text] of data.files) files.files.set(path, text);
  return files;
}

const example = (version: ConsulVersion): ConsulData =>
  new ConsulData(version)
    .addService('web')
    .addService('gone')
    .addPassingCheck('web-ttl', 'web', clock.wallMs())
    .addCheck('_node_maintenance', '', null);

/** Loads the files as a start of the agent does. */
async function start(files: MemoryFiles) {
  const { logger, lines } = recordingLogger();
  const persistence = new Persistence({ files, logger });
  const services = (await persistence.services()).map(({ service }) => service);
  const states = Object.fromEntries(await persistence.checkStates());
  const checks = await persistence.checks();
  const ports = services.map(({ ID, Port }) => `${ID}:${Port}`).toSorted();
  const summary = { ports, checks: checks.map(({ check }) => check.CheckID).toSorted(), states };
  return { persistence, lines, services, checks, summary };
}

const whole = {
  ports: ['gone:1000', 'web:1000'],
  checks: ['_node_maintenance', 'web-ttl'],
  states: { 'web-ttl': expect.objectContaining(passing) as unknown },
};
const changed = { ports: ['web:2000'], checks: ['web-ttl'], states: { 'web-ttl': critical } };

async function change(persistence: Persistence): Promise<void> {
  await persistence.removeService('gone');
  await persistence.saveService({ service: serviceRecord({ name: 'web', port: 2000 }), token: '' });
  await persistence.removeCheck('_node_maintenance');
  await persistence.saveCheckState('web-ttl', critical);
}

describe.each(consulVersions)('the registrations of Consul (%s)', (version) => {
  test('are loaded, keep their content and end up with the names that every version reads', async () => {
    const data = example(version);
    const files = filesOf(data);
    const { summary, lines } = await start(files);
    expect(summary).toEqual(whole);
    expect([...files.files.keys()].toSorted()).toEqual([...example('1.8').files.keys()].toSorted());
    expect([...files.files.values()].toSorted()).toEqual([...data.files.values()].toSorted());
    expect(lines.filter((line) => !line.startsWith('INFO'))).toEqual([]);
  });

  test('stay changed or removed after a power failure at any step of the first start', async () => {
    for (let steps = 0; steps <= 10; steps++) {
      const files = filesOf(example(version));
      files.changesLeft = steps;
      expect((await start(files)).summary).toEqual(whole);
      files.cutPower();
      files.changesLeft = Infinity;
      const second = await start(files);
      expect(second.summary).toEqual(whole);
      await change(second.persistence);
      expect((await start(files)).summary).toEqual(changed);
    }
  });

  test('stay changed or removed if the disk was read-only at the start', async () => {
    const files = filesOf(example(version));
    files.changesLeft = 0;
    const { persistence } = await start(files);
    await expect(persistence.removeService('gone')).rejects.toThrow('could not be removed');
    files.changesLeft = Infinity;
    await persistence.retryService('gone');
    expect((await start(filesOf(files))).summary.ports).toEqual(['web:1000']);
    await change(persistence);
    expect((await start(files)).summary).toEqual(changed);
  });

  test('can be removed on a full disk, where a failed check does not return as passing', async () => {
    const files = filesOf(example(version));
    files.isFull = true;
    const { persistence, summary } = await start(files);
    expect(summary).toEqual(whole);
    await persistence.removeService('gone');
    await persistence.removeCheck('_node_maintenance');
    await persistence.saveCheckState('web-ttl', critical);
    expect((await start(files)).summary).toEqual({ ports: ['web:1000'], checks: ['web-ttl'], states: {} });
  });
});

describe('a directory that has the files of both Consul and Portolan 0.7.0', () => {
  async function usedDirectory(): Promise<FailingFiles> {
    const files = filesOf(example('current'));
    // A `Persistence` that has loaded nothing knows only the MD5 names, as 0.7.0 did.
    await change(new Persistence({ files, logger: recordingLogger().logger }));
    return files;
  }

  test("keeps Portolan's files, and names the registrations whose removal may have been lost", async () => {
    const files = await usedDirectory();
    const { summary, lines } = await start(files);
    expect(summary).toEqual({ ...whole, ports: ['gone:1000', 'web:2000'], states: changed.states });
    expect(lines.filter((line) => line.startsWith('WARN'))).toEqual([
      expect.stringMatching(/do so again.*ids=gone$/),
      expect.stringMatching(/do so again.*_node_maintenance/),
    ]);
    expect((await start(files)).lines).toEqual([]);
  });

  test("does not restore Consul's passing state after Portolan's later state has expired", async () => {
    const files = await usedDirectory();
    const path = consulPathOf('1.8', 'checks/state', 'web-ttl');
    files.files.set(path, JSON.stringify({ CheckID: 'web-ttl', Status: 'critical', Expires: 1 }));
    expect((await start(files)).summary.states).toMatchObject({ 'web-ttl': { status: 'critical' } });
    // The registry removes an expired state.
    await new Persistence({ files, logger: recordingLogger().logger }).removeCheckState('web-ttl');
    expect((await start(files)).summary.states).toEqual({});
  });

  test("does not replace an unreadable file of Portolan with Consul's", async () => {
    const files = await usedDirectory();
    const path = consulPathOf('1.8', 'services', 'web');
    files.files.set(path, '{');
    files.files.set(consulPathOf('1.8', 'checks/state', 'web-ttl'), '');
    for (let starts = 0; starts < 2; starts++) {
      expect((await start(files)).summary).toEqual({ ...whole, ports: ['gone:1000'], states: {} });
    }
    expect(files.files.get(path)).toBe('{');
  });

  test('never has only the outdated file if a removal is interrupted', async () => {
    const files = await usedDirectory();
    files.changesLeft = 0;
    const { persistence } = await start(files);
    files.changesLeft = 1;
    await expect(persistence.removeService('web')).rejects.toThrow('could not be removed');
    expect((await start(files)).summary.ports).toContain('web:2000');
  });
});

test('a removal also deletes a file of Consul that could not be read at the start', async () => {
  const files = filesOf(new ConsulData('current').addService('web'));
  const read = files.read.bind(files);
  files.read = () => Promise.reject(new Error('EIO'));
  const { persistence } = await start(files);
  files.read = read;
  await persistence.removeService('web');
  expect((await start(files)).services).toEqual([]);
});

test('a service of another namespace is loaded with a warning, and its file stays until the ID is removed', async () => {
  const files = filesOf(new ConsulData('current').addService('web', { Namespace: 'default', Partition: 'default' }));
  for (const id of ['web', 'db']) {
    const other = new ConsulData('current').addService(id, { Namespace: 'team', Port: 2000 });
    files.files.set(consulPathOf('current', 'services', `${id}team`), [...other.files.values()].at(-1)!);
  }
  const { persistence, summary, lines } = await start(files);
  expect(summary.ports).toEqual(['db:2000', 'web:1000']);
  expect(lines.filter((line) => line.includes('default/team'))).toHaveLength(2);
  expect(await files.list('services')).toHaveLength(3);
  await Promise.all([persistence.removeService('web'), persistence.removeService('db')]);
  expect(await files.list('services')).toEqual([]);
});

describe('the newer fields of current Consul', () => {
  test('a service with several ports gets its default port', async () => {
    const Ports = [
      { Name: 'admin', Port: 81 },
      { Name: 'http', Port: 80, Default: true },
    ];
    const { services } = await start(filesOf(new ConsulData('current').addService('web', { Port: 0, Ports })));
    expect(services).toMatchObject([{ Port: 80, Ports: [{ Name: 'admin', Default: false }, Ports[1]] }]);
  });

  test.each([
    [{ DestinationPeer: 'other' }, 'destination_peer'],
    [{ DestinationPartition: 'team' }, 'destination_partition'],
    [{ DestinationPort: 'admin' }, 'destination_port'],
    [{ LocalBindSocketPath: '/run/db.sock' }, 'local_bind_socket_path'],
  ])('an upstream with %j is skipped with a warning', async (unsupported, key) => {
    const kept = { DestinationName: 'db', DestinationPartition: 'default', LocalBindPort: 9191 };
    const Proxy = { DestinationServiceName: 'web', Upstreams: [{ DestinationName: 'db', ...unsupported }, kept] };
    const data = new ConsulData('current').addService('proxy', { Kind: 'connect-proxy', Proxy });
    const { services, lines } = await start(filesOf(data));
    expect(services[0]?.Proxy.Upstreams).toEqual([kept]);
    expect(lines.filter((line) => line.includes('skipped an upstream'))).toEqual([expect.stringContaining(key)]);
  });

  test("a sidecar's newer settings are kept, but do not count as a difference from the catalog", async () => {
    const upstream = { DestinationType: 'service', DestinationName: 'db', Datacenter: '', MeshGateway: {} };
    const known = { DestinationServiceName: 'web', MeshGateway: {}, Expose: {} };
    const newer = { Mode: 'transparent', Upstreams: [{ ...upstream, LocalBindSocketMode: '0600' }] };
    const fields = { Kind: 'connect-proxy', Proxy: { ...known, ...newer } };
    const data = new ConsulData('current').addService('proxy', fields, { LocallyRegisteredAsSidecar: true });
    const local = (await start(filesOf(data))).services[0]!;
    expect(local).toMatchObject({ ...fields, LocallyRegisteredAsSidecar: true });
    const inCatalog = (LocalBindPort: number) => ({
      ...local,
      Proxy: { ...known, Upstreams: [{ ...upstream, LocalBindPort, Config: null }] },
    });
    expect([sameService(local, inCatalog(0)), sameService(local, inCatalog(1))]).toEqual([true, false]);
  });

  test.each([
    [
      { UDP: 'a:53', FailuresBeforeWarning: 2 },
      { udp: 'a:53', failuresBeforeWarning: 2 },
    ],
    [
      { H2PING: 'a:1', H2PingUseTLS: false },
      { h2ping: 'a:1', h2pingUseTls: false },
    ],
    [
      { TCP: 'a:1', TCPUseTLS: true, TLSServerName: 'a' },
      { tcp: 'a:1', tcpUseTls: true, tlsServerName: 'a' },
    ],
    [
      { HTTP: 'http://a', DisableRedirects: true },
      { http: 'http://a', disableRedirects: true },
    ],
    [
      { TCP: 'a:1', Timeout: '1.5s' },
      { tcp: 'a:1', timeoutMs: 1500 },
    ],
    [
      { OSService: 'nginx', Timeout: 5e8 },
      { osService: 'nginx', timeoutMs: 500 },
    ],
  ])('the check %j is restored', async (type, definition) => {
    const { checks } = await start(filesOf(new ConsulData('current').addCheck('c', '', { ...type, Interval: 1e10 })));
    expect(checks).toMatchObject([{ definition: { ...definition, intervalMs: 10_000 } }]);
  });
});
