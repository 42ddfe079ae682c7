// A recursive delete of very many keys needs no additional memory and does not disturb the cluster.
// @schedule alone, because a leader that gets no CPU time after its pause would be replaced.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { appendToLog, command } from '../support/raft-log.ts';

const keysPerEntry = 1000;

/** Returns the log entries that write `count` keys under `app/`. */
function writesOf(count: number): Uint8Array[] {
  return Array.from({ length: count / keysPerEntry }, (_, entry) => {
    const keys = Array.from({ length: keysPerEntry }, (_, at) => `app/${entry}/${at}`);
    return command('Txn', { Ops: keys.map((Key) => ({ KV: { Verb: 'set', DirEnt: { Key } } })) });
  });
}

test('a server whose heap is almost full replays a log that ends with the deletion of all keys', async () => {
  const agent = await TestAgent.start({ nodeArgs: ['--max-old-space-size=80'] });
  onTestFinished(() => agent.close());
  await agent.put('/v1/kv/kept', 'yes');
  await agent.stop();
  await appendToLog(agent.dataDir, [
    ...writesOf(230_000),
    command('KVS', { Op: 'delete-tree', DirEnt: { Key: 'app/' } }),
  ]);
  await agent.start();
  await waitUntil('the log to be replayed', async () => (await agent.get('/v1/kv/kept?consistent')).status === 200);
  expect((await agent.get('/v1/kv/?keys')).json).toEqual(['kept']);
}, 120_000);

test(
  'neither the deletion of a million keys nor a pause of the leader causes an election on three servers',
  { tags: 'release', timeout: 1_500_000 },
  async () => {
    const performance = { raft_multiplier: 5 };
    const first = await TestAgent.start({ config: { performance } });
    const servers = [first];
    onTestFinished(async () => {
      await Promise.all(servers.map((server) => server.close()));
    });
    await first.stop();
    await appendToLog(first.dataDir, writesOf(1_000_000));
    await first.start();
    const hasKeys = async (server: TestAgent): Promise<boolean> =>
      (await server.get('/v1/kv/app/999/999?stale').catch(() => undefined))?.status === 200;
    await waitUntil('the keys', () => hasKeys(first), 600_000);
    for (let more = 0; more < 2; more++) {
      const retry_join = [`127.0.0.1:${first.ports.serf_lan}`];
      const server = await TestAgent.create({ config: { performance, bootstrap: false, retry_join } });
      servers.push(server);
      server.launch();
    }
    const raftStats = async (): Promise<Record<string, string>[]> => {
      const responses = await Promise.all(servers.map((server) => server.get('/v1/agent/self')));
      return responses.map(({ json }) => (json as { Stats: { raft: Record<string, string> } }).Stats.raft);
    };
    const untilReplicated = async (): Promise<Record<string, string>[]> =>
      await waitUntil(
        'three voters that have applied all entries',
        async () => {
          const stats = await raftStats().catch(() => undefined);
          const last = Math.max(...(stats ?? []).map((raft) => Number(raft['last_log_index'])));
          return stats?.every((raft) => raft['num_peers'] === '2' && Number(raft['applied_index']) === last) && stats;
        },
        600_000,
      );
    const roles = async (): Promise<string[]> =>
      (await untilReplicated()).map(({ state, term }) => `${state} in term ${term}`);
    const before = await roles();
    const leader = servers[before.findIndex((role) => role.startsWith('Leader'))]!;

    expect((await leader.request('DELETE', '/v1/kv/app/?recurse')).json).toBe(true);
    expect(await roles()).toEqual(before);
    for (const server of servers) expect((await server.get('/v1/kv/app/?keys&stale')).status).toBe(404);

    // The pause is longer than the lease of 2.5 s, and shorter than the followers' timeout of 5 s.
    leader.signal('SIGSTOP');
    await sleep(3_000);
    leader.signal('SIGCONT');
    expect((await leader.put('/v1/kv/after', 'yes')).json).toBe(true);
    expect(await roles()).toEqual(before);
  },
);
