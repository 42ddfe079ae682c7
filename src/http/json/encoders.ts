/**
 * Encodes list bodies. Records are immutable, so the JSON of each record and each list is cached by identity, and an
 * unchanged response costs only one write.
 */
import { type Answer, type Body, type Header, jsonBody } from '../response.ts';
import { type BodyPlan, joinPieces, joinPiecesFor } from './chunked-body.ts';
import { gaps, listPieces, mapPieces, type NamedRecords, textPieces, Texts, unkeptList, withEnd } from './chunks.ts';

/**
 * Caches bodies in weak maps keyed by immutable values, so the cache needs no size limit. The JSON of each record is
 * cached too, up to `cachedPerListMax`. If one record changes, only that record is encoded again before the list is
 * joined.
 */
abstract class BodyEncoder<T extends object> {
  readonly #compact = new WeakMap<T, Body | Promise<Body>>();
  readonly #pretty = new WeakMap<T, Body | Promise<Body>>();

  protected abstract encode(value: T, plan: BodyPlan): Body | Promise<Body>;

  /**
   * Returns the body for `value`, which must never change afterwards.
   * @returns a promise while a large body is being built. Concurrent callers share it.
   */
  body(value: T, plan: BodyPlan): Body | Promise<Body> {
    const bodies = plan.pretty ? this.#pretty : this.#compact;
    let body = bodies.get(value);
    if (body === undefined) {
      bodies.set(value, (body = this.encode(value, plan)));
      if (body instanceof Promise) {
        body.then(
          (made) => bodies.set(value, made),
          () => bodies.delete(value),
        );
      }
    }
    return body;
  }
}

/** Encodes lists of one kind of record. */
export class ListEncoder<T extends object> extends BodyEncoder<readonly T[]> {
  readonly #texts: Texts<T>;

  constructor(...views: ConstructorParameters<typeof Texts<T>>) {
    super();
    this.#texts = new Texts(...views);
  }

  protected encode(list: readonly T[], plan: BodyPlan): Body | Promise<Body> {
    return joinPieces(withEnd(listPieces(list, this.#texts, plan, 0), plan), plan.clock);
  }
}

/** Encodes lists of strings. */
export class TextsEncoder<T extends string> extends BodyEncoder<readonly T[]> {
  readonly #textOf: (value: T) => string;

  constructor(textOf: (value: T) => string) {
    super();
    this.#textOf = textOf;
  }

  protected encode(list: readonly T[], plan: BodyPlan): Body | Promise<Body> {
    return joinPieces(withEnd(textPieces(list, this.#textOf, gaps(plan, 0)), plan), plan.clock);
  }
}

/** Encodes records as an object keyed by name. */
export class MapEncoder<T extends object> extends BodyEncoder<NamedRecords<T>> {
  readonly #texts: Texts<T>;

  constructor(...views: ConstructorParameters<typeof Texts<T>>) {
    super();
    this.#texts = new Texts(...views);
  }

  protected encode(records: NamedRecords<T>, plan: BodyPlan): Body | Promise<Body> {
    return joinPieces(withEnd(mapPieces(records, this.#texts, plan, 0), plan), plan.clock);
  }

  /** Encodes the records that `keep` accepts. Filtering is time-sliced too, and the body is not cached. */
  bodyOf(records: NamedRecords<T>, plan: BodyPlan, keep: (record: T) => boolean): Body | Promise<Body> {
    return joinPiecesFor(plan, withEnd(mapPieces(records, this.#texts, plan, 0, keep), plan));
  }
}

/** Responds with a list that is temporary or rarely requested. Encoding is time-sliced and nothing is cached. */
export function jsonList<T extends object>(
  plan: BodyPlan,
  list: readonly T[],
  view: (record: T) => unknown,
  headers: readonly Header[] = [],
): Answer | Promise<Answer> {
  return jsonBody(joinPiecesFor(plan, withEnd(unkeptList(list, view)(plan, 0), plan)), headers);
}
