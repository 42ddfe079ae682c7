// Tests the Docker socket mount of the Compose examples. The test expands variables with the shell, which has the same
// syntax for them as Compose.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

const examples = join(import.meta.dirname, '../../../compose');

interface ComposeFile {
  readonly services: Readonly<Record<string, { environment?: Record<string, string>; volumes?: string[] }>>;
}

/** `shop` is an application for a cluster, and has no agent of its own. */
const directories = readdirSync(examples, { withFileTypes: true }).filter(
  (entry) => entry.isDirectory() && entry.name !== 'shop',
);

test.each(directories.map(({ name }) => name))(
  'compose/%s mounts the Docker socket from either DOCKER_SOCKET_DIR or DOCKER_SOCKET',
  (name) => {
    const { services } = parse(readFileSync(join(examples, name, 'compose.yaml'), 'utf8')) as ComposeFile;
    const agent = Object.values(services).find(({ environment }) => environment?.['DOCKER_HOST'] !== undefined);
    expect(agent?.environment?.['DOCKER_HOST']).toBe('unix:///host/run/docker.sock');
    const mountWith = (env: Record<string, string>): string =>
      execFileSync('/bin/sh', ['-c', `echo "${agent!.volumes![0]}"`], { env, encoding: 'utf8' }).trim();
    expect(mountWith({})).toBe('/var/run:/host/run:ro');
    expect(mountWith({ DOCKER_SOCKET_DIR: '/run/user/1000' })).toBe('/run/user/1000:/host/run:ro');
    expect(mountWith({ DOCKER_SOCKET: '/run/podman.sock' })).toBe('/run/podman.sock:/host/run/docker.sock:ro');
  },
);
