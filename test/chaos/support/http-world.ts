/**
 * Two HTTP servers before the same world: one remembers answers, the other asks each time. The world is a few states of a
 * real server, which follow each other in a ring; all else that an answer depends on changes, too, when a test says so.
 */
import type { Duplex } from 'node:stream';
import { type AgentDoor, createHttpServer, httpOptionDefaults, type HttpServer } from '../../../src/http/index.ts';
import type { Logger } from '../../../src/interfaces/index.ts';
import { Validity } from '../../../src/lib/index.ts';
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
} from '../../../src/model/index.ts';
import { silentLogger } from '../../helpers/logger.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../helpers/sim/virtual-clock.ts';
import { uncached } from '../../helpers/uncached.ts';
import { type Single, singleServer } from '../../unit/server/single.ts';

/** Tokens, of which the first may always read. */
export const tokens = ['good', 'other'] as const;
/** Keys whose values name them. */
export const ownKeys = ['k0', 'k1', 'k2', 'k3'] as const;
const statesMax = 6;
/** Stand for the index that a client knows who has asked a moment ago: of the key "a", and of the service "web". */
export const presentIndex = { kv: '@kv@', service: '@sv@' } as const;
const fourDigits = (index: number): string => String(index).padStart(4, '0');

/** One of the servers. */
export interface Twin {
  accept(connection: Duplex): void;
  /** How many answers of endpoints it has given, made or remembered. */
  readonly answered: number;
}

export class World {
  readonly clock = new VirtualClock();
  readonly #singles: Single[] = [];
  /** What clients know that have seen it, by state. */
  readonly #indexes: { readonly kv: string; readonly service: string }[] = [];
  readonly #validity = new Validity({
    isOn: () => true,
    answersReads: () => this.leads,
    rights: () => this.#rightsEdition,
  });
  readonly #services = [new Map<string, NodeService>(), new Map([['web', serviceOf('web')]])];
  readonly #waiting = new Set<(isRestored: boolean) => void>();
  readonly #servers: HttpServer[] = [];
  #state = 0;
  #registered = 0;
  #headers = 0;
  leads = true;
  /** Whether only those read who bring the right token. */
  isStrict = false;
  #rightsEdition = 0;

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

  /** Names all that an answer depends on. */
  get name(): string {
    return `${this.#state}${this.#registered}${this.#headers}${this.isStrict ? 's' : ''}`;
  }

  /** Bytes with the present indexes in their places. */
  present(bytes: Buffer): Buffer {
    if (!bytes.includes('@')) return bytes;
    const { kv, service } = this.#indexes[this.#state]!;
    return Buffer.from(
      bytes.toString('latin1').replaceAll(presentIndex.kv, kv).replaceAll(presentIndex.service, service),
      'latin1',
    );
  }

  /** As at the beginning. */
  reset(): void {
    this.leads = true;
    if (this.isStrict) this.changeRights();
    this.#registered = 0;
    if (this.#headers !== 0) this.reload();
    this.#state = statesMax - 1;
    this.write();
    this.#validity.allChanged();
  }

  /** The next state. Behind the last one the first is restored. */
  write(): void {
    this.#state = (this.#state + 1) % statesMax;
    // Nobody hears of what is written elsewhere.
    if (this.leads) this.#validity.clusterChanged();
    this.#wake(this.#state === 0);
  }

  #wake(isRestored: boolean): void {
    for (const wake of [...this.#waiting]) wake(isRestored);
  }

  /** Another server leads, or this one again. */
  elect(): void {
    this.leads = !this.leads;
    this.#validity.clusterChanged();
  }

  register(): void {
    this.#registered = 1 - this.#registered;
    this.#validity.agentChanged();
  }

  changeRights(): void {
    this.isStrict = !this.isStrict;
    this.#rightsEdition++;
    this.#wake(false);
  }

  /** Other options are in force. */
  reload(): void {
    this.#headers = 1 - this.#headers;
    for (const server of this.#servers) server.reload(this.#options());
  }

  #options() {
    const responseHeaders: Record<string, string> = this.#headers === 0 ? {} : { 'X-New': 'yes' };
    return { ...httpOptionDefaults, datacenter: 'dc1', responseHeaders };
  }

  async open(remembers: boolean): Promise<Twin> {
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
    } as unknown as AgentDoor;
    const logger: Logger = { ...silentLogger, wants: (level) => level !== 'debug' };
    let answered = 0;
    const server = createHttpServer({
      caller,
      cache: uncached(caller),
      agent,
      options: this.#options(),
      ...(remembers ? { validity: this.#validity } : {}),
      clock: this.clock,
      random: new SeededRandom(1),
      logger,
      metrics: { count() {}, gauge() {}, sample: () => void answered++ },
    });
    await server.start([]);
    this.#servers.push(server);
    return {
      accept: (connection) => server.accept(connection),
      get answered() {
        return answered;
      },
    };
  }

  async #call(method: CallName, request: CallRequest<CallName>, signal?: AbortSignal): Promise<unknown> {
    // All writes of clients fail: how the world goes on is said above.
    if (method === 'KVS.Apply') return false;
    const { MinQueryIndex = 0, MaxQueryTime = 0, ...question } = request as QueryOptions;
    const read = (): Promise<CallReply<CallName>> => {
      if (this.isStrict && question.Token !== tokens[0]) throw new CallError('Permission denied');
      return this.#singles[this.#state]!.server.caller.call(method, question);
    };
    const reply = await read();
    if (MinQueryIndex === 0) return reply;
    const untilMs = this.clock.monotonicMs() + (MaxQueryTime / 1e6 || httpOptionDefaults.defaultQueryTimeMs);
    for (let last = reply; ; last = await read()) {
      if ((last as QueryMeta).Index > MinQueryIndex) return last;
      if ((await this.#change(untilMs - this.clock.monotonicMs(), signal)) === 'answer') return await read();
    }
  }

  /** Waits for a write; a restore and the end of the time ask for an answer, whatever it is. */
  #change(waitMs: number, signal?: AbortSignal): Promise<'look' | 'answer'> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) return reject(signal.reason as Error);
      const settle = (outcome: () => void): void => {
        this.#waiting.delete(wake);
        timer.cancel();
        signal?.removeEventListener('abort', abort);
        outcome();
      };
      const wake = (isRestored: boolean): void => settle(() => resolve(isRestored ? 'answer' : 'look'));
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

async function writeTo({ call }: Single, write: number): Promise<void> {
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
