// Compares the verdict of `doctor NAME` with the elements that the agent writes to the kernel, for generated catalogs.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callMetaKeys } from '../../../src/base/model/index.ts';
import { fakeAgent } from '../../helpers/components/cli.ts';
import { seedsOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { containerMeta, SimulatedHost } from '../host/virtual-addresses/simulated-host.ts';

const ports = [80, 81, 5432];
const callsPerCatalog = 6;

/** Stands in for every instance. It sends a greeting, so that `doctor` need not wait for a close. */
const listener = createServer((socket) => socket.on('error', () => undefined).end('hello'));

beforeAll(() => once(listener.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void listener.close());

/** Registers containers of the Compose service `db` in two projects, and containers that are named `shop-db` by a label. */
async function generateCatalog(host: SimulatedHost, random: SeededRandom): Promise<void> {
  const pick = <T>(...choices: readonly T[]): T => choices[random.integer(choices.length)]!;
  for (let container = 1 + random.integer(5); container > 0; container--) {
    // A failed node stays the last resort while its host responds.
    host.responding.add(`10.0.0.${container}`);
    const project = pick('shop', 'shop', 'blog');
    const own = pick([80], [80], [81], [5432], [80, 81], [81, 5432]);
    const hasSuffix = own.length > 1 && pick(true, false);
    const names = {
      [callMetaKeys.project]: project,
      ...pick({ [callMetaKeys.shortName]: 'db' }, { [callMetaKeys.shortName]: 'db' }, {}),
    };
    const state = { Tags: pick([], ['Blue'], ['green']), agent: pick('passing', 'passing', 'critical') };
    for (const port of own) {
      const base = `${project}-db`;
      const Meta = containerMeta(`c${container}`, pick<string | number>(port, port, port, port, `${port}/udp`), {
        ...names,
        ...(hasSuffix && { [callMetaKeys.baseName]: base }),
      });
      await host.register(hasSuffix ? `${base}-${port}` : base, `10.0.0.${container}`, {
        ...state,
        ID: `10.0.0.${container}:${port}`,
        Port: port,
        Meta,
        status: pick('passing', 'passing', 'warning', 'critical'),
        Weights: { Passing: pick(1, 1, 1, 3), Warning: pick(0, 1) },
      });
    }
  }
}

/** Returns the responses of an agent with this catalog and this table. The simulation has renamed `serfHealth`. */
async function routesOf(host: SimulatedHost) {
  const target = `127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const Services = Object.fromEntries((await host.single.call('Catalog.ListServices', {})).Services);
  const health = Object.keys(Services).map(async (ServiceName) => {
    const { Nodes } = await host.single.call('Health.ServiceNodes', { ServiceName });
    // The nodes have no gossip address here, so `doctor` does not connect to them.
    return [`health/service/${ServiceName}`, JSON.parse(JSON.stringify(Nodes).replaceAll('"agent"', '"serfHealth"'))];
  });
  const addresses = (await host.virtual.status()).map((address) => ({
    ...address,
    instances: address.instances!.map((instance) => ({ ...instance, target })),
  }));
  const bodies = {
    'agent/self': { Config: { NodeName: 'here', Datacenter: 'dc1' }, DebugConfig: {}, Member: { Addr: '127.0.0.1' } },
    'agent/services': {},
    'agent/checks': {},
    'agent/members': [],
    'agent/virtual-addresses': { enabled: true, addresses },
    'catalog/services': Services,
    // Each instance that the table lacks is registered at the listener too.
    ...Object.fromEntries((await Promise.all(health)).map(([path, rows]) => [path, rows.map(atListener)])),
  };
  return { addresses, bodies };
}

function atListener(row: { readonly Service: object }): object {
  return { ...row, Service: { ...row.Service, Address: '127.0.0.1', Port: (listener.address() as AddressInfo).port } };
}

async function compareDoctorWithTable(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const host = await SimulatedHost.start();
  await generateCatalog(host, random);
  for (let round = 0; round < callsPerCatalog; round++) {
    const [tag, port] = [['', '', 'blue', 'green'][random.integer(4)]!, [...ports, 8080][random.integer(4)]!];
    const isShort = random.integer(3) === 0;
    const service = ['shop-db', 'shop-db', 'blog-db', 'shop-db-81'][random.integer(4)]!;
    const text = isShort ? `db:${port}` : `${tag === '' ? '' : `${tag}.`}${service}.virtual.consul:${port}`;
    for (const project of isShort ? ['blog', 'shop'] : []) await host.lookUp(`${project}-db`, { project });
    await host.lookUp(service, { tag });

    const { addresses, bodies } = await routesOf(host);
    const agent = await fakeAgent({
      ...Object.fromEntries(Object.entries(bodies).map(([path, json]) => [`GET /v1/${path}`, { json }])),
      'GET /v1/agent/virtual-addresses': ({ url }, response) => {
        const wanted = new URL(url, 'http://agent').searchParams.get('service');
        response.end(
          JSON.stringify({
            enabled: true,
            addresses: addresses.filter((it) => (wanted ?? it.service) === it.service),
          }),
        );
      },
    });
    const { stdout } = await agent.run(['doctor', '-format=json', text]);
    await agent.close();
    const { verdict, project, instances } = JSON.parse(stdout);

    const shortNames = addresses.filter((address) => address.project !== undefined).map((address) => address.project);
    expect(isShort && shortNames.length > 0 ? shortNames : [null], text).toContain(project);
    const inTable = isShort
      ? await host.targets(`${project}-db`, port, { project: project ?? 'none' })
      : await host.targets(service, port, { tag });
    const called = instances
      .filter((each: { getsCalls: boolean }) => each.getsCalls)
      .map((each: { id: string }) => each.id);
    expect(called.sort(), `${text}: ${stdout}`).toEqual(inTable);
    // This agent has no DNS server, so only the instances can be tested.
    expect(verdict.endsWith(' were not tested:'), `${text}: ${verdict}`).toBe(inTable.length === 0);
  }
  host.virtual.stop();
}

const seeds = seedsOf({ quick: 5, soak: 1000 });
const title = 'doctor agrees with the table for the catalog of seed %i';

test.each(seeds.slice(0, 1))(title, compareDoctorWithTable);
test.each(seeds.slice(1))(title, { tags: 'ci' }, compareDoctorWithTable);
