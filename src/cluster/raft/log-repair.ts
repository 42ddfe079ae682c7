/**
 * Repairs the log of a running server after its files were emptied, cut or deleted, as a clean-up of `*.log` files does.
 * Such a clean-up reaches all servers at once, so each one saves its own state from memory and keeps serving. It stores a
 * snapshot, writes the later entries to a new file, and removes the damaged files last. The same steps replace a deleted
 * snapshot.
 */
import { type Clock, type Logger, sleep, type Timer } from '../../base/interfaces/index.ts';
import type { Applier } from './applier.ts';
import type { RaftEvent } from './core/actions.ts';
import type { RaftCore } from './core/core.ts';
import { RaftError, rejectionError } from './errors.ts';
import type { Futures } from './futures.ts';
import type { Snapshotter } from './snapshotter.ts';
import { diskFailureOf } from './storage/disk-error-retry.ts';
import type { RaftStores } from './storage/store-interfaces.ts';

/** The pause before another attempt, in ms. It lets the state machine apply entries, or another snapshot finish. */
const retryMs = 100;
/** How long a stop waits for a failed disk, in ms. The disk monitor repeats each failed operation within that time. */
const stopGraceMs = 1_500;
/** A stop no longer waits for a snapshot that has made no progress for this many ms, because the disk hangs. */
const stalledSnapshotMs = 10_000;
/** The interval at which a stop decides whether to keep waiting, in ms. */
const stopPollMs = 100;

export interface LogRepairOptions extends Pick<RaftStores, 'log' | 'snapshots' | 'monitor'> {
  readonly clock: Clock;
  readonly logger: Logger;
  /** A read-only view of the core. */
  readonly core: Pick<RaftCore, 'snapshot' | 'commitIndex'>;
  readonly applier: Applier;
  readonly snapshotter: Snapshotter;
  readonly futures: Futures;
  readonly emit: (event: RaftEvent) => void;
}

export class LogRepair {
  readonly #options: LogRepairOptions;
  #checking: Promise<void> = Promise.resolve();
  #isRepairing = false;
  #repairedAtMs: number | undefined;

  constructor(options: LogRepairOptions) {
    this.#options = options;
  }

  /** Whether the files lack data that only the memory still has. */
  get isPending(): boolean {
    return this.#isRepairing || this.#options.log.isDamaged;
  }

  /** The time of the last repair, in monotonic ms. */
  get repairedAtMs(): number | undefined {
    return this.#repairedAtMs;
  }

  /** Checks the files of the log, and repairs them if necessary. It waits for as long as the disk fails. */
  check(): Promise<void> {
    this.#checking = this.#checking.then(async () => {
      await this.#options.log.checkFiles();
      if (this.#options.log.isDamaged || (await this.#isSnapshotMissing())) await this.#repair();
    });
    return this.#checking;
  }

  /**
   * Runs the last check before a stop. A disk failure does not end it at once, because the clean-up that has damaged the
   * files may also have freed the disk.
   */
  async checkBeforeStop(): Promise<void> {
    const { clock, monitor } = this.#options;
    if (monitor === undefined) return;
    let timer: Timer | undefined;
    const givenUp = new Promise<void>((resolve) => {
      const poll = (): void => {
        if (monitor.failure !== undefined && !this.#isSavingState) resolve();
        else timer = clock.after(stopPollMs, poll);
      };
      timer = clock.after(stopGraceMs, poll);
    });
    await Promise.race([this.check().catch(() => undefined), givenUp]);
    timer?.cancel();
  }

  /** The monitor reports a failure until a repeated snapshot is complete, which takes long for a large state. */
  get #isSavingState(): boolean {
    const { clock, snapshotter } = this.#options;
    const { progressAtMs } = snapshotter;
    return this.isPending && progressAtMs !== undefined && clock.monotonicMs() - progressAtMs < stalledSnapshotMs;
  }

  /** Returns whether a file of the snapshot that the log continues was deleted or cut. An error proves nothing. */
  async #isSnapshotMissing(): Promise<boolean> {
    const { snapshot } = this.#options.core;
    if (snapshot.index === 0) return false;
    const isMissing = async (): Promise<boolean> => !(await this.#options.snapshots.covers(snapshot).catch(() => true));
    if (!(await isMissing())) return false;
    // A missing Raft directory is listed as empty too, and this call waits until it is back.
    await this.#options.log.checkFiles();
    return await isMissing();
  }

  async #repair(): Promise<void> {
    const { log, core, clock, logger } = this.#options;
    logger.warn('files in the raft directory were emptied, cut or deleted; saving the state again');
    this.#isRepairing = true;
    while (this.#isRepairing) {
      const isSaved = await this.#saveState();
      const unreadableIndex = isSaved ? await log.rewriteFrom(core.snapshot.index + 1) : undefined;
      if (unreadableIndex !== undefined) await this.#giveUpFrom(unreadableIndex);
      this.#isRepairing = !isSaved || log.isDamaged;
      if (this.#isRepairing) await sleep(clock, retryMs);
    }
    this.#repairedAtMs = clock.monotonicMs();
    logger.info('repaired the raft log', { snapshot_index: core.snapshot.index });
  }

  /** @returns false if another snapshot is in progress. */
  async #saveState(): Promise<boolean> {
    const { snapshotter, monitor } = this.#options;
    const attempt = async (): Promise<boolean> => {
      try {
        await snapshotter.replaceLog();
        return true;
      } catch (error) {
        if (!(error instanceof RaftError) || error.code === 'shutdown') throw error;
        return error.code === 'nothing-new';
      }
    };
    // The first attempt runs without the monitor, which would take the time for a large state for a hung disk. After an
    // error, the monitor stops this server from acknowledging entries that a restart would lose.
    return await attempt().catch((error: unknown) => {
      if (monitor === undefined || diskFailureOf(error) === undefined) throw error;
      return monitor.run(attempt);
    });
  }

  /** Removes the entries that are not applied, unless the next snapshot can cover more of them. */
  #giveUpFrom(unreadableIndex: number): Promise<void> {
    const { applier, core, futures, emit } = this.#options;
    return applier.exclusively(async () => {
      const { appliedIndex, configuration } = applier;
      if (unreadableIndex <= appliedIndex || appliedIndex < Math.min(core.commitIndex, unreadableIndex - 1)) return;
      applier.forgetPending();
      futures.abort(rejectionError('leadership lost'), (at) => at > appliedIndex);
      emit({ kind: 'entriesLost', keptIndex: appliedIndex, configuration });
    });
  }
}
