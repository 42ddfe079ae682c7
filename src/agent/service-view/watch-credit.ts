/**
 * Decides which entries of the service view are watched.
 *
 * A watch is worthwhile only if a service is read more often than it changes. Each entry therefore has a score, called
 * its credit. A read that needs no new data adds 1, and a change subtracts at least 1. If a service changes more often
 * than it is read, its watch ends and each read sends a plain RPC, so the view does not add load to the servers.
 */
import type { Clock, Random } from '../../interfaces/index.ts';
import type { QueryOutcome, WatchPolicy } from '../read-store/watch-loop.ts';
import type { ViewEntry } from './view-entry.ts';
import type { ViewTable } from './view-table.ts';

/**
 * The maximum number of watches that no blocking read needs. Each uses one of an RPC connection's 2,048 streams, so half of the streams remain for
 * other requests.
 */
export const watchesMax = 1024;
/**
 * A watch starts when the entry's credit reaches `creditToWatch` times the cost of one change (see `costOf`). The
 * credit is capped at `creditMax` times that cost.
 */
const creditToWatch = 2;
const creditMax = 8;
/**
 * The period after a service change in which starting a watch requires twice the usual credit, in ms. This keeps a
 * short burst of reads from starting a watch.
 */
const recentChangeMs = 5000;
/**
 * The interval after which a small, unchanged service counts as stable, in ms. If at least this much time has passed
 * since the previous read, a read of such a service adds 2 credits instead of 1.
 */
const stableMs = 1000;
/**
 * The credit that an entry loses for each watch reply while its service has no instances. A watch normally ends when
 * the credit runs out. The cost is high because Consul servers reply to such a watch whenever any other service loses
 * its last instance.
 */
const missingServiceCost = 4;
/**
 * The unit of reply size by which watches of large services are throttled, in bytes. Each unit adds 1 credit to the
 * cost of a change, and one second to the pause before the next query.
 */
const replyBytesUnit = 100_000;
/**
 * A pause between two queries of a watch is skipped if it is shorter than this, in ms, so that changes of small
 * services arrive without delay.
 */
const pauseMsMin = 200;
const pauseMsMax = 5000;
/**
 * The wait time of each blocking query, in ms. The watch ends if a query times out and its entry was not read
 * meanwhile.
 */
const waitMs = 120_000;
/**
 * After a failure, each watch is blocked for a random delay of up to this length, in ms, so that the watches do not all
 * restart at once.
 */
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
   * Records a read that went to a server. If the entry is read often enough compared with how often it changes, a watch
   * starts.
   * @param outcome whether the result has changed since the previous fetch. It is `expired` if that fetch is so old
   * that even a watched entry would have been fetched again.
   * @param intervalMs the time since the previous fetch.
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
    this.#table.watch(entry, this);
  }

  /** Ends a watch whose server is not current, unless something other than credit needs it. */
  abandon(entry: ViewEntry): void {
    if (entry.watch !== undefined && this.afterQuery(entry, 'failed', entry.hasSubscribers) === undefined) {
      entry.watch.end();
    }
  }

  afterQuery(entry: ViewEntry, outcome: QueryOutcome, hadSubscribers: boolean): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const { usage } = entry;
    const isUsed = outcome === 'changed' || (outcome === 'unchanged' && usage.wasRead);
    usage.wasRead = false;
    // A reply costs no credit while a blocking read waits, because the servers would have sent it to that read anyway.
    if (!hadSubscribers && nowMs >= usage.keptUntilMs) {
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
