/** Compiles the regular expressions of one filter, and limits the time and memory that they take together. */
import { messageOf } from '../../lib/index.ts';
import { compileCostMax, compileGoRegexp, GoRegexpBudgetError } from '../go/regexp/index.ts';
import { FilterError } from './parser.ts';

/** The maximum number of steps for compiling and for all records. This takes about 0.1 s. */
const filterStepsMax = 7_000_000;
/** The maximum number of steps for one record, during which the event loop is blocked. */
const recordStepsMax = 4_000_000;
/** The memory for the DFAs of one filter, in bytes. A blocking query holds it while it waits. */
const dfaBytesMax = 2 * 1024 * 1024;
/** The number of steps that take as long as compiling one instruction. */
const stepsPerInstruction = 170;
/** A filter is simple if it has at most these numbers of instructions in each pattern and in total. */
const simple = { patternInstructions: 2_200, instructions: 5_000 };
/**
 * A simple filter with up to this many patterns, all outside `any` and `all`, is not charged for passing over the
 * texts. Like `contains`, it then works on any number of records.
 */
const freeScansMax = 4;
/** Other simple filters are charged this factor, which allows about 25 million characters. */
const simpleScanFactor = 1 / 3;
/** Large filters are charged more, because their DFAs do not stay in the processor's cache. */
const largeScanFactor = 1.5;

export class FilterPatterns {
  readonly #budget = { steps: 0, instructions: compileCostMax, scanFactor: 0, dfaMemory: { bytes: dfaBytesMax } };
  readonly #compiled = new Map<string, (text: string) => boolean>();
  /** The steps that earlier records have used, plus those that the current record was given. */
  #granted = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /**
   * Returns a function that tests a text, and throws FilterError if the budget is exhausted.
   * @param options.isRepeated whether the pattern may be applied to one text many times.
   * @throws FilterError with Consul's text.
   */
  compile(pattern: string, { isRepeated }: { readonly isRepeated: boolean }): (text: string) => boolean {
    const budget = this.#budget;
    const { instructions } = budget;
    const matches = this.#compiled.get(pattern) ?? this.#compile(pattern);
    this.#compiled.set(pattern, matches);
    if (++this.#count > freeScansMax || isRepeated) budget.scanFactor ||= simpleScanFactor;
    if (instructions - budget.instructions > simple.patternInstructions || this.#instructions > simple.instructions) {
      budget.scanFactor = largeScanFactor;
    }
    return (text) => {
      try {
        return matches(text);
      } catch (error) {
        if (!(error instanceof GoRegexpBudgetError)) throw error;
        throw new FilterError('the regular expressions are too expensive for these records: simplify them');
      }
    };
  }

  beginRecord(): void {
    const used = this.#granted - this.#budget.steps;
    this.#budget.steps = Math.min(filterStepsMax - this.#instructions * stepsPerInstruction - used, recordStepsMax);
    this.#granted = used + this.#budget.steps;
  }

  /** Resets the budget and discards the DFAs, so that no evaluation depends on an earlier one. */
  renew(): void {
    this.#granted = 0;
    this.#budget.steps = 0;
    this.#budget.dfaMemory = { bytes: dfaBytesMax };
  }

  get #instructions(): number {
    return compileCostMax - this.#budget.instructions;
  }

  #compile(pattern: string): (text: string) => boolean {
    try {
      return compileGoRegexp(pattern, this.#budget);
    } catch (error) {
      throw new FilterError(`Failed to compile regular expression ${JSON.stringify(pattern)}: ${messageOf(error)}`);
    }
  }
}
