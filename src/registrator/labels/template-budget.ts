/**
 * Limits the work of templates. One step is about one character that is read or produced. A value is paid for before
 * it is created, so the budget limits memory as well.
 */
import { compileGoRegexp, GoRegexpBudgetError, GoRegexpError } from '../../codec/index.ts';

export class TemplateError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'TemplateError';
  }
}

/** Steps of one budget. A loop over a large environment takes a tenth; the most expensive steps add up to 0.1 s. */
export const templateStepsMax = 1_000_000;
/** Steps for one action, expression or list element. */
export const stepsPerItem = 10;
/** Length of a regular expression, characters. */
const patternLengthMax = 512;
/** Steps to compile one character of a regular expression, which a counted repetition may copy 1,000 times. */
const stepsPerPatternCharacter = 200;
/** The most instructions that a compiled regular expression has. */
const instructionsMax = 5_000;

export class TemplateBudget {
  #steps = templateStepsMax;
  readonly #matchers = new Map<string, (text: string) => boolean>();

  /** @throws TemplateError when the budget is exhausted. */
  spend(steps: number): void {
    this.#steps -= steps;
    if (this.#steps >= 0) return;
    throw new TemplateError(`the templates of one container may take at most ${templateStepsMax} steps`);
  }

  /** Compiles a regular expression in Go's syntax; every match is paid from this budget. */
  matcher(pattern: string): (text: string) => boolean {
    const matcher = this.#matchers.get(pattern) ?? this.#compile(pattern);
    this.#matchers.set(pattern, matcher);
    return matcher;
  }

  #compile(pattern: string): (text: string) => boolean {
    if (pattern.length > patternLengthMax) {
      throw new TemplateError(`a regular expression is longer than ${patternLengthMax} characters`);
    }
    const instructions = estimateInstructions(pattern);
    this.spend(pattern.length * stepsPerPatternCharacter + instructions);
    // A bracket expression is one instruction, but its members are tested one by one. Unicode classes and
    // case folding make each test slower.
    const members = Math.max(0, pattern.lastIndexOf(']') - pattern.indexOf('['));
    const weight = (1 + members / 2) * (/\\[pP]|\(\?[msU]*i/.test(pattern) ? 4 : 1);
    const allowance = { steps: 0 };
    let matches: (text: string) => boolean;
    try {
      matches = compileGoRegexp(pattern, allowance);
    } catch (error) {
      if (!(error instanceof GoRegexpError)) throw error;
      throw new TemplateError(`bad regular expression "${pattern}": ${error.message}`);
    }
    return (text) => {
      this.spend(instructions);
      const granted = this.#steps / weight;
      allowance.steps = granted;
      let found = false;
      try {
        found = matches(text);
      } catch (error) {
        if (!(error instanceof GoRegexpBudgetError)) throw error;
        this.spend(Infinity);
      }
      this.spend((granted - allowance.steps) * weight);
      return found;
    };
  }
}

/** An upper bound of the program's size, which is the fixed cost of one match. */
function estimateInstructions(pattern: string): number {
  let instructions = 2 * pattern.length + 1;
  for (const [, count] of pattern.matchAll(/(\d+),?\}/g)) instructions *= Number(count!.slice(0, 5)) + 1;
  return Math.min(instructions, instructionsMax);
}
