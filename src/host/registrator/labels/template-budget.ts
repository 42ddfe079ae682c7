/**
 * Limits the work of templates. One step corresponds to about one character that is read or produced. The budget is
 * charged before a value is created, so it also limits memory.
 */
import { compileGoRegexp, GoRegexpBudgetError, GoRegexpError } from '../../../base/codec/index.ts';

export class TemplateError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'TemplateError';
  }
}

/**
 * The size of one budget, in steps. A template that loops over many environment variables needs about a tenth of the
 * budget. Even with the slowest operations, using the whole budget takes 0.1 s.
 */
const templateStepsMax = 1_000_000;
/** The cost of one action, expression or list element, in steps. */
export const stepsPerItem = 10;
/** The maximum length of a regular expression, in characters. */
const patternLengthMax = 512;
/**
 * The cost of compiling one character of a regular expression, in steps. It is high because a repetition such as
 * `a{1000}` copies the character up to 1,000 times.
 */
const stepsPerPatternCharacter = 200;
/** The maximum number of instructions in a compiled regular expression. */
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

  /** Compiles a regular expression in Go's syntax. Every match is charged to this budget. */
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
    // `weight` raises the cost of each matching step for slow patterns. A bracket expression is one instruction, but
    // its members are tested one by one. Unicode classes and case folding make each test slower.
    const members = Math.max(0, pattern.lastIndexOf(']') - pattern.indexOf('['));
    const weight = (1 + members / 2) * (/\\[pP]|\(\?[msU]*i/.test(pattern) ? 4 : 1);
    const allowance = { steps: 0 };
    let matches: (text: string) => boolean;
    try {
      matches = compileGoRegexp(pattern, allowance);
    } catch (error) {
      if (!(error instanceof GoRegexpError)) throw error;
      throw new TemplateError(`invalid regular expression "${pattern}": ${error.message}`);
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

/** Returns an upper bound on the size of the compiled program, which is the fixed cost of one match. */
function estimateInstructions(pattern: string): number {
  let instructions = 2 * pattern.length + 1;
  for (const [, count] of pattern.matchAll(/(\d+),?\}/g)) instructions *= Number(count!.slice(0, 5)) + 1;
  return Math.min(instructions, instructionsMax);
}
