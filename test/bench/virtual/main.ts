/** Compares a virtual address with the published port itself and with HAProxy, and measures the cost of changes. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { startEngine } from '../../engine/support/dockerd.ts';
import { nginxCommand, withPrograms } from '../../engine/support/images/busybox-images.ts';
import { Router, runIn } from '../../engine/support/router.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { type Client, debianClient } from '../../interop/support/clients.ts';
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
import { median, quantile } from '../support/stats.ts';
import type { ChurnResult } from './churn-process.ts';

const isQuick = process.argv.includes('--quick');
const [rounds, roundSeconds, churnSeconds] = isQuick ? [1, 1, 5] : [5, 2, 30];
const changesPerSecond = 30;
const [firstPublishedPort, firstProxyPort] = [8000, 8100];
const paths = ['virtual address', 'published port', 'HAProxy'];
/** The share of the published port's performance that a virtual address must reach. */
const targetRatio = 0.9;

const unitsUs: Readonly<Record<string, number>> = { us: 1, ms: 1000, s: 1e6 };
const requestsPerSecond = (output: string): number => Number(/Requests\/sec: +([\d.]+)/.exec(output)![1]);
const workloads = [
  { name: 'Throughput (MiB/s)', args: ['-c4'], path: '/large', read: requestsPerSecond },
  { name: 'New connections per second', args: ['-c8', '-H', 'Connection: close'], path: '/', read: requestsPerSecond },
  {
    name: 'Median latency (µs)',
    args: ['-c1', '--latency'],
    path: '/',
    isCost: true,
    read: (output: string): number => {
      const [, value, unit = ''] = /50% +([\d.]+)(\w+)/.exec(output)!;
      return Number(value) * unitsUs[unit]!;
    },
  },
];

const haproxyProgram = debianClient('haproxy');
if (haproxyProgram === undefined) throw new Error('HAProxy is missing; run test/interop/support/install.sh');

const directory = mkdtempSync(join(tmpdir(), 'portolan-bench-virtual-'));
const [caller, target] = [await startEngine({ own: true }), await startEngine({ own: true })];
const router = new Router();

function startAgent({ netns, host }: typeof caller, name: string, ...flags: readonly string[]): number {
  const program = [process.execPath, bundle, 'agent', `-data-dir=${join(directory, name)}`];
  return router.spawn(netns, ...program, `-node=${name}`, '-registrator', `-docker-host=${host}`, ...flags).pid!;
}

async function measureConnections(haproxy: Client): Promise<Section> {
  // Each measurement has its own port. On a shared port, the TIME_WAIT sockets of one would slow down the next.
  const slots = Array.from({ length: rounds * paths.length }, (_, slot) => slot);
  const listen = slots.map((slot) => `listen ${firstPublishedPort + slot};`).join(' ');
  const site = `busybox head -c 1048576 /dev/zero >/tmp/large; ${nginxCommand(`${listen} root /tmp; sendfile on; location = / { return 200; }`)}`;
  const published = slots.flatMap((slot) => [
    `--publish=${firstPublishedPort + slot}:${firstPublishedPort + slot}`,
    `--label=SERVICE_${firstPublishedPort + slot}_NAME=web-${slot}`,
  ]);
  await target.run(...published, ...withPrograms, 'sh', '-c', site);
  const proxy = slots
    .map(
      (slot) =>
        `listen web-${slot}\n mode tcp\n bind :${firstProxyPort + slot}\n server web ${target.hostAddress}:${firstPublishedPort + slot}\n`,
    )
    .join('');
  writeFileSync(join(directory, 'haproxy.cfg'), `global\n maxconn 1000\n${proxy}`);
  router.spawn(
    caller.netns,
    'env',
    `LD_LIBRARY_PATH=${haproxy.env['LD_LIBRARY_PATH']}`,
    haproxy.path,
    '-db',
    '-f',
    join(directory, 'haproxy.cfg'),
  );
  const addressOf = async (slot: number): Promise<string> => {
    if (paths[slot % paths.length] === 'published port') return `${target.hostAddress}:${firstPublishedPort + slot}`;
    if (paths[slot % paths.length] === 'HAProxy') return `${caller.hostAddress}:${firstProxyPort + slot}`;
    const lookUp = (): Promise<string> =>
      runIn(caller.netns, 'dig', '+short', '@127.0.0.1', '-p', '8600', `web-${slot}.virtual.consul`);
    return `${await waitUntil('the virtual address', async () => (await lookUp().catch(() => '')) || false, 120_000)}:80`;
  };
  const addresses = await Promise.all(slots.map(addressOf));
  const container = await caller.run(...withPrograms);

  const rows = [];
  const data: Record<string, unknown> = {};
  for (const { name, args, path, read, isCost } of workloads) {
    progress(name);
    const samples = paths.map((): number[] => []);
    for (const [slot, address] of addresses.entries()) {
      const output = await caller.docker(
        'exec',
        container,
        'wrk',
        '-t1',
        `-d${roundSeconds}`,
        ...args,
        `http://${address}${path}`,
      );
      if (/Non-2xx|Socket errors/.test(output)) throw new Error(`requests to ${address} failed:\n${output}`);
      samples[slot % paths.length]!.push(read(output));
    }
    data[name] = samples;
    const ratioTo = (peer: number): number => median(samples[0]!.map((value, round) => value / samples[peer]![round]!));
    rows.push({
      cells: [name, ...samples.map((sample) => show(median(sample))), ratioTo(1).toFixed(2), ratioTo(2).toFixed(2)],
      withinThreshold: isCost ? ratioTo(1) <= 1 / targetRatio : ratioTo(1) >= targetRatio,
    });
  }
  return {
    title: 'Connections through a virtual address',
    method: `wrk runs in a container and calls nginx in a container on another host. Both hosts are network namespaces with their own Docker daemon. HAProxy runs in TCP mode on the caller's host. The three paths alternate for ${rounds} rounds of ${roundSeconds} s, each on a port of its own. Figures and ratios are medians.`,
    columns: ['Benchmark', 'Virtual address', 'Published port', 'HAProxy', 'Ratio to the port', 'Ratio to HAProxy'],
    rows,
    data,
  };
}

async function measureChanges(pid: number): Promise<Section> {
  const rows = [];
  const data: Record<string, unknown> = {};
  for (const names of [100, 1000]) {
    progress(`${names} names`);
    const args = [target.hostAddress, caller.hostAddress, pid, names, churnSeconds, changesPerSecond].map(String);
    const output = await runIn(caller.netns, process.execPath, join(import.meta.dirname, 'churn-process.ts'), ...args);
    const { delaysMs, cpuShare } = JSON.parse(output) as ChurnResult;
    data[names] = { delaysMs, cpuShare };
    rows.push({ cells: [count(names), show(median(delaysMs)), show(quantile(delaysMs, 1)), show(100 * cpuShare)] });
  }
  return {
    title: 'Changes of the rules',
    method: `Each name has three instances and a virtual address on a client agent. ${changesPerSecond} checks change per second, for ${churnSeconds} s. The delay runs from sending a failed check to the server until the first refused connection. CPU time includes the agent's nft processes.`,
    columns: ['Names', 'Median delay (ms)', 'Longest delay (ms)', 'CPU (% of one core)'],
    rows,
    data,
  };
}

try {
  const loadAtStart = loadavg()[0]!;
  await router.connect([caller, target]);
  startAgent(target, 'server', '-server', '-bootstrap', '-client=0.0.0.0');
  const pid = startAgent(
    caller,
    'client',
    `-retry-join=${target.hostAddress}`,
    '-retry-interval=1s',
    '-virtual-addresses',
  );
  const sections = [await measureConnections(haproxyProgram), await measureChanges(pid)];
  for (const section of sections) printSection(section);
  if (!isQuick) {
    const results = join(process.cwd(), 'test/bench/results');
    writeReport(results, 'virtual-addresses', describeMachine(loadAtStart), sections, 'npm run bench -- virtual');
    checkThresholds(sections);
  }
} finally {
  await router.close();
  await Promise.all([caller.close(), target.close()]);
  rmSync(directory, { recursive: true, force: true });
}
