/** Turns a test engine into a single-node swarm with one service that is published through the routing mesh. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { waitUntil } from '../../helpers/wait.ts';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';

const run = promisify(execFile);
/** The timeout for the task to start, in ms. Swarm first tries to reach a registry, which is unavailable. */
const taskLimitMs = 90_000;

/** @returns The ID of the task's container. */
export async function startSwarmService(engine: TestEngine, name: string, port: number): Promise<string> {
  await engine.docker('swarm', 'init', '--advertise-addr', engine.hostAddress);
  await engine.docker(
    ...['service', 'create', '--detach', '--no-resolve-image', '--name', name, '--publish', `${port}:80`],
    ...['--label', `SERVICE_NAME=${name}`, 'acme/one', 'serve', name, '80'],
  );
  const filter = `label=com.docker.swarm.service.name=${name}`;
  const id = await waitUntil(
    `a task of ${name}`,
    () => engine.docker('ps', '-q', '--no-trunc', '--filter', filter).then((found) => found !== '' && found),
    taskLimitMs,
  );
  if (!existsSync('/proc/net/ip_vs')) await emulateMesh(engine, id, port);
  return id;
}

/** Emulates the routing mesh on kernels without IPVS by forwarding the port from every host address to the task. */
async function emulateMesh(engine: TestEngine, task: string, port: number): Promise<void> {
  const format = `{{(index .Containers "${task}").IPv4Address}}`;
  const address = (await engine.docker('network', 'inspect', '-f', format, 'docker_gwbridge')).replace(/\/.*/, '');
  const iptables = (...args: readonly string[]): Promise<unknown> =>
    run('nsenter', [`--net=${engine.netns}`, 'iptables', '-I', ...args]);
  for (const chain of ['PREROUTING', 'OUTPUT']) {
    const local = ['-m', 'addrtype', '--dst-type', 'LOCAL', '-p', 'tcp', '--dport', String(port)];
    await iptables(chain, '-t', 'nat', ...local, '-j', 'DNAT', '--to-destination', `${address}:80`);
  }
  for (const direction of ['-d', '-s']) await iptables('DOCKER-USER', direction, address, '-j', 'ACCEPT');
}
