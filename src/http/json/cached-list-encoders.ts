/**
 * Encodes list bodies. Records are immutable, so the JSON of each record and each list is cached by identity, and an
 * unchanged response costs only one write.
 */
import { type HttpResponse, type JsonBody, type Header, jsonBody } from '../response.ts';
import { BodyCache } from './body-cache.ts';
import { type BodyContext, buildBody, buildBodyForClient } from './time-sliced-body.ts';
import {
  whitespaceOf,
  listChunks,
  mapChunks,
  type NamedRecords,
  stringChunks,
  RecordEncoder,
  uncachedList,
} from './chunk-encoders.ts';

/**
 * Caches bodies by immutable values. The JSON of each record is cached too, for up to `cachedPerListMax` records per
 * list. If one record changes, only that record is encoded again, and the new body reuses the JSON of the others.
 */
abstract class BodyEncoder<T extends object> {
  readonly #compact = new BodyCache<T>();
  readonly #pretty = new BodyCache<T>();

  protected abstract encode(value: T, context: BodyContext): JsonBody | Promise<JsonBody>;

  /**
   * Returns the body for `value`, which must never change afterwards.
   * @returns a promise while a large body is being built. Concurrent callers share it.
   */
  body(value: T, context: BodyContext): JsonBody | Promise<JsonBody> {
    return (context.pretty ? this.#pretty : this.#compact).bodyOf(value, () => this.encode(value, context));
  }
}

/** Encodes lists of one kind of record. */
export class ListEncoder<T extends object> extends BodyEncoder<readonly T[]> {
  readonly #recordEncoder: RecordEncoder<T>;

  constructor(...views: ConstructorParameters<typeof RecordEncoder<T>>) {
    super();
    this.#recordEncoder = new RecordEncoder(...views);
  }

  protected encode(list: readonly T[], context: BodyContext): JsonBody | Promise<JsonBody> {
    return buildBody(context, (layout) => listChunks(list, this.#recordEncoder, layout, 0));
  }
}

/** Encodes lists of strings. */
export class StringListEncoder<T extends string> extends BodyEncoder<readonly T[]> {
  readonly #textOf: (value: T) => string;

  constructor(textOf: (value: T) => string) {
    super();
    this.#textOf = textOf;
  }

  protected encode(list: readonly T[], context: BodyContext): JsonBody | Promise<JsonBody> {
    return buildBody(context, (layout) => stringChunks(list, this.#textOf, whitespaceOf(layout, 0)));
  }
}

/** Encodes records as an object keyed by name. */
export class MapEncoder<T extends object> extends BodyEncoder<NamedRecords<T>> {
  readonly #recordEncoder: RecordEncoder<T>;

  constructor(...views: ConstructorParameters<typeof RecordEncoder<T>>) {
    super();
    this.#recordEncoder = new RecordEncoder(...views);
  }

  protected encode(records: NamedRecords<T>, context: BodyContext): JsonBody | Promise<JsonBody> {
    return buildBody(context, (layout) => mapChunks(records, this.#recordEncoder, layout, 0));
  }

  /**
   * Encodes the records that `keep` accepts, without caching the body. Both filtering and encoding periodically yield
   * to the event loop.
   */
  bodyOf(records: NamedRecords<T>, context: BodyContext, keep: (record: T) => boolean): JsonBody | Promise<JsonBody> {
    return buildBodyForClient(context, (layout) => mapChunks(records, this.#recordEncoder, layout, 0, keep));
  }
}

/**
 * Responds with a JSON list without caching the encoded result. Use it for lists that are temporary or rarely
 * requested. The encoder periodically yields to the event loop.
 */
export function jsonList<T extends object>(
  context: BodyContext,
  list: readonly T[],
  view: (record: T) => unknown,
  headers: readonly Header[] = [],
): HttpResponse | Promise<HttpResponse> {
  return jsonBody(
    buildBodyForClient(context, (layout) => uncachedList(list, view)(layout, 0)),
    headers,
  );
}
