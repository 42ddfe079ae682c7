/**
 * Drives the Raft core with a real or simulated clock, disk and network. It feeds events to the core and performs the
 * returned actions in order. All I/O is here, and all decisions are in core.ts.
 */
import { formatGoDuration } from '../../base/codec/index.ts';
import { type Clock, type Logger, type Random, type Timer } from '../../base/interfaces/index.ts';
import { nsPerMs } from '../../base/lib/index.ts';
import { Applier } from './applier.ts';
import {
  type Configuration,
  type ConfigurationChange,
  emptyConfiguration,
  suffrage,
  votersOf,
} from './configuration.ts';
import type { Action, RaftEvent, Role } from './core/actions.ts';
import type { IndexedConfiguration } from './core/configuration-history.ts';
import { RaftCore, type SafetyRules } from './core/core.ts';
import type { LossStatus } from './core/entry-loss.ts';
import { RaftError, rejectionError, shutdownError } from './errors.ts';
import { type ApplyResult, Futures } from './futures.ts';
import { logTypes } from './log-entry.ts';
import { LogRepair } from './log-repair.ts';
import { protocolVersion, type RaftRequest } from './messages.ts';
import { type PeerFailure, Sender } from './net/sender.ts';
import { type RaftPeer, type RaftReply, type RaftTransport, type SnapshotBody } from './net/transport.ts';
import type { RaftOptions } from './options.ts';
import { Snapshotter, snapshotVersionMax } from './snapshotter.ts';
import { recover, type Recovered } from './startup-recovery.ts';
import { StateFreshness } from './state-freshness.ts';
import type { StateMachine } from './state-machine.ts';
import type { DiskFailure } from './storage/disk-error-retry.ts';
import { acceptanceFileOf } from './storage/loss-file.ts';
import type { RaftStores, SnapshotMeta, SnapshotPoint } from './storage/store-interfaces.ts';

/** The maximum number of pending commands. Further ones fail with `queue-full`. */
const pendingCommandsMax = 65_536;
/**
 * This many queued proposals are appended without waiting for the end of the event loop iteration, so that the disk and
 * the followers work while this server parses further requests.
 */
const earlyFlushProposals = 64;
/** The interval between checks of the log's files, and for the file that accepts a loss, in ms. */
const fileCheckIntervalMs = 2_000;

export interface RaftNodeOptions extends RaftStores {
  readonly id: string;
  /** The advertised `ip:port` of this server. */
  readonly address: string;
  readonly timing: RaftOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly stateMachine: StateMachine;
  readonly transport: RaftTransport;
  readonly speaksPreVote?: (id: string) => boolean;
  /** Returns a server's current address, or undefined if it has none. The default is its configured address. */
  readonly addressOf?: (peer: RaftPeer) => string | undefined;
  /** Called after a fatal error, such as corrupt data. The process must exit, and it recovers from disk on restart. */
  readonly onFailure: (error: Error) => void;
  /** Used only by simulation tests. */
  readonly rules?: SafetyRules;
}

export interface Leadership {
  readonly role: Role;
  readonly term: number;
  /** Address of the leader; "" when none is known. */
  readonly leader: string;
}

/** The current faults that keep a server from working normally. */
export interface RaftHealth {
  /** The current disk failure, if any. While it is set, the server takes no part in elections and replication. */
  readonly diskFailure: DiskFailure | undefined;
  readonly snapshotFailure: DiskFailure | undefined;
  /** The servers that this server cannot reach while it leads, campaigns or waits for lost entries, by ID. */
  readonly peerFailures: ReadonlyMap<string, PeerFailure>;
  /** How far this leader has replicated its log to each follower, and the error of the last transfer, if it failed. */
  readonly followers: readonly { readonly id: string; readonly matchIndex: number; readonly error: unknown }[];
  /** The last request from a leader whose log conflicts with committed entries. `atMs` is monotonic. */
  readonly conflict: { readonly leader: string; readonly error: string; readonly atMs: number } | undefined;
  /** The entries that this server has lost, and the file in the Raft directory with which the operator accepts that. */
  readonly loss: (LossStatus & { readonly acceptanceFile: string }) | undefined;
  /** The ID of the voter whose more complete log this server waits for, after it has accepted a loss. */
  readonly preferredVoter: string | undefined;
  /** Whether the files are damaged and not yet repaired, so that a restart would lose data. */
  readonly isRepairPending: boolean;
  /** When this server last repaired the files of its log, in monotonic ms. */
  readonly repairedAtMs: number | undefined;
  /** The names of the files in the log's folder that were kept instead of being deleted or cut. */
  readonly keptFiles: readonly string[];
}

/** The log message for a rejected request that violates the Raft protocol. */
export const protocolViolationMessage = 'rejected a request from a leader that conflicts with the committed state';

export class RaftNode {
  readonly #options: RaftNodeOptions;
  readonly #core: RaftCore;
  readonly #applier: Applier;
  readonly #sender: Sender;
  readonly #snapshotter: Snapshotter;
  readonly #repair: LogRepair;
  readonly #listeners = new Set<(leadership: Leadership) => void>();
  readonly #freshness: StateFreshness;
  readonly #currentListeners = new Set<() => void>();
  /** The value of `isCurrent` that the listeners last saw. */
  #wasCurrent = false;
  readonly #futures = new Futures();
  readonly #replies = new Map<number, (raftReply: RaftReply) => void>();
  #ids = 0;
  #proposals: { id: number; type: number; data: Uint8Array | null; extensions: Uint8Array | null }[] = [];
  #flushQueued = false;
  /** The number of log appends in progress. */
  #appending = 0;
  #inbox: RaftEvent[] = [];
  #stepping = false;
  #timer: Timer | undefined;
  #timerDueMs = Number.POSITIVE_INFINITY;
  #fileCheckTimer: Timer | undefined;
  #hasSeenLeader = false;
  /** The commit index that was recovered from the disk. */
  readonly #recoveredIndex: number;
  /** The commit index that was last saved in the commit record on disk. */
  #recordedIndex: number;
  #conflict: RaftHealth['conflict'];
  #stopped: Error | undefined;
  #closing: Promise<void> | undefined;

  private constructor(options: RaftNodeOptions, core: RaftCore, snapshot: Recovered['snapshot']) {
    this.#options = options;
    this.#core = core;
    this.#recoveredIndex = core.commitIndex;
    this.#recordedIndex = core.commitIndex;
    this.#applier = new Applier({
      log: options.log,
      monitor: options.monitor,
      stateMachine: options.stateMachine,
      clock: options.clock,
      appliedIndex: snapshot?.index ?? 0,
      configuration: snapshot?.configuration ?? { index: 0, configuration: emptyConfiguration },
      onApplied: (entry, result) => {
        this.#futures.applied(entry, result);
        this.#snapshotter.applied(entry);
      },
      onProgress: () => this.#updateFreshness(),
      onFailure: (error) => this.#fail(error),
    });
    this.#freshness = new StateFreshness(core, this.#applier, options.clock.monotonicMs());
    const emit = (event: RaftEvent): void => this.#step(event);
    this.#sender = new Sender({ ...options, openSnapshot: () => this.#snapshotter.open(), emit });
    const parts = { ...options, core, applier: this.#applier, futures: this.#futures, emit };
    this.#snapshotter = new Snapshotter(parts);
    this.#repair = new LogRepair({ ...parts, snapshotter: this.#snapshotter });
  }

  /**
   * Recovers the state from disk and starts the node. The state machine must be empty.
   * @throws Error if the stored data is corrupt. The message names the location.
   */
  static async start(options: RaftNodeOptions): Promise<RaftNode> {
    const recovered = await recover(options);
    const { id, address, timing, random, clock, speaksPreVote, rules } = options;
    const core = new RaftCore({
      id,
      address,
      timing,
      random,
      nowMs: clock.monotonicMs(),
      ...recovered,
      committed: options.commitRecord?.recovered,
      ...(speaksPreVote && { speaksPreVote }),
      ...(rules && { rules }),
    });
    const node = new RaftNode(options, core, recovered.snapshot);
    options.transport.serve((request, body) => node.#serve(request, body));
    options.monitor?.onChange(() => node.#diskChanged());
    if (node.diskFailure !== undefined) node.#diskChanged();
    node.#applier.commit(core.commitIndex);
    node.#schedule(options.clock.monotonicMs());
    node.#scheduleFileCheck();
    node.#snapshotter.start();
    return node;
  }

  // --- read-only accessors for the Raft state -----------------------------------------------------------------------

  get isLeader(): boolean {
    return this.#core.role === 'leader' && this.#stopped === undefined;
  }
  /**
   * Whether this server is the leader and no other server can have been elected yet. If this process was paused long
   * enough for the followers to time out, the value is false until it has contacted them again.
   */
  get isLeaseHeld(): boolean {
    return this.isLeader && this.#options.clock.monotonicMs() < this.#core.safeUntilMs;
  }
  get role(): Role {
    return this.#core.role;
  }
  /** `ip:port` of the leader; "" when none is known. */
  get leaderAddress(): string {
    return this.#core.leader;
  }
  get term(): number {
    return this.#core.term;
  }
  /** Index and term of the last entry in the log. */
  get lastIndex(): number {
    return this.#core.last.index;
  }
  get lastTerm(): number {
    return this.#core.last.term;
  }
  get commitIndex(): number {
    return this.#core.commitIndex;
  }
  get appliedIndex(): number {
    return this.#applier.appliedIndex;
  }
  /** The latest configuration, whether or not it is committed. */
  get configuration(): IndexedConfiguration {
    return this.#core.configuration;
  }
  /** The configuration for elections. It is the latest one, unless a later one was among lost entries. */
  get electorate(): Configuration {
    return this.#core.electorate;
  }

  /**
   * Whether the state machine contains the state that was on the disk at startup, or has caught up with a leader once.
   * The state may be outdated.
   */
  get hasCommittedState(): boolean {
    return this.#freshness.wasComplete || (this.#recoveredIndex > 0 && this.appliedIndex >= this.#recoveredIndex);
  }
  /** Whether there is a leader, and the state machine keeps up with the entries that it commits. */
  get isCurrent(): boolean {
    return this.diskFailure === undefined && this.#freshness.isCurrent(this.#options.clock.monotonicMs());
  }
  /** The time since the state machine last contained every committed entry in ms, or undefined if that is unknown. */
  get stateAgeMs(): number | undefined {
    return this.#freshness.ageMs(this.#options.clock.monotonicMs());
  }
  get diskFailure(): DiskFailure | undefined {
    return this.#options.monitor?.failure;
  }
  get health(): RaftHealth {
    const { Servers } = this.#core.electorate;
    const { role, leader, lossStatus, lossRecord, preferredVoter } = this.#core;
    // Any other follower sends no requests, and cannot tell whether earlier failures persist.
    const sendsRequests = role !== 'follower' || (leader === '' && lossStatus?.missing !== undefined);
    const failures = sendsRequests ? [...this.#sender.failures] : [];
    return {
      diskFailure: this.diskFailure,
      snapshotFailure: this.#snapshotter.diskFailure,
      peerFailures: new Map(failures.filter(([id]) => Servers.some(({ ID }) => ID === id))),
      followers: [...this.#core.matchIndexes].map(([id, matchIndex]) => ({
        id,
        matchIndex,
        error: this.#sender.transferErrors.get(id),
      })),
      conflict: this.#conflict,
      loss: lossStatus && lossRecord && { ...lossStatus, acceptanceFile: acceptanceFileOf(lossRecord) },
      preferredVoter,
      isRepairPending: this.#repair.isPending,
      repairedAtMs: this.#repair.repairedAtMs,
      keptFiles: this.#options.log.keptFiles,
    };
  }

  /**
   * The time since the last contact with the leader, in ms. It is 0 on the leader and undefined before the first
   * contact.
   */
  get lastContactMs(): number | undefined {
    if (this.#core.role === 'leader') return 0;
    if (!this.#hasSeenLeader) return undefined;
    return this.#options.clock.monotonicMs() - this.#core.lastContactMs;
  }

  /** Returns the `raft` section of the `info` command's output. */
  stats(): Readonly<Record<string, string>> {
    const core = this.#core;
    const { configuration, index } = core.configuration;
    const voters = votersOf(configuration);
    const votes = voters.some(({ ID }) => ID === core.id);
    const contact = this.lastContactMs;
    const servers = configuration.Servers.map(
      ({ Suffrage, ID, Address }) => `{Suffrage:${suffrageNames[Suffrage]} ID:${ID} Address:${Address}}`,
    );
    return {
      applied_index: String(this.appliedIndex),
      commit_index: String(core.commitIndex),
      fsm_pending: String(this.#applier.pending),
      last_contact:
        contact === undefined ? 'never' : contact === 0 ? '0' : formatGoDuration(Math.round(contact * nsPerMs)),
      last_log_index: String(core.last.index),
      last_log_term: String(core.last.term),
      last_snapshot_index: String(core.snapshot.index),
      last_snapshot_term: String(core.snapshot.term),
      latest_configuration: `[${servers.join(' ')}]`,
      latest_configuration_index: String(index),
      num_peers: String(votes ? voters.length - 1 : 0),
      protocol_version: String(protocolVersion),
      protocol_version_max: String(protocolVersion),
      protocol_version_min: '0',
      snapshot_version_max: String(snapshotVersionMax),
      snapshot_version_min: '0',
      state: { follower: 'Follower', candidate: 'Candidate', leader: 'Leader' }[core.role],
      term: String(core.term),
    };
  }

  /** Calls `listener` after each change of role, leader or disk health. @returns A function that unsubscribes. */
  onLeadership(listener: (leadership: Leadership) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Calls `listener` after each change of {@link isCurrent}. @returns A function that unsubscribes. */
  onCurrentChange(listener: () => void): () => void {
    this.#currentListeners.add(listener);
    return () => this.#currentListeners.delete(listener);
  }

  // --- public operations, such as proposals and membership changes --------------------------------------------------

  /**
   * Appends a command and resolves when it is committed and applied locally. Commands are applied in call order.
   * @throws RaftError `not-leader` if the command was not appended, or `leadership-lost` if it was appended and may
   * still be committed.
   */
  propose(data: Uint8Array, extensions: Uint8Array | null = null): Promise<ApplyResult> {
    return this.#enqueue(logTypes.command, data, extensions);
  }

  /** Resolves when all earlier entries are applied locally. @returns The index of the barrier entry. */
  async barrier(): Promise<number> {
    return (await this.#enqueue(logTypes.barrier, null, null)).index;
  }

  /**
   * Resolves when a majority has confirmed this server's leadership after this call, and all entries committed by then
   * are applied. A subsequent read is up to date.
   */
  async verifyLeader(): Promise<void> {
    const { index } = await this.#submit((id) => ({ kind: 'verify', id }));
    await this.#applier.until(index);
  }

  /** @param prevIndex If it is not 0, the change is rejected unless the latest configuration has this index. */
  addVoter(id: string, address: string, prevIndex = 0): Promise<number> {
    return this.#change({ kind: 'addVoter', id, address }, prevIndex);
  }
  addNonvoter(id: string, address: string, prevIndex = 0): Promise<number> {
    return this.#change({ kind: 'addNonvoter', id, address }, prevIndex);
  }
  /** Changes the address of a server and keeps its voting rights. */
  moveServer(id: string, address: string): Promise<number> {
    return this.#change({ kind: 'moveServer', id, address }, 0);
  }
  removeServer(id: string, prevIndex = 0): Promise<number> {
    return this.#change({ kind: 'removeServer', id }, prevIndex);
  }
  demoteVoter(id: string, prevIndex = 0): Promise<number> {
    return this.#change({ kind: 'demoteVoter', id }, prevIndex);
  }

  /**
   * Transfers leadership to `target`, by default the most up-to-date voter. Resolves when this server has stepped down.
   */
  async transferLeadership(target?: string): Promise<void> {
    await this.#submit((id) => ({ kind: 'transfer', id, target }));
  }

  /**
   * Sets the first configuration of a new cluster. Call it on one server, or on several with the same configuration.
   */
  async bootstrap(configuration: Configuration): Promise<void> {
    // The entry is committed only after a leader has been elected, so this call waits only until it is appended.
    await this.#submit((id) => ({ kind: 'bootstrap', id, configuration }), true);
  }

  /**
   * Writes a snapshot of the applied state and compacts the log.
   * @throws RaftError `nothing-new` if nothing was applied since the last snapshot.
   */
  snapshot(): Promise<SnapshotMeta> {
    return this.#snapshotter.take();
  }

  /** Returns the current state and its log position, for a caller that stores it elsewhere. */
  capture(): Promise<{ readonly point: SnapshotPoint; readonly chunks: AsyncIterable<Uint8Array> }> {
    return this.#snapshotter.capture(0);
  }

  /** Resolves when the entries that were known to be committed at startup have been applied. */
  untilRecovered(): Promise<void> {
    return this.#applier.until(this.#recoveredIndex);
  }

  /**
   * Replaces the state of the whole cluster with an archive and resolves when a majority has it. It works only on the
   * leader and aborts the commands in flight.
   * @param archive.chunks Returns a new iterator over the whole state on each call.
   */
  async restore(archive: { readonly index: number; chunks(): AsyncIterable<Uint8Array> }): Promise<void> {
    const { index } = await this.#submit((id) => ({ kind: 'restoreBegin', id, archiveIndex: archive.index }), true);
    const { term } = this.#core;
    const restoreError = new RaftError('restore-in-progress', 'the request was aborted by a snapshot restore');
    this.#futures.abort(restoreError, () => true);
    let replaced = false;
    try {
      const { configuration, index: configurationIndex } = this.#core.configuration;
      const sink = await this.#options.snapshots.create({ index, term, configuration, configurationIndex });
      try {
        for await (const chunk of archive.chunks()) await sink.write(chunk);
        // The snapshot is flushed first, so that a full disk fails the restore before the state is replaced.
        await sink.finish();
        await this.#applier.exclusively(async () => {
          this.#assertLeader(term);
          await this.#options.stateMachine.restore(archive.chunks());
          replaced = true;
          this.#assertLeader(term);
          await sink.commit();
          // A deposed leader removes the snapshot again, because no other server will get it.
          this.#assertLeader(term);
          this.#applier.restored(index, { index: configurationIndex, configuration });
          this.#step({ kind: 'restoreEnd', position: { index, term } });
        });
      } catch (error) {
        await sink.abort().catch(() => {});
        throw error;
      }
    } catch (error) {
      // If the state was already replaced, it no longer matches the log, so the node must stop and recover from its
      // disk.
      if (replaced) this.#fail(error as Error);
      else this.#step({ kind: 'restoreEnd', position: undefined });
      throw error;
    }
    await this.barrier();
  }

  /**
   * Stops the node and waits for pending writes, unless the disk has failed. Proposals in flight are rejected but may
   * still be committed.
   */
  close(): Promise<void> {
    this.#closing ??= (async () => {
      const { transport, log, stable, commitRecord, lossFile, monitor } = this.#options;
      // A clean-up of log files is often followed by a restart, and the memory then has the only copy of the state.
      if (this.#stopped === undefined) await this.#repair.checkBeforeStop();
      if (this.#repair.isPending) this.#options.logger.error('stopping before the damaged raft files are repaired');
      this.#stop(shutdownError());
      await transport.close();
      const closed = Promise.all([log.close(), stable.close(), commitRecord?.close(), lossFile?.close()]);
      await (monitor?.unlessFailed(monitor.run(() => closed)) ?? closed);
      monitor?.stop();
    })();
    return this.#closing;
  }

  // --- submitting public operations to the Raft core ----------------------------------------------------------------

  #enqueue(type: number, data: Uint8Array | null, extensions: Uint8Array | null): Promise<ApplyResult> {
    if (this.#stopped !== undefined) return Promise.reject(this.#stopped);
    if (this.#core.role !== 'leader') return Promise.reject(rejectionError('not leader'));
    if (this.#futures.size >= pendingCommandsMax) {
      return Promise.reject(
        new RaftError('queue-full', 'timed out enqueuing operation: too many commands are pending'),
      );
    }
    const id = ++this.#ids;
    const applied = this.#futures.wait(id);
    this.#proposals.push({ id, type, data, extensions });
    if (this.#appending === 0 && this.#proposals.length >= earlyFlushProposals) this.#flush();
    else this.#queueFlush();
    return applied;
  }

  /**
   * Implements group commit. Proposals from one event loop iteration are appended together at its end, after all ready
   * client sockets have been read, unless `#enqueue` finds a full batch earlier. Proposals made during a disk write
   * wait for the next batch.
   */
  #queueFlush(): void {
    if (this.#flushQueued || this.#appending > 0 || this.#proposals.length === 0) return;
    this.#flushQueued = true;
    this.#options.clock.after(0, () => {
      this.#flushQueued = false;
      if (this.#appending === 0) this.#flush();
    });
  }

  #flush(): void {
    if (this.#proposals.length === 0) return;
    const proposals = this.#proposals;
    this.#proposals = [];
    this.#step({ kind: 'propose', proposals });
  }

  /**
   * Submits an event to the Raft core. The promise resolves when the core emits the `done` action for the event. With
   * `untilAccepted`, it resolves on the `accepted` action instead.
   */
  #submit(event: (id: number) => RaftEvent, untilAccepted = false): Promise<ApplyResult> {
    if (this.#stopped !== undefined) return Promise.reject(this.#stopped);
    const id = ++this.#ids;
    const applied = this.#futures.wait(id, untilAccepted);
    this.#step(event(id));
    return applied;
  }

  async #change(change: ConfigurationChange, prevIndex: number): Promise<number> {
    return (await this.#submit((id) => ({ kind: 'change', id, change, prevIndex }))).index;
  }

  #assertLeader(term: number): void {
    if (this.#core.role !== 'leader' || this.#core.term !== term) throw rejectionError('leadership lost');
  }

  // --- feeding events to the Raft core and performing its actions ---------------------------------------------------

  /** Feeds an event to the core. Events raised while its actions are being performed are queued. */
  #step(event: RaftEvent): void {
    if (this.#stopped !== undefined) return;
    this.#inbox.push(event);
    if (this.#stepping) return;
    this.#stepping = true;
    const startMs = this.#options.clock.monotonicMs();
    try {
      for (let next = this.#inbox.shift(); next !== undefined; next = this.#inbox.shift()) {
        const nowMs = this.#options.clock.monotonicMs();
        // A leader that steps down forgets its lease, so the lease is read first.
        this.#freshness.update(nowMs);
        const actions = this.#core.step(next, nowMs);
        for (const action of actions) this.#perform(action);
      }
    } catch (error) {
      this.#fail(error as Error);
    } finally {
      this.#stepping = false;
    }
    this.#recordCommit();
    this.#schedule(startMs);
    this.#updateFreshness();
  }

  #updateFreshness(): void {
    this.#freshness.update(this.#options.clock.monotonicMs());
    if (this.isCurrent === this.#wasCurrent) return;
    this.#wasCurrent = !this.#wasCurrent;
    for (const listener of this.#currentListeners) listener();
  }

  #recordCommit(): void {
    // The record keeps proving a loss until the entries are back or the loss is accepted. It then continues at a lower index.
    if (this.#core.lossRecord?.awaited !== undefined) {
      this.#recordedIndex = 0;
      return;
    }
    const index = this.#core.durableCommitIndex;
    // A new server records nothing until it has caught up. After a restart without a leader, it would otherwise serve
    // the cluster's first entries as its state.
    if (index <= this.#recordedIndex || !this.hasCommittedState) return;
    this.#recordedIndex = index;
    const term = this.#core.termOf(index);
    if (term !== undefined) this.#options.commitRecord?.update({ index, term }, this.#core.committedConfiguration);
  }

  #diskChanged(): void {
    if (this.#stopped !== undefined) return;
    this.#step({ kind: 'disk', failure: this.diskFailure?.message });
    const { role, term, leader } = this.#core;
    for (const listener of this.#listeners) listener({ role, term, leader });
  }

  #scheduleFileCheck(): void {
    const { clock, monitor } = this.#options;
    if (this.#stopped !== undefined || monitor === undefined) return;
    this.#fileCheckTimer = clock.after(fileCheckIntervalMs, () => {
      Promise.all([this.#repair.check(), this.#checkAcceptance()]).then(
        () => this.#scheduleFileCheck(),
        (error: unknown) => this.#fail(error as Error),
      );
    });
  }

  async #checkAcceptance(): Promise<void> {
    const { lossFile, logger } = this.#options;
    const record = this.#core.lossRecord;
    if (record === undefined || lossFile === undefined || !(await lossFile.isAccepted(record))) return;
    logger.warn('the operator has accepted the loss of raft entries', { last_index: record.reached.index });
    this.#step({ kind: 'lossAccepted' });
    await lossFile.removeAcceptance(record);
  }

  /**
   * Sets the timer for the next tick.
   * @param sinceMs When the current step began. A pause of the process during the step makes the tick late too.
   */
  #schedule(sinceMs: number): void {
    if (this.#stopped !== undefined) return;
    const { clock } = this.#options;
    const dueMs = this.#core.dueMs;
    if (dueMs >= this.#timerDueMs) return;
    this.#timer?.cancel();
    this.#timerDueMs = dueMs;
    this.#timer = clock.after(Math.max(0, dueMs - clock.monotonicMs()), () => {
      this.#timerDueMs = Number.POSITIVE_INFINITY;
      this.#step({ kind: 'tick', dueMs: Math.max(dueMs, sinceMs) });
    });
  }

  #perform(action: Action): void {
    const { log, stable, lossFile } = this.#options;
    switch (action.kind) {
      case 'saveState':
        this.#persist(action.sequence, stable.write(action.state));
        break;
      case 'saveLoss':
        this.#persist(action.sequence, lossFile?.write(action.record) ?? Promise.resolve());
        break;
      case 'append':
        this.#appending++;
        this.#persist(
          action.sequence,
          log.append(action.entries).then(() => {
            this.#appending--;
          }),
        );
        break;
      case 'truncate':
        this.#persist(action.sequence, log.truncateFrom(action.from));
        break;
      case 'resetLog':
        this.#persist(action.sequence, log.reset(action.nextIndex));
        break;
      case 'compactLog':
        log.compactThrough(action.through).catch((error: unknown) => this.#fail(error as Error));
        break;
      case 'send':
        this.#sender.send(action.requestId, action.to, action.message);
        break;
      case 'reply':
        this.#sendReply(action.replyId, { error: '', message: action.message });
        break;
      case 'conflict':
        if (action.error !== this.#conflict?.error) {
          this.#options.logger.error(protocolViolationMessage, { leader: action.leader, error: action.error });
        }
        this.#conflict = { leader: action.leader, error: action.error, atMs: this.#options.clock.monotonicMs() };
        break;
      case 'replyError':
        this.#sendReply(action.replyId, { error: action.error, message: action.message });
        break;
      case 'receiveSnapshot':
        void this.#snapshotter.install(action.replyId);
        break;
      case 'commit':
        this.#applier.commit(action.index);
        break;
      case 'role':
        this.#roleChanged(action);
        break;
      case 'accepted':
        this.#futures.accepted(action.id, action.index, this.#core.term);
        break;
      case 'refused':
        this.#futures.rejected(action.id, rejectionError(action.reason));
        break;
      case 'done':
        this.#futures.done(action.id, action.index);
        break;
    }
  }

  #persist(sequence: number, write: Promise<void>): void {
    write.then(
      () => {
        this.#step({ kind: 'persisted', sequence });
        this.#queueFlush();
      },
      (error: unknown) => this.#fail(error as Error),
    );
  }

  #roleChanged(leadership: Leadership): void {
    if (leadership.leader !== '') this.#hasSeenLeader = true;
    // Only requests above the commit index are rejected below. Committed entries are still applied after leadership is
    // lost, so their callers keep waiting for the result.
    const { commitIndex } = this.#core;
    if (leadership.role !== 'leader') {
      this.#futures.abort(rejectionError('leadership lost'), (at) => at > commitIndex);
      // Queued proposals are passed to the core now, which rejects them. They would otherwise wait for a disk write
      // that may never complete.
      this.#flush();
    }
    if (leadership.role === 'follower' && leadership.leader !== '') this.#sender.failures.clear();
    this.#sender.transferErrors.clear();
    this.#options.logger.info(`entering ${leadership.role} state`, {
      term: leadership.term,
      leader: leadership.leader,
    });
    for (const listener of this.#listeners) listener(leadership);
  }

  #fail(error: Error): void {
    if (this.#stopped !== undefined) return;
    this.#options.logger.error('raft stopped after a fatal error; restart this server to recover from its disk', {
      error,
    });
    this.#stop(error);
    this.#options.onFailure(error);
  }

  #stop(reason: Error): void {
    if (this.#stopped !== undefined) return;
    this.#stopped = reason;
    this.#timer?.cancel();
    this.#fileCheckTimer?.cancel();
    this.#applier.stop(reason);
    this.#sender.stop();
    this.#snapshotter.stop();
    this.#futures.abortAll(reason);
    this.#replies.clear();
  }

  // --- handling of requests from other servers ----------------------------------------------------------------------

  #serve(request: RaftRequest, body: SnapshotBody | undefined): Promise<RaftReply> {
    if (this.#stopped !== undefined) return Promise.reject(shutdownError());
    return new Promise((resolve) => {
      const replyId = ++this.#ids;
      this.#replies.set(replyId, resolve);
      if (request.rpc === 'installSnapshot') this.#snapshotter.registerIncoming(replyId, request.request, body);
      this.#step({ kind: 'request', replyId, message: request });
    });
  }

  #sendReply(replyId: number, raftReply: RaftReply): void {
    this.#snapshotter.releaseIncoming(replyId);
    const reply = this.#replies.get(replyId);
    this.#replies.delete(replyId);
    reply?.(raftReply);
  }
}

const suffrageNames: Readonly<Record<number, string>> = {
  [suffrage.voter]: 'Voter',
  [suffrage.nonvoter]: 'Nonvoter',
  [suffrage.staging]: 'Staging',
};
