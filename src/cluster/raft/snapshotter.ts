/**
 * Takes and installs snapshots. A snapshot is taken after enough new entries or bytes, so that the log can be
 * compacted. A snapshot is installed when the leader's log no longer contains the entries that this server needs.
 */
import { type Clock, type Logger, type Random, sleep, type Timer } from '../../base/interfaces/index.ts';
import { messageOf, runSliced } from '../../base/lib/index.ts';
import type { Applier } from './applier.ts';
import { decodeConfiguration, decodePeers } from './configuration.ts';
import type { RaftEvent } from './core/actions.ts';
import type { RaftCore } from './core/core.ts';
import { randomTimeout } from './core/random-timeout.ts';
import { RaftError, rejectionError } from './errors.ts';
import type { Futures } from './futures.ts';
import type { LogEntry } from './log-entry.ts';
import { LogSizeMarks } from './log-size-marks.ts';
import type { InstallSnapshotRequest } from './messages.ts';
import type { SnapshotBody } from './net/transport.ts';
import type { RaftOptions } from './options.ts';
import { sliceSnapshotStream } from './time-sliced-restore.ts';
import type { StateMachine } from './state-machine.ts';
import { type DiskFailure, diskFailureOf } from './storage/disk-error-retry.ts';
import type { LogStore, SnapshotMeta, SnapshotPoint, SnapshotSink, SnapshotStore } from './storage/store-interfaces.ts';

/** The highest snapshot version that can be installed. */
export const snapshotVersionMax = 1;
/** Writing a snapshot yields to the event loop after about this many ms. */
const snapshotSliceMs = 2;

/**
 * A failure to write a snapshot is reported for this many snapshot intervals, so that the report lasts until the next
 * attempt.
 */
const failureIntervals = 3;

/** The number of entries with which an operator switches off snapshots or compaction, whatever the log's size. */
const unlimited = Number.MAX_SAFE_INTEGER;

export interface SnapshotterOptions {
  readonly timing: RaftOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly snapshots: SnapshotStore;
  readonly log: Pick<LogStore, 'assertNotReplaced' | 'expectSnapshot'>;
  readonly stateMachine: StateMachine;
  /** A read-only view of the core. */
  readonly core: Pick<RaftCore, 'last' | 'snapshot' | 'termOf'>;
  readonly applier: Applier;
  readonly futures: Futures;
  /** Reports taken and installed snapshots to the core. */
  readonly emit: (event: RaftEvent) => void;
}

export class Snapshotter {
  readonly #options: SnapshotterOptions;
  /** Incoming InstallSnapshot requests that have no response yet, by reply ID. */
  readonly #incoming = new Map<number, { request: InstallSnapshotRequest; body: SnapshotBody | undefined }>();
  readonly #logSize: LogSizeMarks;
  #timer: Timer | undefined;
  #isTaking = false;
  #progressAtMs = 0;
  #isInstalling = false;
  #isStopped = false;
  #lastFailure: { readonly failure: DiskFailure; readonly atMs: number } | undefined;

  constructor(options: SnapshotterOptions) {
    this.#options = options;
    this.#logSize = new LogSizeMarks(options.timing.snapshotLogBytes);
  }

  /**
   * The disk error of a recent attempt to write a snapshot. It is separate from log failures, because a disk that is
   * too full for a snapshot may still have room for the log.
   */
  get diskFailure(): DiskFailure | undefined {
    const { clock, timing } = this.#options;
    const last = this.#lastFailure;
    const isRecent =
      last !== undefined && clock.monotonicMs() - last.atMs < failureIntervals * timing.snapshotIntervalMs;
    return isRecent ? last.failure : undefined;
  }

  /** When the snapshot that is being taken last made progress, in monotonic ms. It is undefined if there is none. */
  get progressAtMs(): number | undefined {
    return this.#isTaking ? this.#progressAtMs : undefined;
  }

  /** Starts the timer that takes a snapshot whenever one is due. */
  start(): void {
    const { clock, random, timing, core } = this.#options;
    this.#timer = clock.after(randomTimeout(timing.snapshotIntervalMs, random), () => {
      if (core.last.index - core.snapshot.index >= timing.snapshotThreshold) this.#takeInBackground();
      this.start();
    });
  }

  /** Takes a snapshot as soon as the log is too large, because large writes could fill a disk before the timer fires. */
  applied(entry: LogEntry): void {
    const { core, timing } = this.#options;
    if (!this.#logSize.applied(entry) || timing.snapshotThreshold === unlimited) return;
    if (this.#logSize.excessIndex > core.snapshot.index) this.#takeInBackground();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * Takes a snapshot.
   * @throws RaftError `nothing-new` if nothing was applied since the last snapshot.
   */
  take(): Promise<SnapshotMeta> {
    return this.#take(this.#options.core.snapshot.index);
  }

  /**
   * Takes a snapshot, even at the index of the last one, and keeps none of the entries that it covers.
   * @throws RaftError `nothing-new` if nothing was ever applied.
   */
  async replaceLog(): Promise<void> {
    const { Index: index, Term: term } = await this.#take(0);
    this.#options.emit({ kind: 'snapshotTaken', position: { index, term }, excessIndex: index });
  }

  /**
   * Opens the snapshot that the log continues, for a follower. If it is missing or damaged, this transfer fails, and a
   * new snapshot is taken for the next attempt.
   */
  async open(): Promise<{ readonly meta: SnapshotMeta; readonly chunks: AsyncIterable<Uint8Array> }> {
    const { snapshots, core } = this.#options;
    // The position is read first, because the list may lack a snapshot that is stored meanwhile.
    const { index, term } = core.snapshot;
    try {
      const meta = (await snapshots.list()).find(({ Index, Term }) => Index === index && Term === term);
      if (meta === undefined) throw new Error(`the snapshot at index ${index} is missing from the data directory`);
      return { meta, chunks: this.#read(meta) };
    } catch (error) {
      this.#replaceUnreadable(error);
      throw error;
    }
  }

  async *#read(meta: SnapshotMeta): AsyncGenerator<Uint8Array> {
    try {
      yield* this.#options.snapshots.read(meta);
    } catch (error) {
      this.#replaceUnreadable(error);
      throw error;
    }
  }

  #replaceUnreadable(error: unknown): void {
    if (this.#isTaking || this.#isStopped) return;
    this.#options.logger.error('cannot read the stored snapshot, taking a new one', { error });
    this.#takeInBackground(0);
  }

  async #take(afterIndex: number): Promise<SnapshotMeta> {
    if (this.#isTaking) throw new RaftError('snapshot-in-progress', 'another snapshot is in progress');
    this.#isTaking = true;
    this.#progressAtMs = this.#options.clock.monotonicMs();
    try {
      const { point, chunks } = await this.capture(afterIndex);
      const meta = await this.#store(point, (sink) => this.#writeSliced(chunks, sink));
      const excessIndex = this.#options.timing.trailingLogs === unlimited ? 0 : this.#logSize.excessIndex;
      this.#options.emit({ kind: 'snapshotTaken', position: point, excessIndex });
      return meta;
    } finally {
      this.#isTaking = false;
    }
  }

  /**
   * Returns the current state and its log position.
   * @throws RaftError `nothing-new` if the state is not newer than the entry `afterIndex`.
   */
  capture(afterIndex: number): Promise<{ readonly point: SnapshotPoint; readonly chunks: AsyncIterable<Uint8Array> }> {
    const { applier, clock, stateMachine } = this.#options;
    return applier.exclusively(async () => {
      const preparing = stateMachine.prepareSnapshot?.();
      if (preparing !== undefined) await runSliced(clock, preparing);
      return this.#capture(afterIndex);
    });
  }

  /** Registers an incoming snapshot. The core decides whether to install it. */
  registerIncoming(replyId: number, request: InstallSnapshotRequest, body: SnapshotBody | undefined): void {
    this.#incoming.set(replyId, { request, body });
  }

  /** Forgets an incoming snapshot request once it has been answered, because its body can no longer be read. */
  releaseIncoming(replyId: number): void {
    this.#incoming.delete(replyId);
  }

  /** Installs a snapshot from the leader: it writes it to disk, restores the state machine and then updates the log. */
  async install(replyId: number): Promise<void> {
    const { request, body } = this.#incoming.get(replyId)!;
    const reject = (error: string): void => this.#options.emit({ kind: 'snapshotRefused', replyId, error });
    if (this.#isInstalling) {
      reject('another snapshot is being installed');
      return;
    }
    if (request.SnapshotVersion < 0 || request.SnapshotVersion > snapshotVersionMax) {
      reject(`unsupported snapshot version ${request.SnapshotVersion}`);
      return;
    }
    this.#isInstalling = true;
    try {
      const { snapshots, stateMachine, logger, applier, futures, clock } = this.#options;
      const configuration =
        request.Configuration === null
          ? decodePeers(request.Peers ?? new Uint8Array([0x90]))
          : decodeConfiguration(request.Configuration);
      const configurationIndex = request.Configuration === null ? request.LastLogIndex : request.ConfigurationIndex;
      const position = { index: request.LastLogIndex, term: request.LastLogTerm };
      const meta = await this.#store({ ...position, configuration, configurationIndex }, async (sink) => {
        for await (const chunk of sliceSnapshotStream(body?.chunks ?? [], clock)) await sink.write(chunk);
        if (sink.size !== request.Size) throw new Error('short read');
        await this.#options.log.expectSnapshot(position.index);
      });
      await applier.exclusively(async () => {
        if (position.index <= applier.appliedIndex) return;
        await stateMachine.restore(sliceSnapshotStream(snapshots.read(meta), clock));
        applier.restored(position.index, { index: configurationIndex, configuration });
        // Pending proposals up to the snapshot's index are rejected, because their outcome is unknown: their entries
        // are either in the snapshot or were never committed.
        futures.abort(rejectionError('leadership lost'), (at) => at <= position.index);
      });
      logger.info('installed a snapshot', { index: position.index, bytes: request.Size });
      this.#options.emit({ kind: 'snapshotInstalled', replyId, position, configuration, configurationIndex });
    } catch (error) {
      reject(messageOf(error));
    } finally {
      this.#isInstalling = false;
    }
  }

  #takeInBackground(afterIndex = this.#options.core.snapshot.index): void {
    if (this.#isTaking) return;
    this.#take(afterIndex).catch((error: unknown) => {
      if (!this.#isStopped) this.#options.logger.error('failed to take a snapshot, will retry', { error });
    });
  }

  async #store(point: SnapshotPoint, write: (sink: SnapshotSink) => Promise<void>): Promise<SnapshotMeta> {
    let sink: SnapshotSink | undefined;
    try {
      // At the next start, a new snapshot would take precedence over a log that the operator has restored.
      this.#options.log.assertNotReplaced();
      sink = await this.#options.snapshots.create(point);
      await write(sink);
      this.#options.log.assertNotReplaced();
      const meta = await sink.commit();
      this.#lastFailure = undefined;
      this.#logSize.snapshotStored(meta.Size);
      return meta;
    } catch (error) {
      const failure = diskFailureOf(error);
      if (failure !== undefined) this.#lastFailure = { failure, atMs: this.#options.clock.monotonicMs() };
      await sink?.abort().catch(() => {});
      throw error;
    }
  }

  #capture(afterIndex: number): { readonly point: SnapshotPoint; readonly chunks: AsyncIterable<Uint8Array> } {
    const { applier, core, stateMachine } = this.#options;
    const index = applier.appliedIndex;
    const term = core.termOf(index);
    if (term === undefined || index <= afterIndex) {
      throw new RaftError('nothing-new', 'nothing new to snapshot');
    }
    const { configuration, index: configurationIndex } = applier.configuration;
    const point = { index, term, configuration, configurationIndex };
    return { point, chunks: stateMachine.snapshot() };
  }

  /** Yields to the event loop periodically, because writing a large state takes seconds. */
  async #writeSliced(chunks: AsyncIterable<Uint8Array>, sink: SnapshotSink): Promise<void> {
    const { clock } = this.#options;
    let beganMs = clock.monotonicMs();
    for await (const chunk of chunks) {
      await sink.write(chunk);
      this.#progressAtMs = clock.monotonicMs();
      if (this.#progressAtMs - beganMs < snapshotSliceMs) continue;
      await sleep(clock, 0);
      beganMs = clock.monotonicMs();
    }
  }
}
