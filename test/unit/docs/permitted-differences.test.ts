import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { gainedAcrossHosts, lostAcrossHosts } from '../../helpers/port-access/permitted-differences.ts';

const sectionOf = (page: string, heading: string): string =>
  readFileSync(page, 'utf8')
    .split(/^## /m)
    .find((section) => section.startsWith(`${heading}\n`))!;

test('the manual lists each difference that the comparison with plain Compose permits', () => {
  const lists =
    sectionOf('docs/optional/deploy.md', 'What changes') +
    sectionOf('docs/optional/deployment-rules.md', 'Differences from Compose');
  expect([...Object.keys(lostAcrossHosts), gainedAcrossHosts].filter((text) => !lists.includes(text))).toEqual([]);
});
