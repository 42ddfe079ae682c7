/**
 * Implements the command log with Raft. Commands become log entries, large commands are split into chunks, and Raft
 * errors are translated to RPC errors.
 */
import { type Clock, type Metrics, type Random, sleep } from '../../../base/interfaces/index.ts';
import { nsPerMs } from '../../../base/lib/index.ts';
import { CallError, noClusterLeader } from '../../../base/model/index.ts';
import {
  type Configuration,
  diskFailureOf,
  RaftError,
  type RaftNode,
  type Role,
  sliceSnapshotStream,
  type SnapshotMeta,
  snapshotMeta,
  type SnapshotStore,
} from '../../raft/index.ts';
import {
  splitCommand,
  type Command,
  type CommandName,
  type CommandOf,
  type CommandResult,
  prepareCommand,
  readSnapshotIndex,
} from '../../state/index.ts';
import { type Consensus, neverContactedNs, type SavedState } from './command-log.ts';
import { streamOf } from './memory-log.ts';

const applyCounter: readonly string[] = ['raft', 'apply'];
const barrierCounter: readonly string[] = ['raft', 'barrier'];
const verifyCounter: readonly string[] = ['raft', 'verify_leader'];
const roleCounters: Readonly<Record<Role, readonly string[]>> = {
  follower: ['raft', 'state', 'follower'],
  candidate: ['raft', 'state', 'candidate'],
  leader: ['raft', 'state', 'leader'],
};
const commitSample: readonly string[] = ['raft', 'commitTime'];

/** While another snapshot is in progress, a save polls at this interval (in ms), up to `snapshotAttemptsMax` times. */
const snapshotPauseMs = 100;
const snapshotAttemptsMax = 600;
/** The highest index of a snapshot that can be restored. The indexes of later entries must remain safe integers. */
const restoredIndexMax = 2 ** 52;

/**
 * Returns the error for a call that needs a leader. Callers match the start of its message and retry on another server.
 */
export function noLeaderError({ diskFailure }: Pick<Consensus, 'diskFailure'>): CallError {
  return new CallError(withDiskFailure(noClusterLeader, diskFailure));
}

function withDiskFailure(message: string, diskFailure: string | undefined): string {
  return diskFailure === undefined ? message : `${message}: this server cannot write to its disk (${diskFailure})`;
}

function ageNs(ms: number | undefined): number {
  return ms === undefined ? neverContactedNs : Math.round(ms * nsPerMs);
}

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
  /**
   * The ID that marked the chunks of the last proposed command. It starts at a random value so that it does not collide
   * with the IDs of other leaders.
   */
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
  get hasCommittedState(): boolean {
    return this.#node.hasCommittedState;
  }
  get hasLostEntries(): boolean {
    return this.#node.health.loss?.lost !== undefined;
  }
  get diskFailure(): string | undefined {
    return this.#node.diskFailure?.message;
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
    // A server that has lost its whole log still names its peers, so that empty servers bootstrap no new cluster with it.
    return this.#node.electorate.Servers.map(({ Address }) => Address);
  }
  get lastContactNs(): number {
    return ageNs(this.#node.lastContactMs);
  }
  get isCurrent(): boolean {
    return this.#node.isCurrent;
  }
  get stateAgeNs(): number {
    return ageNs(this.#node.stateAgeMs);
  }

  async propose<T extends CommandName>(command: CommandOf<T>): Promise<CommandResult<T>> {
    if (!this.#node.isLeader) throw noLeaderError(this);
    const startMs = this.#clock.monotonicMs();
    const { bytes } = prepareCommand(command as Command);
    this.#metrics.count(applyCounter);
    this.#operation = BigInt.asUintN(64, this.#operation + 1n);
    // All chunks are proposed synchronously, so that they are adjacent in the log and have the same term. Servers
    // discard an incomplete command when a chunk from a later term arrives.
    const proposed = splitCommand(bytes, this.#operation).map(({ data, extensions }) =>
      this.#node.propose(data, extensions),
    );
    const applied = proposed.length === 1 ? proposed[0]! : Promise.all(proposed).then((all) => all.at(-1)!);
    const { result } = await this.#withCallErrors(applied);
    this.#metrics.sample(commitSample, this.#clock.monotonicMs() - startMs);
    if (result instanceof CallError) throw result;
    return result as CommandResult<T>;
  }

  async barrier(): Promise<void> {
    this.#metrics.count(barrierCounter);
    await this.#withCallErrors(this.#node.barrier());
  }
  verifyLeader(): Promise<void> {
    this.#metrics.count(verifyCounter);
    return this.#withCallErrors(this.#node.verifyLeader());
  }
  async addVoter(id: string, address: string): Promise<void> {
    await this.#withCallErrors(this.#node.addVoter(id, address));
  }
  async addNonvoter(id: string, address: string): Promise<void> {
    await this.#withCallErrors(this.#node.addNonvoter(id, address));
  }
  async moveServer(id: string, address: string): Promise<void> {
    await this.#withCallErrors(this.#node.moveServer(id, address));
  }
  async removeServer(id: string): Promise<void> {
    await this.#withCallErrors(this.#node.removeServer(id));
  }
  transferLeadership(to?: string): Promise<void> {
    return this.#withCallErrors(this.#node.transferLeadership(to));
  }
  bootstrap(configuration: Configuration): Promise<void> {
    return this.#withCallErrors(this.#node.bootstrap(configuration));
  }
  onLeadership(listener: () => void): () => void {
    const subscriptions = [this.#node.onLeadership(listener), this.#node.onCurrentChange(listener)];
    return () => {
      for (const unsubscribe of subscriptions) unsubscribe();
    };
  }
  stats(): Readonly<Record<string, string>> {
    return this.#node.stats();
  }

  async save(): Promise<SavedState> {
    // The leader first writes a barrier, because the last entry of a snapshot must be a command or a barrier. The
    // snapshot then includes all earlier entries, including configuration changes.
    if (this.#node.isLeader) await this.barrier();
    else await this.#withCallErrors(this.#node.untilRecovered());
    if (this.#node.diskFailure !== undefined) return await this.#saveInMemory();
    try {
      return await this.#withCallErrors(this.#saveOnDisk());
    } catch (error) {
      if (diskFailureOf(error) === undefined) throw error;
      return await this.#saveInMemory();
    }
  }

  async restore({ meta, chunks }: SavedState): Promise<void> {
    // The log must continue after the index of the state, even if the metadata specifies a lower one. Otherwise every
    // server would stop at the next command.
    const index = Math.max(meta.Index, await readSnapshotIndex(chunks()));
    if (index > restoredIndexMax) {
      throw new CallError(`cannot restore the snapshot: its index is ${index}, the limit is ${restoredIndexMax}`);
    }
    await this.#withCallErrors(this.#node.restore({ index, chunks }));
  }

  /** Counts role changes. A follower that switches to another leader is not counted. */
  #countRole(role: Role): void {
    if (role === this.#role) return;
    this.#role = role;
    this.#metrics.count(roleCounters[role]);
  }

  async #saveOnDisk(): Promise<SavedState> {
    for (let attempt = 1; ; attempt++) {
      try {
        return this.#openStored(await this.#node.snapshot());
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
        const current = await this.#findIntactSnapshot(this.#node.appliedIndex);
        if (current !== undefined) return this.#openStored(current);
        // If the state has not changed since a snapshot that is damaged now, only the memory still has it.
        const inMemory = error.code === 'nothing-new' ? await this.#saveInMemory().catch(() => undefined) : undefined;
        if (inMemory !== undefined) return inMemory;
        // The snapshot failed. A retry can succeed in two cases. Either another snapshot was in progress, or a leader
        // exists and can send the first entries to a server that has applied none.
        const isTemporary = error.code === 'snapshot-in-progress' || this.#node.leaderAddress !== '';
        const older = isTemporary ? undefined : await this.#findIntactSnapshot(0);
        if (older !== undefined) return this.#openStored(older);
        if (!isTemporary || attempt === snapshotAttemptsMax) throw error;
        await sleep(this.#clock, snapshotPauseMs);
      }
    }
  }

  #openStored(meta: SnapshotMeta): SavedState {
    return { meta, chunks: () => this.#snapshots.read(meta) };
  }

  /**
   * Returns the newest snapshot if it reaches `indexMin` and is intact. It is read in advance, because damage that is
   * found during the response can only abort that response.
   */
  async #findIntactSnapshot(indexMin: number): Promise<SnapshotMeta | undefined> {
    const [newest] = await this.#snapshots.list();
    if (newest === undefined || newest.Index < indexMin) return undefined;
    try {
      for await (const _ of this.#snapshots.read(newest));
      return newest;
    } catch {
      return undefined;
    }
  }

  /** Takes a snapshot in memory without using the disk, because a backup matters most when the disk has failed. */
  async #saveInMemory(): Promise<SavedState> {
    const { point, chunks } = await this.#withCallErrors(this.#node.capture());
    const buffered: Uint8Array[] = [];
    for await (const chunk of sliceSnapshotStream(chunks, this.#clock)) buffered.push(chunk);
    const size = buffered.reduce((sum, chunk) => sum + chunk.length, 0);
    const meta = snapshotMeta(`${point.term}-${point.index}-${this.#clock.wallMs()}`, point, size);
    return { meta, chunks: () => streamOf(buffered) };
  }

  /**
   * Converts Raft errors to CallErrors. `not-leader` becomes `No cluster leader`, which callers can retry on another
   * server.
   */
  async #withCallErrors<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      const message = error.code === 'not-leader' ? noClusterLeader : error.message;
      throw new CallError(withDiskFailure(message, this.diskFailure), { cause: error });
    }
  }
}
