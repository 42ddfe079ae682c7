/**
 * Decodes a parsed file into settings according to a key schema. Types are strict, keys are case-insensitive and
 * unknown keys are errors. A one-element list is accepted where a single value is expected, because the HCL parser
 * returns every block as a list. Repeated blocks are merged. Error messages are Consul's, followed by a line with the
 * position and a suggested fix.
 */
import type { SourcePositions } from '../../codec/index.ts';
import { multiErrorText, runSync } from '../../lib/index.ts';
import type { SourceLocations, SettingsFile } from './source-locations.ts';
import { describeValueAsKey, likelyKey, suggestFix } from './typo-hints.ts';
import { ConfigError, mergeValues, type Raw, type Schema, type Spec } from './types-and-merging.ts';

/** Maps the lower-case alternative spelling of a key to the key. */
type Aliases = Readonly<Record<string, string>>;

export interface DecodeOptions {
  /** The file path, for error messages. */
  readonly path: string;
  readonly positions: SourcePositions;
  /**
   * Whether errors include the line and column. A one-line input does not need them, so they are omitted. The exception
   * is a secret input, because its errors cannot quote the text.
   */
  readonly reportsPositions: boolean;
  /** Whether the input may contain secrets. Errors then omit the suggested fix, which tells the form of the value. */
  readonly isSecret: boolean;
  /** The alternative key spellings that are accepted inside check definitions. */
  readonly checkAliases: Aliases;
  readonly format: 'json' | 'hcl' | 'yaml';
  /** Receives the source location of each decoded setting. */
  readonly origins: SourceLocations;
  /** Returns a hint for an unknown key. `isNamed` is true if the same object has a `name` key. */
  readonly hintForKey: (path: string, isNamed: boolean) => string | undefined;
}

/** The maximum number of unknown keys that get a hint. A file with more is probably not an agent configuration. */
const explainedKeysMax = 100;

/**
 * Decodes `value`, yielding after each element of its top-level lists.
 * @throws ConfigError listing every type mismatch or, if there is none, every unknown key.
 */
export function* decodeSliced<const S extends Schema>(
  schema: S,
  value: unknown,
  options: DecodeOptions,
): Generator<void, Raw<S>> {
  const decoder = new Decoder(options);
  const raw = isObject(value) ? yield* decoder.fields(schema, value, '') : decoder.block(schema, { '': value }, '', '');
  decoder.finish();
  return raw as Raw<S>;
}

/** An object or a list that contains a value. */
type Container = Readonly<Record<string | number, unknown>>;
type Blocks = Extract<Spec, { readonly blocks: Schema }>;
type DecodeItem = (list: Container, index: number, path: string) => unknown;

class Decoder {
  readonly #options: DecodeOptions;
  readonly #text: SettingsFile;
  readonly #typeErrors: string[] = [];
  readonly #unknownKeys: string[] = [];

  constructor(options: DecodeOptions) {
    this.#options = options;
    const { path, positions, reportsPositions } = options;
    this.#text = { path, positions: reportsPositions ? positions : undefined };
  }

  finish(): void {
    const { path } = this.#options;
    if (this.#typeErrors.length > 0) {
      const list = this.#typeErrors.toSorted().map((problem) => `* ${problem}`);
      throw new ConfigError(`failed to parse ${path}: ${list.length} error(s) decoding:\n\n${list.join('\n')}`);
    }
    if (this.#unknownKeys.length > 0)
      throw new ConfigError(`failed to parse ${path}: ${multiErrorText(this.#unknownKeys)}`);
  }

  /** Decodes the value of `key` as a block. Several objects are merged field by field. */
  block(schema: Schema, container: Container, key: string | number, path: string): unknown {
    const value = container[key];
    const sources = Array.isArray(value) ? (value as unknown[]) : [value];
    if (value === null || sources.length === 0) return undefined;
    if (!sources.every(isObject)) {
      return this.#expected(path, 'a map', sources.length === 1 ? sources[0] : value, true, container, key);
    }
    return mergeValues(
      { block: schema },
      sources.map((source) => runSync(this.fields(schema, source, path))),
      this.#options.origins,
    );
  }

  /** Decodes the fields of one object, yielding after each element of its block lists. */
  *fields(schema: Schema, source: Container, path: string): Generator<void, unknown> {
    const result: Record<string, unknown> = {};
    this.#recordAll(result, source);
    for (const key of Object.keys(source)) {
      const known = this.#knownKey(schema, source, key, path);
      if (known === undefined) continue;
      const spec = schema[known]!;
      const at = path === '' ? known : `${path}.${known}`;
      const decoded =
        typeof spec === 'object' && 'blocks' in spec
          ? yield* this.#blocks(spec, source, key, at)
          : this.#value(spec, source, key, at);
      if (decoded === undefined) continue;
      // The same key may already have occurred in another letter case. If so, the two values are merged.
      const before = result[known];
      result[known] = before === undefined ? decoded : mergeValues(spec, [before, decoded], this.#options.origins);
      if (known !== key || before !== undefined) this.#recordOrigin(result, known, source, key);
    }
    return result;
  }

  /**
   * Returns the schema's name for `key`, or undefined if the key is unknown or its value is null. An unknown key is
   * also recorded as an error.
   */
  #knownKey(schema: Schema, source: Container, key: string, path: string): string | undefined {
    const known = this.#keyOf(schema, key);
    if (known === undefined) {
      this.#unknownKeys.push(this.#unknownKey(schema, source, key, path));
      return undefined;
    }
    return source[key] === null || source[key] === undefined ? undefined : known;
  }

  #keyOf(schema: Schema, key: string): string | undefined {
    const lower = key.toLowerCase();
    if (Object.hasOwn(schema, lower)) return lower;
    const alias = Object.hasOwn(this.#options.checkAliases, lower) ? this.#options.checkAliases[lower] : undefined;
    return alias !== undefined && 'docker_container_id' in schema ? alias : undefined;
  }

  #value(spec: Exclude<Spec, Blocks>, container: Container, key: string | number, path: string): unknown {
    const value = container[key];
    if (typeof spec === 'object') {
      if ('block' in spec) return this.block(spec.block, container, key, path);
      return this.#map(container, key, path, (map, name, at) => this.block(spec.mapOf, map, name, at) ?? {});
    }
    switch (spec) {
      case 'any':
        return this.#freeform(this.#withSpelling(container, key));
      case 'freeform':
        return this.#map(container, key, path, (map, name) => this.#freeform(map[name]));
      case 'freeforms':
        return this.#list(container, key, path, (list, index, at) =>
          this.#map(list, index, at, (map, name) => this.#freeform(this.#withSpelling(map, name))),
        );
      case 'strings':
        return this.#list(container, key, path, (list, index, at) => this.#entry('string', list, index, at));
      case 'map':
        return this.#map(container, key, path, (map, name, at) => this.#entry('string', map, name, at));
      case 'multimap':
        return this.#map(container, key, path, (map, name, at) => this.#entry('strings', map, name, at));
      default:
        return Array.isArray(value) && value.length === 1
          ? this.#scalar(spec, value as unknown as Container, 0, path)
          : this.#scalar(spec, container, key, path);
    }
  }

  /** Decodes an entry of a map or a list. A null entry, which a template writes for an unset variable, is empty. */
  #entry(spec: 'string' | 'strings', container: Container, key: string | number, path: string): unknown {
    if (container[key] === null) return spec === 'string' ? '' : [];
    return this.#value(spec, container, key, path);
  }

  #blocks(
    { blocks, alone }: Blocks,
    container: Container,
    key: string | number,
    path: string,
  ): Generator<void, unknown> {
    const value = container[key];
    const isOne = alone === true && (!Array.isArray(value) || value.length === 1);
    return this.#listSliced(container, key, path, (list, index, at) =>
      this.block(blocks, list, index, isOne ? path : at),
    );
  }

  #scalar(
    spec: 'string' | 'bool' | 'int' | 'float',
    container: Container,
    key: string | number,
    path: string,
  ): unknown {
    const value = container[key];
    if (spec === 'string' && typeof value === 'string') return value;
    if (spec === 'bool' && typeof value === 'boolean') return value;
    const isNumber = typeof value === 'number' || typeof value === 'bigint';
    if (spec === 'float' && isNumber) return Number(value);
    if (spec === 'int' && isNumber) return Math.trunc(Number(value));
    if (this.#options.format === 'yaml') {
      // A YAML scalar is interpreted according to the schema type: 1.20 is the string "1.20" for a string key, and
      // `yes` is true for a boolean key.
      const written = this.#options.positions.sourceText(container, key) ?? '';
      if (spec === 'string' && typeof value !== 'object') return written;
      if (spec === 'bool' && /^(?:yes|on)$/i.test(written)) return true;
      if (spec === 'bool' && /^(?:no|off)$/i.test(written)) return false;
    }
    const type = { string: 'string', bool: 'bool', int: 'int', float: 'float64' }[spec];
    return this.#expected(path, type, value, false, container, key);
  }

  #list(container: Container, key: string | number, path: string, item: DecodeItem): unknown {
    return runSync(this.#listSliced(container, key, path, item));
  }

  *#listSliced(container: Container, key: string | number, path: string, item: DecodeItem): Generator<void, unknown> {
    const value = container[key];
    if (Array.isArray(value) || isObject(value)) {
      // A single block is treated as a one-element list.
      const list = (Array.isArray(value) ? value : [value]) as readonly unknown[];
      const result: unknown[] = [];
      this.#recordAll(result, list);
      for (let i = 0; i < list.length; i++) {
        const decoded = item(list as unknown as Container, i, `${path}[${i}]`);
        yield;
        if (decoded === undefined) continue;
        if (result.length !== i) this.#recordOrigin(result, result.length, list, i);
        result.push(decoded);
      }
      return result;
    }
    const type = this.#typeOf(value).split('[')[0];
    this.#typeErrors.push(
      `'${path}': source data must be an array or slice, got ${type}${this.#remark(container, key, suggestFix('strings', value, path))}`,
    );
    return undefined;
  }

  #map(
    container: Container,
    key: string | number,
    path: string,
    item: (map: Container, name: string, path: string) => unknown,
  ): unknown {
    const value = container[key];
    const sources = Array.isArray(value) ? (value as unknown[]) : [value];
    if (!sources.every(isObject)) {
      return this.#expected(path, 'a map', sources.length === 1 ? sources[0] : value, true, container, key);
    }
    const map = Object.fromEntries(
      sources.flatMap((source) =>
        Object.keys(source).map((name) => [name, item(source, name, `${path}[${name}]`)] as const),
      ),
    );
    if (sources.length > 0) this.#recordAll(map, sources[0]!);
    for (const source of sources.slice(1)) {
      for (const name of Object.keys(source)) this.#recordOrigin(map, name, source, name);
    }
    return map;
  }

  /** Decodes a free-form value, which has no schema. */
  #freeform(value: unknown): unknown {
    return this.#options.format === 'hcl' ? unwrapBlocks(value) : plain(value);
  }

  /**
   * Replaces each YAML number that would lose its spelling, such as 1.10, with its text. The decoders of config entries
   * and watches convert it according to the field's type. A `config` block has no types, so its numbers stay.
   */
  #withSpelling(container: Container, key: string | number): unknown {
    const value = container[key];
    if (this.#options.format !== 'yaml' || String(key).toLowerCase() === 'config') return value;
    if (Array.isArray(value)) return value.map((_, index) => this.#withSpelling(value as unknown as Container, index));
    if (isObject(value)) {
      return Object.fromEntries(Object.keys(value).map((name) => [name, this.#withSpelling(value, name)]));
    }
    if (typeof value !== 'number' && typeof value !== 'bigint') return value;
    const written = this.#options.positions.sourceText(container, key);
    return written === undefined || (typeof value === 'number' && written === String(value)) ? value : written;
  }

  #expected(
    path: string,
    type: string,
    value: unknown,
    expectsContainer: boolean,
    container: Container,
    key: string | number,
  ): undefined {
    const got = this.#typeOf(value);
    const problem = expectsContainer
      ? `'${path}' expected ${type}, got '${got.startsWith('[]') ? 'slice' : got}'`
      : `'${path}' expected type '${type}', got unconvertible type '${got}'`;
    this.#typeErrors.push(problem + this.#remark(container, key, suggestFix(type, value, path)));
    return undefined;
  }

  #typeOf(value: unknown): string {
    if (typeof value === 'boolean') return 'bool';
    if (typeof value === 'number') {
      return this.#options.format === 'hcl' && Number.isInteger(value) ? 'int' : 'float64';
    }
    if (typeof value === 'bigint') return 'float64';
    if (Array.isArray(value)) return '[]interface {}';
    return typeof value === 'object' ? 'map[string]interface {}' : typeof value;
  }

  #unknownKey(schema: Schema, source: Container, key: string, parentPath: string): string {
    const { format, positions } = this.#options;
    const lacksColon =
      format === 'yaml' && source[key] === null && positions.sourceText(source, key)?.includes(key) === true;
    const valueAsKey = describeValueAsKey(key, lacksColon);
    const shown = valueAsKey?.shown ?? key;
    const path = parentPath === '' ? shown : `${parentPath}.${shown}`;
    if (this.#unknownKeys.length >= explainedKeysMax) return `invalid config key ${path}`;
    const isNamed = Object.keys(source).some((other) => other.toLowerCase() === 'name');
    const knownHint = valueAsKey?.hint ?? this.#options.hintForKey(path, isNamed);
    const likely = knownHint === undefined ? likelyKey(schema, key) : undefined;
    const hint = knownHint ?? (likely === undefined ? undefined : `did you mean ${likely}?`);
    const line = this.#options.reportsPositions || hint ? positions.of(source, key)?.line : undefined;
    return `invalid config key ${path}${remark('\t', line === undefined ? '' : `line ${line}`, hint)}`;
  }

  #remark(container: Container, key: string | number, remedy: string | undefined): string {
    const { reportsPositions, isSecret, positions } = this.#options;
    const position = reportsPositions ? positions.of(container, key) : undefined;
    return remark(
      '',
      position === undefined ? '' : `line ${position.line}, column ${position.column}`,
      isSecret ? undefined : remedy,
    );
  }

  #recordAll(container: object, written: object): void {
    this.#options.origins.recordAll(container, { text: this.#text, container: written });
  }

  #recordOrigin(container: object, key: string | number, written: object, writtenKey: string | number): void {
    this.#options.origins.record(container, key, { text: this.#text, container: written, key: writtenKey });
  }
}

/** Formats the position and the suggested fix as a separate line. */
function remark(indent: string, position: string, remedy = ''): string {
  const text = [position, remedy].filter((part) => part !== '').join(': ');
  return text === '' ? '' : `\n${indent}  ${text}`;
}

const isObject = (value: unknown): value is Container =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Deep-copies a value into ordinary objects, regardless of the prototypes that the parser used. */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, plain(field)]));
}

/**
 * Unwraps the blocks in an HCL value that has no schema. The HCL parser returns a block as a list of one object, so
 * every such list is assumed to be a block and is replaced with its object.
 */
function unwrapBlocks(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.length === 1 && isObject(value[0]) ? unwrapBlocks(value[0]) : value.map(unwrapBlocks);
  }
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, unwrapBlocks(field)]));
}
