/**
 * Implements the dynamic suspicion timeout of the Lifeguard protocol, after which a suspected member is declared dead.
 * The timeout starts long and shrinks with each member that independently suspects the same node. A suspicion from a
 * single slow member therefore takes long to expire, while a node that is really dead is removed quickly.
 */
import type { Clock, Timer } from '../../../base/interfaces/index.ts';
import { suspicionMinMs, suspicionRemainingMs } from './scaling-formulas.ts';
import { afterWithStallGrace } from './stall-tolerant-timers.ts';

export interface SuspicionTimes {
  readonly minMs: number;
  readonly maxMs: number;
  /** The number of confirmations that reduce the timeout to the minimum. With 0, the timeout starts at the minimum. */
  readonly k: number;
}

/** @param n The number of records, including the local member and dead members. */
export function suspicionTimes(
  profile: {
    readonly suspicionMultiplier: number;
    readonly suspicionMaxMultiplier: number;
    readonly probeIntervalMs: number;
  },
  n: number,
): SuspicionTimes {
  const { suspicionMultiplier, suspicionMaxMultiplier, probeIntervalMs } = profile;
  // Only `n - 2` members can confirm a suspicion, because the suspected member and its first accuser do not count. If
  // that is too few, no confirmations are expected (`k` is 0).
  const k = n - 2 < suspicionMultiplier - 2 ? 0 : suspicionMultiplier - 2;
  const minMs = suspicionMinMs(suspicionMultiplier, n, probeIntervalMs);
  return { minMs, maxMs: suspicionMaxMultiplier * minMs, k };
}

export class Suspicion {
  readonly #clock: Clock;
  readonly #times: SuspicionTimes;
  readonly #onTimeout: (confirmations: number) => void;
  readonly #startedMs: number;
  /** The members that suspect the node. The first accuser is included but does not count as a confirmation. */
  readonly #accusers = new Set<string>();
  #confirmations = 0;
  #timer: Timer;

  constructor(clock: Clock, from: string, times: SuspicionTimes, onTimeout: (confirmations: number) => void) {
    this.#clock = clock;
    this.#times = times;
    this.#onTimeout = onTimeout;
    this.#startedMs = clock.monotonicMs();
    this.#accusers.add(from);
    this.#timer = this.#arm(times.k === 0 ? times.minMs : times.maxMs);
  }

  /** Counts a confirmation. @returns Whether it is new and should be rebroadcast. */
  confirm(from: string): boolean {
    const { k, minMs, maxMs } = this.#times;
    if (this.#confirmations >= k || this.#accusers.has(from)) return false;
    this.#accusers.add(from);
    this.#confirmations++;
    const elapsedMs = this.#clock.monotonicMs() - this.#startedMs;
    const remainingMs = suspicionRemainingMs(this.#confirmations, k, elapsedMs, minMs, maxMs);
    this.#timer.cancel();
    this.#timer = this.#arm(Math.max(0, remainingMs));
    return true;
  }

  cancel(): void {
    this.#timer.cancel();
  }

  #arm(delayMs: number): Timer {
    return afterWithStallGrace(this.#clock, delayMs, () => this.#onTimeout(this.#confirmations));
  }
}
