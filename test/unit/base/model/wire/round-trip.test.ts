// Tests the shapes (wire format definitions) of all RPC messages. A decoded message must stay the same when it is
// encoded and decoded again, even if fields are missing or reordered. The messages are derived from recorded ones.
import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { array, assert, boolean, constantFrom, property } from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeShape, encodeShape, type MsgpackValue, type Shape } from '../../../../../src/base/codec/index.ts';
import { callShapes, serverCallShapes } from '../../../../../src/base/model/wire/index.ts';
import { decodeMsgpack, encodeMsgpack } from '../../../../helpers/msgpack.ts';

interface AnyCallShape {
  readonly request: Shape<unknown>;
  readonly reply: Shape<unknown>;
}
const shapes = { ...callShapes, ...serverCallShapes } as unknown as Readonly<Record<string, AnyCallShape>>;

interface Recorded {
  readonly method?: string;
  readonly request_body_hex?: string;
  readonly response_body_hex?: string;
  readonly response_header?: { readonly Error?: string };
}

interface Message {
  readonly shape: Shape<unknown>;
  readonly bytes: Uint8Array;
}

const folder = resolve(import.meta.dirname, '../../../../fixtures/rpc');
const messages: readonly Message[] = readdirSync(folder).flatMap((file) => {
  const { vectors } = JSON.parse(readFileSync(resolve(folder, file), 'utf8')) as { readonly vectors: Recorded[] };
  return vectors.flatMap(({ method, request_body_hex: request, response_body_hex: reply, response_header: header }) => {
    const call = method === undefined ? undefined : shapes[method];
    if (call === undefined || request === undefined) return [];
    const failed = (header?.Error ?? '') !== '';
    return [
      { shape: call.request, bytes: Buffer.from(request, 'hex') },
      ...(reply && !failed ? [{ shape: call.reply, bytes: Buffer.from(reply, 'hex') }] : []),
    ];
  });
});

/** Drops each field for which `keep` returns false, and reverses the order of the rest. */
function dropAndReorderFields(value: MsgpackValue, keep: () => boolean): MsgpackValue {
  if (Array.isArray(value)) return value.map((item) => dropAndReorderFields(item, keep));
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  const kept = Object.entries(value).filter(() => keep());
  return Object.fromEntries(kept.toReversed().map(([key, item]) => [key, dropAndReorderFields(item, keep)]));
}

/** Decodes a message, encodes it and decodes it again. */
function roundTrip({ shape, bytes }: Message): { readonly once: unknown; readonly twice: unknown } {
  const once = decodeShape(shape, bytes);
  return { once, twice: decodeShape(shape, encodeShape(shape, once)) };
}

describe('every shape', () => {
  test(
    'messages with missing and reordered fields decode to values that survive an encoding round trip',
    { tags: 'ci' },
    async () => {
      await assert(
        property(constantFrom(...messages), array(boolean(), { minLength: 1, maxLength: 40 }), (message, choices) => {
          let at = 0;
          const keep = (): boolean => choices[at++ % choices.length]!;
          const bytes = encodeMsgpack(dropAndReorderFields(decodeMsgpack(message.bytes), keep));
          const { once, twice } = roundTrip({ shape: message.shape, bytes });
          expect(twice).toEqual(once);
        }),
        { numRuns: 2000 },
      );
    },
  );

  const none = ['ConfigEntry.Apply', 'ConfigEntry.Delete'];
  test.each(Object.keys(shapes).filter((method) => !none.includes(method)))(
    'the request and reply shapes of %s decode nil to their zero values',
    (method) => {
      const { request, reply } = shapes[method]!;
      for (const shape of [request, reply]) {
        const { once, twice } = roundTrip({ shape, bytes: Uint8Array.of(0xc0) });
        expect(once).toEqual(shape.zero);
        expect(twice).toEqual(once);
      }
    },
  );

  test.each(none)('%s rejects a request without an entry', (method) => {
    expect(() => decodeShape(shapes[method]!.request, Uint8Array.of(0xc0))).toThrow('a config entry was expected');
  });
});
