// Checks that the manual's generated tables match the source. Run `npm run manual` to update them.
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, expect, test } from 'vitest';
import { insertTables, sourceAndManualNames, tables } from './tables.ts';

const docs = resolve(import.meta.dirname, '../../../docs');
const pages = readdirSync(docs, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.md'))
  .map((name) => ({ name, text: readFileSync(join(docs, name), 'utf8') }));

test.each(Object.entries(sourceAndManualNames))(
  'the manual lists exactly the %s that exist in the source',
  (_, [source, manual]) => {
    expect([...new Set(manual)].sort()).toEqual([...new Set(source)].sort());
  },
);

test('every generated table appears in the manual', () => {
  const all = pages.map(({ text }) => text).join('\n');
  expect(Object.keys(tables).filter((name) => !all.includes(`<!-- made from the source: ${name} -->`))).toEqual([]);
});

describe('generated tables', () => {
  test.each(pages)('the tables in $name are up to date', async ({ name, text }) => {
    await expect(insertTables(text)).toMatchFileSnapshot(join(docs, name));
  });
});
