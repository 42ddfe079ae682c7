/**
 * Limits the work for the regular expressions in received events or queries. All messages share one budget, because a
 * single packet can hold hundreds of them.
 */
import type { GoRegexpBudget } from '../../../base/codec/index.ts';
import type { Clock } from '../../../base/interfaces/index.ts';

/** The steps that are added to the budget per ms. They take about 3% of a processor's time. */
const stepsPerMs = 2_000;
/** The steps that a message gets when the budget is used up. They are enough to match a node name. */
const stepsMin = 5_000;
/** The share of the budget that one message may use. The rest remains for the messages that follow it. */
const messageShare = 0.8;
/** The cost of compiling one instruction, in steps. */
const stepsPerInstruction = 50;

export class FilterBudget {
  readonly #clock: Clock;
  readonly #capacity: number;
  #steps: number;
  #refilledAtMs: number;

  /** @param stepsMax The steps that one message gets from a full budget. */
  constructor(clock: Clock, stepsMax: number) {
    this.#clock = clock;
    this.#capacity = stepsMax / messageShare;
    this.#steps = this.#capacity;
    this.#refilledAtMs = clock.monotonicMs();
  }

  /** Calls `match` with the budget for one message, and deducts what it has used. */
  spend(match: (budget: GoRegexpBudget) => boolean): boolean {
    const nowMs = this.#clock.monotonicMs();
    const available = Math.min(this.#capacity, this.#steps + (nowMs - this.#refilledAtMs) * stepsPerMs);
    this.#refilledAtMs = nowMs;
    const steps = Math.max(stepsMin, available * messageShare);
    const budget = { steps, instructions: steps / stepsPerInstruction };
    try {
      return match(budget);
    } finally {
      const compileSteps = steps - budget.instructions * stepsPerInstruction;
      this.#steps = Math.max(0, available - (steps - budget.steps) - compileSteps);
    }
  }
}
