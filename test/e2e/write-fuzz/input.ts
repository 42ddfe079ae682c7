/** The types that the route generators of the fuzzer return, and the context that they receive. */
import type { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import type { Credentials } from '../../helpers/fuzz/credentials.ts';
import type { Targets } from './targets.ts';
import { Values } from './values.ts';

export interface ReadBack {
  readonly path: string;
  /**
   * Whether the read must find the written object. It is false if another worker may have changed or deleted the
   * object.
   */
  readonly mustExist?: boolean;
  /** Returns false if the response body contradicts what was written. */
  readonly matches?: (text: string) => boolean;
}

export interface Input {
  /** The path suffix that is appended to the route's pattern, before URL encoding. */
  readonly suffix?: string;
  readonly query?: Readonly<Record<string, string>>;
  /** A string or buffer is sent as it is. Any other body is mutated and sent as JSON. */
  readonly body?: string | Buffer | object;
  /** The ACL token of the request. The default is the management token. */
  readonly token?: string;
  /**
   * Called after a successful response, with the top-level fields of its body. It returns the HTTP and DNS reads that
   * verify the write.
   */
  readonly accepted?: (response: Readonly<Record<string, string>>) => {
    readonly http?: readonly ReadBack[];
    readonly dns?: readonly string[];
    /** An address that the first DNS name must resolve to. */
    readonly resolvesTo?: string | undefined;
  } | void;
}

export interface Route {
  /** The method and the pattern, as in `PUT /v1/kv/`. */
  readonly name: string;
  /** How often the fuzzer picks this route, relative to the other routes. */
  readonly weight: number;
  readonly generate: (context: Context) => Input;
  /** If set, the reason why a single running server rejects every input of this route. */
  readonly neverAccepted?: string;
}

export const route = (name: string, weight: number, generate: Route['generate']): Route => ({ name, weight, generate });

/**
 * The maximum length of a path suffix or query value, in characters. After URL encoding, several values of this length
 * still fit within the HTTP header size limit.
 */
const urlPartLengthMax = 40_000;

export function encodePart(text: string): string {
  return encodeURIComponent(text.slice(0, urlPartLengthMax).toWellFormed());
}

/**
 * The number of valid names of each kind in one worker. The number is small, so that writes often update existing
 * objects.
 */
const namesPerKind = 3;
/** The number of IDs of each kind that a worker remembers. */
const idsPerKind = 8;

export interface Fixtures {
  readonly targets: Targets;
  readonly credentials: Credentials;
  /** A valid snapshot archive. */
  readonly archive: Buffer;
}

/**
 * The state of one fuzzer worker. Each worker starts its valid object names with its own prefix. No other worker
 * changes those objects, so the worker can predict what a read returns.
 */
export class Context extends Values {
  readonly prefix: string;
  readonly fixtures: Fixtures;
  readonly #ids = new Map<string, string[]>();

  constructor(random: SeededRandom, worker: number, fixtures: Fixtures) {
    super(random);
    this.prefix = `w${worker}-`;
    this.fixtures = fixtures;
  }

  name(kind: string): string {
    return `${this.prefix}${kind}${this.random.integer(namesPerKind)}`;
  }

  uniqueName(kind: string): string {
    return `${this.prefix}${kind}${this.random.integer(2 ** 32)}`;
  }

  /** Whether a value is a valid name of this worker, which no other worker writes. */
  owns(value: unknown): value is string {
    return (
      typeof value === 'string' && value.length < 30 && value.startsWith(this.prefix) && /^w\d+-[a-z]+\d$/.test(value)
    );
  }

  remember(kind: string, id: unknown): void {
    if (typeof id !== 'string') return;
    const others = this.#ids.get(kind)?.filter((known) => known !== id) ?? [];
    this.#ids.set(kind, [id, ...others.slice(0, idsPerKind - 1)]);
  }

  /** The ID of an object that this worker created, or an unknown ID if there is none. */
  known(kind: string): string {
    const ids = this.#ids.get(kind) ?? [];
    return ids.length === 0 ? this.random.uuid() : this.pick(ids);
  }

  /** Like {@link known}, but also forgets the ID, because the caller is about to delete the object. */
  take(kind: string): string {
    return this.#ids.get(kind)?.pop() ?? this.random.uuid();
  }
}
