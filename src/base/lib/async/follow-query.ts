/** Repeats a blocking query for a component that needs each new result and keeps its own copy. */
import { type Clock, sleep } from '../../interfaces/index.ts';

/** The minimum time between two queries with the same result, in ms. It prevents a busy loop if a server does not block. */
const unchangedIntervalMsMin = 1000;

export interface FollowedQuery {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** The index of a result that the caller already has. */
  readonly firstIndex?: number;
  /** Reads and uses a result. An index of 0 asks for a read that does not block. */
  read(index: number): Promise<{ readonly index: number; readonly pauseMs?: number }>;
  /** Returns the pause before the next attempt, in ms. */
  onError(error: unknown): number;
}

/** Resolves when the signal aborts. */
export async function followQuery(query: FollowedQuery): Promise<void> {
  const { clock, signal } = query;
  let index = query.firstIndex ?? 0;
  while (!signal.aborted) {
    const startMs = clock.monotonicMs();
    let pauseMs: number;
    try {
      const result = await query.read(index);
      const next = Math.max(1, result.index);
      pauseMs = next === index ? startMs + unchangedIntervalMsMin - clock.monotonicMs() : (result.pauseMs ?? 0);
      index = next;
    } catch (error) {
      if (signal.aborted) return;
      pauseMs = query.onError(error);
      // The next read must not block, so that the caller recovers as soon as a server or the last known result is back.
      index = 0;
    }
    if (pauseMs > 0) await sleep(clock, pauseMs, signal).catch(() => undefined);
  }
}
