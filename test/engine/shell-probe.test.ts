// Each engine reports a missing shell in its own way. docker-check.test.ts covers the default engine.
import { dirname } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { engineSkipReason, startEngine } from '../helpers/engine/dockerd.ts';
import { monitorsOf } from '../helpers/engine/podman.ts';
import { waitUntil } from '../helpers/wait.ts';
import { realEngine } from './support/real-engine.ts';

describe.each(['system', 'podman-5'] as const)('on the engine %s', (kind) => {
  const skip = engineSkipReason({ kind }) !== undefined;

  test('a command runs in images with and without a shell', { tags: 'release', skip }, async () => {
    const docker = await startEngine({ kind });
    onTestFinished(async () => {
      await docker.close();
      // Podman keeps a monitor process for each exec.
      const directory = dirname(dirname(new URL(docker.host).pathname));
      await waitUntil('the monitors to end', async () => (await monitorsOf(directory)).length === 0, 10_000);
    }, 60_000);
    const { engine } = realEngine(docker.host, { remote: true });
    const exitCodeOf = async (container: string, script: string) =>
      (await engine.exec(container, { argv: ['/bin/sh', '-c', script], timeoutMs: 20_000, outputBytesMax: 4096 }))
        .exitCode;

    const bare = await docker.run('acme/bare');
    expect(await exitCodeOf(bare, '/true || exit 2')).toBe(0);
    expect(await exitCodeOf(bare, '/sleep invalid || exit 2')).toBe(2);
    // Only a container without a shell gets a terminal.
    expect(await exitCodeOf(await docker.run('acme/plain'), 'test -t 1')).toBe(1);
  });
});
