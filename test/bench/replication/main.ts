/**
 * Measures how long a secondary datacenter takes to replicate all tokens and policies, and the longest pause of each
 * leader during that time. Portolan and Consul run in network namespaces with their logs on disk.
 * The options are `--tokens N --policies N --rounds N --peers portolan,consul`. Without any, it writes
 * results/replication.md.
 */
import { readFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { emptyPolicy, emptyToken } from '../../../src/base/model/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { createServer, MemoryLog } from '../../../src/cluster/server/index.ts';
import { aclPolicyHash, aclTokenHash, StateStore } from '../../../src/cluster/state/index.ts';
import { Cluster, type Kind, type Member } from '../../helpers/agents/cluster.ts';
import { Network } from '../../helpers/agents/namespaces.ts';
import { silentLogger } from '../../helpers/logger.ts';
import { silentMetrics as metrics } from '../../helpers/metrics.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { waitUntil } from '../../helpers/wait.ts';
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
import { consulOrReason, alternating } from '../support/subject.ts';

const { values: options } = parseArgs({
  options: {
    tokens: { type: 'string', default: '100000' },
    policies: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '3' },
    /** The programs to measure, in order. */
    peers: { type: 'string', default: 'portolan,consul' },
  },
});
const master = '5b7c6a4e-6a7b-4b0e-9f59-0d3b4f3f6d01';
const limitMs = 280_000;
/** The longest allowed event loop pause of a leader (ms). */
const pauseMsMax = 50;
const recordsPerCommand = 1000;
/**
 * How long to wait after a snapshot restore before measuring (ms). After a restore, the leader restarts its background
 * tasks and writes a snapshot, and that work must not be measured.
 */
const restoreMs = 10_000;

/** Builds a snapshot archive with the given numbers of policies and tokens. */
async function archive(policies: number, tokens: number): Promise<Buffer> {
  const random = new SeededRandom(1);
  const clock = new SystemClock();
  const store = new StateStore();
  const log = new MemoryLog({ store, address: '127.0.0.1:8300', clock, metrics });
  const server = createServer({
    datacenter: 'main',
    nodeName: 'maker',
    nodeId: random.uuid(),
    address: '127.0.0.1',
    serverPort: 8300,
    version: '1.8.7',
    clock,
    random,
    logger: silentLogger,
    metrics,
    store,
    log,
    acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken: master },
  });
  await server.start();
  const ids = Array.from({ length: policies }, () => random.uuid());
  for (let at = 0; at < policies; at += recordsPerCommand) {
    const Policies = ids.slice(at, at + recordsPerCommand).map((ID, number) => {
      const Rules = `key_prefix "team-${at + number}/" { policy = "write" } service "web-${at + number}" { policy = "write" }`;
      const policy = { ...emptyPolicy, ID, Name: `team-${at + number}`, Rules };
      return { ...policy, Hash: aclPolicyHash(policy) };
    });
    await log.propose({ type: 'ACLPolicySet', request: { Policies } });
  }
  for (let at = 0; at < tokens; at += recordsPerCommand) {
    const Tokens = Array.from({ length: Math.min(recordsPerCommand, tokens - at) }, (_, number) => {
      const token = {
        ...emptyToken,
        AccessorID: random.uuid(),
        SecretID: random.uuid(),
        Description: `token ${at + number}`,
        Policies: [{ ID: ids[(at + number) % policies]!, Name: '' }],
        CreateTime: new Date().toISOString(),
      };
      return { ...token, Hash: aclTokenHash(token) };
    });
    await log.propose({ type: 'ACLTokenSet', request: { Tokens } });
  }
  const saved = await server.snapshots.save({ datacenter: 'main', token: master, stale: false });
  const chunks: Uint8Array[] = [];
  for await (const chunk of saved.archive) chunks.push(chunk);
  server.stop();
  return Buffer.concat(chunks);
}

/** The format that pauses.mjs writes. */
interface Pause {
  readonly clockMs: number;
  readonly waitedMs: number;
  readonly collectedMs: number;
}

interface Figures {
  readonly seconds: number;
  readonly pauses: readonly Pause[];
}

async function measure(kind: Kind, consul: string, snapshot: Buffer): Promise<Figures> {
  const cluster = new Cluster({ network: new Network(), consul });
  const hook = pathToFileURL(join(process.cwd(), 'test/bench/replication/pauses.mjs')).href;
  const pausesOf = ({ host }: Member): string => join(host.directory, 'pauses');
  const add = (datacenter: string, more: object): Member =>
    cluster.add({
      name: datacenter,
      kind,
      server: true,
      config: {
        datacenter,
        primary_datacenter: 'main',
        bootstrap_expect: 1,
        retry_join: [],
        log_level: 'INFO',
        ...more,
      },
      ...(kind === 'portolan' && {
        env: { NODE_OPTIONS: `--import=${hook}`, PAUSES: join(cluster.network.directory, datacenter, 'pauses') },
      }),
    });
  const acl = { enabled: true, default_policy: 'deny', enable_token_replication: true };
  try {
    const main = add('main', { acl: { ...acl, tokens: { master, default: master } } });
    await cluster.startAll([main]);
    const restored = await main.request('PUT', '/v1/snapshot', { body: snapshot, timeoutMs: limitMs });
    if (restored.status !== 200) throw new Error(`cannot restore: ${restored.text}`);
    await new Promise((resolve) => setTimeout(resolve, restoreMs));
    const branch = add('branch', {
      acl: { ...acl, tokens: { replication: master, default: master } },
      retry_join_wan: [main.address],
      retry_interval_wan: '1s',
    });
    await cluster.startAll([branch]);
    // SIGUSR2 resets the recorded pauses to exclude start-up. During start-up, the two servers compete for the CPU,
    // which would not happen on separate machines.
    if (kind === 'portolan') for (const { pid } of [main, branch]) process.kill(pid, 'SIGUSR2');
    const began = performance.now();
    await waitUntil(
      () => `${kind} to replicate all records\n${branch.logTail}`,
      async () => {
        const status = await branch
          .get<{ ReplicatedIndex: number; ReplicatedTokenIndex: number }>('/v1/acl/replication')
          .catch(() => undefined);
        await new Promise((resolve) => setTimeout(resolve, 200));
        return status !== undefined && status.ReplicatedIndex > 0 && status.ReplicatedTokenIndex > 0;
      },
      limitMs,
    );
    const seconds = (performance.now() - began) / 1000;
    const watched = kind === 'portolan' ? [main, branch] : [];
    const pauses = watched.map((member) => JSON.parse(readFileSync(pausesOf(member), 'utf8')) as Pause);
    for (const list of ['/v1/acl/policies', '/v1/acl/tokens']) {
      const lengthOn = async (member: Member): Promise<number> =>
        (await member.get<unknown[]>(list, { timeoutMs: limitMs })).length;
      const [there, here] = [await lengthOn(main), await lengthOn(branch)];
      if (here !== there) throw new Error(`${kind} has replicated ${here} of ${there} records of ${list}`);
    }
    return { seconds, pauses };
  } finally {
    await cluster.close();
  }
}

/** Formats the longest pause, with its CPU wait time and garbage collection time in parentheses. */
function formatPause(pause: Pause): string {
  return `${pause.clockMs.toFixed(0)} (${pause.waitedMs.toFixed(0)}, ${pause.collectedMs.toFixed(0)})`;
}

const root = process.cwd();
const loadAtStart = loadavg()[0]!;
const kinds = options.peers.split(',') as Kind[];
const peer = consulOrReason(root);
if (typeof peer === 'string' && kinds.includes('consul')) {
  throw new Error(`Consul is not available: ${peer}. Pass --peers=portolan to measure only Portolan.`);
}
progress('creating tokens and policies');
const snapshot = await archive(Number(options.policies), Number(options.tokens));
const runs: (Figures & { readonly kind: Kind })[] = [];
for (const kind of alternating(kinds, Number(options.rounds))) {
  const figures = await measure(kind, typeof peer === 'string' ? '' : peer.command[0]!, snapshot);
  progress(`${kind}: ${[show(figures.seconds, 's'), ...figures.pauses.map(formatPause)].join(', ')}`);
  runs.push({ kind, ...figures });
}
const section: Section = {
  title: `Replicating ${count(Number(options.tokens))} tokens and ${count(Number(options.policies))} policies to a new datacenter`,
  method:
    'Each datacenter has one server with its log on disk, and both run on this machine. The duration is the time from the election in the new datacenter until it has all records. Each row is one run. A pause is the longest event loop iteration by wall time. The values in parentheses are the time spent waiting for a CPU and the time spent in garbage collection.',
  columns: ['Program', 'Duration (s)', 'Pause of the primary (ms)', 'Pause of the secondary (ms)'],
  rows: runs.map(({ kind, seconds, pauses }) =>
    kind === 'consul'
      ? { cells: ['Consul', show(seconds), '', ''] }
      : {
          cells: ['Portolan', show(seconds), ...pauses.map(formatPause)],
          withinThreshold: pauses.every(({ clockMs }) => clockMs <= pauseMsMax),
        },
  ),
  data: runs,
};
printSection(section);
const machine = describeMachine(loadAtStart);
const name = process.argv.length > 2 ? 'latest' : 'replication';
writeReport(join(root, 'test/bench/results'), name, machine, [section], 'npm run bench -- replication');
checkThresholds([section]);
