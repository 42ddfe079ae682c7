/**
 * Finds out what an unrelated container or another host can do with an agent. Each result is a line such as
 * `lookup at 172.17.0.1:8500`, whose first word is `key`, `token`, `report`, `change`, `lookup`, `rpc` or `gossip`.
 * All addresses belong to the test's own network namespaces.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestEngine } from '../engine/dockerd.ts';
import { engineEnv } from '../engine/engine-programs.ts';

/** A simulated host, which runs a script and returns its output. */
export interface Shell {
  sh(script: string): Promise<string>;
}

const client = `${process.execPath} ${join(import.meta.dirname, 'client.mjs')}`;
const wordsOf = (text: string): string[] => text.split(/\s+/).filter((word) => word !== '');
const linesOf = (text: string): string[] => text.split('\n').filter((line) => line !== '');

export function shellIn(netns: string, env: NodeJS.ProcessEnv = process.env): Shell {
  const run = promisify(execFile);
  return { sh: async (script) => (await run('nsenter', [`--net=${netns}`, 'sh', '-ec', script], { env })).stdout };
}

export const shellOf = ({ netns, kind, host }: TestEngine): Shell =>
  shellIn(netns, { ...engineEnv(kind), DOCKER_HOST: host });

export async function accessFromHost(otherHost: Shell, ...addresses: readonly string[]): Promise<string[]> {
  return linesOf(await otherHost.sh(`${client} ${addresses.join(' ')}`));
}

export interface ContainerOptions {
  /** The default is Docker's default bridge. */
  readonly network?: string;
  /** An image that has `sleep`. */
  readonly image?: string;
}

/** Starts a container on a host, and tries all addresses of that host and of its other containers from there. */
export async function accessFromContainer(
  host: Shell,
  { network = 'bridge', image = 'busybox:1.36' }: ContainerOptions = {},
): Promise<string[]> {
  const addresses = await host.sh(`
    ip -4 -o address show scope global | awk '{ sub("/.*", "", $4); print $4 }'
    docker ps -q | xargs -r docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}'`);
  const targets = wordsOf(addresses).filter((word) => /^[\d.]+$/.test(word));
  const output = await host.sh(`
    id=$(docker run -d --network ${network} -l SERVICE_IGNORE=true --entrypoint sleep ${image} 600)
    trap 'docker rm -fv $id >/dev/null' EXIT
    nsenter --net=/proc/$(docker inspect -f '{{.State.Pid}}' $id)/ns/net ${client} ${targets.join(' ')}`);
  return linesOf(output);
}

/** Returns the access of an unrelated container on a host, and that of another host which connects to `address`. */
export async function outsideAccess(
  host: Shell,
  otherHost: Shell,
  address: string,
  options: ContainerOptions = {},
): Promise<string[]> {
  const results = await Promise.all([accessFromContainer(host, options), accessFromHost(otherHost, address)]);
  return results.flat();
}
