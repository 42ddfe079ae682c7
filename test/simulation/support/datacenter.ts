// Datacenters of several servers each on one virtual clock, for what happens between them. Consensus within a datacenter
// is taken for granted: one log that each server applies after a while, and a leader that changes when the test says so.
// Between datacenters calls are lost, late, and overtake each other.
import { type Random, sleep } from '../../../src/interfaces/index.ts';
import { CallError } from '../../../src/model/index.ts';
import { RpcError, type RpcServerAddress } from '../../../src/rpc/index.ts';
import { type CallServer } from '../../../src/rpc/server-methods.ts';
import {
  type CommandLog,
  type Consensus,
  createServer,
  MemoryLog,
  type Server,
  type ServerOptions,
} from '../../../src/server/index.ts';
import {
  type Command,
  type CommandName,
  type CommandOf,
  type CommandResult,
  StateStore,
} from '../../../src/state/index.ts';
import { silentLogger } from '../../helpers/logger.ts';
import type { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import type { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

/** Until a majority has an entry, and until a follower has applied it (ms). */
const commitMsMax = 20;
const lagMsMax = 300;
/** Until a call has crossed over to the other datacenter (ms). */
const crossingMsMax = 200;
/** Like the peer's own limit; a call that is lost is noticed then. */
const silenceMs = 10_000;

const metrics = { count() {}, gauge() {}, sample() {} };

/** What goes wrong between datacenters. */
export interface Weather {
  /** Part of all calls that are lost, on either way. */
  loss: number;
  isCut: boolean;
}

/** One server's view of the log. */
class Seat implements Consensus {
  readonly store = new StateStore();
  readonly address: string;
  readonly #datacenter: SimulatedDatacenter;
  readonly #listeners = new Set<() => void>();
  /** For what has nothing to do with agreement. */
  readonly #memory: MemoryLog;
  #applied = 0;

  constructor(datacenter: SimulatedDatacenter, address: string, clock: VirtualClock) {
    this.#datacenter = datacenter;
    this.address = address;
    this.#memory = new MemoryLog({ store: this.store, address, clock, metrics });
  }

  get isLeader(): boolean {
    return this.#datacenter.leader === this;
  }
  get isLeaseHeld(): boolean {
    return this.isLeader;
  }
  get leaderAddress(): string {
    return this.#datacenter.leader?.address ?? '';
  }
  get peers(): readonly string[] {
    return this.#datacenter.seats.map(({ address }) => address);
  }
  get lastIndex(): number {
    return this.#datacenter.entries.length + 1;
  }
  get lastContactNs(): number {
    return this.isLeader ? 0 : 1;
  }
  get term(): number {
    return this.#datacenter.term;
  }
  get lastTerm(): number {
    return this.#datacenter.term;
  }
  get configuration(): CommandLog['configuration'] {
    return this.#memory.configuration;
  }
  readonly configurationIndex = 1;

  async propose<T extends CommandName>(command: CommandOf<T>): Promise<CommandResult<T>> {
    const { clock, random, term } = this.#datacenter;
    if (!this.isLeader) throw new CallError('No cluster leader');
    await sleep(clock, random.next() * commitMsMax);
    const isDeposed = this.#datacenter.term !== term;
    // Of a write that is under way when the leader falls nobody knows what becomes of it.
    if (isDeposed && random.next() < 0.5) throw new CallError('leadership lost while committing log');
    const index = this.#datacenter.append(command as Command);
    if (isDeposed) throw new CallError('leadership lost while committing log');
    return this.#applyUpTo(index) as CommandResult<T>;
  }

  /** Applies what it has not. @returns the result of the last one; throws its failure */
  #applyUpTo(index: number): unknown {
    let outcome = (): unknown => undefined;
    while (this.#applied < index - 1) {
      const command = this.#datacenter.entries[this.#applied]!;
      this.#applied++;
      try {
        const result = this.store.apply(this.#applied + 1, command);
        outcome = () => result;
      } catch (error) {
        outcome = () => {
          throw error;
        };
      }
    }
    return outcome();
  }

  catchUp(): void {
    try {
      this.#applyUpTo(this.lastIndex);
    } catch {
      // Who proposed it hears of it.
    }
  }

  async barrier(): Promise<void> {
    await sleep(this.#datacenter.clock, this.#datacenter.random.next() * commitMsMax);
    if (!this.isLeader) throw new CallError('leadership lost while committing log');
    this.catchUp();
  }
  verifyLeader(): Promise<void> {
    return this.isLeader ? Promise.resolve() : Promise.reject(new CallError('not the leader'));
  }
  onLeadership(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
  leaderChanged(): void {
    for (const listener of this.#listeners) listener();
  }
  addVoter(): Promise<void> {
    return Promise.resolve();
  }
  addNonvoter(): Promise<void> {
    return Promise.resolve();
  }
  removeServer(): Promise<void> {
    return Promise.resolve();
  }
  transferLeadership(): Promise<void> {
    return Promise.reject(new CallError('cannot find peer to transfer leadership to'));
  }
  bootstrap(): Promise<void> {
    return Promise.resolve();
  }
  save(): ReturnType<Consensus['save']> {
    return this.#memory.save();
  }
  restore(): Promise<void> {
    return Promise.reject(new Error('nothing is restored here'));
  }
  stats(): Readonly<Record<string, string>> {
    return {};
  }
}

export class SimulatedDatacenter {
  readonly name: string;
  readonly clock: VirtualClock;
  readonly random: Random;
  readonly seats: readonly Seat[];
  readonly servers: readonly Server[];
  readonly entries: Command[] = [];
  term = 1;
  leader: Seat | undefined;

  /** @param all every datacenter by its name; this one puts itself there */
  constructor(parts: {
    readonly name: string;
    readonly size: number;
    readonly clock: VirtualClock;
    readonly random: SeededRandom;
    readonly weather: Weather;
    readonly all: Map<string, SimulatedDatacenter>;
    readonly options: Partial<ServerOptions>;
  }) {
    const { name, clock, random, all } = parts;
    this.name = name;
    this.clock = clock;
    this.random = random.fork();
    const net = all.size + 1;
    this.seats = Array.from({ length: parts.size }, (_, at) => new Seat(this, `10.0.${net}.${at + 1}:8300`, clock));
    all.set(name, this);
    const addressOf = (datacenter: string, seat: Seat): RpcServerAddress => {
      const [address = '', port] = seat.address.split(':');
      return { name: seat.address, datacenter, address, port: Number(port) };
    };
    this.servers = this.seats.map((seat, at) =>
      createServer({
        datacenter: name,
        nodeName: `${name}-${at}`,
        nodeId: random.uuid(),
        address: seat.address.split(':')[0]!,
        serverPort: 8300,
        version: '1.8.7',
        clock,
        random: random.fork(),
        logger: silentLogger,
        metrics,
        store: seat.store,
        log: seat,
        cluster: {
          members: () => [],
          callServer: this.#callerTo(all, parts.weather),
          dialSnapshot: () => Promise.reject(new Error('no snapshots here')),
          forceLeave: () => Promise.resolve(),
          wan: {
            datacenters: () => [...all.keys()],
            serversOf: (other) => {
              const seats = all.get(other)?.seats ?? [];
              const first = Math.floor(this.random.next() * seats.length);
              return [...seats.slice(first), ...seats.slice(0, first)].map((found) => addressOf(other, found));
            },
            coordinates: () => [],
          },
        },
        ...parts.options,
      }),
    );
  }

  /** The first server leads; its duties take their time. */
  start(): void {
    this.elect(0);
    for (const server of this.servers) void server.start().catch(() => undefined);
  }

  /** Another server leads from now on. */
  elect(at = Math.floor(this.random.next() * this.seats.length)): void {
    this.term++;
    this.leader = this.seats[at];
    for (const seat of this.seats) seat.leaderChanged();
  }

  /** Puts a command into the log. @returns its index */
  append(command: Command): number {
    this.entries.push(command);
    const index = this.entries.length + 1;
    for (const seat of this.seats) {
      if (seat !== this.leader) this.clock.after(this.random.next() * lagMsMax, () => seat.catchUp());
    }
    return index;
  }

  #callerTo(all: ReadonlyMap<string, SimulatedDatacenter>, weather: Weather): CallServer {
    const call = async (
      to: RpcServerAddress,
      method: string,
      request: unknown,
      { signal = never }: { readonly signal?: AbortSignal } = {},
    ): Promise<unknown> => {
      const target = all.get(to.datacenter)!;
      const server = target.servers[target.seats.findIndex(({ address }) => address === `${to.address}:${to.port}`)]!;
      const cross = async (): Promise<void> => {
        if (target === this) return;
        if (weather.isCut || this.random.next() < weather.loss) {
          await sleep(this.clock, this.random.next() * silenceMs, signal);
          throw new RpcError('lost', 'EOF');
        }
        await sleep(this.clock, this.random.next() * crossingMsMax, signal);
      };
      if (method.startsWith('ConnectCA.')) throw new RpcError('server', 'no keys are made here');
      await cross();
      const context = { remote: { address: this.name, port: 1 }, signal };
      const reply = await server.rpc.handler(method, request, context).catch((error: unknown) => {
        throw new RpcError('server', (error as Error).message);
      });
      await cross();
      return reply;
    };
    return call as unknown as CallServer;
  }
}

const never = new AbortController().signal;
