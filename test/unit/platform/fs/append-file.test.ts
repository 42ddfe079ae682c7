// The same tests run against the real and the simulated file.
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { type FileHandle, open as openFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { AppendFile } from '../../../../src/base/interfaces/index.ts';
import { openAppendFile } from '../../../../src/platform/fs/append-file.ts';
import { MemoryAppendFile } from '../../../helpers/sim/memory-append-file.ts';

const directory = mkdtempSync(join(tmpdir(), 'append-file-'));
afterAll(() => rmSync(directory, { recursive: true }));
let count = 0;
const freshPath = (): string => join(directory, `${++count}`, 'serf', 'local.snapshot');

describe.each<[string, () => { readonly file: AppendFile; readonly content: () => string }]>([
  [
    'on a disk',
    () => {
      const path = freshPath();
      return { file: openAppendFile(path), content: () => readFileSync(path, 'utf8') };
    },
  ],
  [
    'in memory',
    () => {
      const file = new MemoryAppendFile();
      return { file, content: () => file.text };
    },
  ],
])('an append-only file %s', (_, open) => {
  test('the file is empty at first', async () => {
    expect(await open().file.read()).toBe('');
  });

  test('the file holds what was appended, in order', async () => {
    const { file, content } = open();
    for (let i = 0; i < 200; i++) file.append(`${i}\n`);
    await file.sync();
    file.append('end\n');
    await file.close();
    expect(content()).toBe(`${Array.from({ length: 200 }, (_, i) => `${i}\n`).join('')}end\n`);
  });

  test('after replace, the file holds only the new content and the later appends', async () => {
    const { file, content } = open();
    file.append('old\n');
    await file.sync();
    file.append('old too\n');
    file.replace('new\n');
    file.append('after\n');
    await file.close();
    expect(content()).toBe('new\nafter\n');
    expect(await file.read()).toBe('new\nafter\n');
  });
});

test('a file on disk is world-readable, and sync reports an earlier write error', async () => {
  const umask = process.umask(0);
  onTestFinished(() => void process.umask(umask));
  const path = freshPath();
  const file = openAppendFile(path);
  file.append('x\n');
  await file.close();
  expect(statSync(path).mode & 0o777).toBe(0o644);
  const inTheWay = join(directory, 'in-the-way');
  writeFileSync(inTheWay, '');
  const broken = openAppendFile(join(inTheWay, 'serf.snapshot'));
  broken.append('x\n');
  await expect(broken.sync()).rejects.toThrow(/ENOTDIR|EEXIST/);
  await broken.close();
});

test.each([0, 1, 2, 3, 4, 5])(
  'appended text is not lost if it arrives %i microtasks after the previous write has finished',
  async (delay) => {
    const handle = await openFile(directory, 'r');
    await handle.close();
    const appendFile = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'appendFile');
    onTestFinished(() => appendFile.mockRestore());
    const path = freshPath();
    const file = openAppendFile(path);
    await new Promise<void>((resolve) => {
      appendFile.mockImplementationOnce(() => {
        resolve();
        return Promise.resolve();
      });
      file.append('the mock discards this line\n');
    });
    for (let i = 0; i < delay; i++) await Promise.resolve();
    file.append('late\n');
    await file.close();
    expect(readFileSync(path, 'utf8')).toBe('late\n');
  },
);
