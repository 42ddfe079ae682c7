/** Measures what one reply costs the server, with many readers that each have a TLS connection of their own. */
import { readFileSync } from 'node:fs';
import type { CallReply, CallRequest } from '../../../src/base/model/index.ts';
import { TcpNetwork } from '../../../src/platform/net/tcp-network.ts';
import { createTlsClient } from '../../../src/platform/net/tls-streams.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { createRpcClient, createRpcDialer, RpcPool, serverMethods } from '../../../src/cluster/rpc/index.ts';
import { certificateFilesOf, lookupToken } from '../../engine/calls-by-name/secure-agent.ts';
import { exactCpuMs } from '../support/cpu-time.ts';
import type { CatalogCluster } from './cluster.ts';
import { instanceOf } from './records.ts';

export const readerCount = 100;
export const largeServiceInstances = 100;

export interface Cost {
  readonly cpuMs: number;
  readonly bytes: number;
}

type Method = 'Internal.ServiceChanges' | 'Health.ServiceNodes' | 'Catalog.ListServices';

class Reader {
  readonly #pool: RpcPool;
  readonly call: <M extends Method>(method: M, request: Omit<CallRequest<M>, 'Datacenter'>) => Promise<CallReply<M>>;

  constructor({ network, serverHost }: CatalogCluster) {
    const clock = new SystemClock();
    const [ca = '', cert = '', key = ''] = Object.values(certificateFilesOf(network.directory, 'client')).map((file) =>
      readFileSync(file, 'utf8'),
    );
    const client = createTlsClient({ identity: () => ({ ca, cert, key }) });
    const tls = { client, verify: true, serverName: () => 'server.dc1.consul' };
    this.#pool = new RpcPool({ clock, dial: createRpcDialer({ network: new TcpNetwork(), tls }) });
    const rpc = createRpcClient({ pool: this.#pool, shapes: serverMethods, clock });
    const server = { name: 'server', datacenter: 'dc1', address: serverHost.address, port: 8300 };
    const options = { Datacenter: 'dc1', Token: lookupToken, AllowStale: true };
    this.call = (method, request) => rpc.call(server, method, { ...options, ...request } as never) as never;
  }

  close(): void {
    this.#pool.close();
  }
}

export class ServerCost {
  readonly #cluster: CatalogCluster;
  readonly #readers: readonly Reader[];
  #jobs = 0;

  constructor(cluster: CatalogCluster) {
    this.#cluster = cluster;
    this.#readers = Array.from({ length: readerCount }, () => new Reader(cluster));
  }

  /** Opens the connections in turn, because a server limits the number and the duration of handshakes. */
  async connect(): Promise<void> {
    for (const reader of this.#readers) await reader.call('Health.ServiceNodes', { ServiceName: 'consul' });
  }

  /** The list with all tags, which Consul's servers send after each registration. */
  ofFullList(): Promise<Cost> {
    const read = (): Promise<unknown> => this.#readers[0]!.call('Catalog.ListServices', {});
    return this.#measure(1, 1, read);
  }

  /** A reply with one new name, and the next request. The cost of the registration itself is subtracted. */
  async ofListChange(rounds: number): Promise<Cost> {
    const register = (): Promise<unknown> =>
      this.#cluster.server.api('catalog/register', instanceOf(0, `job${this.#jobs++}`, 'worker'));
    const alone = await this.#measure(rounds, readerCount, register);
    let last = await this.#readers[0]!.call('Internal.ServiceChanges', { Since: 0, Checksum: 0 });
    const both = await this.#measure(rounds, readerCount, async () => {
      const request = { Since: last.Index, Checksum: last.Checksum, MinQueryIndex: last.Index };
      const replies = this.#readers.map((reader) => reader.call('Internal.ServiceChanges', request));
      await register();
      last = (await Promise.all(replies))[0]!;
      if (last.IsFull || last.Entries.length !== 1) throw new Error('the server did not send one change');
    });
    return { cpuMs: both.cpuMs - alone.cpuMs, bytes: both.bytes };
  }

  /** A read of a service's instances, of which a change or the renewal of a watch causes one or two. */
  ofService(ServiceName: string, rounds: number): Promise<Cost> {
    const read = (reader: Reader): Promise<unknown> => reader.call('Health.ServiceNodes', { ServiceName });
    return this.#measure(rounds, readerCount, () => Promise.all(this.#readers.map(read)));
  }

  close(): void {
    for (const reader of this.#readers) reader.close();
  }

  /** Returns the cost of one reply. A first step fills the server's caches, and does not count. */
  async #measure(rounds: number, repliesPerStep: number, step: () => Promise<unknown>): Promise<Cost> {
    const read = async (): Promise<Cost> => ({
      bytes: await this.#cluster.rpcBytes('readers'),
      cpuMs: exactCpuMs(this.#cluster.server.pid!),
    });
    await step();
    const before = await read();
    for (let round = 0; round < rounds; round++) await step();
    const after = await read();
    const replies = rounds * repliesPerStep;
    return { cpuMs: (after.cpuMs - before.cpuMs) / replies, bytes: (after.bytes - before.bytes) / replies };
  }
}
