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
/** The cost of compiling one instruction of a regular expression, in steps. */
const stepsPerInstruction = 20;
/** The number of steps of a regular expression that take as long as one step of a template. */
const matchStepsPerStep = 10;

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
    const instructions = this.#steps / stepsPerInstruction;
    const allowance = { steps: 0, instructions };
    let matches: (text: string) => boolean;
    try {
      matches = compileGoRegexp(pattern, allowance);
    } catch (error) {
      if (!(error instanceof GoRegexpError)) throw error;
      throw new TemplateError(`invalid regular expression "${pattern}": ${error.message}`);
    } finally {
      this.spend((instructions - allowance.instructions) * stepsPerInstruction);
    }
    return (text) => {
      const granted = this.#steps * matchStepsPerStep;
      allowance.steps = granted;
      let found = false;
      try {
        found = matches(text);
      } catch (error) {
        if (!(error instanceof GoRegexpBudgetError)) throw error;
        this.spend(Infinity);
      }
      this.spend((granted - allowance.steps) / matchStepsPerStep);
      return found;
    };
  }
}
