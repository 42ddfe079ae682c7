/**
 * Measures the resource usage of one member in a pool of 5,000. The member runs in a child process, and this process
 * simulates all other members.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { build } from 'esbuild';
import { progress, type Section, show } from '../support/report.ts';
import type { Chart } from './chart.ts';
import { FakePeers } from './fake-peers.ts';

const peers = 5_000;
const peersQuick = 500;
const windowMs = 120_000;
const windowQuickMs = 10_000;
/**
 * The ping rate during the warm-up. The member attaches its queued broadcasts about new peers to its acks, so a high
 * rate empties that queue quickly.
 */
const warmUpPingsPerSecond = 500;
/**
 * The member's broadcast queue counts as empty once the member sends less than this many bytes per second. Even with an
 * empty queue, its own pings use almost this much.
 */
const quietBytesPerSecond = 1_000;
/** The additional wait before the measurement, so that V8 can finish its background work, in ms. */
const settleMs = 15_000;
/** The limit for the member's CPU usage, as a fraction of one core. */
const cpuShareMax = 0.05;
const subject = { address: '127.0.50.1', port: 17_947 };

/** The report that the measured member prints every second. */
export interface Usage {
  readonly cpuMs: number;
  readonly wallMs: number;
  readonly residentBytes: number;
  readonly heapBytes: number;
  readonly members: number;
  /** The longest event loop pause of the member since its last report. */
  readonly longestPauseMs: number;
  readonly sentBytes: number;
  readonly suspicions: number;
}

export async function measureMember(quick: boolean): Promise<{ section: Section; charts: readonly Chart[] }> {
  const count = quick ? peersQuick : peers;
  const alone = await run(0, quick);
  const among = await run(count, quick);
  const mib = (bytes: number): string => show(bytes / 2 ** 20, 'MiB');
  const row = (name: string, measured: Measured, withinThreshold?: boolean) => ({
    cells: [
      name,
      show(measured.cpuShare * 100, '%'),
      mib(measured.residentBytes),
      mib(measured.heapBytes),
      show(measured.sentBytesPerSecond),
      show(measured.longestPauseMs, 'ms'),
      show(measured.joinPauseMs, 'ms'),
      String(measured.suspicions),
    ],
    ...(withinThreshold === undefined ? {} : { withinThreshold }),
  });
  return {
    section: {
      title: `The cost of gossip for one member among ${count}`,
      method:
        'One real process runs a gossip member on loopback, with the LAN profile and compression. Another process ' +
        'simulates all its peers: it responds to pings, sends one ping per second, and exchanges the full state. CPU ' +
        `usage is measured over ${(quick ? windowQuickMs : windowMs) / 1_000} s with one such exchange; a cluster of this size has one every 135 s. ` +
        'Pauses are wall time, so they include other work on the machine.',
      columns: [
        'Peers',
        'CPU',
        'Resident',
        'Heap',
        'Packet bytes/s',
        'Longest pause',
        'Pause during the join',
        'Suspicions',
      ],
      rows: [row('0', alone), row(String(count), among, among.cpuShare < cpuShareMax)],
      data: { alone, among },
    },
    charts: [],
  };
}

interface Measured {
  readonly cpuShare: number;
  readonly residentBytes: number;
  readonly heapBytes: number;
  readonly sentBytesPerSecond: number;
  readonly longestPauseMs: number;
  readonly joinPauseMs: number;
  readonly suspicions: number;
}

async function run(count: number, quick: boolean): Promise<Measured> {
  const fakePeers = await FakePeers.start(count, subject);
  const joinAddress = count === 0 ? '' : fakePeers.addresses[0]!;
  // The member is bundled, because stripping its types at runtime would add about 40 MB to the measured memory.
  const outfile = join(process.cwd(), '.cache/bench/gossip-member.mjs');
  const entryPoints = [join(import.meta.dirname, 'member-process.ts')];
  await build({ entryPoints, outfile, bundle: true, platform: 'node', format: 'esm', packages: 'external' });
  const child = fork(outfile, [subject.address, String(subject.port), joinAddress], {
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    execArgv: [],
  });
  try {
    const reports = reportsOf(child);
    await reports.next((usage) => usage.members === count + 1);
    progress(`member: joined ${count} peers`);
    const joinPauseMs = reports.longestPauseMs();
    fakePeers.ping(warmUpPingsPerSecond);
    await sleep(5_000);
    fakePeers.ping(count === 0 ? 0 : 1);
    while (!(await isQuiet(reports))) {
      fakePeers.ping(warmUpPingsPerSecond);
      await sleep(5_000);
      fakePeers.ping(1);
    }
    await sleep(quick ? 1_000 : settleMs);
    const before = await reports.next();
    const from = reports.all.length;
    const exchange = setTimeout(() => void fakePeers.pushPull(), (quick ? windowQuickMs : windowMs) / 2);
    await sleep(quick ? windowQuickMs : windowMs);
    clearTimeout(exchange);
    const after = await reports.next();
    const seen = reports.all.slice(from);
    const wallMs = after.wallMs - before.wallMs;
    return {
      cpuShare: (after.cpuMs - before.cpuMs) / wallMs,
      residentBytes: Math.max(...seen.map(({ residentBytes }) => residentBytes)),
      // The smallest sample approximates the heap size after a garbage collection.
      heapBytes: Math.min(...seen.map(({ heapBytes }) => heapBytes)),
      sentBytesPerSecond: ((after.sentBytes - before.sentBytes) / wallMs) * 1_000,
      longestPauseMs: Math.max(...seen.map(({ longestPauseMs }) => longestPauseMs)),
      joinPauseMs,
      suspicions: after.suspicions,
    };
  } finally {
    child.kill('SIGKILL');
    await fakePeers.close();
  }
}

async function isQuiet(reports: Reports): Promise<boolean> {
  await reports.next();
  const before = await reports.next();
  const after = await reports.next();
  return ((after.sentBytes - before.sentBytes) / (after.wallMs - before.wallMs)) * 1_000 < quietBytesPerSecond;
}

interface Reports {
  readonly all: readonly Usage[];
  /** Waits for the next usage report for which `accept` returns true. */
  next(accept?: (usage: Usage) => boolean): Promise<Usage>;
  longestPauseMs(): number;
}

function reportsOf(child: ChildProcess): Reports {
  const all: Usage[] = [];
  const waiting = new Set<(usage: Usage) => void>();
  createInterface({ input: child.stdout! }).on('line', (line) => {
    const usage = JSON.parse(line) as Usage;
    all.push(usage);
    for (const take of waiting) take(usage);
  });
  return {
    all,
    next: (accept = () => true) =>
      new Promise((resolve, reject) => {
        const fail = (): void => reject(new Error('the member process exited'));
        const take = (usage: Usage): void => {
          if (!accept(usage)) return;
          waiting.delete(take);
          child.off('exit', fail);
          resolve(usage);
        };
        child.once('exit', fail);
        waiting.add(take);
      }),
    longestPauseMs: () => Math.max(...all.map(({ longestPauseMs }) => longestPauseMs)),
  };
}

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
