/** Builds the table and describes the method. */
import { count, type Section, show } from '../support/report.ts';
import { median } from '../support/stats.ts';
import { lookupIntervalMs } from './callers.ts';
import { daemonWeight } from './cgroups.ts';
import type { Discovery } from './discovery-process.ts';
import { type Program, programs, services } from './hosts.ts';
import type { Interruption, Stability } from './measurements.ts';

interface Results {
  readonly slowDockerUpgrades: readonly Interruption[];
  readonly upgrades: readonly Interruption[];
  readonly restarts: Readonly<Record<Program, readonly Interruption[]>>;
  readonly stability: Readonly<Record<Program, Stability>>;
  readonly discovery: readonly Discovery[];
}

interface Setup {
  readonly hosts: number;
  readonly cores: number;
  readonly busyContainers: number;
  readonly stableSeconds: number;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const share = (part: number, all: number): string => `${count(part)} of ${count(all)}`;

/** @param consul It is undefined for an event that only Portolan has. */
function interruptionRows(
  event: string,
  portolan: readonly Interruption[],
  consul?: readonly Interruption[],
): string[][] {
  const cells: Readonly<Record<string, (all: readonly Interruption[]) => string>> = {
    'failed lookups': (all) =>
      share(sum(all.map(({ lookups }) => lookups.failed)), sum(all.map(({ lookups }) => lookups.all))),
    'longest time without an answer (s)': (all) => (Math.max(...all.map(({ gap }) => gap.lengthMs)) / 1000).toFixed(1),
    'agents that another host declared failed': (all) =>
      share(all.filter(({ isDeclaredFailed }) => isDeclaredFailed).length, all.length),
  };
  return Object.entries(cells).map(([title, cell]) => [
    `${event}: ${title}`,
    cell(portolan),
    consul ? cell(consul) : '',
  ]);
}

function methodOf({ cores, busyContainers, stableSeconds }: Setup, starts: number): string {
  const { http, command } = services;
  return [
    `Three hosts each run a server from \`compose/host\` with its CPU weight, and a Consul 1.8.7 server in a container without a CPU weight. Both use TLS, ACLs and gossip encryption. The hosts share ${cores} cores with ${busyContainers} containers that run an endless loop. As under systemd, every container, dockerd and containerd (with its shims and runc) are sibling cgroups, and a user's commands run in another slice. The two daemons have ${daemonWeight} times the weight of an ordinary container, except in the last three rows, where they have the same. The kernel uses cgroup v1.`,
    `The agents are restarted with \`docker restart\`, and upgraded with the script of \`portolan host upgrade\`, on one host at a time. On the agent's host, one container on the default bridge and one on a Compose network each look up a service every ${lookupIntervalMs} ms, with glibc and its default options. Another program sends a query every 50 ms to measure the time without an answer.`,
    `The time to a DNS answer is the median of ${starts} starts without a check, from Docker's start event. The benchmark registers Consul's service at that event. False results, false failures and elections are counted during ${stableSeconds} s in which nothing fails. Each host has ${http.containers} containers with an HTTP check every ${http.interval} and ${command.containers} with a command check every ${command.interval}, with the default timeouts.`,
  ].join('\n\n');
}

export function sectionOf(results: Results, setup: Setup): Section {
  const { slowDockerUpgrades, upgrades, restarts, stability, discovery } = results;
  const row = (title: string, cell: (program: Program) => string): string[] => [title, ...programs.map(cell)];
  const checksRow = (title: string, kind: keyof typeof services): string[] =>
    row(title, (program) => share(stability[program].failedChecks[kind], setup.hosts * services[kind].containers));
  const rows = [
    ...interruptionRows('Restart', restarts.portolan, restarts.consul),
    ...interruptionRows('Upgrade', upgrades),
    row("From a container's start to a DNS answer (ms)", (program) => show(median(discovery.map((at) => at[program])))),
    checksRow('HTTP checks with a false result', 'http'),
    checksRow('Command checks with a false result', 'command'),
    row('False failures of a node', (program) => count(stability[program].failures)),
    row('Elections', (program) => count(stability[program].elections)),
    ...interruptionRows("Upgrade with Docker's default weight", slowDockerUpgrades),
  ];
  return {
    title: 'Hosts whose containers use all CPU time',
    method: methodOf(setup, discovery.length),
    columns: ['Measurement', 'Portolan', 'Consul'],
    rows: rows.map((cells) => ({ cells })),
    data: results,
  };
}
