/**
 * The series of a container's runs, on which `loops.ts` has its two thresholds. The ledger adds the exits, and the registrator
 * what its inspections show. Either can miss a run that the other has seen, and a standalone registrator gets no exits.
 */
import type { TimelineEvent, Workload } from '../../base/model/index.ts';
import type { Ending, Instant, RunFacts } from './runs.ts';

/** How long a failed run counts, in ms, and the maximum number of such runs. */
export const failureWindowMs = 3_600_000;
const failuresMax = 1_000;
/** The number of runs that are kept in addition to those that the threshold of traffic counts. */
const spareRuns = 10;

/** Times are monotonic, in ms, except for `at` on the wall clock and those on the engine's clock. */
export interface Exit {
  /** It is undefined if Docker has restarted the container before the agent could read it. */
  readonly exitCode: number | undefined;
  ending: Ending;
  readonly at: number;
  readonly engineMs: number;
  /** The arrival of its event. It is undefined if only an inspection has shown the exit. */
  readonly seenMs?: number;
  /** The start of the next run on the engine's clock, if that inspection has shown it. */
  readonly engineRestartMs?: number;
  readonly durationMs?: number | undefined;
  readonly mayRemoveItself?: boolean;
  hadMemoryKill?: boolean;
  restartedMs?: number;
  removedMs?: number;
  /** A removal changes `ending` to `stopped`. This is the earlier value, unless the removal has caused the exit. */
  endingBeforeRemoval?: Ending;
  /** Set if the run has failed, until a user intervenes: the consecutive failures up to this one, and whose they are. */
  failure?: (NonNullable<TimelineEvent['restartLoop']> & { readonly workload: Workload }) | undefined;
}

export type FailedExit = Exit & { readonly seenMs: number; readonly failure: NonNullable<Exit['failure']> };

/** One inspection. In the state `restarting`, the run has ended, and Docker waits before the next one. */
export interface Sighting extends RunFacts {
  readonly state: 'running' | 'restarting' | 'stopped';
  readonly now: Instant;
}

/** What the inspections have shown of one run. */
export interface Sightings {
  /** Identifies the run. It is more precise than a time in ms. */
  readonly startedAt: string;
  /** The first inspection in which the container was not stopped. */
  first?: Sighting;
  lastRestarting?: Sighting;
  lastEnded?: Sighting;
  /** Whether its checks or an operator have confirmed that it works. */
  isConfirmed?: boolean;
}

interface Run {
  /** The time on the engine's clock by which it had started, in ms. */
  readonly startedMs: number;
  sightings?: Sightings | undefined;
  exit?: Exit | undefined;
}

export class RunSeries {
  /** Oldest first. */
  #runs: Run[] = [];
  #lengthMin = spareRuns;

  get lastExit(): Exit | undefined {
    return this.#runs.findLast(({ exit }) => exit)?.exit;
  }

  /** The consecutive failed runs of the hour up to the last one. An exit without an event neither counts nor ends them. */
  get failures(): readonly FailedExit[] {
    const exits = this.#runs.flatMap(({ exit }) => (exit?.seenMs === undefined ? [] : exit));
    const failed = exits.slice(exits.findLastIndex(({ failure }) => !failure) + 1) as FailedExit[];
    return failed.filter(({ seenMs }) => failed.at(-1)!.seenMs - seenMs < failureWindowMs).slice(-failuresMax);
  }

  get inspected(): readonly Sightings[] {
    return this.#runs.flatMap(({ sightings }) => sightings ?? []);
  }

  /** Forgets the earlier inspections, because the registrator has not followed the container since them. */
  beginInspections(flapCount: number): this {
    this.#lengthMin = 2 * flapCount + spareRuns;
    for (const run of this.#runs) run.sightings = undefined;
    return this;
  }

  addSighting(startedAt: string, sighting: Sighting): void {
    const index = this.#runs.findLastIndex(({ sightings }) => sightings);
    let sightings = this.#runs[index]?.sightings;
    if (sightings?.startedAt !== startedAt) {
      const { startedMs } = sighting;
      sightings = { startedAt };
      const run = this.#runs.slice(index + 1).find(({ exit }) => exit && exit.engineMs > startedMs);
      if (run === undefined) this.#insert(this.#runs.length, { startedMs, sightings });
      else run.sightings = sightings;
    }
    if (sighting.state !== 'stopped' && startedAt !== '') sightings.first ??= sighting;
    if (sighting.state === 'restarting') sightings.lastRestarting = sighting;
    if (sighting.state !== 'running') sightings.lastEnded = sighting;
  }

  /** @param replaced The last exit, if the new one is a better record of it. */
  addExit(exit: Exit, replaced?: Exit): void {
    const from = this.#runs.findLastIndex((run) => run.exit && run.exit !== replaced) + 1;
    // An inspection can show later runs before the event arrives.
    const index = this.#runs.findLastIndex(
      (run) => run.startedMs <= exit.engineMs || (replaced && run.exit === replaced),
    );
    if (index >= from) this.#runs[index]!.exit = exit;
    else this.#insert(from, { startedMs: exit.engineMs, exit });
  }

  /** Begins this series with the failed runs of a container that this one replaces, or with those that were stored. */
  continueFrom(failures: readonly FailedExit[]): void {
    this.#runs.unshift(...failures.map((exit) => ({ startedMs: -Infinity, exit: { ...exit } })));
  }

  /** Records that a user has intervened, so that the earlier failures no longer count. */
  dismissFailures(): void {
    const last: Exit | undefined = this.failures.at(-1);
    if (last !== undefined) last.failure = undefined;
  }

  /** Of the older runs, only the exits that still count are kept. */
  #insert(index: number, run: Run): void {
    this.#runs.splice(index, 0, run);
    const needed = new Set([...this.failures, this.lastExit]);
    const older = this.#runs.slice(0, -this.#lengthMin).filter(({ exit }) => exit && needed.has(exit));
    this.#runs = [...older.map(({ startedMs, exit }) => ({ startedMs, exit })), ...this.#runs.slice(-this.#lengthMin)];
  }
}
