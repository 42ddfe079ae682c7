// Generates names, ports, weights and addresses, lets the built agent load them with each version of nft, and compares
// real connections with a model.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { namespacesSkipReason } from '../../helpers/agents/namespaces.ts';
import { seedsOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { nftDirectories, TableLab } from './table-lab.ts';

const timeout = 180_000;
const containerPorts = [80, 5432, 8222];
const otherPort = 1234;
const callsPerPort = 120;
/** How many standard deviations a target's number of calls may be from its share. One in 500 million exceeds it. */
const deviationsMax = 6;

interface Instance {
  readonly service: string;
  readonly target: string;
  readonly containerPort: number;
  weight: number;
  isHealthy: boolean;
}

interface Name {
  readonly name: string;
  readonly hasSeveralPorts: boolean;
  readonly instances: readonly Instance[];
}

/** Returns the share of each result of a call, by the rules of the guide. */
function modelOf({ hasSeveralPorts, instances }: Name, port: number): Record<string, number> {
  const healthy = instances.filter(
    ({ isHealthy, containerPort }) => isHealthy && (!hasSeveralPorts || containerPort === port),
  );
  const total = healthy.reduce((sum, { weight }) => sum + weight, 0);
  return total === 0
    ? { ECONNREFUSED: 1 }
    : Object.fromEntries(healthy.map(({ target, weight }) => [target, weight / total]));
}

describe.skipIf(namespacesSkipReason() !== undefined)('the table in the kernel', { timeout }, () => {
  let lab: TableLab;
  let addresses: string[];
  let lastPort = 20_000;

  function generate(random: SeededRandom, name: string): Name {
    const pick = <T>(values: readonly T[]): T => values[Math.floor(random.next() * values.length)]!;
    const ports = containerPorts.slice(0, pick([1, 1, 2, 3]));
    const hasSuffix = ports.length > 1 && pick([true, false]);
    const instances = addresses.slice(0, pick([1, 2, 3, 17])).flatMap((address) =>
      ports.map((containerPort) => ({
        service: hasSuffix ? `${name}-${containerPort}` : name,
        target: `${address}:${++lastPort}`,
        containerPort,
        weight: pick([1, 1, 1, 2, 10, 100, 65_535]),
        isHealthy: random.next() < 0.8,
      })),
    );
    return { name, hasSeveralPorts: ports.length > 1, instances };
  }

  async function register({ name, instances }: Name): Promise<void> {
    for (const { service, target, containerPort, weight, isHealthy } of instances) {
      // The registered port leads nowhere, so only a call to the cluster port is answered.
      const [address, clusterPort] = target.split(':');
      const ID = `${service}-${containerPort}`;
      const Meta = {
        ...{ 'portolan-engine': 'engine', 'portolan-container': name, 'portolan-port': `${containerPort}/tcp` },
        ...{ 'portolan-cluster-port': clusterPort, ...(service !== name && { 'portolan-base-name': name }) },
      };
      const Checks = [{ CheckID: ID, Name: ID, ServiceID: ID, Status: isHealthy ? 'passing' : 'critical' }];
      await lab.register(service, `${address}:9`, { ID, Meta, Weights: { Passing: weight, Warning: 1 }, Checks });
    }
  }

  /** The agent writes changes in order, so the kernel has all earlier ones when a new name resolves. */
  async function untilWritten(names: readonly Name[]): Promise<void> {
    for (const { name, instances } of names) {
      const expected = instances
        .filter(({ isHealthy }) => isHealthy)
        .map(({ target, weight }) => `${target} ${weight}`);
      const current = async () =>
        (await lab.status(name))?.instances?.map(({ target, weight }) => `${target} ${weight}`).sort();
      await expect.poll(current).toEqual(expected.sort());
    }
    await lab.register(`barrier${++lastPort}`, `${addresses[0]}:9`);
    await lab.resolve(`barrier${lastPort}`);
  }

  async function expectModel(name: Name, address: string): Promise<void> {
    for (const port of name.hasSeveralPorts ? [...containerPorts, otherPort] : [otherPort]) {
      const model = modelOf(name, port);
      const count = Object.keys(model).length === 1 ? 5 : callsPerPort;
      const caller = lab.callers[port === containerPorts[0] ? 'host' : 'container'];
      const results = await caller.run('call', { address, port, count, intervalMs: 0 });
      expect(Object.keys(model), `${name.name}:${port}`).toEqual(expect.arrayContaining(Object.keys(results)));
      for (const [result, share] of Object.entries(model)) {
        // Weights are rounded to slots by up to a tenth, and the lightest target gets at least one.
        const tolerance = deviationsMax * Math.sqrt(count * share * (1 - share)) + 0.1 * count * share + 5;
        expect(Math.abs((results[result] ?? 0) - count * share), `${name.name}:${port} ${result}`).toBeLessThan(
          tolerance,
        );
      }
    }
  }

  beforeAll(async () => {
    lab = new TableLab();
    addresses = await lab.newAddresses(17);
  }, timeout);
  afterAll(() => lab?.close());

  // The image has the nft of Debian 12, so only that version runs beside another one.
  describe.each([
    ['Debian 11', 'Debian 11'],
    ['Debian 12', 'Debian 13'],
    ['Debian 13', 'Debian 12'],
  ] as const)('with the nft of %s, beside that of %s', (own, other) => {
    const hostNft = (commands: string): Promise<string> => lab.nft(lab.host, commands, nftDirectories[other]);
    const names = new Map<Name, string>();

    beforeAll(async () => {
      await lab.agent.kill();
      await lab.nft(lab.host, 'flush ruleset', nftDirectories['Debian 13']);
      await hostNft('table inet filter { set banned { type ipv4_addr; elements = { 192.0.2.1 } }\n}');
      await lab.startAgent(nftDirectories[own]);
    }, timeout);

    test.each(seedsOf({ quick: 1, soak: 30 }))(
      'connections follow the model, also after changes (seed %i)',
      async (seed) => {
        const random = new SeededRandom(seed + own.charCodeAt(8));
        names.clear();
        for (let count = 0; count < 6; count++) {
          const name = generate(random, `seed${seed}name${count}`);
          await lab.servers.run(
            'listen',
            name.instances.map(({ target }) => target),
          );
          await register(name);
          names.set(name, await lab.resolve(name.name));
        }
        for (const round of [0, 1]) {
          for (const name of round === 0 ? [] : names.keys()) {
            for (const instance of name.instances) {
              if (random.next() < 0.3) instance.isHealthy = !instance.isHealthy;
              if (random.next() < 0.3) instance.weight = 1 + Math.floor(random.next() * 20);
            }
            await register(name);
          }
          await untilWritten([...names.keys()]);
          for (const [name, address] of names) await expectModel(name, address);
        }
        expect(lab.agent.log).not.toContain('writing it again');
        const limits = (await lab.problems()).filter(({ code }) => code.startsWith('virtual_addresses'));
        expect(limits).toMatchObject(
          own === 'Debian 11' ? [{ subject: 'kernel', cause: expect.stringContaining('retries') }] : [],
        );
      },
    );

    test("the host's nft lists the table, and the agent repairs it after a flush", async () => {
      await lab.nft(lab.host, 'delete table inet filter', nftDirectories[other]);
      expect(await hostNft('list ruleset')).toContain('chain masquerading');
      await hostNft('flush table ip portolan');
      await expect.poll(() => hostNft('list chain ip portolan masquerading')).toContain('masquerade');
      for (const [name, address] of names) await expectModel(name, address);
      // The agent checks the table every two seconds, and must now find it intact.
      await sleep(3000);
      expect(lab.agent.log.match(/writing it again/g)).toHaveLength(1);
    });

    test('a saved ruleset loads again, and works without the agent', async () => {
      await lab.agent.kill();
      lab.agent.log = '';
      const nft = `${nftDirectories[own]}/nft`;
      await lab.sh(
        lab.host,
        `${nft} list ruleset >"$1"; ${nft} flush ruleset; ${nft} -f "$1"`,
        `${lab.host.directory}/saved.nft`,
      );
      for (const [name, address] of names) await expectModel(name, address);
    });
  });

  test('a real network in the range stays reachable while the table is replaced', async () => {
    const [address, port, count] = ['198.19.200.1', 80, 1000];
    await lab.sh(
      lab.remote,
      `ip address add ${address}/24 dev eth0; ip route add 172.17.0.0/24 via ${lab.host.address}`,
    );
    await lab.sh(lab.host, 'ip route add 198.19.200.0/24 dev eth0');
    await lab.servers.run('listen', [`${address}:${port}`]);
    await lab.startAgent();
    await expect.poll(() => lab.nft(lab.host, 'list table ip portolan')).toContain('198.19.200.0/24');
    await lab.agent.kill();
    const file = `${lab.host.directory}/replacement.nft`;
    await lab.sh(lab.host, '{ echo delete table ip portolan; nft list table ip portolan; } >"$1"', file);

    const replacing = lab.sh(lab.host, 'until [ -e "$1.done" ]; do nft -f "$1"; done', file);
    const callers = [lab.callers.host, lab.callers.container];
    const results = await Promise.all(
      callers.map((caller) => caller.run('call', { address, port, count, intervalMs: 1 })),
    );
    await Promise.all([lab.sh(lab.host, 'touch "$1.done"', file), replacing]);
    expect(results).toEqual(callers.map(() => ({ [`${address}:${port}`]: count })));
  });
});
