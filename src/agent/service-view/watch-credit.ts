/**
 * Decides which entries of the service view are watched.
 *
 * A watch is worthwhile only if a service is read more often than it changes. Each entry therefore has a score, called
 * its credit. A read that needs no new data adds 1, and a change subtracts at least 1. If a service changes more often
 * than it is read, its watch ends and each read sends a plain RPC, so the view does not add load to the servers.
 */
import type { Clock, Random } from '../../base/interfaces/index.ts';
import { type QueryOutcome, startWatch, type WatchPolicy } from '../read-store/watch-loop.ts';
import type { ViewEntry } from './view-entry.ts';
import type { ViewTable } from './view-table.ts';

/** The limit for watches without a waiting read. It leaves half of a connection's 2,048 streams for other requests. */
export const watchesMax = 1024;
/** The credit that starts a watch, and the maximum credit, as multiples of the cost of one change (see `costOf`). */
const creditToWatch = 2;
const creditMax = 8;
/** For this long after a change, a watch needs twice the credit, so that a short burst of reads starts none (ms). */
const recentChangeMs = 5000;
/** A read of a small service that has not changed since a read at least this long ago adds 2 credits (ms). */
const stableMs = 1000;
/** The cost of a reply without instances. Consul sends one whenever any other service loses its last instance. */
const missingServiceCost = 4;
/** Each of these units of a reply's size adds 1 to its cost and 1 s to the pause before the next query, in bytes. */
const replyBytesUnit = 100_000;
/** The range of that pause, in ms. A shorter pause is skipped, so that changes of small services are not delayed. */
const pauseMsMin = 200;
const pauseMsMax = 5000;
/** The wait time of each blocking query, in ms. The watch ends if its entry was not read during a whole wait. */
const waitMs = 120_000;
/** After a failure, a new watch is delayed by up to this long, in ms, so that not all watches restart at once. */
const restartSpreadMs = 5000;

export class WatchCredit implements WatchPolicy<ViewEntry> {
  readonly waitMs = waitMs;
  readonly #table: ViewTable;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(table: ViewTable, clock: Clock, random: Random) {
    this.#table = table;
    this.#clock = clock;
    this.#random = random;
  }

  /** Records a read that was served from the entry. It earns no credit if it makes the agent probe the server. */
  recordHit(entry: ViewEntry, nowMs: number): void {
    entry.usage.wasRead = true;
    if (entry.watch?.confirmIfDue(nowMs) !== true) earnCredit(entry);
  }

  /**
   * Records a read that went to a server, and starts a watch if the entry has enough credit.
   * @param outcome is `expired` if the previous fetch, `intervalMs` ago, is too old even for a watched entry.
   */
  recordMiss(entry: ViewEntry, outcome: 'unchanged' | 'changed' | 'expired', intervalMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const { usage } = entry;
    if (entry.watch !== undefined) usage.wasRead = true;
    else if (outcome === 'expired') usage.credit = 0;
    else if (outcome === 'changed') {
      usage.credit = Math.max(0, usage.credit - costOf(entry));
      usage.changedMs = nowMs;
    } else {
      earnCredit(entry);
      if (intervalMs >= stableMs && costOf(entry) === 1) earnCredit(entry);
      const factor = nowMs - usage.changedMs < recentChangeMs ? 2 : 1;
      const hasCredit = usage.credit >= factor * creditToWatch * costOf(entry);
      if (hasCredit && nowMs >= usage.watchableFromMs && this.hasRoomFor(entry)) this.start(entry);
    }
  }

  hasRoomFor(entry: ViewEntry): boolean {
    return entry.watch !== undefined || this.#table.watched.size < watchesMax;
  }

  /** Starts a watch regardless of the entry's credit. */
  start(entry: ViewEntry): void {
    if (entry.watch !== undefined) return;
    // The credit is reset to the cost of one change. The first change therefore ends the watch, unless a read has added
    // credit by then.
    entry.usage.credit = costOf(entry);
    entry.usage.wasRead = false;
    startWatch(this.#table, entry, this);
  }

  /** Watches the entry for the given time, regardless of its credit. */
  keep(entry: ViewEntry, durationMs: number): void {
    entry.usage.keptUntilMs = this.#clock.monotonicMs() + durationMs;
    if (entry.reply !== undefined) this.start(entry);
  }

  afterQuery(entry: ViewEntry, outcome: QueryOutcome): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const { usage } = entry;
    const isUsed = outcome === 'changed' || (outcome === 'unchanged' && usage.wasRead);
    usage.wasRead = false;
    // A reply costs no credit while a blocking read waits, because the servers would have sent it to that read anyway.
    if (!entry.hasSubscribers && nowMs >= usage.keptUntilMs) {
      usage.credit = isUsed ? Math.max(0, usage.credit - costOf(entry)) : 0;
      if (outcome === 'failed') usage.watchableFromMs = nowMs + this.#random.next() * restartSpreadMs;
      if (usage.credit === 0) return undefined;
    }
    const pauseMs = outcome === 'changed' ? Math.min(pauseMsMax, (1000 * entry.bytes) / replyBytesUnit) : 0;
    return pauseMs < pauseMsMin ? 0 : pauseMs * (0.5 + this.#random.next() / 2);
  }
}

/** Returns the credit that is subtracted when the entry's service changes. Larger replies cost more. */
function costOf({ reply, bytes }: ViewEntry): number {
  return reply?.Nodes.length === 0 ? missingServiceCost : Math.round(1 + bytes / replyBytesUnit);
}

function earnCredit(entry: ViewEntry): void {
  entry.usage.credit = Math.min(creditMax * costOf(entry), entry.usage.credit + 1);
}
