/** The measurements on the saturated hosts. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Release } from '../../engine/calls-by-name/releases.ts';
import type { Machine } from '../../engine/production/machine.ts';
import type { Lookups } from './callers.ts';
import type { Discovery } from './discovery-process.ts';
import type { Gap } from './gap-process.ts';
import { type Hosts, lookedUpName, type Program, programs, resolverOf } from './hosts.ts';

/** How long the replacement waits for a leader before it restores the previous agent, in seconds. */
const leaderTimeoutSeconds = 120;
/** Matches the container's name in the ID of a check that has failed. */
const failedCheck = /(?<=Check is now (?:critical|warning).*)\b(?:http|command)-\d+/g;

export interface Interruption {
  readonly gap: Gap;
  readonly lookups: Lookups;
  /** Whether another host has declared the agent failed. */
  readonly isDeclaredFailed: boolean;
}

export interface Stability {
  /** The numbers of checks with at least one result other than passing. */
  readonly failedChecks: { readonly http: number; readonly command: number };
  /** How often a host has declared another one failed. */
  readonly failures: number;
  /** The increase of the Raft term. */
  readonly elections: number;
}

async function runOnHost<T>(host: Machine, file: string, ...args: readonly string[]): Promise<T> {
  return JSON.parse(await host.sh('exec "$@"', process.execPath, join(import.meta.dirname, file), ...args));
}

function logsSince(hosts: readonly Machine[], program: Program, sinceMs: number): Promise<string[]> {
  return Promise.all(hosts.map((host) => host.sh('docker logs --since="$1" "$2" 2>&1', `${sinceMs / 1000}`, program)));
}

/** Returns the node of each failure in the LAN pool. The names in the WAN pool end with the datacenter. */
const failedNodesIn = (logs: readonly string[]): readonly string[] =>
  logs.flatMap((log) => [...log.matchAll(/EventMemberFailed: ([^. ]+) /g)].map(([, node]) => node!));

async function measureInterruption(
  hosts: Hosts,
  program: Program,
  host: Machine,
  script: string,
): Promise<Interruption> {
  const { cluster, apis, callers } = hosts;
  let startMs = 0;
  const interrupt = async (): Promise<{ readonly gap: Gap }> => {
    startMs = Date.now();
    const gap = await runOnHost<Gap>(host, 'gap-process.ts', resolverOf(program, host), lookedUpName, script);
    const hasLeader = (): Promise<boolean> => apis[program].read(host, 'status/leader').then(Boolean, () => false);
    await cluster.until(`a leader on ${host.name}`, hasLeader);
    return { gap };
  };
  const result = await hosts.whileSaturated(() => callers.get(host)![program](interrupt));
  const others = cluster.hosts.filter((other) => other !== host);
  return { ...result, isDeclaredFailed: failedNodesIn(await logsSince(others, program, startMs)).includes(host.name) };
}

export const measureRestart = (hosts: Hosts, program: Program, host: Machine): Promise<Interruption> =>
  measureInterruption(hosts, program, host, `docker restart ${program}`);

/** Copies the image and the files of a release as `portolan host upgrade` does, and returns the script that it then runs. */
async function stage(host: Machine, { image, directory }: Release): Promise<string> {
  const files = ['compose/host/compose.yaml', 'deploy/remote/replace-agent.sh'].map((file) => join(directory, file));
  await host.sh(
    `docker tag ${image} portolan:next; cd agent; mkdir next; cp "$@" cluster.secret next; touch next/.env`,
    ...files,
  );
  return `cd agent; sh next/replace-agent.sh ${leaderTimeoutSeconds}`;
}

/** Replaces the running agent with this checkout's. */
export async function measureUpgrade(hosts: Hosts, host: Machine): Promise<Interruption> {
  return measureInterruption(hosts, 'portolan', host, await stage(host, hosts.release));
}

export function measureDiscovery(hosts: Hosts, starts: number): Promise<readonly Discovery[]> {
  const [host] = hosts.cluster.hosts;
  const resolvers = programs.map((program) => resolverOf(program, host));
  return hosts.whileSaturated(() => runOnHost(host, 'discovery-process.ts', String(starts), ...resolvers));
}

/** Observes both clusters while nothing fails, so that each reported failure is false. */
export async function measureStability(hosts: Hosts, seconds: number): Promise<Readonly<Record<Program, Stability>>> {
  const { cluster, apis } = hosts;
  const termOf = async (program: Program): Promise<number> => {
    const read = (host: Machine): Promise<{ Stats: { raft: { term: string } } }> =>
      apis[program].read(host, 'agent/self');
    return Math.max(...(await Promise.all(cluster.hosts.map(read))).map(({ Stats }) => Number(Stats.raft.term)));
  };
  const before = await hosts.whileSaturated(async () => {
    const state = { startMs: Date.now(), portolan: await termOf('portolan'), consul: await termOf('consul') };
    await sleep(1000 * seconds);
    return state;
  });
  const stabilityOf = async (program: Program): Promise<Stability> => {
    const logs = await logsSince(cluster.hosts, program, before.startMs);
    // Consul logs each failed run and Portolan each change, so a check counts once.
    const failed = logs.flatMap((log) => [...new Set(log.match(failedCheck))]);
    const countOf = (kind: string): number => failed.filter((check) => check.startsWith(kind)).length;
    return {
      failedChecks: { http: countOf('http'), command: countOf('command') },
      failures: failedNodesIn(logs).length,
      elections: (await termOf(program)) - before[program],
    };
  };
  return { portolan: await stabilityOf('portolan'), consul: await stabilityOf('consul') };
}
