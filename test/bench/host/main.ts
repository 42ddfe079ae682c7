/** Measures the memory and CPU time of idle agents that run from `compose/host`. `--quick` uses fewer containers and seconds. */
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from '../../engine/calls-by-name/checked-calls.ts';
import { ComposeCluster, hostKinds } from '../../engine/calls-by-name/compose-cluster.ts';
import { currentRelease, type Release } from '../../engine/calls-by-name/releases.ts';
import type { Machine } from '../../engine/production/machine.ts';
import { buildSkipReason } from '../../helpers/engine/images/base-images.ts';
import { publishSections } from '../support/publish.ts';
import { printSection, progress, type Section, show } from '../support/report.ts';
import { median } from '../support/stats.ts';

const isQuick = process.argv.includes('--quick');
/** The measurement covers two of Docker's health checks of the agent, which run every 30 s. */
const [containers, settleSeconds, seconds] = isQuick ? [2, 2, 10] : [10, 15, 60];
const memorySamples = 5;

interface Usage {
  readonly residentMb: number;
  /** The share of one core. */
  readonly cpuShare: number;
}

async function startClient(cluster: ComposeCluster, release: Release): Promise<Machine> {
  const host = cluster.addMachine('host-d', hostKinds.plain);
  await cluster.boot(host, release);
  const files = [join(release.directory, 'compose/host'), join(cluster.directory, 'secrets/host.secret')];
  await host.sh('cp -r "$1" agent; cp "$2" agent/cluster.secret', ...files);
  await cluster.startAgent(host, release);
  await cluster.untilHealthy([host]);
  return host;
}

const servicesOf = ({ name }: Machine): string[] => Array.from({ length: containers }, (_, at) => `${name}-app${at}`);

/** Lets a container call each service of the other host once. */
async function callServices(cluster: ComposeCluster, caller: Machine, other: Machine): Promise<void> {
  for (const name of servicesOf(other)) {
    let failure = '';
    const call = (): Promise<boolean> =>
      caller
        .docker('exec', servicesOf(caller)[0]!, 'wget', '-qO-', `http://${name}.virtual.consul/`)
        .then(Boolean, (error: Error) => ((failure = error.message), false));
    await cluster.until(() => `a call from ${caller.name} to ${name}: ${failure}`, call);
  }
}

/** Returns the CPU time of the agent's container so far, and the time of that reading, both in ms. */
async function containerCpu(host: Machine): Promise<{ readonly cpuMs: number; readonly atMs: number }> {
  const url = 'http://docker/containers/portolan/stats?stream=false&one-shot=true';
  const stats = JSON.parse(await host.sh('curl -sSf --unix-socket /run/docker.sock "$1"', url));
  const cpuMs = stats.cpu_stats.cpu_usage.total_usage / 1e6;
  if (!(cpuMs > 0)) throw new Error('Docker reports no CPU time for the container');
  return { cpuMs, atMs: Date.parse(stats.read) };
}

/** The agent is the largest process of its container. */
async function residentMb(host: Machine): Promise<number> {
  const rows = (await host.docker('top', 'portolan', '-o', 'pid,rss')).split('\n').slice(1);
  return (1024 * Math.max(...rows.map((row) => Number(row.trim().split(/\s+/)[1])))) / 1e6;
}

async function measure(host: Machine): Promise<Usage> {
  const before = await containerCpu(host);
  const resident = [];
  for (let at = 0; at < memorySamples; at++) {
    await sleep((1000 * seconds) / memorySamples);
    resident.push(await residentMb(host));
  }
  const after = await containerCpu(host);
  return { residentMb: median(resident), cpuShare: (after.cpuMs - before.cpuMs) / (after.atMs - before.atMs) };
}

function sectionOf(server: Usage, client: Usage): Section {
  const cellsOf = ({ residentMb: mb, cpuShare }: Usage): string[] => [show(mb), (100 * cpuShare).toFixed(1)];
  return {
    title: 'Idle agents of compose/host',
    method: `Three servers and one client agent run from \`compose/host\`, with TLS and ACLs. Both measured hosts have ${containers} containers with a cluster port and an HTTP check, and have called the ${containers} names of the other. The measurement starts ${settleSeconds} s later and takes ${seconds} s. Memory is the median resident set size of the agent's process. CPU time is that of its whole container, including nft, iptables and Docker's health check.`,
    columns: ['Agent', 'Memory (MB)', 'CPU (% of a core)'],
    rows: [{ cells: ['Client agent', ...cellsOf(client)] }, { cells: ['Leading server', ...cellsOf(server)] }],
    data: { server, client },
  };
}

const reason = await buildSkipReason();
if (reason !== undefined) throw new Error(reason);
const loadAtStart = loadavg()[0]!;
const release = await currentRelease();
const cluster = await ComposeCluster.create([hostKinds.plain, hostKinds.plain, hostKinds.plain]);
try {
  progress('starting the cluster');
  await cluster.start(release);
  const client = await startClient(cluster, release);
  const leaderAddress = await cluster.read<string>(client, 'status/leader');
  const leader = cluster.hosts.find(({ address }) => leaderAddress.startsWith(`${address}:`))!;
  const startServices = async (host: Machine): Promise<void> => {
    for (const name of servicesOf(host)) await serve(host, name, '--label=SERVICE_CLUSTER_PORTS=80');
  };
  await Promise.all([leader, client].map(startServices));
  await Promise.all([callServices(cluster, leader, client), callServices(cluster, client, leader)]);
  progress('measuring');
  await sleep(1000 * settleSeconds);
  const [ofServer, ofClient] = await Promise.all([measure(leader), measure(client)]);
  const section = sectionOf(ofServer, ofClient);
  printSection(section);
  const [[, clientMb, clientCpu], [, serverMb, serverCpu]] = section.rows.map(({ cells }) => cells) as [
    string[],
    string[],
  ];
  const headline = `With ${containers} containers on its host, an idle client agent of \`compose/host\` needs ${clientMb} MB of memory and ${clientCpu}% of a core. A server needs ${serverMb} MB and ${serverCpu}%.`;
  if (!isQuick) {
    publishSections({ report: 'idle-host', command: 'npm run bench -- host', loadAtStart }, [
      { section, page: 'docs/reference/benchmarks.md', marker: 'idle', headline },
    ]);
  }
} finally {
  await cluster.close();
}
