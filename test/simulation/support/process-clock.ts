import type { Clock, Timer } from '../../../src/base/interfaces/index.ts';

/** The clock of one simulated process. Its timers wait while the process is frozen and end when it is killed. */
export class ProcessClock implements Clock {
  isDead = false;
  readonly #clock: Clock;
  /** The callbacks that became due while the process was frozen, or undefined while it runs. */
  #held: (() => void)[] | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isRunning(): boolean {
    return !this.isDead && this.#held === undefined;
  }
  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }
  wallMs(): number {
    return Math.floor(this.#clock.wallMs());
  }
  after(ms: number, callback: () => void): Timer {
    let isCancelled = false;
    const timer = this.#clock.after(ms, () => this.run(() => isCancelled || callback()));
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  /** Runs `callback` at once, or when the process is thawed, or never if it is dead. */
  run(callback: () => unknown): void {
    if (this.isDead) return;
    if (this.#held === undefined) callback();
    else this.#held.push(callback);
  }

  freeze(): void {
    this.#held ??= [];
  }

  thaw(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const callback of held) this.#clock.after(0, () => this.run(callback));
  }
}
