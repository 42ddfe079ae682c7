// Tests the LZW codec against recorded streams, with and without a leading clear code, and against malformed streams.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeLzw, encodeLzw, LzwError } from '../../../../src/base/codec/index.ts';

interface Vector {
  readonly name: string;
  readonly compressedHex: string;

  readonly plainHex?: string;
  readonly plainSha256?: string;
  readonly leadingClearCode: boolean;
}
const vectors = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../../fixtures/gossip/lzw.json'), 'utf8'),
) as readonly Vector[];
const limit = 1 << 20;

describe('recorded streams', () => {
  test.each(vectors.map((vector) => [vector.name, vector] as const))(
    'the recorded stream %s is decoded and encoded correctly',
    (_, vector) => {
      const compressed = Buffer.from(vector.compressedHex, 'hex');
      const plain = decodeLzw(compressed, limit);
      if (vector.plainHex !== undefined) expect(Buffer.from(plain).toString('hex')).toBe(vector.plainHex);
      else expect(createHash('sha256').update(plain).digest('hex')).toBe(vector.plainSha256);
      expect(Buffer.from(encodeLzw(plain, { leadingClear: vector.leadingClearCode })).toString('hex')).toBe(
        vector.compressedHex,
      );
    },
  );
});

test('compressed data round-trips', async () => {
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 20_000 }),
    fc.array(fc.constantFrom(1, 2, 3), { maxLength: 20_000 }).map((list) => Uint8Array.from(list)),
    fc.nat(30_000).map((length) => new Uint8Array(length).fill(7)),
  );
  await fc.assert(
    fc.property(bytes, fc.boolean(), (plain, leadingClear) => {
      const back = decodeLzw(encodeLzw(plain, { leadingClear }), plain.length);
      expect(Buffer.compare(back, plain)).toBe(0);
    }),
    { numRuns: 60 },
  );
});

test('decoding continues with 12-bit codes if the table fills without a clear code', () => {
  // The stream contains only literal codes. The code table is full after 4096 - 258 + 1 codes, and later codes stay 12
  // bits wide.
  const bits: number[] = [];
  let width = 9;
  let high = 257;
  const count = 6_000;
  for (let i = 0; i < count; i++) {
    for (let bit = 0; bit < width; bit++) bits.push(((i % 251) >> bit) & 1);
    high++;
    if (high >= 1 << width && width < 12) width++;
  }
  for (let bit = 0; bit < width; bit++) bits.push((257 >> bit) & 1);
  const stream = new Uint8Array(Math.ceil(bits.length / 8));
  bits.forEach((bit, i) => (stream[i >> 3]! |= bit << (i & 7)));
  const plain = decodeLzw(stream, limit);
  expect(plain.length).toBe(count);
  expect(plain.every((byte, i) => byte === i % 251)).toBe(true);
});

describe('invalid streams', () => {
  test('a stream that expands beyond the limit is rejected', () => {
    const bomb = encodeLzw(new Uint8Array(100_000));
    expect(() => decodeLzw(bomb, 99_999)).toThrow('expands to more than 99999 bytes');
    expect(decodeLzw(bomb, 100_000).length).toBe(100_000);
  });

  test('a stream without an end code is rejected', () => {
    expect(() => decodeLzw(encodeLzw(new Uint8Array(50)).subarray(0, 3), limit)).toThrow(LzwError);
    expect(() => decodeLzw(new Uint8Array(), limit)).toThrow('before its end code');
  });

  test('a code above the next table entry is rejected', () => {
    // The first 9-bit code of the stream is 300, which is not in the table yet.
    expect(() => decodeLzw(Uint8Array.of(300 & 0xff, 300 >> 8, 0), limit)).toThrow(
      'code 300 is used before it is defined',
    );
  });

  test('random bytes either decode within the limit or throw an LzwError', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 400 }), (bytes) => {
        try {
          expect(decodeLzw(bytes, 5_000).length).toBeLessThanOrEqual(5_000);
        } catch (error) {
          expect(error).toBeInstanceOf(LzwError);
        }
      }),
    );
  });
});
