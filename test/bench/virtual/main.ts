/**
 * Compares a call by name with the published port itself and with HAProxy, and measures the cost of changes.
 * `--only-connections` and `--only-changes` select one part, and `--quick` runs a smoke test.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { startEngine } from '../../helpers/engine/dockerd.ts';
import { nginxCommand, withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { Router, runIn } from '../../engine/support/router.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { type Client, debianClient } from '../../helpers/programs/clients.ts';
import {
  checkThresholds,
  count,
  describeMachine,
  printSection,
  progress,
  type Section,
  show,
  writeReport,
} from '../support/report.ts';
import { machineCpuMs } from '../support/cpu-time.ts';
import { median, quantile } from '../support/stats.ts';
import type { ChurnResult } from './churn-process.ts';

const isQuick = process.argv.includes('--quick');
const skipsConnections = process.argv.includes('--only-changes');
const skipsChanges = process.argv.includes('--only-connections');
const churnSeconds = isQuick ? 5 : 20;
const changesPerSecond = 30;
const [publishedPort, proxiedPort, proxyPort] = [8000, 8001, 8100];
const columns = ['Published port', 'By name', 'By name, with retries', 'HAProxy'];
const paths = [...columns, 'Private port'];
/** How much more CPU time a connection to a private port may take than one to an ordinary cluster port. */
const privateRatioMax = 1.1;
/** The share of the published port's performance that a call by name must reach. */
const targetRatio = 0.9;
/** How much more a change may cost than with the fewest names. */
const changeRatioMax = 1.5;
const blockListLength = 50_000;
const reports = join(import.meta.dirname, '../results');

/** One run of wrk. */
interface Run {
  readonly output: string;
  /** The CPU time of the whole machine, because most of a connection's cost is in the kernel. */
  readonly cpuMs: number;
}

interface Figure {
  readonly name: string;
  readonly isCost?: boolean;
  read(run: Run): number;
}

const unitsUs: Readonly<Record<string, number>> = { us: 1, ms: 1000, s: 1e6 };
const requestsPerSecond = ({ output }: Run): number => Number(/Requests\/sec: +([\d.]+)/.exec(output)![1]);
const throughput: Figure = { name: 'Throughput (MiB/s)', read: requestsPerSecond };
const latency: Figure = {
  name: 'Median latency (µs)',
  isCost: true,
  read: ({ output }) => {
    const [, value, unit = ''] = /50% +([\d.]+)(\w+)/.exec(output)!;
    return Number(value) * unitsUs[unit]!;
  },
};
const connectionRate: Figure = { name: 'New connections per second', read: requestsPerSecond };
const connectionCpu: Figure = {
  name: 'CPU time per new connection (µs)',
  isCost: true,
  read: ({ output, cpuMs }) => (1000 * cpuMs) / Number(/(\d+) requests in/.exec(output)![1]),
};
const workloads = [
  { figures: [throughput], rounds: 7, seconds: 1, args: ['-c4'], path: '/large' },
  { figures: [latency], rounds: 7, seconds: 1, args: ['-c1', '--latency'], path: '/' },
  // A socket stays in TIME_WAIT for a minute, so the rounds together take longer than that.
  {
    figures: [connectionRate, connectionCpu],
    rounds: 11,
    seconds: 2,
    args: ['-c8', '-H', 'Connection: close'],
    path: '/',
  },
];

const haproxyProgram = debianClient('haproxy');
if (haproxyProgram === undefined) throw new Error('HAProxy is missing; run test/interop/support/install.sh');
if (!existsSync('/usr/bin/wrk')) throw new Error('wrk is missing; run apt-get install wrk');

const directory = mkdtempSync(join(tmpdir(), 'portolan-bench-virtual-'));
const [caller, target] = [await startEngine({ own: true }), await startEngine({ own: true })];
const router = new Router();

function startAgent({ netns, host }: typeof caller, name: string, ...flags: readonly string[]): number {
  const program = [process.execPath, bundle, 'agent', `-data-dir=${join(directory, name)}`];
  return router.spawn(netns, ...program, `-node=${name}`, '-registrator', `-docker-host=${host}`, ...flags).pid!;
}

/**
 * Starts servers for each path, because the TIME_WAIT sockets of one would slow down another. Each path has two worker
 * processes, because two are woken more often than one, which would count against the name with two instances.
 */
async function startPaths(haproxy: Client): Promise<readonly string[]> {
  const servers = [
    { name: 'published', option: `--publish=${publishedPort}:80`, workers: 2 },
    { name: 'proxied', option: `--publish=${proxiedPort}:80`, workers: 2 },
    { name: 'single', option: '--publish=80', workers: 2 },
    { name: 'pair', option: '--publish=80', workers: 1 },
    { name: 'pair', option: '--publish=80', workers: 1 },
    { name: 'private', option: '--label=SERVICE_CLUSTER_PORTS=80/private', workers: 2 },
  ];
  for (const { name, option, workers } of servers) {
    const nginx = nginxCommand('root /tmp; sendfile on; location = / { return 200; }', workers);
    const script = `busybox head -c 1048576 /dev/zero >/tmp/large; ${nginx}`;
    await target.run(option, `--label=SERVICE_NAME=${name}`, ...withPrograms, 'sh', '-c', script);
  }
  const config = join(directory, 'haproxy.cfg');
  writeFileSync(
    config,
    `global\n maxconn 1000\nlisten web\n mode tcp\n bind :${proxyPort}\n server web ${target.hostAddress}:${proxiedPort}\n`,
  );
  router.spawn(
    caller.netns,
    'env',
    `LD_LIBRARY_PATH=${haproxy.env['LD_LIBRARY_PATH']}`,
    haproxy.path,
    '-db',
    '-f',
    config,
  );
  const addressOf = async (name: string, instances: number): Promise<string> => {
    const lookUp = (type: string, zone: string): Promise<string> =>
      runIn(caller.netns, 'dig', '+short', '@127.0.0.1', '-p', '8600', `${name}.${zone}.consul`, type).catch(() => '');
    await waitUntil(name, async () => (await lookUp('SRV', 'service')).match(/consul/g)?.length === instances, 120_000);
    return `${await lookUp('A', 'virtual')}:80`;
  };
  const byName = [await addressOf('single', 1), await addressOf('pair', 2)];
  return [
    `${target.hostAddress}:${publishedPort}`,
    ...byName,
    `${caller.hostAddress}:${proxyPort}`,
    await addressOf('private', 1),
  ];
}

/** Formats the median of the rounds, followed by their range. */
function showRounds(values: readonly number[], format: (value: number) => string = show): string {
  return `${format(median(values))} (${format(Math.min(...values))} to ${format(Math.max(...values))})`;
}

const showRatio = (ratio: number): string => ratio.toFixed(2);

/** Returns each figure's values by path and round. Only one path is in use at a time, so that none competes for the CPU. */
async function sampleConnections(haproxy: Client): Promise<ReadonlyMap<Figure, readonly (readonly number[])[]>> {
  const addresses = await startPaths(haproxy);
  // Each path has its own caller, and therefore its own source ports.
  const containers = await Promise.all(paths.map(() => caller.run(...withPrograms)));
  const samples = new Map<Figure, number[][]>();
  for (const { figures, rounds, seconds, args, path } of workloads) {
    progress(figures[0]!.name);
    const runs = paths.map((): Run[] => []);
    for (let round = 0; round < (isQuick ? 1 : rounds); round++) {
      // Each round starts with another path, so that none always follows the same one.
      for (const at of paths.map((_, step) => (round + step) % paths.length)) {
        const wrk = ['wrk', '-t1', `-d${seconds}`, ...args, `http://${addresses[at]}${path}`];
        const startCpuMs = machineCpuMs();
        const output = await caller.docker('exec', containers[at]!, ...wrk);
        runs[at]!.push({ output, cpuMs: machineCpuMs() - startCpuMs });
        const errors = /(Non-2xx|Socket errors).*/.exec(output);
        if (errors !== null) progress(`${paths[at]}: ${errors[0]}`);
      }
    }
    for (const figure of figures)
      samples.set(
        figure,
        runs.map((ofPath) => ofPath.map((run) => figure.read(run))),
      );
  }
  return samples;
}

type Samples = Awaited<ReturnType<typeof sampleConnections>>;

function describePrivatePort(samples: Samples): Section {
  const byPath = samples.get(connectionCpu)!;
  const [ordinary, guarded] = [byPath[paths.indexOf('By name')]!, byPath[paths.indexOf('Private port')]!];
  const ratios = guarded.map((value, round) => value / ordinary[round]!);
  return {
    title: 'Connections to a private port',
    method:
      'A private port is a further path of the same run. Its ratio refers to the path "By name" in the same round.',
    columns: ['Benchmark', 'Private port', 'Ratio'],
    rows: [
      {
        cells: [connectionCpu.name, showRounds(guarded), showRounds(ratios, showRatio)],
        withinThreshold: median(ratios) <= privateRatioMax,
      },
    ],
    data: { ordinary, private: guarded },
  };
}

function describeConnections(samples: Samples): Section {
  /** Returns the ratios to the published port, by path and round. */
  const ratiosOf = (figure: Figure): readonly (readonly number[])[] => {
    const [published, ...others] = samples.get(figure)!.slice(0, columns.length);
    return others.map((values) => values.map((value, round) => value / published![round]!));
  };
  const rows = [...samples].map(([figure, [published]]) => ({
    cells: [figure.name, showRounds(published!), ...ratiosOf(figure).map((ratios) => showRounds(ratios, showRatio))],
    withinThreshold: ratiosOf(figure)
      .slice(0, 2)
      .every((ratios) => (figure.isCost === true ? 1 / median(ratios) : median(ratios)) >= targetRatio),
  }));
  const [short, , long] = workloads;
  return {
    title: 'Connections by name',
    method: `wrk runs in a container and calls nginx in a container on another host. Both hosts are network namespaces with their own Docker daemon. Each path has its own caller and its own two nginx workers. A call by name goes to a cluster port. The name with retries has its workers in two containers, and the other paths have them in one. HAProxy runs in TCP mode on the caller's host, and calls a published port. The paths take turns: in ${long!.rounds} rounds of ${long!.seconds} s for new connections, and in ${short!.rounds} rounds of ${short!.seconds} s otherwise. CPU time is that of the whole machine, so it includes the caller, nginx and the kernel of both hosts. The last three columns are ratios to the published port in the same round. A cell has the median of the rounds and their range.`,
    columns: ['Benchmark', ...columns],
    rows,
    data: Object.fromEntries([...samples].map(([{ name }, values]) => [name, values])),
  };
}

async function addBlockList(): Promise<void> {
  const networks = Array.from({ length: blockListLength }, (_, at) => `11.${at >> 8}.${at & 255}.0/25`);
  const file = join(directory, 'block-list.nft');
  writeFileSync(
    file,
    `table inet other { set blocked { type ipv4_addr; flags interval; elements = { ${networks.join(', ')} }; }; }`,
  );
  await runIn(caller.netns, 'nft', '-f', file);
}

async function measureChanges(pid: number): Promise<Section> {
  const results: { names: number; hasBlockList: boolean; result: ChurnResult }[] = [];
  for (const [names, hasBlockList] of [
    [100, false],
    [4000, false],
    [4000, true],
  ] as const) {
    progress(`${names} names`);
    if (hasBlockList) await addBlockList();
    const args = [
      target.hostAddress,
      caller.hostAddress,
      pid,
      results.at(-1)?.names ?? 0,
      names,
      churnSeconds,
      changesPerSecond,
    ];
    const output = await runIn(
      caller.netns,
      process.execPath,
      join(import.meta.dirname, 'churn-process.ts'),
      ...args.map(String),
    );
    results.push({ names, hasBlockList, result: JSON.parse(output) as ChurnResult });
  }
  const rows = results.map(({ names, hasBlockList, result: { delaysMs, cpuMsPerChange, idleShare, busyShare } }) => {
    const ratio = cpuMsPerChange / results[0]!.result.cpuMsPerChange;
    const figures = [median(delaysMs), quantile(delaysMs, 1), 100 * idleShare, 100 * busyShare].map((value) =>
      show(value),
    );
    const label = `${count(names)}${hasBlockList ? ', beside a block list' : ''}`;
    return {
      cells: [label, show(cpuMsPerChange), ratio.toFixed(2), ...figures],
      withinThreshold: ratio <= changeRatioMax,
    };
  });
  return {
    title: 'Changes of the rules',
    method: `Each name has three instances and a virtual address on a client agent. The block list is another table with ${count(blockListLength)} networks. Each measurement takes ${churnSeconds} s. CPU time includes the agent's nft processes, and that of one change excludes the time of an agent without changes. Those two figures are medians of 5 rounds, so they omit the renewal of each name's watch every two minutes. The delay runs from sending a check's result to the server until a connection shows it.`,
    columns: [
      'Names',
      'CPU per change (ms)',
      'Ratio',
      'Median delay (ms)',
      'Longest delay (ms)',
      'CPU without changes (%)',
      `CPU at ${changesPerSecond} changes per second (%)`,
    ],
    rows,
    data: { results },
  };
}

async function reportConnections(haproxy: Client, loadAtStart: number): Promise<void> {
  const samples = await sampleConnections(haproxy);
  const section = describeConnections(samples);
  const privateSection = describePrivatePort(samples);
  for (const each of [section, privateSection]) printSection(each);
  if (isQuick) return;
  const command = 'npm run bench -- virtual --only-connections';
  writeReport(reports, 'virtual-addresses', describeMachine(loadAtStart), [section, privateSection], command);
  checkThresholds([section, privateSection]);
}

async function reportChanges(pid: number): Promise<void> {
  const loadAtStart = loadavg()[0]!;
  const section = await measureChanges(pid);
  printSection(section);
  if (isQuick) return;
  writeReport(
    reports,
    'virtual-changes',
    describeMachine(loadAtStart),
    [section],
    'npm run bench -- virtual --only-changes',
  );
  checkThresholds([section]);
}

try {
  await router.connect([caller, target]);
  startAgent(target, 'server', '-server', '-bootstrap', '-client=0.0.0.0', '-virtual-addresses');
  const pid = startAgent(
    caller,
    'client',
    `-retry-join=${target.hostAddress}`,
    '-retry-interval=1s',
    '-virtual-addresses',
  );
  const lookUpServer = ['dig', '+short', '@127.0.0.1', '-p', '8600', 'consul.service.consul'];
  await waitUntil('the join', () => runIn(caller.netns, ...lookUpServer).then(Boolean, () => false), 120_000);
  if (!skipsConnections) await reportConnections(haproxyProgram, loadavg()[0]!);
  if (!skipsChanges) await reportChanges(pid);
} finally {
  await router.close();
  await Promise.all([caller.close(), target.close()]);
  rmSync(directory, { recursive: true, force: true });
}
