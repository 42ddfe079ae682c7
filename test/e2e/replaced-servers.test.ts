// Tests a cluster whose majority returns without its data, as after `docker compose down` if only one server has a volume.
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { portolan } from './commands/command-process.ts';

const pollOptions = { timeout: 90_000, interval: 500 };

test(
  'the remaining server waits, and the command that doctor prints recovers its data',
  { timeout: 240_000 },
  async () => {
    const config = { bootstrap: false, bootstrap_expect: 3, retry_interval: '1s' };
    const kept = await TestAgent.create({ config });
    const joining = { config: { ...config, retry_join: [`127.0.0.1:${kept.ports.serf_lan}`] } };
    const others = [await TestAgent.create(joining), await TestAgent.create(joining)];
    const all = [kept, ...others];
    for (const server of all) onTestFinished(() => server.close());
    const doctor = () => portolan(kept, 'doctor', '-metadata=never').result();
    const report = async (): Promise<string> => (await doctor()).stdout;
    await Promise.all(all.map((server) => server.start()));
    await expect.poll(async () => (await kept.put('/v1/kv/key', 'kept')).text, pollOptions).toBe('true');
    await expect.poll(async () => (await kept.get('/v1/kv/key?raw&stale')).text, pollOptions).toBe('kept');

    // Servers that are only stopped may return with their data.
    await Promise.all(all.map((server) => server.stop()));
    kept.launch();
    await expect.poll(report, pollOptions).toContain('Start the unavailable servers');
    expect(await report()).not.toContain('docker exec');

    for (const server of others) {
      rmSync(server.dataDir, { recursive: true });
      server.launch();
    }
    const pattern = /echo '.*peers\.json/;
    await expect.poll(report, pollOptions).toMatch(/have joined \(\S+, \S+\)/);
    const { code, stdout } = await doctor();
    expect(code).toBe(1);
    for (const server of all) expect((await server.get('/v1/status/leader')).text).toBe('""');

    execFileSync('sh', ['-c', pattern.exec(stdout)![0].replace(/docker exec .* CONTAINER/, '')]);
    await kept.restart();
    for (const server of all) {
      await expect.poll(async () => (await server.get('/v1/kv/key?raw&stale')).text, pollOptions).toBe('kept');
    }
  },
);
