/**
 * Compiles a filter's syntax tree to a predicate. Selectors, operators and values are validated against the field table
 * once, at compile time. A match on a list of structs succeeds if any element matches, even with a negated operator.
 */
import type { Clock } from '../../interfaces/index.ts';
import { unreachable } from '../../lib/index.ts';
import type { FilterField, FilterFields } from './field-types.ts';
import { FilterError, type FilterTree, type MatchOperator, parseFilter, type Quantifier } from './parser.ts';
import { FilterPatterns } from './patterns.ts';

/** The maximum number of steps for `any` and `all` in one filter, over all records. This takes about half a second. */
const filterStepsMax = 20_000_000;
/**
 * The maximum number of steps for a single record, which takes about 50 ms. Callers can yield to the event loop only
 * between records, so this limit bounds the time for which a filter blocks it.
 */
const recordStepsMax = 2_000_000;
/**
 * The number of steps that one comparison inside `any` or `all` subtracts from the filter's budget, for each
 * element. Without this cost, nested quantifiers could run for exponential time.
 */
const comparisonSteps = 10;
/**
 * The number of characters that a substring search inside `any` or `all` may scan per step of the filter's
 * budget.
 */
const charactersPerStep = 4;

/** Returns whether a record matches. Absent fields count as Go's zero values, and absent structs never match. */
export interface Filter {
  /** @throws FilterError if this record, or all records since the last `renew`, exceed the step budget. */
  (record: object): boolean;
  /** Resets the budget for a new evaluation. */
  renew(): void;
  /** Whether the filter has regular expressions, which can take far more memory than their text. */
  readonly hasPatterns: boolean;
}

/**
 * Compiles `expression` for records with these `fields`.
 * @param clock measures the time of regular expressions. Pass it wherever a client's filter is applied to many records.
 * @throws FilterError with Consul's text.
 */
export function compileFilter(expression: string, fields: FilterFields, clock?: Clock): Filter {
  let filterSteps = filterStepsMax;
  const scope = rootScope(fields, new FilterPatterns(clock));
  const { budget, patterns } = scope;
  const predicate = compileTree(parseFilter(expression), scope);
  const filter = (record: object): boolean => {
    const recordSteps = Math.min(filterSteps, recordStepsMax);
    budget.steps = recordSteps;
    try {
      return predicate(record);
    } finally {
      filterSteps -= recordSteps - budget.steps;
      patterns.endRecord();
    }
  };
  const renew = (): void => {
    filterSteps = filterStepsMax;
    patterns.renew();
  };
  return Object.assign(filter, { renew, hasPatterns: patterns.count > 0 });
}

function rootScope(fields: FilterFields, patterns: FilterPatterns): Scope {
  return { fields, patterns, budget: { steps: 0 }, variables: new Map(), charge: () => undefined };
}

type Predicate = (value: unknown) => boolean;

/** A name that a quantifier binds. `value` holds the current element while the quantifier's body is evaluated. */
interface Variable {
  readonly field: FilterField;
  value: unknown;
}

interface Scope {
  readonly fields: FilterFields;
  readonly patterns: FilterPatterns;
  /** The steps that remain for the current record. */
  readonly budget: { steps: number };
  readonly variables: ReadonlyMap<string, Variable>;
  /**
   * Subtracts `steps` from the budget, for work that grows with the size of a value. It does nothing outside a
   * quantifier (`any` or `all`), where each comparison runs only once per record.
   * @throws FilterError if the budget is exceeded.
   */
  readonly charge: (steps: number) => void;
}

function compileTree(tree: FilterTree, scope: Scope): Predicate {
  if (tree.op === 'match') return compileMatch(tree, scope);
  if ('body' in tree) return compileQuantifier(tree, scope);
  if (tree.op === 'not') {
    const operand = compileTree(tree.operand, scope);
    return (record) => !operand(record);
  }
  // A chain such as `a and b and c` nests to the right. A loop walks it, so that a long chain cannot overflow the
  // stack.
  const { op } = tree;
  const operands: Predicate[] = [];
  let rest: FilterTree = tree;
  while (rest.op === op) {
    operands.push(compileTree(rest.left, scope));
    rest = rest.right;
  }
  operands.push(compileTree(rest, scope));
  return op === 'and'
    ? (record) => operands.every((operand) => operand(record))
    : (record) => operands.some((operand) => operand(record));
}

type Match = FilterTree & { readonly op: 'match' } & Pick<Scope, 'patterns' | 'charge'>;

function compileMatch(match: Omit<Match, keyof Scope>, { fields, patterns, variables, charge }: Scope): Predicate {
  const variable = variables.get(match.selector[0]!);
  const predicate = descend({ ...match, patterns, charge }, variable?.field ?? { struct: fields }, variable ? 1 : 0);
  const isPattern = match.operator === 'Matches' || match.operator === 'Not Matches';
  return (record) => {
    if (!isPattern) patterns.pause();
    return predicate(variable === undefined ? record : variable.value);
  };
}

function compileQuantifier(quantifier: Quantifier, scope: Scope): Predicate {
  const { op, names, body } = quantifier;
  const { field, read } = resolveCollection(quantifier, scope);
  const element = elementOf(field);
  if (element === undefined) {
    throw new FilterError(`Selector ${selectorText(quantifier)} is not a list or a map`, 'invalid-selector');
  }
  const overMap = isMap(field);
  const key: Variable = { field: overMap ? 'string' : 'int', value: undefined };
  const item: Variable = { field: element, value: undefined };
  const variables = new Map(scope.variables);
  // As in Go's filter library, a quantifier with a single variable binds it to the key of a map or to the element of a
  // list.
  if (names.length === 1) variables.set(names[0], overMap ? key : item);
  else variables.set(names[0], key).set(names[1], item);
  const charge = (steps: number): void => {
    scope.budget.steps -= steps;
    if (scope.budget.steps < 0) {
      throw new FilterError(`"${op}" is too expensive for these records: simplify the expression`);
    }
  };
  const predicate = compileTree(body, { ...scope, variables, charge });
  const steps = comparisonSteps * comparisonsIn(body);
  const decisiveResult = op === 'any';
  return (record) => {
    const collection = read(record);
    const mapEntries = overMap ? Object.entries(asMap(collection)) : undefined;
    scope.charge(comparisonSteps * (mapEntries?.length ?? 0));
    for ([key.value, item.value] of mapEntries ?? asList(collection).entries()) {
      charge(steps);
      if (predicate(record) === decisiveResult) return decisiveResult;
    }
    return !decisiveResult;
  };
}

/** Finds the type of a quantifier's selector and a function that reads its value. The path must not cross a list. */
function resolveCollection(
  quantifier: Quantifier,
  { fields, variables }: Scope,
): { readonly field: FilterField; readonly read: (record: unknown) => unknown } {
  const variable = variables.get(quantifier.selector[0]!);
  const path = quantifier.selector.slice(variable === undefined ? 0 : 1);
  let field = variable?.field ?? { struct: fields };
  for (const part of path) {
    const members = typeof field === 'object' && 'struct' in field ? field.struct : {};
    const next = isMap(field) ? elementOf(field) : Object.hasOwn(members, part) ? members[part] : undefined;
    if (next === undefined) throw invalidSelector(quantifier);
    field = next;
  }
  const member = (value: unknown, part: string): unknown => asMap(value)[part];
  return { field, read: (record) => path.reduce(member, variable === undefined ? record : variable.value) };
}

/** Returns the type of the elements of a list or map, or undefined for other types. */
function elementOf(field: FilterField): FilterField | undefined {
  if (typeof field === 'string') return field === 'strings' ? 'string' : elementsOfMaps.get(field);
  if ('struct' in field) return undefined;
  return { struct: 'list' in field ? field.list : field.map };
}

/**
 * Counts the comparisons in a filter expression, to compute its cost. A nested quantifier (`any` or `all`) counts as
 * one, because it subtracts the cost of its own body from the budget separately.
 */
function comparisonsIn(tree: FilterTree): number {
  let count = 0;
  const pending = [tree];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    if (next.op === 'not') pending.push(next.operand);
    else if ('left' in next) pending.push(next.left, next.right);
    else count++;
  }
  return count;
}

/** Builds the predicate for a value of type `field`, starting at selector segment `depth`. */
function descend(match: Match, field: FilterField, depth: number): Predicate {
  const part = match.selector[depth];
  if (part === undefined) return test(match, field);
  if (typeof field === 'object') {
    if ('map' in field)
      return mapEntryPredicate(part, descend(match, { struct: field.map }, depth + 1), match.operator);
    const inner = 'struct' in field ? field.struct : field.list;
    const next = Object.hasOwn(inner, part) ? inner[part] : undefined;
    if (next === undefined) throw invalidSelector(match);
    const predicate = descend(match, next, depth + 1);
    if ('struct' in field && field.isZeroIfAbsent === true) return (value) => predicate(asMap(value)[part]);
    const ofStruct: Predicate = (value) =>
      typeof value === 'object' && value !== null && predicate((value as Record<string, unknown>)[part]);
    if ('struct' in field) return ofStruct;
    return (value) => {
      match.charge(comparisonSteps * asList(value).length);
      return asList(value).some(ofStruct);
    };
  }
  const element = elementsOfMaps.get(field);
  if (element !== undefined) return mapEntryPredicate(part, descend(match, element, depth + 1), match.operator);
  throw invalidSelector(match);
}

const elementsOfMaps: ReadonlyMap<FilterField, FilterField> = new Map([
  ['string-map', 'string'],
  ['strings-map', 'strings'],
]);

function isMap(field: FilterField): boolean {
  return elementsOfMaps.has(field) || (typeof field === 'object' && 'map' in field);
}

/** Applies `predicate` to a map entry. If the key is absent, the operator alone determines the result. */
function mapEntryPredicate(key: string, predicate: Predicate, operator: MatchOperator): Predicate {
  const absent = operator !== 'Equal' && operator !== 'In' && operator !== 'Is Not Empty';
  return (value) => {
    const map = asMap(value);
    return Object.hasOwn(map, key) ? predicate(map[key]) : absent;
  };
}

/** Builds the comparison for the field that the last selector segment names. */
function test(match: Match, field: FilterField): Predicate {
  const { operator, value } = match;
  switch (operator) {
    case 'Equal':
    case 'Not Equal': {
      const equal = equality(match, field);
      return operator === 'Equal' ? equal : (actual) => !equal(actual);
    }
    case 'In':
    case 'Not In': {
      const contains = containment(match, field);
      return operator === 'In' ? contains : (actual) => !contains(actual);
    }
    case 'Matches':
    case 'Not Matches': {
      if (field !== 'string') throw invalidOperator(match);
      const matches = match.patterns.compile(value);
      return operator === 'Matches' ? (actual) => matches(asText(actual)) : (actual) => !matches(asText(actual));
    }
    case 'Is Empty':
    case 'Is Not Empty': {
      const size = sizeOf(match, field);
      return operator === 'Is Empty' ? (actual) => size(actual) === 0 : (actual) => size(actual) > 0;
    }
    default:
      return unreachable(operator);
  }
}

function equality(match: Match, field: FilterField): Predicate {
  const { value } = match;
  switch (field) {
    case 'string':
      return (actual) => asText(actual) === value;
    case 'bool': {
      const expected = coerceBool(match);
      return (actual) => (actual === true) === expected;
    }
    case 'int': {
      const expected = coerceInt(match);
      return (actual) => BigInt((actual as number | bigint | undefined) ?? 0) === expected;
    }
    default:
      throw invalidOperator(match);
  }
}

function containment(match: Match, field: FilterField): Predicate {
  const { value, charge } = match;
  if (field === 'string') {
    return (actual) => {
      charge(Math.ceil(asText(actual).length / charactersPerStep));
      return asText(actual).includes(value);
    };
  }
  if (field === 'strings') {
    return (actual) => {
      charge(asList(actual).length);
      return asList(actual).includes(value);
    };
  }
  if (isMap(field)) {
    return (actual) => Object.hasOwn(asMap(actual), value);
  }
  throw invalidOperator(match);
}

function sizeOf(match: Match, field: FilterField): (value: unknown) => number {
  if (field === 'strings' || (typeof field === 'object' && 'list' in field)) return (value) => asList(value).length;
  if (isMap(field)) {
    return (value) => {
      const { length } = Object.keys(asMap(value));
      match.charge(comparisonSteps * length);
      return length;
    };
  }
  throw invalidOperator(match);
}

const trueWords = new Set(['1', 't', 'T', 'TRUE', 'true', 'True']);
const falseWords = new Set(['0', 'f', 'F', 'FALSE', 'false', 'False']);

function coerceBool(match: Match): boolean {
  if (trueWords.has(match.value)) return true;
  if (falseWords.has(match.value)) return false;
  throw invalidValue(match, 'ParseBool', 'invalid syntax');
}

const int64Max = 2n ** 63n;

/** Parses like Go's `ParseInt` with base 0: `0x1f`, `0b1`, `0o17`, `017` and underscores between digits. */
function coerceInt(match: Match): bigint {
  const found = /^([+-]?)(?:(0[xX](?:_?[\da-fA-F])+|0[bB](?:_?[01])+)|0[oO]?((?:_?[0-7])+)|(0|[1-9](?:_?\d)*))$/.exec(
    match.value,
  );
  if (found === null) throw invalidValue(match, 'ParseInt', 'invalid syntax');
  const [, sign, prefixed, octal, decimal] = found;
  const digits = (prefixed ?? decimal ?? `0o${octal}`).replaceAll('_', '');
  const magnitude = BigInt(digits);
  if (magnitude > (sign === '-' ? int64Max : int64Max - 1n)) {
    throw invalidValue(match, 'ParseInt', 'value out of range');
  }
  return sign === '-' ? -magnitude : magnitude;
}

const asText = (value: unknown): string => (typeof value === 'string' ? value : '');
const asList = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const asMap = (value: unknown): Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};

const selectorText = ({ selector }: Match | Quantifier): string => JSON.stringify(selector.join('.'));

function invalidSelector(match: Match | Quantifier): FilterError {
  return new FilterError(`Selector ${selectorText(match)} is not valid`, 'invalid-selector');
}

function invalidOperator(match: Match): FilterError {
  return new FilterError(`Invalid match operator "${match.operator}" for selector ${selectorText(match)}`);
}

function invalidValue(match: Match, parser: 'ParseBool' | 'ParseInt', reason: string): FilterError {
  const value = JSON.stringify(match.value);
  return new FilterError(
    `Failed to coerce value ${value} for selector ${selectorText(match)}: strconv.${parser}: parsing ${value}: ${reason}`,
  );
}

/** Returns whether `expression` can be compiled for records with the fields of any of these `tables`. */
export function isValidFilter(expression: string, ...tables: readonly FilterFields[]): boolean {
  const patterns = new FilterPatterns();
  return tables.some((fields) => {
    try {
      compileTree(parseFilter(expression), rootScope(fields, patterns));
      return true;
    } catch (error) {
      if (error instanceof FilterError) return false;
      throw error;
    }
  });
}
