// Tests how the record of one test connection is read from the table. test/engine/diagnosis.test.ts uses a real kernel.
import { expect, test } from 'vitest';
import { readProbeRecord } from '../../../../src/host/virtual-addresses/index.ts';

const element = (expires: number, ...concat: readonly (string | number)[]) => ({ elem: { val: { concat }, expires } });
const sets: Readonly<Record<string, readonly object[]>> = {
  probe_seen: [element(9, '10.0.0.3', 65_300, 56_000), element(29, '10.0.0.1', 65_300, 56_000)],
  probe_routed: [element(26, '10.0.0.1', 65_300)],
  probe_sent: [element(29, '10.0.0.1', 65_301), element(29, '10.0.0.3', 65_300)],
  probe_accepted: [element(10, '10.0.0.1', 65_300)],
};
const chains = ['ip portolan forward', 'ip filter FORWARD', 'ip6 filter FORWARD', 'inet own forward'].map((text) => {
  const [family, table, name] = text.split(' ');
  return { chain: { family, table, name, hook: 'forward', policy: 'drop' } };
});

function read(port: number, trackedConnections: number) {
  const run = async (argv: readonly string[]): Promise<string> =>
    argv[0] === 'cat'
      ? `${trackedConnections}\n1000\n`
      : JSON.stringify({ nftables: argv.includes('chains') ? chains : [{ set: { elem: sets[argv.at(-1)!] } }] });
  return readProbeRecord({ read: run } as never, 65_300, port);
}

test('a record omits other connections, an earlier use of the port, and the expected chains', async () => {
  expect(await read(56_000, 500)).toEqual({
    source: '10.0.0.1',
    events: ['routed'],
    forwardChains: ['inet own forward (policy drop)'],
    isConntrackFull: false,
    error: '',
  });
});

test('a full conntrack table is reported for a connection that was not seen', async () => {
  expect(await read(56_001, 995)).toMatchObject({ source: '', events: [], isConntrackFull: true });
});
