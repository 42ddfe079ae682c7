import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { gainedAcrossHosts, lostAcrossHosts } from '../../helpers/port-access/permitted-differences.ts';

test('the manual lists each difference that the comparison with plain Compose permits', () => {
  const table = /## What changes[^]*?\n## /.exec(readFileSync('docs/guides/split-compose.md', 'utf8'))![0];
  expect([...Object.keys(lostAcrossHosts), gainedAcrossHosts].filter((text) => !table.includes(text))).toEqual([]);
});
