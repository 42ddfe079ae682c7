// Tests the exact limits of one HTTP response on a socket in memory. `http-limits.test.ts` has endless responses.
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { readBody, sendRequest } from '../../../../../src/host/checks/index.ts';

const ok = 'HTTP/1.1 200 OK\r\n';
const chunked = `${ok}Transfer-Encoding: chunked\r\n\r\n`;
const lastChunks = '3\r\nend\r\n0\r\n\r\n';
const mib = 1024 * 1024;

/** Delivers each piece in one read, and then closes. Returns the size and the end of the body, or the error. */
async function exchange(pieces: readonly (string | Buffer)[], onData?: () => void): Promise<string> {
  const socket = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
  let bytes = 0;
  let end = '';
  const push = (chunk: Buffer): void => {
    onData?.();
    bytes += chunk.length;
    end = `${end}${String(chunk.subarray(-3))}`.slice(-3);
  };
  const outcome = sendRequest(socket as Socket, {}, '')
    .then((response) => readBody(response, { push }))
    .then(
      () => `${bytes} bytes, ending in "${end}"`,
      (error: Error) => error.message,
    );
  for (const piece of [...pieces, null]) {
    await nextTurn();
    socket.push(piece);
  }
  return outcome;
}

const interim = (count: number): string => 'HTTP/1.1 102 Processing\r\n\r\n'.repeat(count);
const zeros = (count: number): string => '0'.repeat(count);

test.each([
  ['256 interim responses are accepted', [interim(256), `${ok}\r\nend`], '3 bytes, ending in "end"'],
  ['257 interim responses are too many', [interim(257), `${ok}\r\nend`], 'too many 1xx informational responses'],
  ['8 KiB of framing are accepted', [chunked, zeros(4096), zeros(4096), lastChunks], '3 bytes, ending in "end"'],
  ['more framing ends the body', [chunked, zeros(4096), zeros(4097), lastChunks], '0 bytes, ending in ""'],
  [
    'framing counts only until the next data',
    [chunked, zeros(8000), '1\r\na\r\n', zeros(8000), lastChunks],
    '4 bytes, ending in "end"',
  ],
  ['framing after data counts too', [chunked, '1\r\na\r\n', zeros(8193), lastChunks], '1 bytes, ending in "a"'],
])('%s', async (_title, pieces, expected) => {
  expect(await exchange(pieces)).toBe(expected);
});

test.each([
  [mib - 1024, '0 bytes'],
  [mib + 1024, 'Header overflow'],
])('a header of %i bytes gives "%s"', async (bytes, expected) => {
  expect(await exchange([`${ok}X: ${'a'.repeat(bytes)}\r\n\r\n`])).toContain(expected);
});

/** Later releases of Node.js 26 join the chunks of one read, so they take no time, and only the limits of bytes apply. */
async function parserJoinsChunks(): Promise<boolean> {
  let pieces = 0;
  await exchange([chunked, `${'1\r\na\r\n'.repeat(100)}${lastChunks}`], () => pieces++);
  return pieces < 100;
}

test.each([
  [32_768, 'end'],
  [32_769, (await parserJoinsChunks()) ? 'end' : 'aaa'],
])('with %i chunks before the last one, the body ends in "%s"', async (count, end) => {
  expect(await exchange([chunked, '1\r\na\r\n'.repeat(count), lastChunks])).toContain(`ending in "${end}"`);
});

/** Returns about this many bytes of gzip blocks that decode to nothing. */
const emptyBlocks = (bytes: number): Buffer => Buffer.alloc(bytes - (bytes % 5), '000000ffff', 'hex');

test.each([
  [8.9, '3 bytes, ending in "end"'],
  [9.1, '0 bytes, ending in ""'],
])('a compressed body whose data follows %f MiB of empty blocks gives %s', { tags: 'ci' }, async (size, expected) => {
  const zipped = gzipSync('end');
  const [header, data] = [zipped.subarray(0, 10), zipped.subarray(10)];
  const pieces = [`${ok}Content-Encoding: gzip\r\n\r\n`, header, emptyBlocks(Math.floor(size * mib)), data];
  expect(await exchange(pieces)).toBe(expected);
});

test('a plain body is read up to 8 MiB', async () => {
  expect(await exchange([`${ok}\r\n`, Buffer.alloc(8 * mib, 'a'), 'end'])).toBe(`${8 * mib} bytes, ending in "aaa"`);
});

test('a connection that is destroyed before the response ends the request', async () => {
  const socket = new Duplex({ read: () => undefined, write: () => socket.destroy() });
  await expect(sendRequest(socket as Socket, {}, '')).rejects.toThrow(/socket hang up|EOF/);
});

test('the response to the method CONNECT is a final one', async () => {
  const socket = new Duplex({ read: () => undefined, write: () => socket.push(`${ok}\r\n`) });
  expect((await sendRequest(socket as Socket, { method: 'CONNECT' }, '')).statusCode).toBe(200);
});
