/**
 * Measures how soon a new container calls and is called, and how soon a host works again after a power cut. `--quick`
 * runs one round.
 */
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { ComposeCluster, hostKinds } from '../../engine/calls-by-name/compose-cluster.ts';
import { currentRelease, type Release } from '../../engine/calls-by-name/releases.ts';
import type { Machine } from '../../engine/production/machine.ts';
import { buildSkipReason } from '../../helpers/engine/images/base-images.ts';
import { describeMachine, printSection, progress, type Section, show, writeReport } from '../support/report.ts';
import { median, quantile } from '../support/stats.ts';

const isQuick = process.argv.includes('--quick');
const [containerRounds, bootRounds] = isQuick ? [1, 1] : [11, 5];

const agentDns = '--dns=172.17.0.1';
const inProject = (service: string): string[] =>
  Object.entries({ project: 'shop', service, oneoff: 'False' }).map(
    ([key, value]) => `--label=com.docker.compose.${key}=${value}`,
  );
/** A script that starts a call every 50 ms, so that one that hangs delays no other. It prints when the first succeeds. */
const untilCalled = (name: string): string => `
  times=$(mktemp)
  until [ -s $times ]; do
    { timeout 1 wget -Y off -qO- http://${name}/ && echo $EPOCHREALTIME >>$times; } >/dev/null 2>&1 &
    sleep 0.05
  done
  head -1 $times`;

/** The durations in ms, by row. */
const samples = new Map<string, readonly number[]>();

function record(row: string, ms: number): void {
  if (!(ms > 0)) throw new Error(`"${row}" has no valid time`);
  samples.set(row, [...(samples.get(row) ?? []), ms]);
}

async function serve(host: Machine, service: string): Promise<void> {
  const options = [`--name=${service}`, '--restart=unless-stopped', '--label=SERVICE_CLUSTER_PORTS=80'];
  const script = 'echo ok >/tmp/index.html; exec httpd -f -p 80 -h /tmp';
  await host.docker('run', '-d', ...options, ...inProject(service), 'busybox', 'sh', '-c', script);
}

const startedAtMs = async (host: Machine, container: string): Promise<number> =>
  Date.parse(await host.docker('inspect', '-f', '{{.State.StartedAt}}', container));

/** Resolves with the time at which the container `caller` of a host has reached a name, in ms. */
const reachedAtMs = async (host: Machine, name: string): Promise<number> =>
  1000 * Number(await host.docker('exec', 'caller', 'sh', '-c', untilCalled(name)));

/** The caller reaches `db` at each of its starts. */
async function startCaller(host: Machine): Promise<void> {
  const options = ['--name=caller', '--init', '--restart=unless-stopped', agentDns, ...inProject('caller')];
  await host.docker('run', '-d', ...options, 'busybox', 'sh', '-c', `${untilCalled('db')}; exec sleep 1000000`);
  await reachedAtMs(host, 'db');
}

async function startClient(cluster: ComposeCluster, name: string, release: Release): Promise<Machine> {
  const host = cluster.addMachine(name, hostKinds.plain);
  await cluster.boot(host, release);
  const files = [join(release.directory, 'compose/host'), join(cluster.directory, 'secrets/host.secret')];
  await host.sh('cp -r "$1" agent; cp "$2" agent/cluster.secret', ...files);
  await cluster.startAgent(host, release);
  await cluster.untilHealthy([host]);
  await host.docker('network', 'create', 'apps');
  await Promise.all([serve(host, name), startCaller(host)]);
  return host;
}

async function measureContainers(host: Machine, peer: Machine, round: number): Promise<void> {
  const firstCallMs = async (network: string): Promise<number> => {
    const script = 'echo $EPOCHREALTIME; wget -Y off -qO/dev/null http://db/ && echo $EPOCHREALTIME';
    const options = ['--rm', agentDns, `--network=${network}`, ...inProject('job')];
    const [start, end] = (await host.docker('run', ...options, 'busybox', 'sh', '-c', script)).split('\n');
    return 1000 * (Number(end) - Number(start));
  };
  record('First call of a new container', await firstCallMs('apps'));
  await host.docker('network', 'create', 'new');
  record('The same on a new network', await firstCallMs('new'));
  await host.docker('network', 'rm', 'new');

  const service = `${host.name}-new${round}x`;
  const [calledAtMs] = await Promise.all([reachedAtMs(peer, service), serve(host, service)]);
  record('First call to a new container', calledAtMs - (await startedAtMs(host, service)));
  await host.docker('rm', '-f', service);
}

async function measureReturn(cluster: ComposeCluster, host: Machine, peer: Machine): Promise<void> {
  const [calledAtMs] = await Promise.all([reachedAtMs(peer, host.name), host.boot()]);
  const startMs = await startedAtMs(host, 'portolan');
  let callsAtMs = 0;
  await cluster.until(`the first call of ${host.name}`, async () => {
    callsAtMs = 1000 * Number(await host.docker('logs', '--tail=1', 'caller'));
    return callsAtMs > startMs;
  });
  record('First call to a host that returns', calledAtMs - startMs);
  record('First call of a host that returns', callsAtMs - startMs);
  await cluster.untilHealthy([host]);
}

async function cutPower(cluster: ComposeCluster, host: Machine, peer: Machine): Promise<void> {
  await host.cutPower();
  await cluster.until(`the failure of ${host.name}`, async () => {
    const critical = await cluster.read<readonly { readonly Node: string }[]>(peer, 'health/state/critical');
    return critical.some(({ Node }) => Node === host.name);
  });
}

function sectionOf(): Section {
  const describe = (times: readonly number[]): string =>
    `${show(median(times))} (${show(quantile(times, 0.25))} to ${show(quantile(times, 0.75))})`;
  const rows = [...samples].map(([title, times]) => ({ cells: [title, describe(times)] }));
  return {
    title: 'First calls',
    method: `A client agent of \`compose/host\` belongs to a cluster with three servers. Each call uses a short name and goes to another host. Calls that may fail are started every 50 ms. A new container's own call is timed from its first instruction, a call to it from its start, and a return after a power cut from the start of the agent's container. The table has the median and the quartiles of ${containerRounds} containers and ${bootRounds} returns.`,
    columns: ['Call', 'Delay (ms)'],
    rows,
    data: rows.map(({ cells }) => cells),
  };
}

const reason = await buildSkipReason();
if (reason !== undefined) throw new Error(reason);
const current = await currentRelease();
const loadAtStart = loadavg()[0]!;
const cluster = await ComposeCluster.create([hostKinds.plain, hostKinds.plain, hostKinds.plain]);
try {
  progress('starting the cluster');
  await cluster.start(current);
  const [peer] = cluster.hosts;
  await Promise.all([serve(peer, 'db'), startCaller(peer)]);
  const host = await startClient(cluster, 'host-d', current);
  progress('starting containers');
  for (let round = 0; round < containerRounds; round++) await measureContainers(host, peer, round);
  progress('cutting the power');
  await reachedAtMs(peer, host.name);
  for (let round = 0; round < bootRounds; round++) {
    await cutPower(cluster, host, peer);
    await measureReturn(cluster, host, peer);
  }
  const section = sectionOf();
  printSection(section);
  const results = join(import.meta.dirname, '../results');
  if (!isQuick)
    writeReport(results, 'first-calls', describeMachine(loadAtStart), [section], 'npm run bench -- first-calls');
} finally {
  await cluster.close();
}
