// Lets many more names come and go than a built client agent has room for, with restarts in between, and checks what
// they still cost. The soak run uses 10,000 names and the default limit.
// @schedule light
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'vitest';
import type { VirtualAddressesView } from '../../../src/base/model/index.ts';
import { queryDns } from '../../helpers/agents/agent-requests.ts';
import { HeapProbe } from '../../helpers/agents/heap-probe.ts';
import { namespacesSkipReason, Network } from '../../helpers/agents/namespaces.ts';
import { describeWith, realConsul } from '../../helpers/programs/clients.ts';
import { sizeOf } from '../../helpers/settings.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { runIn } from '../support/router.ts';
import { createCertificates, SecureAgent } from './secure-agent.ts';
import { range } from './table-lab.ts';

const batchSize = 25;
const heapGrowthBytesMax = 20e6;
/** Several times the 30 s for which an unused name keeps its watch, in ms. */
const idleMsMax = 110_000;
const small = { names: 100, namesMax: 40 };
const full = {
  names: sizeOf({ quick: small.names, soak: 10_000 }),
  namesMax: sizeOf({ quick: small.namesMax, soak: 4096 }),
};
const timeout = 300_000 + 100 * full.names;

class Lab {
  readonly network = new Network();
  readonly serverHost = this.network.addHost('server');
  readonly clientHost = this.network.addHost('client');
  readonly heap = new HeapProbe(this.network.directory);
  readonly server: SecureAgent;
  readonly client: SecureAgent;

  constructor(namesMax: number, program: readonly string[] | undefined) {
    const { directory } = this.network;
    const { serverHost, clientHost } = this;
    createCertificates(directory);
    clientHost.run('ip', 'route', 'add', 'default', 'via', serverHost.address);
    this.server = new SecureAgent({
      ...{ role: 'server', directory, netns: serverHost.netnsPath, address: serverHost.address },
      ...(program && { program }),
    });
    this.client = new SecureAgent({
      ...{ role: 'client', directory, netns: clientHost.netnsPath, address: clientHost.address, env: this.heap.env },
      config: { retry_join: [serverHost.address], virtual_addresses: { enabled: true, range, max_names: namesMax } },
    });
  }

  /** The server's HTTP API stands in for every instance. */
  register(name: string): Promise<unknown> {
    const Service = { Service: name, Port: 8500 };
    return this.server.api('catalog/register', { Node: 'previews', Address: this.serverHost.address, Service });
  }

  remove(name: string): Promise<unknown> {
    return this.server.api('catalog/deregister', { Node: 'previews', ServiceID: name });
  }

  /** Registers a service and looks it up once. @throws Error if it gets no address. */
  async deploy(name: string): Promise<string> {
    await this.register(name);
    const response = await queryDns({ host: this.clientHost.address, port: 8600 }, `${name}.virtual.consul`, 'A');
    const [answer] = response.answers ?? [];
    if (answer?.type !== 'A') throw new Error(`${name} has no address: ${JSON.stringify(response)}`);
    return answer.data;
  }

  isAnswered(address: string): Promise<boolean> {
    const curl = ['curl', '-sSf', '--noproxy', '*', '--max-time', '10', `http://${address}/v1/status/leader`];
    return runIn(this.clientHost.netnsPath, ...curl).then(Boolean, () => false);
  }

  async names(): Promise<readonly string[]> {
    const { addresses } = await this.client.api<VirtualAddressesView>('agent/virtual-addresses');
    return addresses.map(({ service }) => service);
  }

  /** Waits until the catalog has told the client that none of its names has an instance. */
  async untilEmpty(): Promise<void> {
    await waitUntil('names without instances', async () => {
      const { addresses } = await this.client.api<VirtualAddressesView>('agent/virtual-addresses');
      return addresses.every(({ instances }) => instances?.length === 0);
    });
  }

  /** Waits until the client watches this many services. */
  async untilWatched(services: number): Promise<void> {
    const isReached = async (): Promise<boolean> => {
      await sleep(1000);
      return (await this.client.gauge('consul_service_view_watches')) === services;
    };
    await waitUntil(`${services} watches`, isReached, idleMsMax);
  }

  async close(): Promise<void> {
    await Promise.all([this.client.kill(), this.server.kill()]);
    this.network.close();
  }
}

const namespaces = namespacesSkipReason() === undefined || undefined;

describeWith('names that have come and gone', { namespaces, consul: realConsul() }, (found) => {
  test.concurrent.for([
    { servers: 'Portolan', ...full },
    { servers: 'Consul', ...small },
  ])(
    '$names of them cost little with a $servers server',
    { timeout },
    async ({ servers, names, namesMax }, context) => {
      const { expect, onTestFinished, annotate } = context;
      const consul = servers === 'Consul' ? found.consul : undefined;
      const lab = new Lab(namesMax, consul === undefined ? undefined : [consul]);
      const { server, client } = lab;
      onTestFinished(() => lab.close());
      await server.start();
      await server.createLookupToken();
      await client.start();

      const kept = await lab.deploy('kept');
      expect([await lab.isAnswered(kept), await lab.names()]).toEqual([true, ['kept']]);
      await lab.untilWatched(1);
      const freshBytes = await lab.heap.measure(client);
      const freshQueries = await server.gauge('consul_rpc_queries_blocking');
      await lab.remove('kept');

      const addresses = new Set<string>();
      for (let first = 0; first < names; first += batchSize) {
        if (first === names / 4 || first === names / 2) {
          await client.end(first === names / 4 ? 'SIGTERM' : 'SIGKILL');
          await client.start();
        }
        // The batch may need the room of earlier names, so the client must know that they have no instances.
        if (2 * batchSize > namesMax) await lab.untilEmpty();
        const batch = Array.from({ length: batchSize }, (_, at) => `preview${first + at}-web`);
        for (const address of await Promise.all(batch.map((name) => lab.deploy(name)))) addresses.add(address);
        await Promise.all(batch.map((name) => lab.remove(name)));
      }
      expect(addresses).not.toContain(kept);
      if (2 * batchSize > namesMax) await lab.untilEmpty();
      expect(await lab.isAnswered(await lab.deploy('new'))).toBe(true);
      await lab.untilWatched(1);

      const known = await lab.names();
      expect([known.length, known.includes('kept')]).toEqual([namesMax, false]);
      const usedBytes = await lab.heap.measure(client);
      expect(usedBytes - freshBytes).toBeLessThan(heapGrowthBytesMax);
      // A Consul server keeps a query until its timeout, even if the client has closed it.
      const queries = await server.gauge('consul_rpc_queries_blocking');
      if (consul === undefined) expect(queries).toBe(freshQueries);
      else expect(server.log).not.toContain("can't find method");
      await annotate(
        `heap: ${freshBytes} bytes, then ${usedBytes}; blocking queries: ${freshQueries}, then ${queries}`,
      );

      await lab.register('kept');
      await waitUntil('a call to the address that a program has kept', () => lab.isAnswered(kept));
    },
  );
});
