/** Measures what each event in a cluster of three hosts costs a caller, beside HAProxy. */
import { writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Call, serve } from '../../engine/calls-by-name/checked-calls.ts';
import { ComposeCluster, hostKinds } from '../../engine/calls-by-name/compose-cluster.ts';
import { currentRelease, type Release } from '../../engine/calls-by-name/releases.ts';
import type { Machine } from '../../engine/production/machine.ts';
import { buildSkipReason } from '../../helpers/engine/images/base-images.ts';
import { debianClient } from '../../helpers/programs/clients.ts';
import { fillPage } from '../support/publish.ts';
import { benchmarkPage, count, describeMachine, markdownTable, originText, progress } from '../support/report.ts';
import { lookupCallers, measureLookups } from './lookups.ts';

/** The time between two calls, which go to the name and to HAProxy in turn, in ms. */
const intervalMs = 25;
/** A call that takes this long has waited for a repeated SYN, in ms. */
const delayedMsMin = 900;
/** How long a failure lasts, in ms. Gossip needs about 13 s to declare a host failed. */
const failureMs = 20_000;
const byName = 'shop.virtual.consul:80';
const byProxy = '172.17.0.1:8000';
/** HAProxy needs fixed ports, so each replica has a twin with one. A deployment therefore does not concern it. */
const twinPort = 8080;

interface Event {
  readonly name: string;
  readonly hasProxyResult: boolean;
  run(cluster: ComposeCluster): Promise<unknown>;
  repair?(cluster: ComposeCluster): Promise<unknown>;
}

const block = (verb: string, { address }: Machine): string => `iptables ${verb} FORWARD -d ${address} -j DROP`;

async function replaceAgents(cluster: ComposeCluster): Promise<void> {
  for (const host of cluster.hosts) {
    await host.sh('cd agent; docker compose --progress quiet up -d --force-recreate');
    await cluster.untilHealthy();
  }
}

const events: readonly Event[] = [
  {
    name: 'A deployment with `drain`',
    hasProxyResult: false,
    async run(cluster) {
      for (const host of cluster.hosts) {
        await host.docker('rename', 'shop', 'old');
        await serve(host, 'shop', '-p', '80');
        await cluster.portolan(host, 'wait', 'shop');
        await cluster.portolan(host, 'drain', '-wait=2s', 'old');
        await host.docker('rm', '-f', 'old');
      }
    },
  },
  {
    name: 'All agents are replaced',
    hasProxyResult: false,
    run: replaceAgents,
  },
  {
    name: 'A replica is killed',
    hasProxyResult: true,
    run: ({ hosts }) => hosts[2].docker('kill', 'shop', 'twin').then(() => sleep(failureMs / 4)),
    repair: ({ hosts }) => hosts[2].docker('start', 'shop', 'twin'),
  },
  {
    name: 'A firewall blocks one path',
    hasProxyResult: true,
    run: ({ hosts: [a, , c] }) =>
      a
        .sh(`${block('-I', c)}; iptables -I OUTPUT -p tcp -d ${c.address} --dport ${twinPort} -j DROP`)
        .then(() => sleep(failureMs)),
    repair: ({ hosts: [a, , c] }) =>
      a.sh(`${block('-D', c)}; iptables -D OUTPUT -p tcp -d ${c.address} --dport ${twinPort} -j DROP`),
  },
  {
    name: 'A host loses power',
    hasProxyResult: true,
    run: ({ hosts }) => hosts[2].cutPower().then(() => sleep(failureMs)),
  },
];

function summarize(calls: readonly Call[], target: string): string {
  const own = calls.filter((call) => call.target === target);
  const durations = own.filter(({ error }) => error === undefined).map(({ durationMs }) => durationMs!);
  const delayed = durations.filter((ms) => ms >= delayedMsMin);
  const longest = delayed.length === 0 ? '' : ` (${(Math.max(...delayed) / 1000).toFixed(2)} s)`;
  return `${own.length - durations.length} / ${delayed.length}${longest} of ${count(own.length)}`;
}

async function startProxy(cluster: ComposeCluster): Promise<void> {
  const haproxy = debianClient('haproxy');
  if (haproxy === undefined) throw new Error('HAProxy is missing; run test/interop/support/install.sh');
  const servers = cluster.hosts.map(({ name, address }) => ` server ${name} ${address}:${twinPort} check`);
  const settings = [
    'mode tcp',
    `bind ${byProxy}`,
    'balance random(1)',
    'retries 3',
    'option redispatch 1',
    'timeout connect 1s',
  ];
  const config = join(cluster.directory, 'haproxy.cfg');
  writeFileSync(config, ['global', ' maxconn 1000', 'listen shop', ...settings, ...servers, ''].join('\n'));
  await cluster.hosts[0].sh(
    `LD_LIBRARY_PATH=${haproxy.env['LD_LIBRARY_PATH']} ${haproxy.path} -D -f ${config} >/dev/null 2>&1`,
  );
}

interface Measurement {
  /** The calls during each event. */
  readonly calls: readonly (readonly Call[])[];
  /** The failed lookups of each caller while the agents are replaced. */
  readonly lookups: readonly string[];
}

async function measure(release: Release): Promise<Measurement> {
  const cluster = await ComposeCluster.create([hostKinds.plain, hostKinds.plain, hostKinds.plain]);
  const callers = cluster.hosts.slice(0, 1);
  const responses = cluster.hosts.flatMap(({ name }) => [`shop on ${name}`, `twin on ${name}`]);
  try {
    await cluster.start(release);
    for (const host of cluster.hosts) {
      await serve(host, 'shop', '-p', '80');
      await serve(host, 'twin', '-p', `${twinPort}:80`);
    }
    await startProxy(cluster);
    await cluster.startCaller(callers[0]!, release, intervalMs, [byName, byProxy]);
    await cluster.untilAnswered(responses, callers);
    const lookups = await measureLookups(cluster, () => replaceAgents(cluster));
    progress(`failed lookups: ${lookups.join(', ')}`);
    const results = [];
    for (const event of events) {
      await cluster.untilAnswered(responses, callers);
      const calls = await cluster.callsDuring(() => event.run(cluster), callers);
      progress(`${event.name}: ${summarize(calls, byName)}`);
      results.push(calls);
      await event.repair?.(cluster);
    }
    return { calls: results, lookups };
  } finally {
    await cluster.close();
  }
}

const reason = await buildSkipReason();
if (reason !== undefined) throw new Error(reason);
const release = await currentRelease();
const loadAtStart = loadavg()[0]!;
const current = await measure(release);
const rows = events.map(({ name, hasProxyResult }, at) => ({
  cells: [name, summarize(current.calls[at]!, byName), hasProxyResult ? summarize(current.calls[at]!, byProxy) : ''],
}));
const table = markdownTable({ columns: ['Event', 'Portolan', 'HAProxy with retries'], rows });
const lookupTable = markdownTable({
  columns: ['Caller', 'Failed lookups while all agents are replaced'],
  rows: lookupCallers.map(({ title }, at) => ({ cells: [title, current.lookups[at]!] })),
});
const tables = `${table}\n\n${lookupTable}`;
console.log(tables);
const origin = originText(describeMachine(loadAtStart), 'npm run bench -- events');
fillPage(benchmarkPage, { events: `${tables}\n\n${origin}` });
