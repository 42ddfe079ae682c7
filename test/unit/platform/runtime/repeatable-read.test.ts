import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readRepeatably } from '../../../../src/platform/runtime/repeatable-read.ts';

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

test('a file that has been emptied or deleted does not keep its content', () => {
  const path = newPath();
  writeFileSync(path, 'first');
  expect(read(path)).toBe('first');
  writeFileSync(path, '');
  expect(read(path)).toBe('');
  rmSync(path);
  expect(() => read(path)).toThrow('ENOENT');
});
