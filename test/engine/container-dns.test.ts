// Verifies that containers can resolve services by name when the agent is configured as the manual describes.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';

const page = resolve(import.meta.dirname, '../../docs/guides/dns.md');

describe.skipIf(engineSkipReason({ own: true }) !== undefined)('an agent that serves DNS to containers', () => {
  let folder: string;
  let engine: TestEngine;
  let agent: AgentProcess;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'portolan-names-'));
    const [, settings] = /containers included\..*\n\n```hcl\n([^]*?)```/.exec(await readFile(page, 'utf8')) ?? [];
    const file = join(folder, 'dns.hcl');
    await writeFile(file, settings!);
    engine = await startEngine({ own: true });
    agent = new AgentProcess({
      ports: { http: 21_640, dns: 53 },
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [`-config-file=${file}`, `-advertise=${engine.hostAddress}`],
    });
    await agent.start();
    await engine.run('--name=shop', '--publish=8080:80', '--env=SERVICE_NAME=shop', 'acme/one');
  });

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
    await rm(folder, { recursive: true, force: true });
  });

  test.each(['bridge', 'net-of-its-own'])('a container on the network %s can resolve a service', async (network) => {
    if (network !== 'bridge') await engine.docker('network', 'create', network);
    const gateway = await engine.docker('network', 'inspect', 'bridge', '-f', '{{(index .IPAM.Config 0).Gateway}}');
    const lookup = ['run', '--rm', `--network=${network}`, `--dns=${gateway}`, 'acme/plain', 'nslookup'];
    const output = await waitUntil('the name to resolve', () =>
      engine.docker(...lookup, 'shop.service.consul').catch(() => undefined),
    );
    expect(output).toContain(engine.hostAddress);
  });
});
