/** Valid messages, and the mutations that put extreme values into their fields. */
import type { FuzzRandom } from '../../helpers/fuzz/fuzz.ts';

export interface Template<T = Record<string, unknown>> {
  readonly name: string;
  /** Returns a new message, which the caller may modify. */
  readonly create: () => T;
}

type Path = readonly string[];

/** Each unit is a token of a format that the agent parses: PEM, patterns, filters, HCL, URLs, JSON or DNS names. */
const repeatedUnits = [
  ...['a', 'a.', ' ', '\n', '\0', '9', '/', ':', '@', '%', '"', '\\', '😀', '(', '[', '{', '${', '{{', '{"a":'],
  ...[' a: b\n', '-----BEGIN ', '-----END ', '(?:.?){1000}', '(a+)+', '.*', 'a|', 'not ', 'Node == "a" and ', 'a://'],
];
const prefixes = ['', '', '-----BEGIN CERTIFICATE REQUEST-----\nComment: x\n', 'spiffe://', 'http://'];
const extremeNumbers = [0n, 1n, -1n, 255n, 65_536n, 2n ** 31n, 2n ** 32n - 1n, 2n ** 53n - 1n, 2n ** 63n - 1n, 0.5];
const otherTypes = [null, true, 0n, '', 'x', [], {}, [null], [[]], [{}], [''], { '': null }];
/** The largest list that a mutation builds, in characters of its strings. A larger one would slow down the fuzzer. */
const listLengthMax = 2_000_000;

const isContainer = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !(value instanceof Uint8Array);

function pathsOf(value: unknown, path: Path = []): { readonly path: Path; readonly value: unknown }[] {
  const inner = isContainer(value) ? Object.entries(value).flatMap(([key, item]) => pathsOf(item, [...path, key])) : [];
  return path.length === 0 ? inner : [{ path, value }, ...inner];
}

/** Returns whether the message has the parent of the field. */
function replace(message: object, path: Path, value: unknown): boolean {
  const parent = path.slice(0, -1).reduce<unknown>((inner, key) => isContainer(inner) && inner[key], message);
  return isContainer(parent) && Reflect.set(parent, path.at(-1)!, value);
}

export function repetitiveText(random: FuzzRandom, lengthMax: number): string {
  const unit = random.pick(repeatedUnits);
  const length = Math.min(lengthMax, random.pick([60, 300, 400, 1000, 4000, 4000, 16_000, 60_000, 500_000]));
  return random.pick(prefixes) + unit.repeat(Math.ceil(length / unit.length));
}

export interface Mutation<T extends Template> {
  readonly template: T;
  readonly message: Record<string, unknown>;
  readonly description: string;
}

function describe(path: Path, value: unknown): string {
  const text = JSON.stringify(value, (_, item) => (typeof item === 'bigint' ? `${item}n` : item));
  return `${path.join('.')} = ${text.slice(0, 90)} (${text.length} characters)`;
}

/** Yields one message for each string field of each template, with long repetitive text in that field. */
export function* withTextInEachField<T extends Template>(
  templates: readonly T[],
  random: FuzzRandom,
  lengthMax: number,
): Generator<Mutation<T>> {
  const seen = new Set<string>();
  for (const template of templates) {
    for (const { path, value } of pathsOf(template.create())) {
      const field = `${template.name} ${path.join('.').replaceAll(/\d+/g, '0')}`;
      if ((typeof value !== 'string' && !(value instanceof Uint8Array)) || seen.has(field)) continue;
      const [message, text] = [template.create(), repetitiveText(random, lengthMax)];
      // A template can vary its shape, so this message may lack the field.
      if (!replace(message, path, text)) continue;
      seen.add(field);
      yield { template, message, description: `${template.name} with ${describe(path, text)}` };
    }
  }
}

/** Returns a message with up to two extreme values. */
export function mutated<T extends Template>(template: T, random: FuzzRandom, lengthMax: number): Mutation<T> {
  const message = template.create();
  const changes: string[] = [];
  for (let left = random.pick([0, 1, 1, 1, 2]); left > 0; left--) {
    const places = pathsOf(message);
    if (places.length === 0) break;
    const { path, value } = random.pick(places);
    const extreme = extremeOf(value, random, lengthMax);
    replace(message, path, extreme);
    changes.push(describe(path, extreme));
    // Listing the fields of a huge list for a second mutation would be slow.
    if (isContainer(extreme)) break;
  }
  return { template, message, description: `${template.name} with ${changes.join(' and ') || 'no change'}` };
}

function extremeOf(value: unknown, random: FuzzRandom, lengthMax: number): unknown {
  if (random.chance(0.1)) return structuredClone(random.pick(otherTypes));
  if (typeof value === 'boolean') return !value;
  if (typeof value === 'bigint' || typeof value === 'number') return random.pick(extremeNumbers);
  if (value === null && random.chance(0.5)) return extremeOf([repetitiveText(random, 400)], random, lengthMax);
  if (!isContainer(value)) return repetitiveText(random, lengthMax);
  const [first = ''] = Object.values(value);
  const itemLength = describe([], first).length + (typeof first === 'string' ? first.length : 200);
  const countMax = Math.ceil(Math.min(listLengthMax, 4 * lengthMax) / itemLength);
  const count = Math.min(random.pick([2, 20, 100, 1000, 10_000]), countMax);
  if (Array.isArray(value)) return Array.from({ length: count }, () => first);
  return { ...value, ...Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, first])) };
}
