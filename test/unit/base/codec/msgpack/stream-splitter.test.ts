import { readdirSync, readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  MsgpackError,
  MsgpackReader,
  MsgpackStreamSplitter,
  MsgpackTruncated,
  type MsgpackValue,
} from '../../../../../src/base/codec/index.ts';
import { countFrom, sizeOf } from '../../../../helpers/settings.ts';
import { decodeMsgpack, encodeMsgpack } from '../../../../helpers/msgpack.ts';

const folder = 'test/fixtures/rpc';
const recorded: readonly (readonly [string, Buffer])[] = readdirSync(folder).flatMap((file) => {
  const { vectors } = JSON.parse(readFileSync(`${folder}/${file}`, 'utf8')) as {
    readonly vectors: readonly Record<string, unknown>[];
  };
  return vectors.flatMap((vector, at) =>
    Object.entries(vector)
      .filter(([key, value]) => /^(request|response)_(header|body)_hex$/.test(key) && typeof value === 'string')
      .map(([key, value]) => [`${file} ${at} ${key}`, Buffer.from(value as string, 'hex')] as const),
  );
});

describe('messages recorded from Consul', () => {
  test('the fixtures contain more than 400 recorded messages', () => expect(recorded.length).toBeGreaterThan(400));

  test('the recorded messages round-trip byte for byte as schemaless values', () => {
    const other = recorded.filter(([, bytes]) => !bytes.equals(encodeMsgpack(decodeMsgpack(bytes))));
    // A schemaless round trip widens a float32 (type byte 0xca) to a float64. Only messages that contain a float32,
    // such as a splitter weight, may therefore change.
    expect(other.every(([, bytes]) => bytes.includes(0xca))).toBe(true);
    expect(other.length).toBeLessThan(10);
  });

  test('skip() consumes each recorded message exactly to its end', () => {
    for (const [name, bytes] of recorded) {
      const reader = new MsgpackReader(bytes);
      reader.skip();
      expect(reader.remaining, name).toBe(0);
    }
  });

  test('the recorded messages are detected as incomplete when truncated at any offset', () => {
    for (const [, bytes] of recorded.slice(0, 50)) {
      for (let length = 0; length < bytes.length; length++) {
        expect(() => new MsgpackReader(bytes.subarray(0, length)).skip()).toThrow(MsgpackTruncated);
      }
    }
  });
});

describe('a stream', () => {
  test('the stream returns each complete value once, regardless of chunk boundaries', async () => {
    const values = recorded.slice(0, 60).map(([, bytes]) => bytes);
    const all = Buffer.concat(values);
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 700 }), { minLength: 1 }), (sizes) => {
        const stream = new MsgpackStreamSplitter(1_000_000);
        const seen: Uint8Array[] = [];
        for (let at = 0, round = 0; at < all.length; round++) {
          const size = sizes[round % sizes.length]!;
          stream.push(all.subarray(at, at + size));
          at += size;
          for (let value = stream.next(); value !== undefined; value = stream.next()) seen.push(value);
        }
        // The values are compared only after all input has been pushed, to check that later input does not overwrite
        // the buffers returned earlier.
        expect(seen.map((value) => Buffer.from(value))).toEqual(values);
        expect(stream.bufferedBytes).toBe(0);
      }),
      { numRuns: 50 },
    );
  });

  test.each([16_000, 65_536, 1_500_000, 9_000_000])(
    'for input in chunks of %d bytes, next() returns a long value as one buffer and nextChunks() returns it in pieces',
    (size) => {
      const long = Buffer.from(encodeMsgpack(Array.from({ length: 600 }, (_, at) => `${at}`.repeat(2000))));
      const all = Buffer.concat([long, long]);
      for (const pollsEachChunk of [true, false]) {
        const stream = new MsgpackStreamSplitter(long.length);
        const seen: (readonly Uint8Array[])[] = [];
        const poll = (): void => {
          const asChunks = seen.length === 0 ? stream.nextChunks() : undefined;
          if (asChunks !== undefined) seen.push(asChunks);
          const whole = seen.length === 1 ? stream.next() : undefined;
          if (whole !== undefined) seen.push([whole]);
        };
        for (let at = 0; at < all.length; at += size) {
          stream.push(all.subarray(at, at + size));
          if (pollsEachChunk) poll();
        }
        poll();
        expect(seen.map((chunks) => Buffer.concat(chunks).equals(long))).toEqual([true, true]);
        expect(stream.bufferedBytes).toBe(0);
      }
    },
  );

  test('the stream does not copy a long value into one growing buffer', () => {
    const stream = new MsgpackStreamSplitter(10_000_000);
    stream.push(Buffer.from(encodeMsgpack(Array.from({ length: 600 }, () => 'x'.repeat(9000)))));
    expect(stream.nextChunks()).toHaveLength(1);
    const long = Buffer.from(encodeMsgpack(Array.from({ length: 600 }, () => 'x'.repeat(9000))));
    for (let at = 0; at < long.length; at += 65_536) {
      stream.push(long.subarray(at, at + 65_536));
      if (at + 65_536 < long.length) expect(stream.nextChunks()).toBeUndefined();
    }
    const chunks = stream.nextChunks()!;
    expect(chunks.length).toBeGreaterThan(4);
    expect(Math.max(...chunks.map((chunk) => chunk.buffer.byteLength))).toBeLessThan(1_200_000);
  });

  test('the stream returns the remaining bytes for a caller that switches to another format', () => {
    const stream = new MsgpackStreamSplitter(100);
    stream.push(Buffer.from('81a16101', 'hex'));
    stream.push(Buffer.from('1f8b', 'hex'));
    expect(stream.next()).toHaveLength(4);
    expect(Buffer.from(stream.rest()).toString('hex')).toBe('1f8b');
    expect(stream.bufferedBytes).toBe(0);
  });

  test.each(['db00000100', 'dd00000100', 'df00000100', 'dc0100', `a161${'91'.repeat(101)}`])(
    'the stream rejects an oversized value before all of it has arrived: %s',
    (hex) => {
      const stream = new MsgpackStreamSplitter(100);
      stream.push(Buffer.from(hex, 'hex'));
      expect(() => {
        while (stream.next() !== undefined);
      }).toThrow('a value has more than 100 bytes');
    },
  );
});

const runs = countFrom('PORTOLAN_FUZZ', sizeOf({ quick: 500, soak: 2000 }));

describe('arbitrary input', () => {
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 80 }),
    fc
      .tuple(fc.constantFrom(...recorded.slice(0, 100)), fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 6 }))
      .map(([[, original], changes]) => {
        const changed = Uint8Array.from(original);
        for (const [at, value] of changes) changed[at % changed.length] = value;
        return changed;
      }),
  );

  test('the reader, stream and decoder reject random or corrupted input, or agree where its first value ends', async () => {
    await fc.assert(
      fc.property(bytes, (input) => {
        let end: number | undefined;
        const reader = new MsgpackReader(input);
        try {
          reader.skip();
          end = reader.position;
        } catch (error) {
          expect(error).toBeInstanceOf(MsgpackError);
        }
        const stream = new MsgpackStreamSplitter(1_000_000);
        let value: Uint8Array | undefined;
        try {
          stream.push(input);
          value = stream.next();
        } catch (error) {
          expect(error).toBeInstanceOf(MsgpackError);
        }
        expect(value?.length).toBe(end);
        let read: MsgpackValue | undefined;
        try {
          read = decodeMsgpack(input);
        } catch (error) {
          expect(error).toBeInstanceOf(MsgpackError);
        }
        // A decodable value must also be skippable. The reverse is not required, because non-string keys and deep
        // nesting can be skipped but not decoded.
        if (read !== undefined) expect(end).toBeDefined();
      }),
      { numRuns: runs },
    );
  });

  test('any value round-trips', async () => {
    const { value } = fc.letrec<{ value: MsgpackValue }>((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        fc.constant(null),
        fc.boolean(),
        fc.double(),
        fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
        fc.string({ unit: 'grapheme', maxLength: 300 }),
        fc.array(tie('value'), { maxLength: 20 }),
        fc.dictionary(fc.string(), tie('value'), { maxKeys: 20 }),
      ),
    }));
    await fc.assert(
      fc.property(value, (given) => {
        expect(decodeMsgpack(encodeMsgpack(given))).toEqual(given);
      }),
      { numRuns: runs },
    );
  });
});
