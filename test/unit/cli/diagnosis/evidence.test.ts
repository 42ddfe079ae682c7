// Tests how `doctor` tells a program that hangs from a busy one.
import { expect, test } from 'vitest';
import { parseSocketTables } from '../../../../src/base/lib/index.ts';
import { observeSockets } from '../../../../src/cli/diagnosis/trace/evidence.ts';
import { emptySystem } from './scene.ts';

/** Returns the table of a server on port 80 with one accepted connection, and with waiting ones from these hexadecimal ports. */
const table = (length: number, ...ports: readonly string[]): string =>
  [
    '  sl  local_address rem_address   st',
    `   0: 00000000:0050 00000000:0000 0A 00000000:0000000${length} 00:00000000 00000000     0        0 811 1`,
    '   1: 020012AC:0050 0100000A:9000 01 00000000:00000000 00:00000000 00000000     0        0 812 1',
    ...ports.map(
      (port) => `   2: 020012AC:0050 0100000A:${port} 08 00000000:00000001 00:00000000 00000000     0        0 0 1`,
    ),
  ].join('\n');

test.each([
  ['keeps a connection', [table(1, 'A001'), table(2, 'A001', 'A002')], true],
  ['keeps connections that were reset', [table(2), table(2)], true],
  ['has other connections later', [table(1, 'A001'), table(1, 'A002')], false],
  ['becomes empty', [table(1, 'A001'), table(0)], false],
])('an accept queue that %s', async (_, tables, isStalled) => {
  const read = async () => parseSocketTables(tables.shift()!, 80);
  expect(await observeSockets(emptySystem(), read)).toMatchObject({ isStalled });
});
