// Tests that common commands follow their process without a warning, and applies the label that a warning suggests.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { withPrograms } from '../helpers/engine/images/busybox-images.ts';
import { waitUntil } from '../helpers/wait.ts';

const ports = { http: 21_500, dns: 21_600 };

describe.skipIf(engineSkipReason({ own: true })).each([false, true])('with resident_check_shell = %s', (isResident) => {
  let engine: TestEngine;
  let agent: AgentProcess;

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    agent = new AgentProcess({
      ports,
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [`-advertise=${engine.hostAddress}`, `-hcl=performance { resident_check_shell = ${isResident} }`],
    });
    await agent.start();
  });

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });

  function run(name: string, ...labels: string[]): Promise<string> {
    const options = [`SERVICE_NAME=${name}`, 'SERVICE_CHECK_INTERVAL=1s', ...labels].map((each) => `--label=${each}`);
    return engine.run(`--name=${name}`, ...options, ...withPrograms);
  }

  async function ps(name: string): Promise<{ readonly code: number; readonly text: string }> {
    const args = [bundle, 'ps', `-http-addr=${engine.hostAddress}:${ports.http}`, name];
    const { stdout, code = 0 }: { stdout: string; code?: number } = await promisify(execFile)(
      process.execPath,
      args,
    ).catch((error: { stdout: string; code: number }) => error);
    return { code, text: stdout.replaceAll(/\s+/g, ' ') };
  }

  const waitForDns = (name: string, count: number): Promise<unknown> =>
    waitUntil(
      `${count} addresses of ${name}`,
      async () => (await agent.dns(`${name}.service.consul`, 'A')).length === count,
    );

  async function expectToFollowProcess(name: string, ...labels: string[]): Promise<void> {
    await run(name, ...labels);
    await engine.docker('exec', '-d', name, 'sh', '-c', 'echo $$ >/tmp/pid; exec httpd -f -p 80 -h /www');
    await waitForDns(name, 1);
    expect(await ps(name)).toEqual({ code: 0, text: expect.not.stringContaining('Warning') });
    await engine.docker('exec', name, 'sh', '-c', 'kill $(cat /tmp/pid)');
    await waitForDns(name, 0);
    await engine.docker('rm', '-f', name);
  }

  test.each([
    ['exit', 'wget -q -O /dev/null http://127.0.0.1/health || exit 1'],
    ['pgrep', 'pgrep -f httpd'],
    ['grep', "ps aux | grep -q '[h]ttpd'"],
  ])('%s: "%s" takes a dead service out of DNS', async (name, command) => {
    await expectToFollowProcess(name, 'SERVICE_REGISTER=true', `SERVICE_CHECK_DOCKER=${command}`);
  });

  test('the check of a container without a port runs with the suggested label', async () => {
    const check = 'SERVICE_CHECK_DOCKER=pgrep httpd';
    await run('worker', check);
    const { code, text } = await ps('worker');
    const added = /add the label (\w+=\w+)/.exec(text)?.[1];
    expect([code, added]).toEqual([0, 'SERVICE_REGISTER=true']);
    await expectToFollowProcess('worker-corrected', check, added!);
  });
});
