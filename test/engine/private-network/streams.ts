/** A service and a caller for each host. Both ends of their open connections send data without waiting for the other. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { loggedCalls } from '../calls-by-name/checked-calls.ts';
import type { Machine } from '../production/machine.ts';

const request = 'confidential-request';
const response = 'confidential-response';
/** The texts that must stay in the tunnel. */
export const streamedData = [request, response] as const;
/** Each end of a stream sends several times within this time, in ms, even if TCP has to repeat its packets. */
export const streamingMs = 2000;

/** One line of caller.mjs. */
export interface CallerEvent {
  readonly atMs: number;
  readonly from: string;
  readonly event: 'response' | 'stream' | 'hang';
  readonly instance?: string;
  /** The time of a hanging connection's last response. */
  readonly silentSinceMs?: number;
}

export async function startStreams(host: Machine): Promise<void> {
  const run = ['run', '--detach', '--restart=unless-stopped', '--stop-timeout=0', '--dns=172.17.0.1'];
  const labels = ['--label=SERVICE_NAME=echo', '--label=SERVICE_CLUSTER_PORTS=7'];
  const serve = `echo ${host.name}; while echo ${response}; do ! read -t 0.3 line || echo received; done`;
  const server = ['nc', '-ll', '-p', '7', '-e', 'sh', '-c', serve];
  await host.docker(...run, '--name=echo', '--init', ...labels, 'busybox', ...server);
  const script = readFileSync(join(import.meta.dirname, 'caller.mjs'), 'utf8');
  const caller = ['--entrypoint=node', 'portolan', '--input-type=module', '-e', script, request];
  await host.docker(...run, '--name=echo-caller', '--no-healthcheck', ...caller);
}

/** Returns whether each host has had both a new call and an open connection answered by each host since a time. */
export async function allStream(hosts: readonly Machine[], sinceMs: number): Promise<boolean> {
  const answers = (await eventsSince(hosts, sinceMs)).filter(({ event }) => event !== 'hang');
  return (
    new Set(answers.map(({ from, event, instance }) => `${from} ${event} ${instance}`)).size === 2 * hosts.length ** 2
  );
}

export async function hangingConnections(hosts: readonly Machine[]): Promise<readonly CallerEvent[]> {
  return (await eventsSince(hosts, 0)).filter(({ event }) => event === 'hang');
}

const eventsSince = (hosts: readonly Machine[], sinceMs: number): Promise<readonly CallerEvent[]> =>
  loggedCalls<CallerEvent>(hosts, 'echo-caller', sinceMs);
