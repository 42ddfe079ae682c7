/** Services that state who they are, and callers that record every response. */
import type { Machine } from '../production/machine.ts';
import type { Call as PrintedCall } from './caller.ts';

export type Call = PrintedCall & { readonly from: string };

export interface CallerOptions {
  /** The name of the container. */
  readonly name: string;
  /** An image of the agent, from which the caller borrows Node.js. */
  readonly image: string;
  readonly intervalMs: number;
  /** The targets, in the form `HOST:PORT`. */
  readonly targets: readonly string[];
}

/** Starts a web server whose page says `NAME on HOST`. The options publish its port 80, or give it a cluster port. */
export async function serve(host: Machine, name: string, ...options: readonly string[]): Promise<void> {
  const labels = [`SERVICE_NAME=${name}`, 'SERVICE_CHECK_HTTP=/'].map((label) => `--label=${label}`);
  const script = `echo ${name} on ${host.name} >/tmp/index.html; trap exit TERM; httpd -p 80 -h /tmp; sleep 1000000 & wait`;
  const defaults = [`--name=${name}`, '--restart=unless-stopped', '--dns=172.17.0.1'];
  await host.docker('run', '-d', ...defaults, ...labels, ...options, 'busybox', 'sh', '-c', script);
}

/** Starts caller.ts in a container. */
export async function startCaller(host: Machine, { name, image, intervalMs, targets }: CallerOptions): Promise<void> {
  const options = [
    `--name=${name}`,
    '--restart=unless-stopped',
    '--dns=172.17.0.1',
    '--no-healthcheck',
    '--label=SERVICE_IGNORE=1',
    `--volume=${import.meta.dirname}/caller.ts:/caller.mts:ro`,
    '--entrypoint=node',
  ];
  await host.docker('run', '-d', ...options, image, '--no-warnings', '/caller.mts', String(intervalMs), ...targets);
}

/** Returns the finished calls that a container on each running host has started since a time. */
export async function loggedCalls<T extends { readonly atMs: number }>(
  hosts: readonly Machine[],
  container: string,
  sinceMs: number,
): Promise<readonly T[]> {
  const read = async (host: Machine): Promise<readonly T[]> => {
    const log = await host.docker('logs', `--since=${Math.floor(sinceMs / 1000)}`, container);
    return [...log.matchAll(/^\{.*\}$/gm)].map(([line]) => ({ ...JSON.parse(line), from: host.name }));
  };
  const calls = await Promise.all(hosts.filter(({ isRunning }) => isRunning).map(read));
  return calls.flat().filter(({ atMs }) => atMs >= sinceMs);
}

/** Returns the calls that another service has answered. Each response starts with the name of its service. */
export const wrongAnswers = (calls: readonly Call[]): readonly Call[] =>
  calls.filter(({ target, response }) => response !== undefined && response.split(' ')[0] !== target.split('.')[0]);

/** Returns the calls that did not get a connection. One that an instance had accepted may be lost with that instance. */
export const failedConnections = (calls: readonly Call[]): readonly Call[] =>
  calls.filter(({ connectMs }) => connectMs === undefined);
