import { expect, test } from 'vitest';
import { type Machine, originText } from '../../bench/support/report.ts';

const machine: Machine = {
  date: '2026-01-01',
  version: '1.2.3',
  revision: 'abc',
  cpu: 'Xeon',
  cores: 2,
  memoryGib: 8,
  kernel: '6.1.0',
  node: 'v24.1.0',
  loadAtStart: 0,
  loadAtEnd: 1,
};
const hardware = (cores: number): string =>
  `The machine had ${cores} CPU cores (Xeon), 8 GiB of memory, Linux 6.1.0 and Node.js v24.1.0.`;
const page = `${hardware(2)}\n<!-- measured: table -->\n${hardware(8)}\n<!-- end -->`;

test.each([
  ['omits the hardware that the introduction states', 2, []],
  ['states other hardware', 4, [hardware(4)]],
  ['states hardware that only another result states', 8, [hardware(8)]],
])('a result names its version, and %s', (_, cores, expected) => {
  expect(originText({ ...machine, cores }, 'bench', page)).toBe(
    [
      '`bench` measured Portolan 1.2.3 on 2026-01-01.',
      ...expected,
      'The load average was 0.0 before the run and 1.0 after it.',
    ].join(' '),
  );
});
