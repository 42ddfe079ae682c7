import type { Timer } from '../../../src/base/interfaces/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';

/** A system clock on which a test decides when one timeout expires. */
export class HeldClock extends SystemClock {
  #held: { readonly delayMs: number; readonly expired: Promise<void> } | undefined;

  /** Holds the next timer that has this delay. The timer fires when the returned function is called. */
  holdNext(delayMs: number): () => void {
    let expire = (): void => undefined;
    this.#held = { delayMs, expired: new Promise((resolve) => (expire = resolve)) };
    return expire;
  }

  override after(delayMs: number, callback: () => void): Timer {
    const held = this.#held;
    if (held?.delayMs !== delayMs) return super.after(delayMs, callback);
    this.#held = undefined;
    let isCancelled = false;
    void held.expired.then(() => isCancelled || callback());
    return { cancel: () => void (isCancelled = true) };
  }
}
