// Tests the requests that `doctor` and the web UI send, which each engine parses in its own way.
import { describe, expect, onTestFinished, test } from 'vitest';
import { engineSkipReason, startEngine } from '../../helpers/engine/dockerd.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { realEngine } from '../support/real-engine.ts';

const argv = ['/bin/sh', '-c', 'echo out; echo err >&2'];

describe.each(['docker-28', 'system', 'podman-5'] as const)('on the engine %s', (kind) => {
  const skip = engineSkipReason({ kind, own: true }) !== undefined;

  test('the client reads logs, usage and networks, and runs a helper', { tags: 'release', skip }, async () => {
    const docker = await startEngine({ kind, own: true });
    onTestFinished(() => docker.close());
    const { engine } = realEngine(docker.host);
    const { signal } = new AbortController();
    const expected = ['stderr err', 'stdout out'];
    const summaryOf = (lines: readonly { stream: string; text: string }[]): string[] =>
      lines.map(({ stream, text }) => `${stream} ${text}`).sort();

    const id = await docker.run('--entrypoint', argv[0]!, 'acme/plain', '-c', `${argv[2]}; exec sleep 600`);
    const readLog = async (): Promise<string[]> => summaryOf((await engine.logs(id, 10, signal)).lines);
    await waitUntil('both lines', async () => (await readLog()).length === 2);
    expect(await readLog()).toEqual(expected);
    expect(await engine.countProcesses(id)).toBe(1);

    await docker.docker('network', 'create', 'second');
    expect((await engine.listNetworks()).map(({ Name }) => Name)).toContain('second');
    expect((await engine.inspectNetwork('second')).Name).toBe('second');

    await docker.docker('tag', 'acme/plain', 'portolan');
    const helper = { argv, hostConfig: { NetworkMode: 'bridge' }, networks: ['second'] };
    expect(summaryOf(await engine.runHelper(helper, signal))).toEqual(expected);
    await waitUntil('the removal of the helper', async () => (await engine.listContainers({ all: true })).length === 1);
  });
});
