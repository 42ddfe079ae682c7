// Tests the cache of compiled code. V8 does not validate that code, so the cache must return only files that are
// intact, are not writable by other users and match the source.
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Script } from 'node:vm';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { CodeCache, cacheFoldersOf } from '../../../../src/platform/runtime/code-cache.ts';

const source = Buffer.from('(function answer() { return 42; })');
const code = (): Buffer => new Script(source.toString()).createCachedData();
const otherUser = 12_345;
const isRoot = process.getuid?.() === 0;

let program: string;
let cache: CodeCache;

beforeEach(() => {
  program = mkdtempSync(join(tmpdir(), 'portolan-code-cache-'));
  cache = new CodeCache(cacheFoldersOf(program, {}));
});
afterEach(() => rmSync(program, { recursive: true, force: true }));

const files = (): readonly string[] => readdirSync(join(program, 'cache')).map((name) => join(program, 'cache', name));

describe('compiled code', () => {
  test('compiled code is returned unchanged and accepted by V8', () => {
    expect(cache.read('agent-AA.cjs', source)).toBeUndefined();
    cache.write('agent-AA.cjs', source, code);
    const cachedData = cache.read('agent-AA.cjs', source);
    expect(new Script(source.toString(), { cachedData }).cachedDataRejected).toBe(false);
  });

  test.each([
    ['small', ''],
    ['large', ' '.repeat(200_000)],
  ])(
    'compiled code of a %s source is rejected if the source or the chunk name differs, or if the file is corrupt',
    (_size, rest) => {
      const source = Buffer.from(`(function answer() { return 42; })${rest}`);
      const made = code();
      cache.write('agent-AA.cjs', source, () => made);
      expect(cache.read('agent-AA.cjs', source)).toEqual(made);
      expect(cache.read('agent-AA.cjs', Buffer.from(source.toString().replace('42', '43')))).toBeUndefined();
      expect(cache.read('agent-AB.cjs', source)).toBeUndefined();
      const [file] = files();
      const kept = readFileSync(file!);
      for (const damaged of [
        Buffer.alloc(0),
        kept.subarray(0, 32),
        kept.subarray(0, -1),
        flipped(kept, kept.length >> 1),
      ]) {
        writeFileSync(file!, damaged);
        expect(cache.read('agent-AA.cjs', source)).toBeUndefined();
      }
    },
  );

  test('compiled code is rejected if other users could have written it', () => {
    cache.write('agent-AA.cjs', source, code);
    const [file] = files();
    chmodSync(file!, 0o664);
    expect(cache.read('agent-AA.cjs', source)).toBeUndefined();
    chmodSync(file!, 0o644);
    expect(cache.read('agent-AA.cjs', source)).toBeDefined();
  });

  test.runIf(isRoot)(
    'a cache file of another user is rejected, and a program owned by another user is cached in the home directory',
    () => {
      cache.write('agent-AA.cjs', source, code);
      chownSync(files()[0]!, otherUser, otherUser);
      expect(cache.read('agent-AA.cjs', source)).toBeUndefined();
      chownSync(program, otherUser, otherUser);
      expect(cacheFoldersOf(program, { HOME: program })).toMatchObject([{ isWritable: false, owner: otherUser }]);
      const home = join(program, 'home');
      mkdirSync(home);
      expect(cacheFoldersOf(program, { HOME: home })[1]).toMatchObject({
        isWritable: true,
        path: join(home, '.cache/portolan'),
      });
    },
  );

  test('compiled code of a previous build is removed on the next write, and no partial file remains', () => {
    cache.write('agent-AA.cjs', source, code);
    cache.write('table-AA.cjs', source, code);
    cache.write('agent-BB.cjs', source, code);
    cache.write('agent-CC.cjs', source, () => {
      throw new Error('out of memory');
    });
    expect(files().map((file) => /(\w+-\w+)\.cjs/.exec(file)![1])).toEqual(['agent-BB', 'table-AA']);
  });

  test('compiled code is silently not saved if the directory cannot be created', () => {
    writeFileSync(join(program, 'cache'), 'a file');
    cache.write('agent-AA.cjs', source, code);
    expect(cache.read('agent-AA.cjs', source)).toBeUndefined();
  });
});

test('the variants of a chunk are kept side by side until another build is saved', () => {
  const keys = ['agent-AA.cjs', 'agent-AA.cjs.host', 'agent-AA.cjs.server'];
  for (const key of keys) cache.write(key, source, code);
  expect(keys.filter((key) => cache.read(key, source) !== undefined)).toEqual(keys);
  cache.write('agent-BB.cjs.host', source, code);
  expect(files()).toEqual([expect.stringContaining('agent-BB.cjs.host.')]);
});

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[at]! ^= 1;
  return copy;
}
