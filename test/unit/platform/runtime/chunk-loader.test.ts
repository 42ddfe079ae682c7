// The loader's state belongs to the process, which test files share. No other file may therefore use the loader.
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { codeCacheControl, loadPart } from '../../../../src/platform/runtime/chunk-loader.ts';
import { wrapChunk } from '../../../helpers/bundle-chunk.ts';

let folder: string;

beforeEach(() => {
  // The loader would save its code cache at the exit, when the test directory has already been removed.
  vi.spyOn(process, 'once').mockReturnValue(process);
  folder = mkdtempSync(join(tmpdir(), 'portolan-parts-'));
});

afterEach(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true, force: true });
});

// This test comes first, because the first chunk that a process loads selects the directory of the cache.
test('each chunk of the bundle is loaded once, like a CommonJS module, and its compiled code can be saved', () => {
  writeFileSync(
    join(folder, 'one-1.cjs'),
    wrapChunk('exports.two = portolanLoadPart("two-2.cjs"); exports.file = __filename;'),
  );
  writeFileSync(join(folder, 'two-2.cjs'), wrapChunk('module.exports = { path: require("node:path") };'));
  const one = loadPart(folder, 'one-1.cjs') as { two: unknown; file: string };
  expect(one.file).toBe(join(folder, 'one-1.cjs'));
  expect(one.two).toHaveProperty('path.join');
  expect(loadPart(folder, 'one-1.cjs')).toBe(one);
  expect(loadPart(folder, 'two-2.cjs')).toBe(one.two);
  expect(readdirSync(folder)).not.toContain('cache');
  codeCacheControl.save();
  const saved = readdirSync(join(folder, 'cache')).map((file) => /(\w+-\d)\.cjs/.exec(file)![1]);
  expect(saved).toEqual(['one-1', 'two-2']);
});

test("a chunk can still be loaded on demand after an upgrade has removed the program's files", () => {
  writeFileSync(join(folder, 'first-A.cjs'), wrapChunk('exports.ask=()=>portolanLoadPart("later-A.cjs");'));
  writeFileSync(join(folder, 'later-A.cjs'), wrapChunk('exports.answer=42;'));
  writeFileSync(join(folder, 'process-A.cjs'), wrapChunk('exports.load=()=>portolanLoadPart("first-A.cjs");'));
  const process = loadPart(folder, 'process-A.cjs') as { load(): { ask(): unknown } };
  const first = process.load();
  rmSync(folder, { recursive: true });
  expect(first.ask()).toEqual({ answer: 42 });
  expect(first.ask()).toEqual({ answer: 42 });
});

test('a missing chunk fails on each attempt and loads once it exists', () => {
  expect(() => loadPart(folder, 'missing-A.cjs')).toThrow('ENOENT');
  expect(() => loadPart(folder, 'missing-A.cjs')).toThrow('ENOENT');
  writeFileSync(join(folder, 'missing-A.cjs'), wrapChunk('exports.answer=43;'));
  expect(loadPart(folder, 'missing-A.cjs')).toEqual({ answer: 43 });
});
