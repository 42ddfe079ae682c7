// Tests how much memory the cached JSON keeps alive while its records exist.
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { ListEncoder } from '../../../../src/http/json/cached-list-encoders.ts';
import type { Body } from '../../../../src/http/response.ts';
import { bytesRetainedBy } from '../../../helpers/retained-memory.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const context = { pretty: false, clock: new VirtualClock() };
const mebibyte = 1024 * 1024;

test.each([10, 20_000, 700_000])(
  'a cached body with %i characters and its compressed form do not keep a shared buffer alive',
  async (length) => {
    const text = randomBytes(length / 20)
      .toString('hex')
      .padEnd(length, 'x');
    const list = [{ text }, { text: 'last' }];
    const encoder = new ListEncoder<object>((record) => record);
    const body = (await encoder.body(list, context)) as Body;
    expect(encoder.body(list, context)).toBe(body);
    expect(Buffer.from(body.bytes).toString()).toBe(JSON.stringify(list));
    const chunks = [...body.chunks, ...(await body.gzipped()).chunks];
    expect(chunks.map(({ buffer }) => buffer.byteLength)).toEqual(chunks.map((chunk) => chunk.length));
  },
);

test('the cached JSON of records that are each read once stays within the limits of the caches', async () => {
  const text = 'x'.repeat(mebibyte / 4);
  const lists = Array.from({ length: 320 }, (_, at) => [{ at, text }]);
  const encoder = new ListEncoder<object>((record) => record);
  const bytes = await bytesRetainedBy(async () => {
    for (const list of lists) await encoder.body(list, context);
  });
  expect(bytes).toBeLessThan((64 + 32) * mebibyte);
  expect(encoder.body(lists.at(-1)!, context)).toBe(encoder.body(lists.at(-1)!, context));
});
