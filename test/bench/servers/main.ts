/**
 * `npm run bench -- servers [--quick] [--servers 1|3] [--record name]`: compares the durable writes of Portolan and
 * Consul servers in alternating rounds on the same disk. A quorum syncs each write before it is acknowledged.
 * Clusters of one and three servers run in network namespaces. The load generator shares the machine, so only the
 * ratios are meaningful.
 */
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { Cluster, type Kind, type Member, ports } from '../../helpers/agents/cluster.ts';
import { Network, namespacesSkipReason } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { relativeTitle } from '../support/chart.ts';
import {
  type Bar,
  describeMachine,
  printSection,
  progress,
  type Section,
  show,
  writeReport,
} from '../support/report.ts';
import { median } from '../support/stats.ts';
import { consulOrReason } from '../support/subject.ts';

const run = promisify(execFile);
const { values: options } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    /** Measures only this cluster size. */
    servers: { type: 'string' },
    /** The file name of the report in results/. Set it for a report that will be committed. */
    record: { type: 'string', default: 'servers' },
  },
});
const root = process.cwd();
const rounds = options.quick ? 1 : 3;
/** The duration of one load (s). An unmeasured load of `warmUpS` runs first. */
const loadS = options.quick ? 3 : 10;
const warmUpS = 2;
const clientCounts = [1, 32, 256];
/** The number of keys that the loads cycle through, and the size of each value. */
const keys = 100_000;
const valueBytes = 64;
/** The number of keys for the restart and memory measurements. They are written in maximum-size transactions. */
const bigKeys = options.quick ? 50_000 : 1_000_000;
const keysPerTransaction = 64;
const writersOfBigState = 16;
/** The timeout for a restart that loads a million keys (ms). */
const restartLimitMs = 600_000;
/** The number of clients during the warm-up and during snapshots. */
const referenceClients = 32;
const settleMs = 2_000;

interface Figure {
  readonly name: string;
  readonly unit: string;
  readonly lowerIsBetter: boolean;
}

const found = new Map<string, { readonly figure: Figure; readonly values: Map<Kind, number[]> }>();

function note(kind: Kind, value: number, figure: Figure): void {
  const row = found.get(figure.name) ?? { figure, values: new Map<Kind, number[]>() };
  row.values.set(kind, [...(row.values.get(kind) ?? []), value]);
  found.set(figure.name, row);
}

interface Load {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/**
 * Sends PUT requests over `clients` connections.
 * @throws if any request fails.
 */
async function puts(target: Member, clients: number, seconds: number): Promise<Load> {
  const folder = mkdtempSync(join(tmpdir(), 'portolan-load-'));
  try {
    const script = join(folder, 'put.lua');
    writeFileSync(
      script,
      `local made = 0
local body = string.rep('x', ${valueBytes})
request = function()
  made = made + 1
  return wrk.format('PUT', '/v1/kv/bench/' .. (made % ${keys}), nil, body .. made)
end
`,
    );
    const argv = ['-t1', `-c${clients}`, `-d${seconds}s`, '--timeout', '30s', '--latency', '-s', script];
    const { stdout } = await run('wrk', [...argv, `http://${target.address}:${ports.http}/`]);
    if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`${target.name} failed under load:\n${stdout}`);
    const latency = (share: number): number => {
      const [, number = '', unit = ''] = new RegExp(`${share}%\\s+([\\d.]+)(us|ms|s)`).exec(stdout) ?? [];
      return Number(number) * { us: 1e-3, ms: 1, s: 1e3 }[unit as 'us' | 'ms' | 's'];
    };
    const perSecond = Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)![1]);
    return { perSecond, p50Ms: latency(50), p99Ms: latency(99) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function noteLatency(kind: Kind, what: string, load: Load): void {
  note(kind, load.p50Ms, { name: `${what}: p50 latency`, unit: 'ms', lowerIsBetter: true });
  note(kind, load.p99Ms, { name: `${what}: p99 latency`, unit: 'ms', lowerIsBetter: true });
}

async function measure(kind: Kind, consul: string, servers: number): Promise<void> {
  const cluster = new Cluster({
    network: new Network(),
    consul,
    config: { log_level: 'warn', performance: {}, limits: { http_max_conns_per_client: 1_000 } },
    serverConfig: { bootstrap_expect: servers },
  });
  try {
    for (let number = 1; number <= servers; number++) cluster.add({ name: `s${number}`, kind, server: true });
    await cluster.startAll();
    const leader = await cluster.leader();
    const label = servers === 1 ? '1 server' : `${servers} servers`;
    await puts(leader, referenceClients, warmUpS);
    for (const clients of clientCounts) {
      const load = await puts(leader, clients, loadS);
      const what = `${label}, ${clients} ${clients === 1 ? 'client' : 'clients'}`;
      noteLatency(kind, what, load);
    }
    await whileSnapshots(cluster, leader, async () => {
      const load = await puts(leader, referenceClients, loadS);
      const what = `${label}, ${referenceClients} clients, during snapshots`;
      note(kind, load.perSecond, {
        name: `${what}: throughput`,
        unit: 'writes/s',
        lowerIsBetter: false,
      });
      noteLatency(kind, what, load);
    });
    if (servers === 1) await measureBigState(kind, leader);
  } finally {
    await cluster.close();
  }
}

/** Saves snapshots continuously until `body` finishes. */
async function whileSnapshots(cluster: Cluster, leader: Member, body: () => Promise<void>): Promise<void> {
  const state = { going: true };
  const saving = (async () => {
    const file = join(leader.host.directory, 'saved.snap');
    while (state.going) {
      const { code, stderr } = await cluster.cli(leader, 'consul', ['snapshot', 'save', file]);
      if (code !== 0) throw new Error(`snapshot save: ${stderr}`);
    }
  })();
  try {
    await body();
  } finally {
    state.going = false;
    await saving;
  }
}

async function measureBigState(kind: Kind, server: Member): Promise<void> {
  const value = Buffer.alloc(valueBytes, 'x').toString('base64');
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < bigKeys) {
      const first = next;
      next += keysPerTransaction;
      const count = Math.min(keysPerTransaction, bigKeys - first);
      const operations = Array.from({ length: count }, (_, at) => ({
        KV: { Verb: 'set', Key: `big/${String(first + at).padStart(8, '0')}`, Value: value },
      }));
      await server.put('/v1/txn', operations, { timeoutMs: 60_000 });
    }
  };
  await Promise.all(Array.from({ length: writersOfBigState }, write));
  await pause(settleMs);
  const label = `${bigKeys.toLocaleString('en')} keys`;
  note(kind, server.residentBytes / 1e6, {
    name: `Memory with ${label}`,
    unit: 'MB',
    lowerIsBetter: true,
  });
  await server.kill();
  const startMs = performance.now();
  server.start();
  await waitUntil(
    () => `${server.name} to respond again\n${server.logTail}`,
    async () => {
      if (server.hasExitedForGood) throw new Error(server.logTail);
      const response = await server
        .request('GET', `/v1/kv/big/00000001?consistent`, { timeoutMs: restartLimitMs })
        .catch(() => undefined);
      return response?.status === 200;
    },
    restartLimitMs,
  );
  note(kind, (performance.now() - startMs) / 1_000, {
    name: `Restart with ${label}, until the first consistent read`,
    unit: 's',
    lowerIsBetter: true,
  });
}

function section(): Section {
  const bars: Bar[] = [];
  const rows = [...found.values()].map(({ figure, values }) => {
    const { name, unit, lowerIsBetter } = figure;
    const [ours, theirs] = [median(values.get('portolan') ?? []), median(values.get('consul') ?? [])];
    const advantage = lowerIsBetter ? theirs / ours : ours / theirs;
    bars.push({ name, value: advantage });
    const cells = [`${name} (${unit})`, show(ours), show(theirs), (ours / theirs).toFixed(2)];
    return { cells };
  });
  return {
    title: 'Durable writes on servers',
    method: `In both programs, a quorum syncs each write to disk before it is acknowledged. \`wrk\` sends values of ${valueBytes} bytes to the leader. Each figure is the median of ${rounds} alternating rounds of ${loadS} s. Each server has its own network namespace and the default Raft timeouts. The ratio is Portolan's value divided by Consul's. \`npm run bench\` measures the throughput.`,
    columns: ['Benchmark', 'Portolan', 'Consul', 'Ratio'],
    rows,
    bars: { title: relativeTitle, bars },
    data: Object.fromEntries([...found].map(([name, { values }]) => [name, Object.fromEntries(values)])),
  };
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function missing(): string | undefined {
  const reason = namespacesSkipReason();
  if (reason !== undefined) return reason;
  try {
    execFileSync('sh', ['-c', 'command -v wrk'], { stdio: 'ignore' });
    return undefined;
  } catch {
    return 'install wrk';
  }
}

const peer = consulOrReason(root);
const reason = typeof peer === 'string' ? peer : missing();
if (typeof peer === 'string' || reason !== undefined) {
  process.stderr.write(`bench: cannot run servers: ${reason}\n`);
  process.exit(1);
}
const loadAtStart = loadavg()[0]!;
for (const servers of options.servers === undefined ? [1, 3] : [Number(options.servers)]) {
  for (let round = 0; round < rounds; round++) {
    const kinds: readonly Kind[] = round % 2 === 0 ? ['portolan', 'consul'] : ['consul', 'portolan'];
    for (const kind of kinds) {
      progress(`${kind}, cluster size ${servers}, round ${round + 1} of ${rounds}`);
      await measure(kind, peer.command[0]!, servers);
    }
  }
}
const result = section();
printSection(result);
const results = join(root, 'test', 'bench', 'results');
writeReport(results, options.record, describeMachine(loadAtStart), [result], 'npm run bench -- servers');
