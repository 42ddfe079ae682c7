// Applies the changelog's step for an installed single host to a server that listens on every address. The open server
// also shows that the client of helpers/outside-access notices each kind of access. It requires root.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../helpers/agents/bundle.ts';
import { namespacesSkipReason, Network } from '../helpers/agents/namespaces.ts';
import { accessFromHost, shellIn } from '../helpers/outside-access/index.ts';
import { waitUntil } from '../helpers/wait.ts';

const sample = readFileSync(join(import.meta.dirname, '../../deploy/portolan.hcl'), 'utf8');

test.skipIf(namespacesSkipReason() !== undefined)(
  "the sample's bind_addr closes a single server, which keeps its keys under a new address and name",
  { timeout: 240_000 },
  async () => {
    const network = new Network();
    onTestFinished(() => network.close());
    const [host, other] = [network.addHost('host'), network.addHost('other')];
    const access = (): Promise<string[]> => accessFromHost(shellIn(other.netnsPath), host.address);
    const request = (options: string): Promise<string> =>
      shellIn(host.netnsPath).sh(`curl -s --noproxy '*' ${options} || true`);
    async function withServer(config: string, name: string, use: () => Promise<void>): Promise<void> {
      const file = join(host.directory, 'portolan.hcl');
      writeFileSync(file, config.replace('/var/lib/portolan', join(host.directory, 'data')));
      const command = [process.execPath, bundle, 'agent', `-config-file=${file}`, `-node=${name}`];
      const agent = host.spawn(command, {
        env: { PATH: process.env['PATH'], DOCKER_HOST: 'unix:///nonexistent' },
        stdio: 'ignore',
      });
      const exited = once(agent, 'exit');
      try {
        await waitUntil('a leader', async () => (await request('127.0.0.1:8500/v1/status/leader')).includes(':8300'));
        await use();
      } finally {
        agent.kill();
        await exited;
      }
    }

    await withServer(sample.replace(/^bind_addr.*/m, 'client_addr = "0.0.0.0"'), 'before', async () => {
      expect(await request('-X PUT -d hello 127.0.0.1:8500/v1/kv/greeting')).toBe('true');
      const kinds = ['key', 'report', 'change', 'lookup', 'rpc', 'gossip', 'gossip'];
      expect((await access()).map((line) => line.split(' ')[0])).toEqual(kinds);
    });
    await withServer(sample, 'after', async () => {
      expect(await request('127.0.0.1:8500/v1/kv/greeting?raw')).toBe('hello');
      expect(await access()).toEqual([]);
    });
  },
);
