/**
 * Parses ACL rules from HCL or JSON. The rules define which resources may be read, listed or written. `key "a" { … }`
 * matches exactly that name, and `key_prefix "a" { … }` matches every name with that prefix. The legacy syntax has no
 * `_prefix` blocks and treats every name as a prefix (see `translateRulesSliced`).
 */
import {
  GoJsonError,
  HclError,
  isJsonInHcl,
  parseHclOrJsonSliced,
  SourcePositions,
  splitHclItems,
} from '../../../../base/codec/index.ts';
import { byteStringFromUtf8 } from '../../../../base/lib/index.ts';
import { aclSyntax, CallError, namedResources, singleResources } from '../../../../base/model/index.ts';

/**
 * The maximum size of a rule text, in bytes. The size is limited because parsing blocks the event loop. A typical
 * policy is about a page long.
 */
export const rulesBytesMax = 512 * 1024;

export type Access = 'deny' | 'read' | 'list' | 'write';

export type NamedResource = (typeof namedResources)[number];
export type SingleResource = (typeof singleResources)[number];

export interface NameRule {
  readonly resource: NamedResource;
  readonly match: 'exact' | 'prefix';
  /** The name or prefix to match. For key rules it is a byte string, like the keys in the state store. */
  readonly name: string;
  readonly access: Access;
  /** The access to intentions whose destination is this service. If undefined, it is derived from `access`. */
  readonly intentions?: Access;
}

/** The parsed rules of a policy, in source order. */
export interface PolicyRules {
  readonly names: readonly NameRule[];
  readonly singles: Readonly<Partial<Record<SingleResource, Access>>>;
  /** The Consul Enterprise block types that the policy uses, such as `namespace`. Rules inside them are ignored. */
  readonly ignoredBlocks?: readonly string[];
}

const enterpriseBlocks = ['partition', 'partition_prefix', 'namespace', 'namespace_prefix'];

type Fields = Readonly<Record<string, unknown>>;
/** Returns the value of a keyword, and decides how a repeated keyword is handled. */
type ValueReader = (fields: Fields, word: string) => unknown;

/**
 * Parses and validates rules before they are stored. A key that is repeated with another value is rejected, because
 * its last value would silently override an earlier `deny`. It yields after each rule, so that the event loop can run.
 * @param syntax the version of the rule syntax, one of the values of `aclSyntax`.
 * @throws CallError with Consul's message.
 */
export function* parseRulesSliced(text: string, syntax: number): Generator<void, PolicyRules> {
  const positions = new SourcePositions();
  const document = yield* parseSubmittedText(text, positions);
  const repeated = positions.repeated.find(({ isSameValue }) => !isSameValue);
  if (repeated !== undefined) {
    const { key, first, last } = repeated;
    throw new CallError(
      `Failed to parse ACL rules: At ${last.line}:${last.column}: "${key}" is already set in line ${first.line}: remove one of the values`,
    );
  }
  return yield* rulesOf(document, syntax, onlyValueOf);
}

function* parseSubmittedText(text: string, positions?: SourcePositions): Generator<void, Fields> {
  if (text.length > rulesBytesMax) {
    throw new CallError(`Failed to parse ACL rules: the text has ${text.length} bytes, ${rulesBytesMax} are allowed`);
  }
  // A byte-order mark is rejected, because Consul agents also parse the stored text and would fail on it.
  if (text.startsWith('\ufeff')) {
    throw new CallError(
      'Failed to parse ACL rules: At 1:1: illegal character, a byte-order mark: save the file without it',
    );
  }
  return yield* parseText(text, false, positions);
}

/**
 * Parses stored rules, which a Consul server may have written. Like Consul, it ignores text after the closing brace of
 * JSON, uses the last value of a repeated key, and ends a comment only at LF. The generator yields after each rule.
 * @throws CallError
 */
export function* parseStoredRulesSliced(text: string, syntax: number): Generator<void, PolicyRules> {
  return yield* rulesOf(yield* parseText(text, true), syntax, lastValueOf);
}

function* rulesOf(document: Fields, syntax: number, valueOf: ValueReader): Generator<void, PolicyRules> {
  const legacy = syntax === aclSyntax.legacy;
  const names: NameRule[] = [];
  for (const resource of namedResources) {
    for (const match of legacy ? (['exact'] as const) : (['exact', 'prefix'] as const)) {
      const block = match === 'exact' ? resource : `${resource}_prefix`;
      for (const [name, fields] of valuesOf(document, block).flatMap((value) => labelledBlocks(block, value))) {
        names.push(nameRule(resource, legacy ? 'prefix' : match, block, name, fields, valueOf));
        yield;
      }
      yield;
    }
  }
  const singles: Partial<Record<SingleResource, Access>> = {};
  for (const resource of singleResources) {
    const value = valueOf(document, resource);
    if (value === undefined || value === '') continue;
    const access = accessOf(value, false);
    if (access === undefined) throw new CallError(`Invalid ${resource} policy: ${formatValue(value)}`);
    singles[resource] = access;
  }
  const ignoredBlocks = enterpriseBlocks.filter((block) => valuesOf(document, block).length > 0);
  return { names, singles, ...(ignoredBlocks.length === 0 ? {} : { ignoredBlocks }) };
}

function nameRule(
  resource: NamedResource,
  match: NameRule['match'],
  block: string,
  name: string,
  fields: Fields,
  valueOf: ValueReader,
): NameRule {
  const access = accessOf(valueOf(fields, 'policy'), resource === 'key');
  if (access === undefined)
    throw new CallError(`Invalid ${block} policy: ${formatValue(valueOf(fields, 'policy'))} for "${name}"`);
  const rule: NameRule = { resource, match, name: resource === 'key' ? byteStringFromUtf8(name) : name, access };
  const given = valueOf(fields, 'intentions');
  if (resource !== 'service' || given === undefined || given === '') return rule;
  const intentions = accessOf(given, false);
  if (intentions === undefined)
    throw new CallError(`Invalid ${block} intentions policy: ${formatValue(given)} for "${name}"`);
  return { ...rule, intentions };
}

function* parseText(text: string, isStored: boolean, positions?: SourcePositions): Generator<void, Fields> {
  try {
    return (yield* parseHclOrJsonSliced(text, {
      ignoresTrailingText: () => isStored,
      allowsCarriageReturnInComment: isStored,
      ...(positions && { positions }),
    })) as Fields;
  } catch (error) {
    if (error instanceof GoJsonError) {
      throw new CallError(`Failed to parse ACL rules: ${error.message} (line ${error.line}, column ${error.column})`, {
        cause: error,
      });
    }
    if (error instanceof HclError) throw new CallError(`Failed to parse ACL rules: ${error.message}`, { cause: error });
    throw error;
  }
}

/** Returns the values of a keyword, which is matched case-insensitively. */
function valuesOf(fields: Fields, word: string): unknown[] {
  return Object.keys(fields)
    .filter((key) => key.toLowerCase() === word)
    .map((key) => fields[key]);
}

const lastValueOf: ValueReader = (fields, word) => valuesOf(fields, word).at(-1);

/** Rejects different values for spellings of a keyword that differ in case, which the parser treats as separate keys. */
function onlyValueOf(fields: Fields, word: string): unknown {
  const values = valuesOf(fields, word);
  if (values.every((value) => value === values[0])) return values[0];
  throw new CallError(`Failed to parse ACL rules: "${word}" is set more than once: remove one of the values`);
}

/**
 * Returns the blocks of one type with their labels. Each nesting level is a list in HCL, and an object or a list in
 * JSON.
 */
function labelledBlocks(block: string, value: unknown): (readonly [string, Fields])[] {
  const blocks: (readonly [string, Fields])[] = [];
  for (const group of objectsOf(block, value)) {
    for (const label of Object.keys(group)) {
      for (const fields of objectsOf(block, group[label])) blocks.push([label, fields]);
    }
  }
  return blocks;
}

function objectsOf(block: string, value: unknown): readonly Fields[] {
  if (value === undefined) return [];
  const list: readonly unknown[] = Array.isArray(value) ? value : [value];
  return list.map((item) => {
    if (typeof item !== 'object' || item === null || Array.isArray(item)) {
      throw new CallError(`Failed to parse ACL rules: ${block} must be written as ${block} "NAME" { policy = "read" }`);
    }
    return item as Fields;
  });
}

function accessOf(value: unknown, mayList: boolean): Access | undefined {
  const access = typeof value === 'string' ? value.toLowerCase() : '';
  if (access === 'deny' || access === 'read' || access === 'write') return access;
  return access === 'list' && mayList ? access : undefined;
}

function formatValue(value: unknown): string {
  return value === undefined ? '""' : JSON.stringify(value);
}

/**
 * Translates legacy rules to the current syntax. Comments are kept.
 * @throws CallError if the text cannot be parsed.
 */
export function* translateRulesSliced(text: string): Generator<void, string> {
  // Repeated keys are allowed, because the text may come from a stored token.
  yield* rulesOf(yield* parseSubmittedText(text), aclSyntax.legacy, lastValueOf);
  if (isJsonInHcl(text)) return yield* formatTranslated(text);
  const parts: string[] = [];
  for (const { before, source, containsComments } of splitHclItems(text)) {
    // A comment on the last line of the previous rule stays on that line.
    const sameLine = parts.length === 0 ? '' : before.split('\n', 1)[0]!;
    if (sameLine.trim() !== '') parts.push(`${parts.pop()} ${sameLine.trim()}`);
    const comments = before.slice(sameLine.length).trim();
    const rule = containsComments ? withPrefixKeyword(source) : yield* formatTranslated(source);
    if (comments !== '' || rule !== '') parts.push(comments === '' ? rule : `${comments}\n${rule}`);
  }
  return parts.join('\n\n');
}

/** Appends `_prefix` to the keyword of one legacy rule and leaves the rest of its text unchanged. */
function withPrefixKeyword(rule: string): string {
  return rule.replace(/\w+/, (word) =>
    (namedResources as readonly string[]).includes(word.toLowerCase()) ? `${word.toLowerCase()}_prefix` : word,
  );
}

/** Translates legacy rules and formats them in the standard layout, without comments. */
function* formatTranslated(text: string): Generator<void, string> {
  const document = yield* parseText(text, false);
  const parts: string[] = [];
  for (const written of Object.keys(document)) {
    const key = written.toLowerCase();
    if ((singleResources as readonly string[]).includes(key)) parts.push(`${key} = ${formatValue(document[written])}`);
    if (!(namedResources as readonly string[]).includes(key)) continue;
    for (const [name, fields] of labelledBlocks(key, document[written])) {
      const lines = Object.entries(fields).map(([field, value]) => `  ${field} = ${formatValue(value)}\n`);
      parts.push(`${key}_prefix ${JSON.stringify(name)} {\n${lines.join('')}}`);
      yield;
    }
  }
  return parts.join('\n\n');
}
