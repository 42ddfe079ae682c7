/**
 * Decides which entries are watched with a blocking query, and runs those queries.
 *
 * A watch is worthwhile only if a service is read more often than it changes. Each entry therefore has a credit. A read
 * that needs no new data earns 1, and a change costs at least 1. A service that changes too often for its readers loses
 * its watch and is read with plain RPCs, so the view does not add load to the servers.
 */
import { type Clock, type Random, sleep } from '../../interfaces/index.ts';
import type { NamedCaller } from '../../model/index.ts';
import { isServerFault } from '../../router/index.ts';
import { type ServiceReply, serviceMethod, type ViewEntry } from './entry.ts';

/** The maximum number of watches. A connection has 2,048 streams, and the rest is left for other requests. */
export const watchesMax = 1024;
/** The credit at which a watch starts, and the maximum credit, in multiples of the cost of a change. */
const creditToWatch = 2;
const creditMax = 8;
/** For this long after a change, a watch needs twice the credit, so that a short burst of reads opens none (ms). */
const recentChangeMs = 5000;
/** A small service that has not changed between two reads this far apart earns twice the credit (ms). */
const stableMs = 1000;
/** The cost of a change for a name without instances. Consul wakes its watch whenever any service ends. */
const missingServiceCost = 4;
/** Each this many bytes in a reply add 1 to the cost of a change, and one second to the pause before the next query. */
const replyBytesUnit = 100_000;
/** Shorter pauses are skipped, so that changes of small services arrive without delay (ms). */
const pauseMsMin = 200;
const pauseMsMax = 5000;
/** The pause after a reply without a change, in ms. It prevents a busy loop if a server does not block. */
const unchangedPauseMs = 1000;
/** The wait time of a watch's query, in ms. A watch ends if its entry is not read during one query. */
const waitMs = 120_000;
/** After a failure, each watch may restart at a random time within this period, in ms. */
const restartSpreadMs = 5000;
/** A read triggers a ping in the background if the servers have not responded for this long, in ms. */
const pingIntervalMs = 2000;
/** An entry is not served if the servers have not responded for this long, in ms. */
const silenceMsMax = 5000;

export interface WatchesOptions {
  /** A caller that does not retry blocking queries. */
  readonly caller: NamedCaller;
  /** Returns whether every server with an open watch responds and has a leader. Never rejects. */
  readonly ping: () => Promise<boolean>;
  readonly clock: Clock;
  readonly random: Random;
  readonly onReply: (entry: ViewEntry, reply: ServiceReply) => void;
  readonly onError: (entry: ViewEntry, error: unknown) => void;
  /** Called when a watch starts or ends. */
  readonly onCountChange: () => void;
}

export class Watches {
  readonly #options: WatchesOptions;
  readonly #watched = new Set<ViewEntry>();
  /** The time at which the last successful ping was sent (monotonic ms). */
  #pingedMs = -Infinity;
  #pinging: Promise<boolean> | undefined;

  constructor(options: WatchesOptions) {
    this.#options = options;
  }

  get entries(): ReadonlySet<ViewEntry> {
    return this.#watched;
  }

  /** Returns whether the entry's server has responded recently. A blocking query alone cannot show that. */
  hasContact(entry: ViewEntry, nowMs: number): boolean {
    return nowMs - this.contactMs(entry) < silenceMsMax;
  }

  /** Returns the last time at which the entry was known to be current (monotonic ms). */
  contactMs(entry: ViewEntry): number {
    return entry.watch === undefined || entry.isOutdated ? entry.currentMs : Math.max(entry.currentMs, this.#pingedMs);
  }

  /** Records a read that was served from the entry. Pings are sent only for reads, so an idle host sends none. */
  recordHit(entry: ViewEntry, nowMs: number): void {
    entry.wasRead = true;
    if (this.#pinging === undefined && nowMs - this.contactMs(entry) >= pingIntervalMs) void this.ping();
    else earnCredit(entry);
  }

  /**
   * Records a read that went to a server, and starts a watch if the entry has earned one.
   * @param outcome `unchanged` if a watch would have made the request unnecessary, and `expired` if the previous read
   * was so long ago that the request was necessary anyway.
   * @param intervalMs the time since the previous fetch.
   */
  recordMiss(entry: ViewEntry, outcome: 'unchanged' | 'changed' | 'expired', intervalMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (entry.watch !== undefined) entry.wasRead = true;
    else if (outcome === 'expired') entry.credit = 0;
    else if (outcome === 'changed') {
      entry.credit = Math.max(0, entry.credit - costOf(entry));
      entry.changedMs = nowMs;
    } else {
      earnCredit(entry);
      if (intervalMs >= stableMs && costOf(entry) === 1) earnCredit(entry);
      const factor = nowMs - entry.changedMs < recentChangeMs ? 2 : 1;
      if (entry.credit >= factor * creditToWatch * costOf(entry)) this.start(entry);
    }
  }

  /** Returns whether the entry is watched or a watch could start now. */
  canWatch(entry: ViewEntry): boolean {
    if (entry.watch !== undefined) return true;
    const isAllowed = !entry.isDropped && this.#options.clock.monotonicMs() >= entry.watchableFromMs;
    return isAllowed && this.#watched.size < watchesMax;
  }

  /** Starts a watch if the limits allow it. Returns whether the entry is watched. */
  start(entry: ViewEntry): boolean {
    if (entry.watch !== undefined) return true;
    if (entry.reply?.KnownLeader !== true || !this.canWatch(entry)) return false;
    const watch = new AbortController();
    entry.watch = watch;
    // The watch starts with the credit for one change, so it ends at the first change unless it has served a read.
    entry.credit = costOf(entry);
    this.#watched.add(entry);
    this.#options.onCountChange();
    void this.#run(entry, watch.signal);
    return true;
  }

  /** Ends the entry's watch, if it has one. The entry keeps its last reply. */
  end(entry: ViewEntry): void {
    const { watch } = entry;
    if (watch === undefined) return;
    entry.currentMs = this.contactMs(entry);
    entry.watch = undefined;
    entry.credit = 0;
    entry.version++;
    this.#watched.delete(entry);
    watch.abort(watchEnded);
    this.#options.onCountChange();
    entry.wakeWaiters();
  }

  /** Ends all watches after a failure. They restart only after a read without an index has fetched their entry. */
  failAll(): void {
    for (const entry of this.#watched) this.#fail(entry);
  }

  /** Pings the servers that have open watches, and ends all watches if one of them fails. */
  ping(): Promise<boolean> {
    return (this.#pinging ??= this.#sendPing());
  }

  async #sendPing(): Promise<boolean> {
    const sentMs = this.#options.clock.monotonicMs();
    const isHealthy = await this.#options.ping();
    this.#pinging = undefined;
    if (isHealthy) this.#pingedMs = sentMs;
    else this.failAll();
    return isHealthy;
  }

  #fail(entry: ViewEntry): void {
    const { clock, random } = this.#options;
    entry.watchableFromMs = clock.monotonicMs() + random.next() * restartSpreadMs;
    this.end(entry);
  }

  /** Repeats the blocking query until the watch ends. Never rejects. */
  async #run(entry: ViewEntry, signal: AbortSignal): Promise<void> {
    const { caller, clock, onError } = this.#options;
    try {
      while (!signal.aborted) {
        const MinQueryIndex = Math.max(1, entry.reply!.Index);
        entry.wasRead = false;
        const request = { ...entry.request, MinQueryIndex, MaxQueryTime: waitMs * 1e6 };
        const reply = await caller.call(serviceMethod, request, signal);
        if (signal.aborted) return;
        const pauseMs = this.#onReply(entry, reply, MinQueryIndex);
        if (pauseMs > 0 && !signal.aborted) await sleep(clock, pauseMs, signal);
      }
    } catch (error) {
      if (signal.aborted) return;
      if (isServerFault(error)) this.failAll();
      else this.#fail(entry);
      onError(entry, error);
    }
  }

  /** Handles the reply to a watch's query. Returns the pause before the next query, in ms. */
  #onReply(entry: ViewEntry, reply: ServiceReply, minIndex: number): number {
    const { hasWaiters } = entry;
    const hasChanged = reply.Index > minIndex;
    if (!hasChanged) {
      // After a timeout or a restore, Consul returns the result from the start of the query, which may be obsolete.
      entry.markOutdated();
      entry.wakeWaiters();
    } else if (reply.Index >= entry.reply!.Index) this.#options.onReply(entry, reply);
    // A blocking read would have received this reply from a server anyway, so the reply costs no credit.
    if (!hasWaiters) entry.credit -= costOf(entry);
    const isUsed = hasWaiters || (entry.credit > 0 && (hasChanged || entry.wasRead));
    if (!isUsed || !reply.KnownLeader) this.end(entry);
    if (!hasChanged) return unchangedPauseMs;
    const pauseMs = Math.min(pauseMsMax, (1000 * entry.bytes) / replyBytesUnit);
    return pauseMs < pauseMsMin ? 0 : pauseMs * (0.5 + this.#options.random.next() / 2);
  }
}

/** The abort reason of every watch. It is shared because creating an error for each would be expensive. */
const watchEnded = new Error('the watch has ended');

/** Returns the credit that one change of the entry costs. */
function costOf({ reply, bytes }: ViewEntry): number {
  return reply?.Nodes.length === 0 ? missingServiceCost : Math.round(1 + bytes / replyBytesUnit);
}

function earnCredit(entry: ViewEntry): void {
  entry.credit = Math.min(creditMax * costOf(entry), entry.credit + 1);
}
