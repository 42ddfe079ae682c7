/**
 * `npm run bench -- cpu-weight [--quick]` measures what the agent's CPU weight gains in a restart, and what it costs an
 * application while the agent is flooded. It needs an idle machine, dnsperf and wrk. `--quick` uses tiny sizes and
 * writes no report.
 */
import { existsSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { buildSkipReason } from '../../helpers/engine/images/base-images.ts';
import { count, describeMachine, printSection, progress, type Section, writeReport } from '../support/report.ts';
import { floods, importClients, measureFlood } from './floods.ts';
import { OneCoreHost } from './one-core-host.ts';
import { measureRestart } from './restart.ts';

const isQuick = process.argv.includes('--quick');
/** The first value is the kernel's default. */
const allShares = isQuick ? [20_480] : [1024, 4096, 10_240, 20_480, 40_960];
const busyContainers = isQuick ? 1 : 12;
const windowMs = isQuick ? 500 : 2_000;
const cgroupVersion = existsSync('/sys/fs/cgroup/cgroup.controllers') ? 2 : 1;

async function measureRestarts(host: OneCoreHost, resolver: string): Promise<readonly number[]> {
  const gaps: number[] = [];
  for (const shares of allShares) {
    progress(`a restart with ${shares} shares`);
    await host.setAgentShares(shares);
    gaps.push(await measureRestart(host, resolver));
  }
  return gaps;
}

async function measure(host: OneCoreHost): Promise<Section> {
  await importClients(host);
  const resolver = await host.startAgent();
  const idleGap = await measureRestart(host, resolver);
  const percentages: (readonly number[])[] = [];
  for (const { title, command } of floods) {
    progress(title);
    percentages.push(await measureFlood(host, command(resolver), allShares, windowMs));
  }
  await Promise.all(Array.from({ length: busyContainers }, () => host.runEndlessLoop()));
  const gaps = await measureRestarts(host, resolver);
  await host.confineDaemons();
  const gapsWithDaemons = await measureRestarts(host, resolver);

  const row = (title: string, values: readonly number[], digits: number) => ({
    cells: [title, ...values.map((value) => value.toFixed(digits))],
  });
  return {
    title: "The agent's CPU weight",
    method:
      `All containers share one core, on cgroup v${cgroupVersion}. A restart is one \`docker restart\` of a single server beside ${busyContainers} endless loops, and its figure is the longest time between two DNS answers. ` +
      `That time was ${idleGap.toFixed(1)} s without the loops. In the second row, dockerd and containerd are siblings of the containers on that core, as with the cgroup driver \`systemd\`. ` +
      `The other rows have the share of the core that one endless loop gets in ${windowMs / 1000} s while a third container floods the agent. ` +
      'In the closed loop, dnsperf keeps 100 lookups outstanding, and in the open loop it does not wait for responses. wrk uses 64 connections.',
    columns: ["The agent's CPU shares", ...allShares.map(count)],
    rows: [
      row('Restart (s)', gaps, 1),
      row("Restart while Docker's daemons compete too (s)", gapsWithDaemons, 1),
      ...floods.map(({ title }, at) => row(`${title} (% for the application)`, percentages[at]!, 0)),
    ],
    data: { allShares, idleGap, gaps, gapsWithDaemons, percentages },
  };
}

const loadAtStart = loadavg()[0]!;
const skipReason = await buildSkipReason();
if (skipReason !== undefined) throw new Error(skipReason);
const host = await OneCoreHost.create();
try {
  const section = await measure(host);
  printSection(section);
  if (!isQuick) {
    const results = join(import.meta.dirname, '../results');
    writeReport(results, 'cpu-weight', describeMachine(loadAtStart), [section], 'npm run bench -- cpu-weight');
  }
} finally {
  await host.close();
}
