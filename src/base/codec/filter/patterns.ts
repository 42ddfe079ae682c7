/**
 * Compiles the regular expressions of one filter, and limits the time and memory that they take together. One record is
 * limited in advance by its worst case. All records are limited by measured time, because the worst case is hundreds of
 * times the cost of an ordinary pattern.
 */
import type { Clock } from '../../interfaces/index.ts';
import { messageOf } from '../../lib/index.ts';
import { compileCostMax, compileGoRegexpForManyTexts, GoRegexpBudgetError } from '../go/regexp/index.ts';
import { FilterError } from './parser.ts';

/** The maximum number of steps for one record. It allows 1,000 instructions on a check output of 4 KiB. */
const recordStepsMax = 8_200_000;
/** Time is measured once instructions times characters exceed this, so small evaluations make no system calls. */
const unmeasuredWork = 50_000;
/** The CPU time that every evaluation may use, in ms. */
const baseAllowanceMs = 60;
/** The time for compiling one instruction, in ms. It is deducted from the allowance. */
const instructionMs = 0.002;
/** The allowance grows by about five times what an ordinary pattern needs, so that slow processors pass too. */
const allowanceMsPer = { record: 0.005, match: 0.002, character: 0.000_1 };
/** The number of matches in one record that add to the allowance, and of those whose characters add to it. */
const creditedMax = { matches: 128, texts: 4 };
/**
 * The memory for the DFAs of one filter and of one pattern, in bytes. A blocking query holds it while it waits, and one
 * match can spend the time to fill it twice.
 */
const dfaBytesMax = { filter: 2 * 1024 * 1024, pattern: 384 * 1024 };

export class FilterPatterns {
  readonly #clock: Clock | undefined;
  readonly #budget = { steps: recordStepsMax, instructions: compileCostMax };
  readonly #compiled = new Map<string, (text: string) => boolean>();
  /** The total length of the texts in this evaluation. */
  #characters = 0;
  #matchesInRecord = 0;
  /** The measured time less the allowance that the records have added, in ms. */
  #excessMs = 0;
  /** The start of the running measurement. */
  #started: { readonly cpuMs: number; readonly monotonicMs: number } | undefined;

  /** @param clock Without a clock that reads CPU time, only single records are limited. */
  constructor(clock?: Clock) {
    this.#clock = clock;
  }

  get count(): number {
    return this.#compiled.size;
  }

  /**
   * Returns a function that tests a text, and throws FilterError if a limit is exceeded.
   * @throws FilterError with Consul's text.
   */
  compile(pattern: string): (text: string) => boolean {
    const matches = this.#compiled.get(pattern) ?? this.#compile(pattern);
    this.#compiled.set(pattern, matches);
    return (text) => {
      this.#beginMatch(text);
      try {
        return matches(text);
      } catch (error) {
        throw error instanceof GoRegexpBudgetError ? tooExpensive() : error;
      }
    };
  }

  /** Ends the running measurement, so that the work that follows is not charged to the patterns. */
  pause(): void {
    if (this.#started === undefined) return;
    const { cpuMs, monotonicMs } = this.#started;
    this.#started = undefined;
    // CPU time includes other threads, and elapsed time includes other processes. The smaller one is more exact.
    this.#excessMs += Math.min(this.#clock!.cpuMs!() - cpuMs, this.#clock!.monotonicMs() - monotonicMs);
  }

  endRecord(): void {
    this.pause();
    this.#budget.steps = recordStepsMax;
    this.#matchesInRecord = 0;
  }

  /** Resets the limits for a new evaluation. */
  renew(): void {
    this.#characters = 0;
    this.#excessMs = 0;
  }

  #beginMatch({ length }: string): void {
    const instructions = compileCostMax - this.#budget.instructions;
    if (this.#excessMs + instructions * instructionMs > baseAllowanceMs) throw tooExpensive();
    const index = this.#matchesInRecord++;
    if (index === 0) this.#excessMs -= allowanceMsPer.record;
    if (index < creditedMax.matches) this.#excessMs -= allowanceMsPer.match;
    if (index < creditedMax.texts) this.#excessMs -= length * allowanceMsPer.character;
    this.#characters += length + 1;
    const clock = this.#clock;
    if (clock?.cpuMs === undefined || this.#characters * instructions <= unmeasuredWork) return;
    this.#started ??= { cpuMs: clock.cpuMs(), monotonicMs: clock.monotonicMs() };
  }

  #compile(pattern: string): (text: string) => boolean {
    const dfaBytes = (): number => Math.min(dfaBytesMax.pattern, dfaBytesMax.filter / this.count);
    try {
      return compileGoRegexpForManyTexts(pattern, this.#budget, dfaBytes);
    } catch (error) {
      throw new FilterError(`Failed to compile regular expression ${JSON.stringify(pattern)}: ${messageOf(error)}`);
    }
  }
}

function tooExpensive(): FilterError {
  return new FilterError('the regular expressions are too expensive for these records: simplify them');
}
