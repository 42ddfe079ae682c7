// Guards the compatibility promise. `npm run manual` adds new entries to the list, and never removes one.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { currentInterface } from './current-interface.ts';

const listFile = join(import.meta.dirname, 'public-interface.txt');
const listed = readFileSync(listFile, 'utf8').split('\n').filter(Boolean);
let current: ReadonlySet<string>;

beforeAll(async () => {
  current = new Set(await currentInterface());
});

test('no entry of the public interface has disappeared', () => {
  expect(listed.filter((entry) => !current.has(entry))).toEqual([]);
});

test('the list has every entry of the public interface', async () => {
  await expect(`${[...new Set([...listed, ...current])].sort().join('\n')}\n`).toMatchFileSnapshot(listFile);
});
