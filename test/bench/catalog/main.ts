/**
 * Grows the catalog from 10 to 1,000 nodes, and measures what a change costs a client agent that does not use it. The
 * servers' load in larger clusters is extrapolated from the cost of one reply. `--quick` stops at 30 nodes.
 */
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { publishSections } from '../support/publish.ts';
import {
  benchmarkPage,
  checkThresholds,
  count,
  printSection,
  progress,
  type Row,
  type Section,
  show,
} from '../support/report.ts';
import { median } from '../support/stats.ts';
import { callerProject, CatalogCluster } from './cluster.ts';
import { instanceOf, instancesPerService, nodeOf, nodeTransaction, servicesPerNode } from './records.ts';
import { type Cost, largeServiceInstances, readerCount, ServerCost } from './server-cost.ts';

const isQuick = process.argv.includes('--quick');
const sizes = isQuick ? [10, 30] : [10, 100, 1000];
const [events, costRounds] = isQuick ? [3, 5] : [7, 40];
/** The time after a change within which its packets are counted, in ms. It exceeds the client's pause after a reply. */
const windowMs = 300;
/** The time between two services of one project, in ms, as when Compose starts them. */
const composeDelayMs = 300;
/** The targets: the bytes relative to those of the smallest catalog, and the delay of a short name in ms. */
const bytesRatioMax = 2;
const shortNameDelayMsMax = 1000;

/** The assumptions of the extrapolation. A watch is renewed with two reads. */
const hostCounts = [100, 1000, 5000];
const namesPerHost = 50;
const renewalSeconds = 120;
const daySeconds = 86_400;

interface Measurement {
  readonly nodes: number;
  readonly replacementBytes: number;
  readonly deploymentBytes: number;
  readonly joinBytes: number;
  readonly fullListBytes: number;
  readonly fullNameMs: number;
  readonly shortNameDelayMs: number;
}

const cluster = new CatalogCluster();
const register = (record: object): Promise<unknown> => cluster.server.api('catalog/register', record);
const remove = ({ Node, Service }: ReturnType<typeof instanceOf>): Promise<unknown> =>
  cluster.server.api('catalog/deregister', { Node, ServiceID: Service.ID });

async function medianBytes(event: (at: number) => Promise<unknown>): Promise<number> {
  const samples = [];
  for (let at = 0; at < events; at++) {
    const before = await cluster.rpcBytes('client');
    await event(at);
    await sleep(windowMs);
    samples.push((await cluster.rpcBytes('client')) - before);
  }
  return median(samples);
}

/** Returns the times until the second of two new services resolves by its full name and by its short name, in ms. */
async function measureNewName(name: string): Promise<readonly number[]> {
  await register(instanceOf(0, callerProject, `${name}a`));
  await sleep(composeDelayMs);
  const startMs = performance.now();
  await register(instanceOf(0, callerProject, `${name}b`));
  const names = [`${callerProject}-${name}b.virtual.consul`, `${name}b`];
  return (await Promise.all(names.map((each) => cluster.untilResolved(each)))).map((atMs) => atMs - startMs);
}

async function measure(nodes: number, cost: ServerCost): Promise<Measurement> {
  const replica = (at: number) => instanceOf(1, 'project1', 'api', 10 + at);
  const preview = (at: number) => instanceOf(1, `preview${at}`, 'web');
  const replace = (recordOf: typeof replica) => async (at: number) => {
    await register(recordOf(at + 1));
    await sleep(windowMs);
    await remove(recordOf(at));
  };
  await register(replica(0));
  await register(preview(0));
  await sleep(1000);
  const replacementBytes = await medianBytes(replace(replica));
  const deploymentBytes = await medianBytes(replace(preview));
  const joinBytes = await medianBytes(async (at) => {
    const node = nodeOf(10_000 + 10 * nodes + at);
    await register(node);
    await cluster.untilMember(node.Address);
  });
  const names = [];
  for (let at = 0; at < events; at++) names.push(await measureNewName(`new${nodes}x${at}`));
  return {
    ...{ nodes, replacementBytes, deploymentBytes, joinBytes, fullListBytes: (await cost.ofFullList()).bytes },
    fullNameMs: median(names.map(([fullMs]) => fullMs!)),
    shortNameDelayMs: Math.max(0, ...names.map(([fullMs, shortMs]) => shortMs! - fullMs!)),
  };
}

function growthSection(results: readonly Measurement[]): Section {
  const row = (label: string, valueOf: (result: Measurement) => number, limit?: number): Row => ({
    cells: [label, ...results.map((result) => count(Math.round(valueOf(result))))],
    ...(limit !== undefined && { withinThreshold: results.every((result) => valueOf(result) <= limit) }),
  });
  const bytesRow = (label: string, valueOf: (result: Measurement) => number): Row =>
    row(`${label} (bytes)`, valueOf, bytesRatioMax * valueOf(results[0]!));
  return {
    title: 'A growing catalog',
    method: `One server and one client agent use TLS and ACLs. The other nodes exist only in the catalog, and each has ${servicesPerNode} services of ${instancesPerService} instances. The client calls none of the services that change. Bytes are those of all RPC packets between the two agents, with their headers. A container looks up the second of two services that are registered ${composeDelayMs} ms apart. Each figure is the median of ${events} events, except for the longest delay.`,
    columns: ['For one client agent', ...results.map(({ nodes }) => `${count(nodes)} nodes`)],
    rows: [
      bytesRow('An instance is replaced', ({ replacementBytes }) => replacementBytes),
      bytesRow('A service appears and another disappears', ({ deploymentBytes }) => deploymentBytes),
      bytesRow('A node joins', ({ joinBytes }) => joinBytes),
      row("One full list of services, as Consul's servers send it (bytes)", ({ fullListBytes }) => fullListBytes),
      row('A new full name resolves (ms)', ({ fullNameMs }) => fullNameMs),
      row(
        'Longest further delay of its short name (ms)',
        ({ shortNameDelayMs }) => shortNameDelayMs,
        shortNameDelayMsMax,
      ),
    ],
    data: results,
  };
}

function loadSection(costs: Record<'change' | 'service' | 'large', Cost>, { joinBytes }: Measurement): Section {
  const { change, service, large } = costs;
  const listReplies = (hosts: number): number => (hosts * 2 * servicesPerNode * hosts) / daySeconds;
  const serviceReads = (hosts: number): number =>
    hosts * namesPerHost * (2 / renewalSeconds + (2 * instancesPerService) / daySeconds);
  const row = (label: string, valueOf: (hosts: number) => number): Row => ({
    cells: [label, ...hostCounts.map((hosts) => show(valueOf(hosts)))],
  });
  return {
    title: 'Extrapolated load of the servers',
    method: `These figures are extrapolated, and no cluster of these sizes was run. With ${count(sizes.at(-1)!)} nodes in the catalog and ${readerCount} readers on their own TLS connections, a change of the list cost the server ${show(change.cpuMs)} ms for each reader. A read of a service cost ${show(service.cpuMs)} ms with ${instancesPerService} instances, and ${show(large.cpuMs)} ms with ${largeServiceInstances}. The table assumes that each host runs ${servicesPerNode} services and calls ${namesPerHost} names, and that every service and every instance is replaced once a day. It omits writes, gossip and other lookups.`,
    columns: ['All servers together', ...hostCounts.map((hosts) => `${count(hosts)} hosts`)],
    rows: [
      row('Changes of the list of services (cores)', (hosts) => (listReplies(hosts) * change.cpuMs) / 1000),
      row('Watches of the called names (cores)', (hosts) => (serviceReads(hosts) * service.cpuMs) / 1000),
      row(
        'Traffic of both (MB/s)',
        (hosts) => (listReplies(hosts) * change.bytes + serviceReads(hosts) * service.bytes) / 1e6,
      ),
      row('One joining host (MB)', (hosts) => (hosts * joinBytes) / 1e6),
      row(
        `One change of a service with ${largeServiceInstances} instances that all hosts call (CPU seconds)`,
        (hosts) => (hosts * large.cpuMs) / 1000,
      ),
      row('The same change (MB)', (hosts) => (hosts * large.bytes) / 1e6),
    ],
    data: costs,
  };
}

const loadAtStart = loadavg()[0]!;
const cost = new ServerCost(cluster);
try {
  await cluster.start();
  const results: Measurement[] = [];
  for (const nodes of sizes) {
    progress(`${nodes} nodes`);
    for (let node = results.at(-1)?.nodes ?? 0; node < nodes; node++)
      await cluster.server.api('txn', nodeTransaction(node));
    results.push(await measure(nodes, cost));
  }
  const growth = growthSection(results);
  printSection(growth);
  await cost.connect();
  for (let at = 0; at < largeServiceInstances; at++) await register(instanceOf(at % sizes.at(-1)!, 'large', 'api', at));
  const costs = {
    change: await cost.ofListChange(costRounds),
    service: await cost.ofService('project2-api', costRounds),
    large: await cost.ofService('large-api', Math.ceil(costRounds / 8)),
  };
  const load = loadSection(costs, results.at(-1)!);
  printSection(load);
  if (!isQuick) {
    publishSections({ report: 'catalog-growth', command: 'npm run bench -- catalog', loadAtStart }, [
      { section: growth, page: benchmarkPage, marker: 'catalog' },
      { section: load, page: benchmarkPage, marker: 'server-load' },
    ]);
  }
  checkThresholds([growth]);
} finally {
  cost.close();
  await cluster.close();
}
