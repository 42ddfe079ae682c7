/**
 * Charges the work of `re2js` to a budget while it matches. The library has no such limit, and its worst case, which is
 * the size of the program times the length of the text, is hundreds of times the cost of an ordinary pattern. This file
 * therefore replaces members of the compiled pattern, and package.json names an exact version of the library.
 */
import type { RE2JS } from 're2js';

/** The work that patterns may still do. Several patterns can share one budget. */
export interface GoRegexpBudget {
  /** One step takes about 10 ns. */
  steps: number;
  /** The number of instructions that may still be compiled. One takes about 1 µs. By default there is no limit. */
  instructions?: number;
  /**
   * The memory that remains for DFAs, which speed up the matching of many texts. Without it, no DFA is built. A new
   * object makes each pattern discard its DFA.
   */
  dfaMemory?: { bytes: number };
  /** The factor for the cost of passing over a text. The default is 1. */
  scanFactor?: number;
}

/** The error that a match throws when the steps of its budget are exhausted. */
export class GoRegexpBudgetError extends Error {}

/** The fixed cost of one match, in steps. */
const matchSteps = 10;
/** The cost of passing over one character, in steps. */
const characterSteps = 0.7;
/** The cost of an instruction while a transition of the DFA is computed, in steps. */
const dfaInstructionSteps = 7;
/** The fixed cost of computing a transition of the DFA, in steps. */
const transitionSteps = 250;
/** The fixed cost of creating a DFA, in steps and in bytes. */
const dfaSteps = 1_000;
const dfaBytes = 2_048;
/** A DFA sorts the ranges of all instructions when it is created. A pattern with more bounds than this gets none. */
const dfaBoundsMax = 200_000;
/** A class with more bounds than this, such as `\pL`, makes an instruction slower. */
const smallClassBounds = 64;
/** The cost of an instruction in the backtracker and the NFA, in steps. */
const nfaSteps = { smallClasses: 2, largeClasses: 4 };
/** The longest literal prefix that is searched with `indexOf`, which can take quadratic time for a longer one. */
const prefixLengthMax = 250;
/** The number of capture groups that are copied in the time of one step. */
const groupsPerStep = 4;
/** The constants of the library for a program that begins with `^`, and for a search only at the start of the text. */
const beginsText = 4;
const anchorStart = 1;

type Engine = ReturnType<RE2JS['re2']>;
type Dfa = Engine['dfa'];
interface Program {
  readonly inst: readonly { readonly runes: ArrayLike<number> }[];
}
interface DfaState {
  readonly next: readonly unknown[] | null;
  readonly nextAnchored: readonly unknown[] | null;
}

/** Makes the library use its backtracker or its NFA, both of which take linear time. */
const noDfa = { match: () => null } as unknown as Dfa;

interface Meter {
  readonly budget: GoRegexpBudget;
  readonly instructions: Program['inst'];
  instructionSteps: number;
}

function spend(budget: GoRegexpBudget, steps: number): void {
  if ((budget.steps -= steps) < 0) throw new GoRegexpBudgetError();
}

/** Every matcher of the library reads `inst` once for each instruction that it executes. */
function meteredInstructions(this: { readonly meter: Meter }): Program['inst'] {
  spend(this.meter.budget, this.meter.instructionSteps);
  return this.meter.instructions;
}

export class MeteredRegexp {
  readonly #regexp: RE2JS;
  readonly #engine: Engine;
  readonly #meter: Meter;
  readonly #isAnchored: boolean;
  /** The cost of an instruction without a DFA, in steps. */
  readonly #instructionSteps: number;
  #dfaMemory: GoRegexpBudget['dfaMemory'];
  /** The number of characters that the DFA of an anchored pattern has read in the current match. */
  #read = 0;

  /** @param regexp must have no one-pass matcher, whose work is not charged. */
  constructor(regexp: RE2JS, budget: GoRegexpBudget) {
    const engine = regexp.re2();
    const { inst, ...others } = engine.prog as Program;
    this.#regexp = regexp;
    this.#engine = engine;
    this.#meter = { budget, instructions: inst, instructionSteps: 1 };
    this.#isAnchored = ((engine.cond as number) & beginsText) !== 0;
    const hasLargeClass = inst.some(({ runes }) => runes.length > smallClassBounds);
    this.#instructionSteps = hasLargeClass ? nfaSteps.largeClasses : nfaSteps.smallClasses;
    const program = Object.create(Object.getPrototypeOf(engine.prog) as object, { inst: { get: meteredInstructions } });
    engine.prog = Object.assign(program, others, { meter: this.#meter });
    // The prefilter passes over the text up to 32 times.
    engine.prefilter = null;
    if ((engine.prefix as string).length > prefixLengthMax)
      Object.assign(engine, { prefix: '', prefixComplete: false });
    engine.lazyDFA = noDfa;
  }

  test(text: string): boolean {
    const { budget } = this.#meter;
    this.#meter.instructionSteps = this.#instructionSteps;
    if (budget.dfaMemory !== this.#dfaMemory) this.#replaceDfa(budget.dfaMemory);
    this.#read = 0;
    const isFound = this.#regexp.test(text);
    this.#chargeScan(text);
    return isFound;
  }

  /** Returns the leftmost match followed by each capture group ("" for an unmatched group), or null. */
  submatch(text: string): string[] | null {
    const groups = this.#regexp.groupCount();
    this.#meter.instructionSteps = Math.max(this.#instructionSteps, groups / groupsPerStep);
    this.#chargeScan(text);
    const matcher = this.#regexp.matcher(text);
    return matcher.find() ? Array.from({ length: groups + 1 }, (_, group) => matcher.group(group) ?? '') : null;
  }

  #chargeScan({ length }: string): void {
    const { budget } = this.#meter;
    // An anchored pattern ends early. Without a DFA, it first clears a table that takes as long as 100 characters.
    const anchoredLength = this.#engine.lazyDFA === noDfa ? Math.min(length, 100) : 2 * this.#read;
    const characters = this.#isAnchored ? anchoredLength : length;
    spend(budget, (matchSteps + characters * characterSteps) * (budget.scanFactor ?? 1));
  }

  #replaceDfa(memory: GoRegexpBudget['dfaMemory']): void {
    const engine = this.#engine;
    const meter = this.#meter;
    this.#dfaMemory = memory;
    engine.lazyDFA = noDfa;
    // A pattern that is one literal is searched with `indexOf`.
    if (memory === undefined || engine.prefixComplete) return;
    const bounds = meter.instructions.reduce((sum, { runes }) => sum + runes.length, 0);
    if (bounds > dfaBoundsMax || (memory.bytes -= dfaBytes) < 0) return;
    spend(meter.budget, dfaSteps + 2 * bounds);
    // The library creates a DFA when it has none.
    Object.assign(engine, { lazyDFA: null });
    const { dfa } = engine;
    // The library would clear a full DFA and build it again. Here a full DFA is discarded, and none replaces it.
    dfa.stepOrReset = (state: DfaState, characterClass: number, code: number, anchor: number): unknown => {
      this.#read++;
      const known = (this.#isAnchored ? state.nextAnchored : state.next)?.[characterClass];
      if (known) return known;
      spend(meter.budget, transitionSteps);
      const { memBudget } = dfa;
      meter.instructionSteps = dfaInstructionSteps;
      const next: unknown = memory.bytes > 0 ? dfa.step(state, characterClass, code, anchor) : null;
      meter.instructionSteps = this.#instructionSteps;
      memory.bytes -= memBudget - dfa.memBudget;
      if (next === null) engine.lazyDFA = noDfa;
      return next;
    };
    if (this.#isAnchored) {
      // Otherwise the DFA would read the whole text after the match has failed at its start.
      const match = dfa.match.bind(dfa);
      dfa.match = (input: unknown, position: number): unknown => match(input, position, anchorStart);
    }
  }
}
