// Checks that the problems, the alert rules and the troubleshooting table name each other.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { problemKinds } from '../../../src/base/interfaces/index.ts';

const read = (path: string): string => readFileSync(join(import.meta.dirname, '../../..', path), 'utf8');
const { groups } = parse(read('deploy/alerts.yaml')) as { groups: { rules: { alert: string; expr: string }[] }[] };
const rules = groups.flatMap((group) => group.rules);
const page = read('docs/operations/troubleshooting.md');
const codesOf = (expr: string): string[] => /consul_agent_problems\{code=~?"([^"]*)"/.exec(expr)?.[1]!.split('|') ?? [];

test.each(Object.keys(problemKinds))('the problem %s has an alert, and a row in the manual that names it', (code) => {
  const alerts = rules.filter(({ expr }) => codesOf(expr).includes(code)).map(({ alert }) => alert);
  expect(alerts, 'its rules in deploy/alerts.yaml').not.toEqual([]);
  const rows = page.split('\n').filter((line) => line.startsWith('| ') && line.includes(`\`${code}\``));
  for (const alert of alerts) expect(rows.join('\n'), 'its row in the manual').toContain(`\`${alert}\``);
});

test('the rules select only existing problems, and the manual names only existing alerts', () => {
  expect(rules.flatMap(({ expr }) => codesOf(expr)).filter((code) => !(code in problemKinds))).toEqual([]);
  const alerts = new Set(rules.map(({ alert }) => alert));
  expect(page.match(/Portolan[A-Z]\w+/g)!.filter((alert) => !alerts.has(alert))).toEqual([]);
});
