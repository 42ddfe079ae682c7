import { execFileSync, spawn } from 'node:child_process';
import fs, {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readRepeatably } from '../../../../src/platform/runtime/repeatable-read.ts';

/** Replaces `readSync` for the current test, also where it is imported by name. */
function spyOnRead() {
  if (!vi.isMockFunction(fs.readSync)) {
    const spy = vi.spyOn(fs, 'readSync');
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
  }
  return vi.mocked(fs.readSync);
}

function newPath(): string {
  const folder = mkdtempSync(join(tmpdir(), 'portolan-pipe-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, 'source');
}

const read = (path: string): string => readRepeatably(path, () => readFileSync(path)).toString();

test('a pipe keeps its content until a writer has sent all of another', async () => {
  const path = newPath();
  execFileSync('mkfifo', [path]);
  spawn('sh', ['-c', 'printf first >"$0"', path]);
  expect([read(path), read(path)]).toEqual(['first', 'first']);
  spawn('sh', ['-c', '{ printf sec; sleep 0.05; printf ond; } >"$0"', path]);
  await expect.poll(() => read(path), { timeout: 30_000 }).toBe('second');
  expect(read(path)).toBe('second');
});

/** Returns a pipe that has been read once, with the content `first`. Timers are fake until the end of the test. */
function usedPipe(): string {
  const path = newPath();
  execFileSync('mkfifo', [path]);
  readRepeatably(path, () => Buffer.from('first'));
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
  return path;
}

/** Fails with ENXIO unless the pipe has a reader. */
const openWriter = (path: string): number => openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);

/** Reads the pipe, while a writer opens it and sends `text` directly after the reader has found no writer. */
function readWithLateWriter(path: string, text: string): { content: string; writer: number } {
  let writer = -1;
  spyOnRead().mockImplementationOnce(() => {
    writer = openWriter(path);
    writeSync(writer, text);
    return 0;
  });
  return { content: read(path), writer };
}

test('a writer that opens the pipe directly after an empty read can send all of its content', () => {
  const path = usedPipe();
  const { content, writer } = readWithLateWriter(path, 'sec');
  expect(content).toBe('first');
  vi.advanceTimersByTime(60_000);
  writeSync(writer, 'ond');
  closeSync(writer);
  expect([read(path), read(path)]).toEqual(['second', 'second']);
});

test('a writer that is too slow for one read gives the next read all of its content, and not only the end', () => {
  const path = usedPipe();
  let writer = -1;
  spyOnRead().mockImplementationOnce((descriptor, buffer) => {
    writer = openWriter(path);
    writeSync(writer, 'sec');
    return readSync(descriptor, buffer);
  });
  vi.spyOn(Atomics, 'wait').mockReturnValue('timed-out');
  expect(() => read(path)).toThrow('the writer has not closed the pipe');
  spyOnRead().mockImplementationOnce((descriptor, buffer) => {
    writeSync(writer, 'ond');
    closeSync(writer);
    return readSync(descriptor, buffer);
  });
  expect(read(path)).toBe('second');
});

test('no read returns the end of content that is too large', () => {
  const path = usedPipe();
  const { writer } = readWithLateWriter(path, 'start');
  for (let i = 0; i < 257; i++) spyOnRead().mockImplementationOnce((_, buffer) => buffer.byteLength);
  expect(() => read(path)).toThrow('16777216 bytes');
  writeSync(writer, 'end');
  closeSync(writer);
  expect(() => read(path)).toThrow('16777216 bytes');
  expect(read(path)).toBe('first');
});

test('the pipe is closed after a late writer has finished, so that the next writer is not appended to it', () => {
  const path = usedPipe();
  closeSync(readWithLateWriter(path, 'second').writer);
  vi.advanceTimersByTime(100);
  expect(() => openWriter(path)).toThrow('ENXIO');
  expect(read(path)).toBe('second');
});

test('a pipe without a writer is closed after a short time, so that another program can read the next content', () => {
  const path = usedPipe();
  expect(read(path)).toBe('first');
  vi.advanceTimersByTime(3000);
  expect(() => openWriter(path)).toThrow('ENXIO');
});

test('a new pipe at the same path is read instead of the one that is still open', () => {
  const path = usedPipe();
  const old = readWithLateWriter(path, 'unfinished').writer;
  onTestFinished(() => closeSync(old));
  rmSync(path);
  execFileSync('mkfifo', [path]);
  closeSync(readWithLateWriter(path, 'second').writer);
  expect(read(path)).toBe('second');
});

test('a file that has been emptied or deleted does not keep its content', () => {
  const path = newPath();
  writeFileSync(path, 'first');
  expect(read(path)).toBe('first');
  writeFileSync(path, '');
  expect(read(path)).toBe('');
  rmSync(path);
  expect(() => read(path)).toThrow('ENOENT');
});
