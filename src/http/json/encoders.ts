/**
 * Bodies of lists. Records are immutable, so the text of each, and of whole lists of them, is made once and kept beside
 * it: an unchanged answer costs one write.
 */
import { type Answer, type Body, type Header, jsonBody } from '../response.ts';
import { type BodyPlan, joinPieces, joinPiecesFor } from './chunked-body.ts';
import { gaps, listPieces, mapPieces, type NamedRecords, textPieces, Texts, unkeptList, withEnd } from './chunks.ts';

/**
 * Bodies made of values that never change, kept for as long as those live; so they need no bound. Of records the text of
 * each is kept too: a list of which one has changed costs that one and the joining (but see `keptOfListMax`).
 */
abstract class BodyEncoder<T extends object> {
  readonly #compact = new WeakMap<T, Body | Promise<Body>>();
  readonly #pretty = new WeakMap<T, Body | Promise<Body>>();

  protected abstract encode(value: T, plan: BodyPlan): Body | Promise<Body>;

  /**
   * `value` must never change afterwards.
   * @returns a promise while a long one is being made; all who ask meanwhile get the same.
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

/** Lists of one kind of record. */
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

/** Lists of texts. */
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

/** One kind of record by its name, as an object. */
export class MapEncoder<T extends object> extends BodyEncoder<NamedRecords<T>> {
  readonly #texts: Texts<T>;

  constructor(...views: ConstructorParameters<typeof Texts<T>>) {
    super();
    this.#texts = new Texts(...views);
  }

  protected encode(records: NamedRecords<T>, plan: BodyPlan): Body | Promise<Body> {
    return joinPieces(withEnd(mapPieces(records, this.#texts, plan, 0), plan), plan.clock);
  }

  /** A body of those that `keep` takes, which is asked in the slices, too; not remembered. */
  bodyOf(records: NamedRecords<T>, plan: BodyPlan, keep: (record: T) => boolean): Body | Promise<Body> {
    return joinPiecesFor(plan, withEnd(mapPieces(records, this.#texts, plan, 0, keep), plan));
  }
}

/** Answers with a list that is made for this answer or seldom asked for: in turns, and nothing of it is kept. */
export function jsonList<T extends object>(
  plan: BodyPlan,
  list: readonly T[],
  view: (record: T) => unknown,
  headers: readonly Header[] = [],
): Answer | Promise<Answer> {
  return jsonBody(joinPiecesFor(plan, withEnd(unkeptList(list, view)(plan, 0), plan)), headers);
}
