// Tests how few programs an idle agent starts, and that it still notices what they would have shown.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { containerMeta, SimulatedHost } from './simulated-host.ts';

const minuteMs = 60_000;
let host: SimulatedHost;
let address: string | undefined;

beforeEach(async () => {
  host = await SimulatedHost.start();
  const db = { Service: 'db', Port: 56_002, Meta: containerMeta('b', 5432, { 'portolan-cluster-port': '56002' }) };
  await host.setLocal([db], [{ serviceId: 'db', port: 5432, clusterPort: 56_002, publishedOn: undefined }]);
  await host.register('web', '10.0.0.1');
  address = await host.lookUp('web');
  await host.clock.advance(2 * minuteMs);
});
afterEach(() => host.virtual.stop());

async function programsDuring(durationMs: number): Promise<Record<string, number>> {
  const before = host.kernel.commands.length;
  await host.clock.advance(durationMs);
  const counts: Record<string, number> = {};
  for (const [program = ''] of host.kernel.commands.slice(before).map((command) => command.split(' ')))
    counts[program] = (counts[program] ?? 0) + 1;
  return counts;
}

test('in eight minutes, it never runs nft, and reads the routing rules and the filter with one program each', async () => {
  expect(await programsDuring(8 * minuteMs)).toEqual({ ip: 16, 'iptables-nft': 68 });
});

test('the first refused call is read within two seconds, and the readings end with the calls', async () => {
  host.kernel.observe('refused', `${address} . udp . 53`);
  await host.clock.advance(2000);
  expect(host.problems.current).toMatchObject([{ cause: expect.stringContaining('UDP datagrams') }]);
  host.kernel.sets!.get('refused')!.clear();
  await host.clock.advance(2000);
  expect(host.problems.current).toEqual([]);
  await host.clock.advance(minuteMs);
  expect(await programsDuring(minuteMs)).not.toHaveProperty('nft');
});

test('a firewall that drops the test datagrams causes no write of an intact table', async () => {
  const writes = host.kernel.batches.length;
  host.kernel.dropsLoopback = true;
  expect(await programsDuring(minuteMs)).toHaveProperty('nft');
  expect(host.kernel.batches).toHaveLength(writes);
});

test('routing rules that are deleted again and again return each time', async () => {
  const rules = [...host.kernel.ip.rules];
  expect(rules).not.toEqual([]);
  for (let round = 0; round < 3; round++) {
    host.kernel.ip.rules = [];
    await host.clock.advance(32_000);
    expect(host.kernel.ip.rules).toEqual(rules);
  }
});
