/**
 * Compiles Go's regular expressions with `re2js`. Patterns come from clients, so both compiling and matching are
 * limited. The bundle loads the library when the first pattern is compiled.
 */
import { RE2JS, RE2JSSyntaxException, RE2Set } from 're2js';
import { type GoRegexpBudget, MeteredRegexp } from './metered-regexp.ts';
import { patternLengthMax, surveyOf } from './survey.ts';
import { translate } from './translate.ts';

/** The maximum cost of compiling one pattern, in instructions. It takes about 50 ms. */
export const compileCostMax = 30_000;
/** The fixed cost of compiling a pattern, in instructions. */
const patternCost = 20;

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
  const regexp = compile(pattern, budget);
  return (text) => regexp.test(text);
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
  const regexp = compile(pattern, budget);
  return (text) => regexp.submatch(text)?.toSpliced(1, 1) ?? null;
}

/** The result has an additional, empty first group. */
function compile(pattern: string, budget: GoRegexpBudget = { steps: Infinity }): MeteredRegexp {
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
  const { instructions, classCost } = surveyOf(source);
  charge(Math.max(instructions, source.length / 2) + classCost);
  // The empty group keeps the library from building a one-pass matcher, which can take quadratic time. The pattern is
  // first parsed on its own, because the group would hide an error such as that of `*a`.
  const error = syntaxErrorOf(source);
  if (error !== undefined) throw syntaxErrorOf(pattern) ?? error;
  return new MeteredRegexp(RE2JS.compile(`()${source}`), budget);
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
