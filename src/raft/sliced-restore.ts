/**
 * A state that is taken over, with turns of the event loop in between. Heartbeats have to go on meanwhile, on both sides:
 * after a restore all followers install at once, and a leader that hears from none of them steps down.
 */
import { type Clock, sleep } from '../interfaces/index.ts';

/** So much is read in one turn, bytes: some milliseconds, also for code that runs for the first time. */
const turnBytes = 16 * 1024;

export async function* stateInTurns(
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  clock: Clock,
): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length; at += turnBytes) {
      yield piece.subarray(at, at + turnBytes);
      await sleep(clock, 0);
    }
  }
}
