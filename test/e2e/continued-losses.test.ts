// Upgrades servers whose log has lost entries under release 0.10.0, which has continued without the operator's acceptance.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { type HttpTarget, saveSnapshot } from '../helpers/agents/bulk-keys.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import {
  acceptLoss,
  countKeys,
  emptyLogFiles,
  waitForProblem,
  writeNumberedKeys,
} from '../helpers/agents/damaged-files.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { earlierCheckout } from '../helpers/releases.ts';

/** The time to install the packages of a release and to build it on a busy machine, in ms. */
const buildTimeoutMs = 600_000;
const poll = { timeout: 60_000 };
const withoutDocker = { registrator: { enabled: false } };

let formerProgram: string;

beforeAll(async () => {
  formerProgram = join(await earlierCheckout('0.10.0'), 'dist/portolan.js');
}, buildTimeoutMs);

const http = ({ ports }: TestAgent): HttpTarget => ({ host: '127.0.0.1', port: ports.http });
const waitForLoss = (agent: TestAgent) => waitForProblem(http(agent), 'raft_entries_lost');

async function createFormerServer(config: object = {}): Promise<TestAgent> {
  const agent = await TestAgent.create({ config: { ...withoutDocker, ...config } });
  onTestFinished(() => agent.close());
  agent.program = formerProgram;
  return agent;
}

async function upgrade(agent: TestAgent): Promise<void> {
  await agent.stop('SIGTERM');
  agent.program = bundle;
  await agent.start();
}

test('a single server keeps leading and reporting, and refuses a bootstrap until the loss is accepted', async () => {
  const agent = await createFormerServer({ acl: { enabled: true, default_policy: 'allow' } });
  const bootstrap = async (): Promise<number> => (await agent.put('/v1/acl/bootstrap')).status;
  await agent.start();
  await expect.poll(bootstrap, poll).toBe(200);
  await agent.stop('SIGTERM');
  emptyLogFiles(agent.dataDir);
  await agent.start();
  await writeNumberedKeys(http(agent), 'later', 5);
  const { subject } = await waitForLoss(agent);

  await upgrade(agent);
  const problem = await waitForLoss(agent);
  expect([problem.subject, await countKeys(http(agent), 'later'), await bootstrap()]).toEqual([subject, 5, 403]);
  await acceptLoss(http(agent), problem);
  expect(await bootstrap()).toBe(200);
});

test.each([
  ['the files are back', 5],
  ['the loss is accepted', 0],
])('a single server that has waited for its compressed log continues when %s', async (_, keys) => {
  const agent = await createFormerServer();
  const run = (command: string) => execFileSync('sh', ['-ec', command], { cwd: join(agent.dataDir, 'raft/log') });
  await agent.start();
  await writeNumberedKeys(http(agent), 'early', 5);
  await agent.stop('SIGTERM');
  run('gzip *.log');
  agent.launch();
  await waitForLoss(agent);
  await agent.stop('SIGTERM');

  if (keys > 0) run('gunzip -f *.gz');
  agent.program = bundle;
  agent.launch();
  if (keys === 0) await acceptLoss(http(agent), await waitForLoss(agent));
  expect(await countKeys(http(agent), 'early')).toBe(keys);
});

test('three servers keep a leader through a rolling upgrade and a full restart', { timeout: 300_000 }, async () => {
  const servers = [await createFormerServer(), await createFormerServer(), await createFormerServer()];
  const retry_join = servers.map(({ ports }) => `127.0.0.1:${ports.serf_lan}`);
  const config = { ...withoutDocker, bootstrap: false, bootstrap_expect: 3, retry_join, retry_interval: '1s' };
  for (const server of servers) server.configure({ ...config, autopilot: { cleanup_dead_servers: false } });
  const startAll = () => Promise.all(servers.map((server) => server.start()));
  const target = http(servers[0]!);
  await startAll();
  await writeNumberedKeys(target, 'all/saved', 5);
  await saveSnapshot(target, join(servers[0]!.directory, 'backup.snap'));
  await writeNumberedKeys(target, 'all/lost', 5);
  await Promise.all(servers.map((server) => server.stop('SIGTERM')));
  emptyLogFiles(...servers.map(({ dataDir }) => dataDir));
  await startAll();
  await writeNumberedKeys(target, 'all/continued', 5);

  for (const [i, server] of servers.entries()) {
    await upgrade(server);
    await writeNumberedKeys(http(server), `all/upgrade-${i}`, 5);
  }
  await Promise.all(servers.map((server) => server.stop('SIGKILL')));
  await startAll();
  expect([await countKeys(target, 'all'), await countKeys(target, 'all/lost')]).toEqual([25, 0]);
  for (const server of servers) {
    const problem = await waitForLoss(server);
    expect(problem.cause).toContain('The cluster has continued');
    await acceptLoss(http(server), problem);
  }
});
