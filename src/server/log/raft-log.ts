/**
 * Implements the command log with Raft. Commands become log entries, large commands are split into chunks, and Raft
 * errors are translated to RPC errors.
 */
import { type Clock, type Metrics, type Random, sleep } from '../../interfaces/index.ts';
import { CallError } from '../../model/index.ts';
import {
  type Configuration,
  RaftError,
  type RaftNode,
  type Role,
  type SnapshotMeta,
  type SnapshotStore,
} from '../../raft/index.ts';
import {
  splitCommand,
  type Command,
  type CommandName,
  type CommandOf,
  type CommandResult,
  prepareCommand,
} from '../../state/index.ts';
import { type Consensus, neverContactedNs, type SavedState } from './command-log.ts';

const applyCounter: readonly string[] = ['raft', 'apply'];
const barrierCounter: readonly string[] = ['raft', 'barrier'];
const verifyCounter: readonly string[] = ['raft', 'verify_leader'];
const roleCounters: Readonly<Record<Role, readonly string[]>> = {
  follower: ['raft', 'state', 'follower'],
  candidate: ['raft', 'state', 'candidate'],
  leader: ['raft', 'state', 'leader'],
};
const commitSample: readonly string[] = ['raft', 'commitTime'];

export const noClusterLeader = 'No cluster leader';

/** The polling interval (in ms) and the attempt limit while waiting for a snapshot in progress. */
const snapshotPauseMs = 100;
const snapshotAttemptsMax = 600;

export interface RaftLogOptions {
  readonly node: RaftNode;
  /** The store to which the Raft node writes its snapshots. */
  readonly snapshots: SnapshotStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
}

export class RaftLog implements Consensus {
  readonly #node: RaftNode;
  readonly #snapshots: SnapshotStore;
  readonly #clock: Clock;
  readonly #metrics: Metrics;
  /** The operation ID of the last command. It starts at a random value to avoid collisions with other leaders. */
  #operation: bigint;
  #role: Role | undefined;

  constructor(options: RaftLogOptions) {
    this.#node = options.node;
    this.#snapshots = options.snapshots;
    this.#clock = options.clock;
    this.#operation = Buffer.from(options.random.bytes(8)).readBigUInt64BE();
    this.#metrics = options.metrics;
    this.#node.onLeadership(({ role }) => this.#countRole(role));
  }

  get lastIndex(): number {
    return this.#node.lastIndex;
  }
  get lastTerm(): number {
    return this.#node.lastTerm;
  }
  get isLeader(): boolean {
    return this.#node.isLeader;
  }
  get isLeaseHeld(): boolean {
    return this.#node.isLeaseHeld;
  }
  get leaderAddress(): string {
    return this.#node.leaderAddress;
  }
  get term(): number {
    return this.#node.term;
  }
  get configuration(): Configuration {
    return this.#node.configuration.configuration;
  }
  get configurationIndex(): number {
    return this.#node.configuration.index;
  }
  get peers(): readonly string[] {
    return this.configuration.Servers.map(({ Address }) => Address);
  }
  get lastContactNs(): number {
    const ms = this.#node.lastContactMs;
    return ms === undefined ? neverContactedNs : Math.round(ms * 1e6);
  }

  async propose<T extends CommandName>(command: CommandOf<T>): Promise<CommandResult<T>> {
    if (!this.#node.isLeader) throw new CallError(noClusterLeader);
    const startMs = this.#clock.monotonicMs();
    const { bytes } = prepareCommand(command as Command);
    this.#metrics.count(applyCounter);
    this.#operation = BigInt.asUintN(64, this.#operation + 1n);
    // All chunks are proposed synchronously, so that they are adjacent and in one term. Servers discard partial
    // commands from earlier terms.
    const proposed = splitCommand(bytes, this.#operation).map(({ data, extensions }) =>
      this.#node.propose(data, extensions),
    );
    const applied = await withCallErrors(Promise.all(proposed));
    this.#metrics.sample(commitSample, this.#clock.monotonicMs() - startMs);
    const { result } = applied.at(-1)!;
    if (result instanceof CallError) throw result;
    return result as CommandResult<T>;
  }

  async barrier(): Promise<void> {
    this.#metrics.count(barrierCounter);
    await withCallErrors(this.#node.barrier());
  }
  verifyLeader(): Promise<void> {
    this.#metrics.count(verifyCounter);
    return withCallErrors(this.#node.verifyLeader());
  }
  async addVoter(id: string, address: string): Promise<void> {
    await withCallErrors(this.#node.addVoter(id, address));
  }
  async addNonvoter(id: string, address: string): Promise<void> {
    await withCallErrors(this.#node.addNonvoter(id, address));
  }
  async removeServer(id: string): Promise<void> {
    await withCallErrors(this.#node.removeServer(id));
  }
  transferLeadership(to?: string): Promise<void> {
    return withCallErrors(this.#node.transferLeadership(to));
  }
  bootstrap(configuration: Configuration): Promise<void> {
    return withCallErrors(this.#node.bootstrap(configuration));
  }
  onLeadership(listener: () => void): () => void {
    return this.#node.onLeadership(listener);
  }
  stats(): Readonly<Record<string, string>> {
    return this.#node.stats();
  }

  async save(): Promise<SavedState> {
    // A snapshot must end at a command or a barrier. After a barrier it includes everything, also configuration
    // changes.
    if (this.#node.isLeader) await this.barrier();
    const meta = await this.#newestSnapshot();
    return { meta, chunks: () => this.#snapshots.read(meta) };
  }

  async restore({ meta, chunks }: SavedState): Promise<void> {
    await withCallErrors(this.#node.restore({ index: meta.Index, chunks }));
  }

  /** Counts role changes. A follower that switches to another leader is not counted. */
  #countRole(role: Role): void {
    if (role === this.#role) return;
    this.#role = role;
    this.#metrics.count(roleCounters[role]);
  }

  async #newestSnapshot(): Promise<SnapshotMeta> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#node.snapshot();
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
        const [newest] = await this.#snapshots.list();
        if (newest !== undefined && newest.Index >= this.#node.appliedIndex) return newest;
        // Another snapshot is in progress, or a snapshot cannot end at the latest entries.
        if (attempt === snapshotAttemptsMax) throw new CallError(error.message, { cause: error });
        await sleep(this.#clock, snapshotPauseMs);
      }
    }
  }
}

/**
 * Converts Raft errors to CallErrors. `not-leader` becomes `No cluster leader`, which callers can retry on another
 * server.
 */
async function withCallErrors<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    throw new CallError(error.code === 'not-leader' ? noClusterLeader : error.message, { cause: error });
  }
}
