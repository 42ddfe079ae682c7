// Decides what the agent must have achieved by now, given the faults so far. A fault excuses only what it can delay.
import type { Clock } from '../../../../src/base/interfaces/index.ts';

/** The time in which an agent without a fault makes an instance callable, in ms. */
const settleMs = 4000;

export class Expectations {
  readonly #clock: Clock;
  /** The time from which each service must be callable. A service without a running instance has no entry. */
  readonly #dueAtMs = new Map<string, number>();
  /** The time until which a fault affects only one service. */
  readonly #excusedUntilMs = new Map<string, number>();
  #changesLateUntilMs = 0;
  #lookupsMayFailUntilMs = 0;
  #tableMayLackUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The time from which everything must work, in ms. */
  get allDueAtMs(): number {
    const faultsEndMs = Math.max(
      this.#lookupsMayFailUntilMs,
      this.#changesLateUntilMs,
      ...this.#excusedUntilMs.values(),
    );
    return Math.max(faultsEndMs + settleMs, ...this.#dueAtMs.values());
  }

  /** Whether the agent has had the time to notice a flush of the firewall. */
  get hasNoticedFlush(): boolean {
    return this.#clock.monotonicMs() >= this.#tableMayLackUntilMs;
  }

  /** Returns whether no fault has delayed the agent's changes since this time. */
  wasPromptSince(ms: number): boolean {
    return ms >= this.#changesLateUntilMs;
  }

  mayFailLookupOf(sentAtMs: number): boolean {
    return sentAtMs < this.#lookupsMayFailUntilMs;
  }

  isDue(service: string, atMs = this.#clock.monotonicMs()): boolean {
    return atMs >= (this.#dueAtMs.get(service) ?? Infinity);
  }

  instanceStarted(service: string, visibleAtMs: number): void {
    const excusedUntilMs = this.#excusedUntilMs.get(service) ?? 0;
    this.#dueAtMs.set(service, Math.max(visibleAtMs, this.#changesLateUntilMs, excusedUntilMs) + settleMs);
  }

  instanceEnded(service: string): void {
    this.#dueAtMs.delete(service);
  }

  /** Records a fault that delays changes. What already works must keep working. Overlapping faults add up. */
  delayChanges(ms: number): void {
    this.#changesLateUntilMs = Math.max(this.#changesLateUntilMs, this.#clock.monotonicMs()) + ms;
    for (const service of this.#dueAtMs.keys()) if (!this.isDue(service)) this.instanceStarted(service, 0);
  }

  failLookups(ms: number): void {
    this.#lookupsMayFailUntilMs = Math.max(this.#lookupsMayFailUntilMs, this.#clock.monotonicMs()) + ms;
  }

  /** Records a fault that delays the changes of one service, or that interrupts it. */
  excuse(service: string, ms: number, effect: 'delays' | 'interrupts'): void {
    const untilMs = Math.max(this.#changesLateUntilMs, this.#clock.monotonicMs()) + ms;
    this.#excusedUntilMs.set(service, Math.max(untilMs, this.#excusedUntilMs.get(service) ?? 0));
    if (this.#dueAtMs.has(service) && (effect === 'interrupts' || !this.isDue(service)))
      this.instanceStarted(service, 0);
  }

  /** Records a fault after which every service must be made callable again. */
  interruptAll(): void {
    for (const service of this.#dueAtMs.keys()) this.instanceStarted(service, this.#clock.monotonicMs());
  }

  tableFlushed(noticeMs: number): void {
    this.#tableMayLackUntilMs = this.#clock.monotonicMs() + noticeMs;
    this.interruptAll();
  }
}
