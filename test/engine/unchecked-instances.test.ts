// Runs a plain `doctor` beside real containers without a check, and tests that it names the broken ones and harms none.
import { execFile } from 'node:child_process';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { withPrograms } from '../helpers/engine/images/busybox-images.ts';
import { waitUntil } from '../helpers/wait.ts';

const ports = { http: 21_500, dns: 21_600 };
/** `doctor` judges a container only after its first minute. */
const startPeriodMs = 60_000;
const timeout = 240_000;

/** The server ends when the test creates a file. The container's first process is then `sleep`, which does not reap. */
function dyingLater(replacement: string): string[] {
  const first = 'httpd -f -p 80 & until [ -e /tmp/end ]; do sleep 1; done; kill $!; wait';
  return [...withPrograms, 'sh', '-c', `${first}; ${replacement}; exec sleep 1000000`];
}

const containers: Readonly<Record<string, readonly string[]>> = {
  loopback: ['-p', '80', ...dyingLater('httpd -p 127.0.0.1:80')],
  'wrong-port': ['-p', '80', '--memory=256m', '--pids-limit=512', ...dyingLater('httpd -p 0.0.0.0:3000')],
  'spare-port': ['-p', '80', '-p', '443', ...dyingLater('httpd -p 80')],
  worker: ['--expose=80', '-P', ...dyingLater('true')],
  'few-processes': ['-p', '80', '--pids-limit=20', ...dyingLater('true')],
};

interface Report {
  readonly warnings: readonly { readonly text: string }[];
  readonly uncheckedInstances: { readonly unjudged: Readonly<Record<string, number>> };
}

describe.skipIf(engineSkipReason({ own: true }))('doctor beside instances without a check', { timeout }, () => {
  let engine: TestEngine;
  let agent: AgentProcess;

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    for (const [name, args] of Object.entries(containers)) await engine.run(`--name=${name}`, ...args);
    agent = new AgentProcess({
      ports,
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [`-advertise=${engine.hostAddress}`],
    });
    await agent.start();
  }, timeout);

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });

  /** It rejects unless the exit code is 0. */
  async function doctor(): Promise<Report> {
    const args = [
      bundle,
      'doctor',
      `-http-addr=${engine.hostAddress}:${ports.http}`,
      '-metadata=never',
      '-format=json',
    ];
    const { stdout } = await promisify(execFile)(process.execPath, args, { env: { DOCKER_HOST: engine.host } });
    return JSON.parse(stdout) as Report;
  }

  const listProcesses = (): Promise<string[][]> => Promise.all(Object.keys(containers).map((name) => engine.top(name)));

  test('it names the ports that have died after their start, and leaves no process or container', async () => {
    const startPeriod = setTimeout(startPeriodMs);
    await waitUntil('all servers to be in DNS', async () => {
      const instances = (await agent.get('/v1/health/service/plain?passing')).json as readonly unknown[];
      const spare = (await agent.get('/v1/health/service/plain-80?passing')).json as readonly unknown[];
      return instances.length + spare.length === Object.keys(containers).length;
    });
    for (const name of Object.keys(containers)) await engine.api.exec(name, ['touch', '/tmp/end']);
    await waitUntil('the servers to end', async () => !(await listProcesses()).flat().join().includes('/tmp/end'));
    await startPeriod;
    const processes = await listProcesses();
    let last: Report | undefined;
    const { warnings, uncheckedInstances } = await waitUntil(
      () => `doctor to examine all containers, not:\n${JSON.stringify(last?.uncheckedInstances)}`,
      async () => {
        const report = (last = await doctor());
        const { just_started: starting, timeout: late } = report.uncheckedInstances.unjudged;
        return report.warnings.some(isFinding) && !starting && !late && report;
      },
      timeout / 2,
    );
    expect(
      warnings
        .filter(isFinding)
        .map(({ text }) => text)
        .toSorted(),
    ).toEqual([
      expect.stringContaining('few-processes listens on no TCP port'),
      expect.stringContaining('loopback listens only on 127.0.0.1:80'),
      expect.stringContaining('wrong-port listens on 0.0.0.0:3000, and not on port 80'),
    ]);
    expect(uncheckedInstances).toEqual({
      working: 1,
      failing: 3,
      unjudged: { only_exposed: 1 },
    });
    expect(await listProcesses()).toEqual(processes);
    expect((await engine.docker('ps', '-aq')).split('\n')).toHaveLength(processes.length);
  });
});

const isFinding = ({ text }: { readonly text: string }): boolean => text.includes('has no check');
