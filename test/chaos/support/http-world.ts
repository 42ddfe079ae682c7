/**
 * Runs a caching and a non-caching HTTP server on the same simulated cluster state. That state cycles through a few
 * prepared state stores. A test can also change the leadership, the ACLs, the local services and the response headers.
 */
import type { Duplex } from 'node:stream';
import { type AgentApi, createHttpServer, httpOptionDefaults, type HttpServer } from '../../../src/http/index.ts';
import type { Logger } from '../../../src/base/interfaces/index.ts';
import { CacheGeneration } from '../../../src/base/lib/index.ts';
import {
  CallError,
  type CallName,
  type CallReply,
  type CallRequest,
  emptyService,
  type NamedCaller,
  type NodeService,
  type QueryMeta,
  type QueryOptions,
} from '../../../src/base/model/index.ts';
import { silentLogger } from '../../helpers/logger.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';
import { uncached } from '../../helpers/uncached.ts';
import { type SingleServer, singleServer } from '../../helpers/sim/single-server.ts';

/** The ACL tokens that clients send. The first one always has read permission. */
export const tokens = ['good', 'other'] as const;
/** KV keys whose values contain the key name, so that a response for the wrong key is noticed. */
export const ownKeys = ['k0', 'k1', 'k2', 'k3'] as const;
const statesMax = 6;
/**
 * Placeholders in requests. Before sending, they are replaced with the current Raft index of the key "a" or of the
 * service "web".
 */
export const indexPlaceholders = { kv: '@kv@', service: '@sv@' } as const;
const fourDigits = (index: number): string => String(index).padStart(4, '0');

/** An HTTP server under test. */
export interface TestServer {
  accept(connection: Duplex): void;
  /** The number of endpoint responses, cached or not. */
  readonly responseCount: number;
}

export class World {
  readonly clock = new VirtualClock();
  readonly #singles: SingleServer[] = [];
  /** For each prepared state, the Raft indexes of the key "a" and the service "web". */
  readonly #indexes: { readonly kv: string; readonly service: string }[] = [];
  readonly #cacheGeneration = new CacheGeneration({
    isEnabled: () => true,
    canServeReads: () => this.isLeader,
    aclGeneration: () => this.#aclGeneration,
  });
  readonly #services = [new Map<string, NodeService>(), new Map([['web', serviceOf('web')]])];
  readonly #waiting = new Set<(isRestored: boolean) => void>();
  readonly #servers: HttpServer[] = [];
  #state = 0;
  #registered = 0;
  #headers = 0;
  isLeader = true;
  /** Whether ACLs deny reads to every token except `tokens[0]`. */
  isStrict = false;
  #aclGeneration = 0;

  async start(): Promise<void> {
    for (let state = 0; state < statesMax; state++) {
      const single = singleServer();
      await single.server.start();
      for (let write = 0; write <= state; write++) await writeTo(single, write);
      const kv = await single.call('KVS.Get', { Key: 'a' });
      const service = await single.call('Health.ServiceNodes', { ServiceName: 'web' });
      this.#singles.push(single);
      this.#indexes.push({ kv: fourDigits(kv.Index), service: fourDigits(service.Index) });
    }
  }

  async stop(): Promise<void> {
    const stopped = Promise.all(this.#servers.map((server) => server.stop()));
    await this.clock.advance(10_000);
    await stopped;
    for (const { server } of this.#singles) server.stop();
  }

  /**
   * A string that identifies the current state, local services, headers and ACL mode. These are all the inputs that
   * the content of a response depends on.
   */
  get name(): string {
    return `${this.#state}${this.#registered}${this.#headers}${this.isStrict ? 's' : ''}`;
  }

  /** Replaces the placeholders with the current indexes. */
  fillIndexes(bytes: Buffer): Buffer {
    if (!bytes.includes('@')) return bytes;
    const { kv, service } = this.#indexes[this.#state]!;
    return Buffer.from(
      bytes.toString('latin1').replaceAll(indexPlaceholders.kv, kv).replaceAll(indexPlaceholders.service, service),
      'latin1',
    );
  }

  /** Restores the initial state. */
  reset(): void {
    this.isLeader = true;
    if (this.isStrict) this.toggleAcl();
    this.#registered = 0;
    if (this.#headers !== 0) this.reload();
    this.#state = statesMax - 1;
    this.write();
    this.#cacheGeneration.allChanged();
  }

  /**
   * Simulates a write by switching to the next prepared state. After the last state, it returns to the first one, which
   * simulates a snapshot restore.
   */
  write(): void {
    this.#state = (this.#state + 1) % statesMax;
    // Only the leader's cache is invalidated, because a server that is not the leader is not notified of writes.
    if (this.isLeader) this.#cacheGeneration.clusterChanged();
    this.#wake(this.#state === 0);
  }

  #wake(isRestored: boolean): void {
    for (const wake of [...this.#waiting]) wake(isRestored);
  }

  /** Toggles whether this server is the leader. */
  toggleLeadership(): void {
    this.isLeader = !this.isLeader;
    this.#cacheGeneration.clusterChanged();
  }

  register(): void {
    this.#registered = 1 - this.#registered;
    this.#cacheGeneration.agentChanged();
  }

  toggleAcl(): void {
    this.isStrict = !this.isStrict;
    this.#aclGeneration++;
    this.#wake(false);
  }

  /** Reloads the servers with different options. */
  reload(): void {
    this.#headers = 1 - this.#headers;
    for (const server of this.#servers) server.reload(this.#options());
  }

  #options() {
    const responseHeaders: Record<string, string> = this.#headers === 0 ? {} : { 'X-New': 'yes' };
    return { ...httpOptionDefaults, datacenter: 'dc1', responseHeaders };
  }

  async open(isCaching: boolean): Promise<TestServer> {
    const caller = {
      call: (method: CallName, request: CallRequest<CallName>, signal?: AbortSignal) =>
        this.#call(method, request, signal),
    } as unknown as NamedCaller;
    const agent = {
      nodeName: 'n1',
      datacenter: 'dc1',
      services: () => this.#services[this.#registered],
      checks: () => new Map(),
      onLocalChange: () => () => undefined,
    } as unknown as AgentApi;
    const logger: Logger = { ...silentLogger, wants: (level) => level !== 'debug' };
    let responseCount = 0;
    const server = createHttpServer({
      caller,
      cache: uncached(caller),
      agent,
      options: this.#options(),
      ...(isCaching ? { cacheGeneration: this.#cacheGeneration } : {}),
      clock: this.clock,
      random: new SeededRandom(1),
      logger,
      metrics: {
        count() {},
        gauge() {},
        sample: () => {
          responseCount++;
        },
      },
    });
    await server.start([]);
    this.#servers.push(server);
    return {
      accept: (connection) => server.accept(connection),
      get responseCount() {
        return responseCount;
      },
    };
  }

  async #call(method: CallName, request: CallRequest<CallName>, signal?: AbortSignal): Promise<unknown> {
    // Client writes always fail, so that only the methods above change the state.
    if (method === 'KVS.Apply') return false;
    const { MinQueryIndex = 0, MaxQueryTime = 0, ...query } = request as QueryOptions;
    const read = (): Promise<CallReply<CallName>> => {
      if (this.isStrict && query.Token !== tokens[0]) throw new CallError('Permission denied');
      return this.#singles[this.#state]!.server.caller.call(method, query);
    };
    const reply = await read();
    if (MinQueryIndex === 0) return reply;
    const untilMs = this.clock.monotonicMs() + (MaxQueryTime / 1e6 || httpOptionDefaults.defaultQueryTimeMs);
    for (let last = reply; ; last = await read()) {
      if ((last as QueryMeta).Index > MinQueryIndex) return last;
      if ((await this.#change(untilMs - this.clock.monotonicMs(), signal)) === 'respond') return await read();
    }
  }

  /**
   * Waits on behalf of a blocking query. The result is `changed` after a state change, and the query must then compare
   * its index again. The result is `respond` after a restore or a timeout, and the query must then respond even if its
   * index is unchanged.
   */
  #change(waitMs: number, signal?: AbortSignal): Promise<'changed' | 'respond'> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) return reject(signal.reason as Error);
      const settle = (outcome: () => void): void => {
        this.#waiting.delete(wake);
        timer.cancel();
        signal?.removeEventListener('abort', abort);
        outcome();
      };
      const wake = (isRestored: boolean): void => settle(() => resolve(isRestored ? 'respond' : 'changed'));
      const abort = (): void => settle(() => reject(signal!.reason as Error));
      const timer = this.clock.after(Math.max(0, waitMs), () => wake(true));
      this.#waiting.add(wake);
      signal?.addEventListener('abort', abort, { once: true });
    });
  }
}

function serviceOf(name: string): NodeService {
  return { ...emptyService, ID: name, Service: name, CreateIndex: 0, ModifyIndex: 0 };
}

async function writeTo({ call }: SingleServer, write: number): Promise<void> {
  const set = (Key: string, value: string): Promise<boolean> =>
    call('KVS.Apply', { Op: 'set', DirEnt: { Key, Value: Buffer.from(value), Flags: 0n } });
  const register = (port: number): Promise<unknown> =>
    call('Catalog.Register', {
      Node: `n${port}`,
      Address: '192.0.2.1',
      Service: { Service: 'web', ID: 'web', Port: port } as never,
    });
  if (write === 0) for (const port of [80, 81]) await register(port);
  if (write % 2 === 1) await register(81 + write);
  for (const key of ownKeys) if (write === 0 || key === `k${write}`) await set(key, `${key} of ${write}`);
  await set('a', String(write));
}
