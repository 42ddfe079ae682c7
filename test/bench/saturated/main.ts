/**
 * `npm run bench -- saturated` compares Portolan with Consul on hosts whose containers use all CPU time. It needs cgroup v1.
 * - `--quick` restarts the agents of only one host, measures for a shorter time, and writes no report.
 * - `--cpus LIST` confines the hosts to these cores, such as `1` or `0-3`, and writes no report.
 */
import { availableParallelism, loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ComposeCluster } from '../../engine/calls-by-name/compose-cluster.ts';
import { currentRelease } from '../../engine/calls-by-name/releases.ts';
import type { Machine } from '../../engine/production/machine.ts';
import { buildSkipReason, repository } from '../../helpers/engine/images/base-images.ts';
import { describeMachine, printSection, progress, writeReport } from '../support/report.ts';
import { consulOrReason } from '../support/subject.ts';
import { Cgroups } from './cgroups.ts';
import { startHosts } from './hosts.ts';
import {
  type Interruption,
  measureDiscovery,
  measureRestart,
  measureStability,
  measureUpgrade,
} from './measurements.ts';
import { sectionOf } from './table.ts';

const { values: options } = parseArgs({ options: { quick: { type: 'boolean' }, cpus: { type: 'string' } } });
const [hostCount, starts, stableSeconds] = options.quick ? [1, 3, 10] : [3, 11, 60];
const busyContainersPerCore = 12;

const reason = await buildSkipReason();
if (reason !== undefined) throw new Error(reason);
const peer = consulOrReason(repository);
if (typeof peer === 'string') throw new Error(`Consul is unavailable: ${peer}`);
const loadAtStart = loadavg()[0]!;
const release = await currentRelease();

const cgroups = new Cgroups(options.cpus);
const cores = availableParallelism();
const busyContainers = busyContainersPerCore * cores;
const kind = { dockerdArgs: cgroups.dockerdArgs };
const cluster = await ComposeCluster.create([kind, kind, kind]);
try {
  progress('starting the clusters');
  const measuredHosts = cluster.hosts.slice(0, hostCount);
  const consulProgram = peer.command[0]!;
  const hosts = await startHosts(cluster, cgroups, { release, measuredHosts, consulProgram, busyContainers });
  const onEachHost = async (
    what: string,
    measure: (host: Machine) => Promise<Interruption>,
  ): Promise<Interruption[]> => {
    const results = [];
    for (const host of measuredHosts) {
      results.push(await measure(host));
      progress(`${what} on ${host.name}: ${JSON.stringify(results.at(-1))}`);
    }
    return results;
  };

  const upgrades = await onEachHost('upgrade', (host) => measureUpgrade(hosts, host));
  const slowDockerUpgrades = await onEachHost('the same with the default weight for Docker', (host) =>
    cgroups.withDefaultDaemonWeight(host, () => measureUpgrade(hosts, host)),
  );
  const restarts = {
    portolan: await onEachHost('restart of Portolan', (host) => measureRestart(hosts, 'portolan', host)),
    consul: await onEachHost('restart of Consul', (host) => measureRestart(hosts, 'consul', host)),
  };
  progress('observing the checks and the clusters');
  const stability = await measureStability(hosts, stableSeconds);
  progress('starting containers');
  const discovery = await measureDiscovery(hosts, starts);

  const results = { slowDockerUpgrades, upgrades, restarts, stability, discovery };
  const section = sectionOf(results, { cores, busyContainers, stableSeconds, hosts: cluster.hosts.length });
  printSection(section);
  if (!options.quick && options.cpus === undefined) {
    const reports = join(import.meta.dirname, '../results');
    writeReport(reports, 'saturated-host', describeMachine(loadAtStart), [section], 'npm run bench -- saturated');
  }
} finally {
  await cluster.close();
  cgroups.remove();
}
