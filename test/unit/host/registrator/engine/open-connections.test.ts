import { expect, test } from 'vitest';
import { countOpenConnections } from '../../../../../src/host/registrator/engine/open-connections.ts';
import { FakeEngine, type FakeExec } from '../../../../helpers/sim/fake-engine.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const table = (remote: string, port = '0050', state = '01'): string =>
  `sl local_address\n  0: 020011AC:${port} ${remote}:C000 ${state} 0\n`;

test.each<[string, FakeExec, object]>([
  ['a connection counts even if the IPv6 table is missing', { output: table('7F00000A'), exitCode: 1 }, { count: 1 }],
  ['another port does not count', { output: table('0500000A', '0051') }, { count: 0 }],
  ['a closed connection does not count', { output: table('0500000A', '0050', '06') }, { count: 0 }],
  [
    'loopback does not count',
    { output: table('0100007F') + table(`${'0'.repeat(16)}FFFF00000100007F`) + table(`${'0'.repeat(24)}01000000`) },
    { count: 0 },
  ],
  ['a missing program is an error', { output: 'not found' }, { error: 'the container cannot run "cat /proc/net/tcp"' }],
  [
    'an incomplete table is an error',
    { output: table('0500000A'), durationMs: 3000 },
    { error: 'reading its sockets takes too long' },
  ],
])('%s', async (_title, exec, expected) => {
  const clock = new VirtualClock();
  const engine = new FakeEngine({ clock });
  engine.onExec = () => exec;
  const counting = countOpenConnections(
    { engine, clock },
    engine.inspectNow(engine.run({ name: 'web' })),
    new Set([80]),
    new AbortController().signal,
  );
  await clock.advance(5000);
  expect(await counting).toEqual(expected);
});

test.each([
  ['are counted through /proc', [table('0500000A')], { count: 1 }],
  ['are not counted with a command', undefined, { error: expect.stringContaining('limit') }],
])('the connections of a container with a parent cgroup %s', async (_title, tables, expected) => {
  const clock = new VirtualClock();
  const engine = Object.assign(new FakeEngine({ clock }), { readSocketTables: async () => tables });
  const inspect = { ...engine.inspectNow(engine.run({ name: 'web' })), HostConfig: { CgroupParent: '/ecs/a1' } };
  const { signal } = new AbortController();
  expect(await countOpenConnections({ engine, clock }, inspect, new Set([80]), signal)).toEqual(expected);
});
