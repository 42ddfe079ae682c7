/**
 * Compiles Go's regular expressions with `re2js`. Patterns come from clients and the library cannot be interrupted, so
 * both compiling and matching are charged their worst case in advance. The bundle loads the library when the first pattern is compiled.
 */
import { RE2JS, RE2JSSyntaxException, RE2Set } from 're2js';
import { patternLengthMax, type Survey, surveyOf } from './survey.ts';
import { translate } from './translate.ts';

/** The maximum cost of compiling one pattern, in instructions. It takes about 50 ms. */
export const compileCostMax = 30_000;
/** The fixed cost of compiling a pattern, in instructions. */
const patternCost = 20;
/** The number of ranges that a new DFA sorts in the time in which one instruction compiles. */
const rangesPerInstruction = 40;
/** The fixed cost of one match, in steps. */
const matchSteps = 10;
/** The cost of one instruction for one character, in steps. Large classes such as `\pL` are slower. */
const instructionSteps = { smallClasses: 2, largeClasses: 4 };
/** The average number of ranges in an instruction from which the classes of a pattern count as large. */
const largeClassRanges = 32;
/** The number of capture groups that are copied in the time of one step. */
const groupsPerStep = 4;

/** The work that patterns may still do. Several patterns can share one budget. */
export interface GoRegexpBudget {
  /** One step takes up to about 10 ns. */
  steps: number;
  /** The number of instructions that may still be compiled. One takes about 1 µs. By default there is no limit. */
  instructions?: number;
}

/** The error that a match throws instead of starting if its worst case exceeds the steps of its budget. */
export class GoRegexpBudgetError extends Error {}

export class GoRegexpError extends Error {
  constructor(reason: string, part: string) {
    super(`error parsing regexp: ${reason}: \`${part}\``);
    this.name = 'GoRegexpError';
  }
}

/**
 * Compiles `pattern` to a function that tests whether a string contains a match (unanchored). That function throws
 * GoRegexpBudgetError when `budget` is exhausted.
 * @throws GoRegexpError with Go's text.
 */
export function compileGoRegexp(pattern: string, budget?: GoRegexpBudget): (text: string) => boolean {
  const { source, admit } = prepare(pattern, budget);
  const regexp = compileWithEmptyGroup(source);
  // `test` would build a DFA of up to 8 MiB.
  return (text) => regexp.matcher(admit(text)).find();
}

/**
 * Like {@link compileGoRegexp}, but builds a DFA, with which most patterns take the same time for each character.
 * @param dfaBytes returns the maximum memory of the DFA. It is called at the first match.
 */
export function compileGoRegexpForManyTexts(
  pattern: string,
  budget: GoRegexpBudget,
  dfaBytes: () => number,
): (text: string) => boolean {
  const { source, survey, charge, admit } = prepare(pattern, budget);
  charge(survey.ranges / rangesPerInstruction);
  // Only a set has a setting for the memory. Without the anchor, it would read on after a match has become impossible.
  let set: RE2Set | undefined;
  return (text) => {
    const admitted = admit(text);
    if (set === undefined) {
      set = new RE2Set(survey.isAnchored ? RE2Set.ANCHOR_START : RE2Set.UNANCHORED, 0, dfaBytes());
      set.add(source);
    }
    return set.match(admitted).length > 0;
  };
}

/**
 * Compiles `pattern` to a function that finds the leftmost match, with Go's priority rules. That function returns the
 * whole match followed by each capture group ("" for an unmatched group), or null if nothing matches. It throws
 * GoRegexpBudgetError when `budget` is exhausted.
 * @throws GoRegexpError with Go's text.
 */
export function compileGoSubmatch(
  pattern: string,
  budget?: GoRegexpBudget,
): (text: string) => readonly string[] | null {
  const { source, admit } = prepare(pattern, budget);
  const regexp = compileWithEmptyGroup(source);
  const groups = regexp.groupCount();
  return (text) => {
    const matcher = regexp.matcher(admit(text, groups));
    if (!matcher.find()) return null;
    return Array.from({ length: groups + 1 }, (_, group) => matcher.group(group) ?? '').toSpliced(1, 1);
  };
}

/** The empty first group keeps the library from building a one-pass matcher, which can take quadratic time. */
function compileWithEmptyGroup(source: string): RE2JS {
  return RE2JS.compile(`()${source}`);
}

interface Prepared {
  /** The valid pattern in the syntax of the library. */
  readonly source: string;
  readonly survey: Survey;
  /** Adds to the cost of compiling. */
  readonly charge: (instructions: number) => void;
  /** Charges one match that captures this number of groups, and returns the part of the text that it needs. */
  readonly admit: (text: string, groups?: number) => string;
}

function prepare(pattern: string, budget: GoRegexpBudget = { steps: Infinity }): Prepared {
  if (pattern.length > patternLengthMax) throw new GoRegexpError('expression too large', `${pattern.slice(0, 32)}…`);
  let cost = 0;
  const charge = (instructions: number): void => {
    cost += instructions;
    if (cost > compileCostMax || instructions > (budget.instructions ?? Infinity)) {
      throw new GoRegexpError('expression too large', pattern);
    }
    if (budget.instructions !== undefined) budget.instructions -= instructions;
  };
  charge(patternCost + pattern.length / 2);
  const source = translate(pattern, charge);
  const survey = surveyOf(source);
  const { instructions, classCost, ranges, lengthMax } = survey;
  charge(Math.max(instructions, source.length / 2) + classCost);
  const error = syntaxErrorOf(source);
  if (error !== undefined) throw syntaxErrorOf(pattern) ?? error;
  const steps = instructionSteps[ranges > instructions * largeClassRanges ? 'largeClasses' : 'smallClasses'];
  // The charge uses the survey instead of `programSize`, so that it is the same with every version of the library.
  const admit = (text: string, groups = 0): string => {
    const part = text.slice(0, lengthMax);
    const cost = matchSteps + instructions * (part.length + 1) * Math.max(steps, groups / groupsPerStep);
    // A refused match uses up the budget but no more, because callers deduct the difference from a larger one.
    budget.steps = Math.max(-1, budget.steps - cost);
    if (budget.steps < 0) throw new GoRegexpBudgetError();
    return part;
  };
  return { source, survey, charge, admit };
}

function syntaxErrorOf(pattern: string): GoRegexpError | undefined {
  try {
    new RE2Set().add(pattern);
    return undefined;
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    return new GoRegexpError(error.getDescription(), error.getPattern() ?? '');
  }
}
