// Simulates datacenters of several servers on one virtual clock, to test the traffic between them. Consensus within a
// datacenter is faked: all servers apply one shared log with a delay, and the test decides when the leader changes.
// Calls between datacenters are lost, delayed and reordered.
import { type Random, sleep } from '../../../src/base/interfaces/index.ts';
import { CallError } from '../../../src/base/model/index.ts';
import { RpcError, type RpcServerAddress } from '../../../src/cluster/rpc/index.ts';
import { type CallServer } from '../../../src/cluster/rpc/server-methods.ts';
import {
  type CommandLog,
  type Consensus,
  createServer,
  MemoryLog,
  type Server,
  type ServerOptions,
} from '../../../src/cluster/server/index.ts';
import {
  type Command,
  type CommandName,
  type CommandOf,
  type CommandResult,
  StateStore,
} from '../../../src/cluster/state/index.ts';
import { silentLogger } from '../../helpers/logger.ts';
import { silentMetrics as metrics } from '../../helpers/metrics.ts';
import type { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import type { VirtualClock } from '../../helpers/sim/virtual-clock.ts';

/** The maximum delay until an entry is committed, and until a follower applies it, in ms. */
const commitMsMax = 20;
const lagMsMax = 300;
/** The maximum one-way latency between datacenters, in ms. */
const wanLatencyMsMax = 200;
/** The maximum time until a lost call is detected. It is similar to Consul's timeout. */
const lossTimeoutMs = 10_000;

/** The faults of the link between datacenters. */
export interface LinkFaults {
  /** The fraction of requests and responses that are lost. */
  loss: number;
  isPartitioned: boolean;
}

/** A fake of one server's Raft node. It applies the datacenter's shared log to the server's state store. */
class FakeConsensus implements Consensus {
  readonly store = new StateStore();
  readonly hasLostEntries = false;
  readonly address: string;
  readonly #datacenter: SimulatedDatacenter;
  readonly #listeners = new Set<() => void>();
  /** An in-memory log to which this fake delegates `configuration` and `save`. */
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
    return this.#datacenter.replicas.map(({ address }) => address);
  }
  get lastIndex(): number {
    return this.#datacenter.entries.length + 1;
  }
  get lastContactNs(): number {
    return this.isLeader ? 0 : 1;
  }
  get stateAgeNs(): number {
    return this.lastContactNs;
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
  readonly hasCommittedState = true;
  readonly isCurrent = true;
  readonly diskFailure = undefined;

  async propose<T extends CommandName>(command: CommandOf<T>): Promise<CommandResult<T>> {
    const { clock, random, term } = this.#datacenter;
    if (!this.isLeader) throw new CallError('No cluster leader');
    await sleep(clock, random.next() * commitMsMax);
    const isDeposed = this.#datacenter.term !== term;
    // A write that is in flight during a leader change may or may not be committed.
    if (isDeposed && random.next() < 0.5) throw new CallError('leadership lost while committing log');
    const index = this.#datacenter.append(command as Command);
    if (isDeposed) throw new CallError('leadership lost while committing log');
    return this.#applyUpTo(index) as CommandResult<T>;
  }

  /** Applies the missing entries up to `index`. Returns the result of the last one, or throws its error. */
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
      // Ignore the error of a replicated command, because only the server that proposed the command reports it.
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
  moveServer(): Promise<void> {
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
  readonly replicas: readonly FakeConsensus[];
  readonly servers: readonly Server[];
  readonly entries: Command[] = [];
  term = 1;
  leader: FakeConsensus | undefined;

  /** @param config.all All datacenters by name. The constructor adds this datacenter to the map. */
  constructor(config: {
    readonly name: string;
    readonly size: number;
    readonly clock: VirtualClock;
    readonly random: SeededRandom;
    readonly link: LinkFaults;
    readonly all: Map<string, SimulatedDatacenter>;
    readonly options: Partial<ServerOptions>;
  }) {
    const { name, clock, random, all } = config;
    this.name = name;
    this.clock = clock;
    this.random = random.fork();
    const net = all.size + 1;
    this.replicas = Array.from(
      { length: config.size },
      (_, at) => new FakeConsensus(this, `10.0.${net}.${at + 1}:8300`, clock),
    );
    all.set(name, this);
    const addressOf = (datacenter: string, replica: FakeConsensus): RpcServerAddress => {
      const [address = '', port] = replica.address.split(':');
      return { name: replica.address, datacenter, address, port: Number(port) };
    };
    this.servers = this.replicas.map((replica, at) =>
      createServer({
        datacenter: name,
        nodeName: `${name}-${at}`,
        nodeId: random.uuid(),
        address: replica.address.split(':')[0]!,
        serverPort: 8300,
        version: '1.8.7',
        clock,
        random: random.fork(),
        logger: silentLogger,
        metrics,
        store: replica.store,
        log: replica,
        cluster: {
          members: () => [],
          callServer: this.#callerTo(all, config.link),
          dialSnapshot: () => Promise.reject(new Error('no snapshots here')),
          forceLeave: () => Promise.resolve(),
          wan: {
            datacenters: () => [...all.keys()],
            serversOf: (other) => {
              const replicas = all.get(other)?.replicas ?? [];
              const first = Math.floor(this.random.next() * replicas.length);
              return [...replicas.slice(first), ...replicas.slice(0, first)].map((found) => addressOf(other, found));
            },
            // Lost calls end by themselves here, so there is no connection to close.
            disconnect: () => undefined,
            coordinates: () => [],
          },
        },
        ...config.options,
      }),
    );
  }

  /** Elects the first server and starts all servers without waiting for the leader's initialization. */
  start(): void {
    this.elect(0);
    for (const server of this.servers) void server.start().catch(() => undefined);
  }

  /** Starts a new term with the given server as leader. */
  elect(at = Math.floor(this.random.next() * this.replicas.length)): void {
    this.term++;
    this.leader = this.replicas[at];
    for (const replica of this.replicas) replica.leaderChanged();
  }

  /** Appends a command to the log. @returns Its index. */
  append(command: Command): number {
    this.entries.push(command);
    const index = this.entries.length + 1;
    for (const replica of this.replicas) {
      if (replica !== this.leader) this.clock.after(this.random.next() * lagMsMax, () => replica.catchUp());
    }
    return index;
  }

  #callerTo(all: ReadonlyMap<string, SimulatedDatacenter>, link: LinkFaults): CallServer {
    const call = async (
      to: RpcServerAddress,
      method: string,
      request: unknown,
      { signal = never }: { readonly signal?: AbortSignal } = {},
    ): Promise<unknown> => {
      const target = all.get(to.datacenter)!;
      const server =
        target.servers[target.replicas.findIndex(({ address }) => address === `${to.address}:${to.port}`)]!;
      const cross = async (): Promise<void> => {
        if (target === this) return;
        if (link.isPartitioned || this.random.next() < link.loss) {
          await sleep(this.clock, this.random.next() * lossTimeoutMs, signal);
          throw new RpcError('lost', 'EOF');
        }
        await sleep(this.clock, this.random.next() * wanLatencyMsMax, signal);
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
