// Saves and restores states that are large for the servers that hold them.
import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { type HttpTarget, restoreSnapshot, saveSnapshot, writeKeys } from '../helpers/agents/bulk-keys.ts';
import { TestAgent, type TestAgentOptions } from '../helpers/agents/test-agent.ts';
import { sizeOf } from '../helpers/settings.ts';
import { waitUntil } from '../helpers/wait.ts';

const valueBytes = 500_000;
/** The soak run stores 2.2 GB. */
const valueCount = sizeOf({ quick: 40, soak: 4_400 });
/** The default timeouts, which tolerate a busy machine. */
const performance = { raft_multiplier: 5 };

let agents: TestAgent[] = [];
afterEach(async () => {
  await Promise.all(agents.map((agent) => agent.close()));
  agents = [];
});

async function start(options: TestAgentOptions = {}): Promise<TestAgent> {
  const agent = await TestAgent.start(options);
  agents.push(agent);
  return agent;
}

const targetOf = ({ ports }: TestAgent): HttpTarget => ({ host: '127.0.0.1', port: ports.http });
const valueOf = (at: number): string => ''.padEnd(valueBytes, createHash('sha256').update(String(at)).digest('base64'));

test('a state is saved, restored through a follower and installed on it', { timeout: 1_800_000 }, async () => {
  const source = await start();
  for (let at = 0; at < valueCount; at++) expect((await source.put(`/v1/kv/${at}`, valueOf(at))).status).toBe(200);
  const file = join(source.directory, 'backup.snap');
  await saveSnapshot(targetOf(source), file);
  await source.stop();

  const leader = await start({ config: { performance } });
  const retry_join = [`127.0.0.1:${leader.ports.serf_lan}`];
  const follower = await start({ config: { performance, bootstrap: false, retry_join } });
  await waitUntil('the follower to be in the catalog', async () => {
    return ((await leader.get('/v1/catalog/service/consul')).json as unknown[]).length === 2;
  });
  expect(await restoreSnapshot(targetOf(follower), file)).toEqual({ status: 200, text: '' });
  for (const server of [leader, follower]) {
    await expect
      .poll(async () => (await server.get('/v1/kv/?keys&stale')).json, { timeout: 600_000 })
      .toHaveLength(valueCount);
    for (const at of [0, valueCount - 1]) {
      expect((await server.get(`/v1/kv/${at}?raw&stale`)).text === valueOf(at)).toBe(true);
    }
  }
});

test('a restore that cannot fit is refused, and succeeds with the amount that it names', async () => {
  const source = await start();
  await writeKeys(targetOf(source), 'app', 130_000);
  const file = join(source.directory, 'backup.snap');
  await saveSnapshot(targetOf(source), file);
  await source.stop();

  const small = await start({ env: { NODE_OPTIONS: '--max-old-space-size=64' } });
  await small.put('/v1/kv/kept', 'value');
  const { status, text } = await restoreSnapshot(targetOf(small), file);
  const amount = /^cannot restore the snapshot: .* heap limit of every server from 64 MB to (\d+) MB/;
  expect([status, text]).toEqual([500, expect.stringMatching(amount)]);
  expect((await small.put('/v1/kv/later', 'value')).status).toBe(200);
  expect((await small.get('/v1/kv/?keys')).json).toEqual(['kept', 'later']);
  expect(readdirSync(join(small.dataDir, 'raft/snapshots'))).toEqual([]);

  const enough = await start({ env: { NODE_OPTIONS: `--max-old-space-size=${amount.exec(text)![1]}` } });
  expect(await restoreSnapshot(targetOf(enough), file)).toEqual({ status: 200, text: '' });
  expect((await enough.put('/v1/kv/later', 'value')).status).toBe(200);
}, 300_000);

test('2 GB of overwrites neither fill the log nor cause a refusal', { tags: 'release', timeout: 600_000 }, async () => {
  const server = await start({ env: { NODE_OPTIONS: '--max-old-space-size=96' } });
  for (let at = 0; at < 4_000; at++) expect((await server.put(`/v1/kv/${at % 8}`, valueOf(at))).status).toBe(200);
  const log = join(server.dataDir, 'raft/log');
  const logBytes = (): number =>
    readdirSync(log).reduce((sum, name) => sum + (statSync(join(log, name), { throwIfNoEntry: false })?.size ?? 0), 0);
  await expect.poll(() => readdirSync(join(server.dataDir, 'raft/snapshots')), { timeout: 20_000 }).not.toEqual([]);
  await expect.poll(logBytes, { timeout: 20_000 }).toBeLessThan(600 * 1024 * 1024);
});
