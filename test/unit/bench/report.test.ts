import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fillPage, type Machine, machineText } from '../../bench/support/report.ts';

const machine: Machine = {
  date: '2026-01-01',
  revision: 'abc',
  cpu: 'Xeon',
  cores: 2,
  memoryGib: 8,
  kernel: '6.1.0',
  node: 'v24.1.0',
  loadAtStart: 0,
  loadAtEnd: 1,
};

test.each([
  ['omits the hardware that its page states', 2, ['2 CPU cores']],
  ['states other hardware', 4, ['2 CPU cores', '4 CPU cores']],
])('a published result %s', (_, cores, expected) => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-page-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'page.md');
  writeFileSync(path, `${machineText(machine, 'first')}\n<!-- measured: table -->\n<!-- end -->`);
  fillPage(path, { table: machineText({ ...machine, cores }, 'second') });
  const page = readFileSync(path, 'utf8');
  expect(page).toContain('`second` measured these results');
  expect(page.match(/\d CPU cores/g)).toEqual(expected);
});
