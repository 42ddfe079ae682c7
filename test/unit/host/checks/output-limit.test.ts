import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { limitNote, outputLimit, programOutput, timeoutOutput } from '../../../../src/host/checks/output-limit.ts';
import { redactUrls, TailBuffer } from '../../../../src/base/lib/index.ts';

describe('the size limit of check output', () => {
  test.each([
    [4096, undefined, 4096],
    [4096, 10, 10],
    [4096, 8192, 4096],
    [4096, 0, 4096],
    [100, 4096, 100],
  ])('an agent limit of %s and a check limit of %s give an output limit of %s', (agent, check, limit) => {
    expect(outputLimit(agent, check)).toBe(limit);
  });

  test('the output of a TTL update is truncated at the end, and the message states the original size', () => {
    expect(limitNote('0123456789abcdef', 10)).toBe('0123456789 ... (captured 10 of 16 bytes)');
    expect(limitNote('0123456789', 10)).toBe('0123456789');
    expect(limitNote('x'.repeat(5000), 4096)).toBe(`${'x'.repeat(4096)} ... (captured 4096 of 5000 bytes)`);
  });

  test('the output of a script is truncated at the beginning, and the message states the original size', () => {
    expect(programOutput(Buffer.from('6789'), 10)).toBe('Captured 4 of 10 bytes\n...\n6789');
    expect(programOutput(Buffer.from('6789'), 4)).toBe('6789');
  });

  test('no part of the password in a URL is shown, wherever the limit cuts the output', () => {
    const output = Buffer.from('cannot connect to postgres://app:PASSWORD@db/orders today');
    for (let limit = 1; limit < output.length; limit++) {
      const tail = programOutput(output.subarray(-limit), output.length).split('\n').at(-1)!;
      const note = limitNote(output.toString(), limit);
      expect(redactUrls(`${tail} ${note}`)).not.toMatch(/[A-Z]/);
    }
  });

  test.each([
    [2000, '', 'Timed out (2s) running check'],
    [500, 'begin\n', 'Timed out (500ms) running check\n\nbegin\n'],
  ])('a timeout after %s ms with the output %j gives the expected message', (timeoutMs, output, text) => {
    expect(timeoutOutput(timeoutMs, output)).toBe(text);
  });
});

test('a tail buffer holds the last bytes of its input, regardless of chunk boundaries', async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 20 })), fc.integer({ min: 0, max: 30 }), (chunks, bytesMax) => {
      const tail = new TailBuffer(bytesMax);
      for (const [index, chunk] of chunks.entries()) {
        tail.push(chunk);
        if (index % 3 === 0) tail.bytes();
      }
      const all = Buffer.concat(chunks);
      expect(Buffer.from(tail.bytes())).toEqual(all.subarray(Math.max(0, all.length - bytesMax)));
      expect(tail.bytesTotal).toBe(all.length);
    }),
  );
});

test.each([
  [8, 'user@web'],
  [9, 'Captured 8 of 9 bytes\n...\nxxxxx@web'],
])('text before an @ is hidden only if it follows a cut: an output of %i bytes', (bytesTotal, expected) => {
  expect(programOutput(Buffer.from('user@web'), bytesTotal)).toBe(expected);
});
