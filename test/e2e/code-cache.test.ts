// Tests which runs of the built program write to V8's code cache. Each test has its own copy with an empty cache.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { bundle } from '../helpers/agents/bundle.ts';
import { copyProgram } from '../helpers/agents/copy-program.ts';

let directory: string;
let cache: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'portolan-code-cache-'));
  cache = join(directory, 'parts/cache');
  copyProgram(bundle, join(directory, 'portolan.cjs'));
  rmSync(cache, { recursive: true, force: true });
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Without `--predictable`, V8 serializes the same code to sizes that differ by about 100 bytes. */
const run = (...args: string[]): Promise<unknown> =>
  promisify(execFile)(process.execPath, ['--predictable', join(directory, 'portolan.cjs'), ...args], { env: {} });

test('an agent that fails to start leaves no incomplete code for later starts', async () => {
  await run('version');
  await expect(run('agent', '-dev', '-hcl=no_such_key = 1')).rejects.toThrow('no_such_key');
  expect(readdirSync(cache)).toEqual([expect.stringMatching(/^process-main-/)]);
});

test('a later run adds its code only while the cache is being filled', async () => {
  await run('version');
  const cachedBytes = (): number => statSync(file).size;
  const file = join(cache, readdirSync(cache)[0]!);
  const firstBytes = cachedBytes();
  await run('members', '-h');
  expect(cachedBytes()).toBe(firstBytes);
  writeFileSync(join(cache, 'filling'), '');
  await run('members', '-h');
  const filledBytes = cachedBytes();
  expect(filledBytes).toBeGreaterThan(firstBytes);
  await run('version');
  expect(cachedBytes()).toBeGreaterThanOrEqual(filledBytes);
});
