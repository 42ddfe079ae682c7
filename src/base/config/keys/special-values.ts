/**
 * Gives zero, negative and very large values of numbers and durations the same meaning as in Consul. Some values that
 * Consul loads but cannot use are replaced by the default, with a warning.
 */
import { GoDurationError, parseGoDurationMs } from '../../codec/index.ts';
import { ConfigError, type Warn } from '../schema/types-and-merging.ts';

/** A number or a Go duration. */
type Amount = number | string;

type Meaning =
  /** The value silently selects the key's default. */
  | 'default'
  /** The value is ignored with a warning, and the key's default applies. */
  | 'ignored'
  | 'error'
  | { readonly use: Amount; readonly warning?: string };

export interface SpecialValues {
  readonly zero?: Meaning;
  readonly negative?: Meaning;
  /** Larger values are reduced to this limit, which is so high that it has no practical effect. */
  readonly max?: Amount;
}

/** Returns the value to use in place of `value`, or undefined if the default applies. @throws ConfigError */
export function resolveSpecialValue<T>(key: string, value: T, rule: SpecialValues, warn: Warn): T | undefined {
  if (rule.zero === undefined && rule.negative === undefined && rule.max === undefined) return value;
  const amount = amountOf(value);
  if (amount > amountOf(rule.max)) return rule.max as T;
  const meaning = amount === 0 ? rule.zero : amount < 0 ? rule.negative : undefined;
  if (meaning === undefined) return value;
  const shown = JSON.stringify(value);
  if (typeof meaning === 'object') {
    if (meaning.warning !== undefined) warn(`${key} is ${shown}, so ${meaning.warning}`, key);
    return meaning.use as T;
  }
  const expected = rule.zero === meaning ? 'greater than zero' : 'greater than or equal to zero';
  const problem = `${key} cannot be ${shown}. Must be ${expected}`;
  if (meaning === 'error') throw new ConfigError(problem, key);
  if (meaning === 'ignored') warn(`${problem}. The default is used instead`, key);
  return undefined;
}

/** Returns a number, or a duration in ms. Anything else gives NaN. An invalid duration is reported at its conversion. */
function amountOf(value: unknown): number {
  try {
    return typeof value === 'string' ? parseGoDurationMs(value) : Number(value);
  } catch (error) {
    if (error instanceof GoDurationError) return Number.NaN;
    throw error;
  }
}
