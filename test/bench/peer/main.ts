/**
 * Compares Portolan with Consul. Both run with the same arguments on the same machine, in alternating rounds. Only the
 * ratios are meaningful, because absolute numbers depend on the machine.
 */
import { execFileSync } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import type { Context } from '../support/context.ts';
import { measureFanOut } from '../support/fan-out.ts';
import { missingTool } from '../support/load.ts';
import { progress, type Section } from '../support/report.ts';
import {
  consulOrReason,
  portolan,
  RunningSubject,
  type Subject,
  type SubjectOptions,
  takingTurns,
} from '../support/subject.ts';
import { measureCommands, measureStarts } from './commands.ts';
import { fillFew, fillMany } from './contents.ts';
import { complete, type Extent, quick } from './extent.ts';
import { type Figure, Findings, type Note } from './figures.ts';
import { measureGrowth } from './growth.ts';
import { measureLoads, readLoads } from './loads.ts';
import { measureWrites } from './writes.ts';

const port = 21_200;
/** The port offset between programs that run at the same time. */
const portsEach = 100;
/**
 * By default, both programs allow 200 connections per client. Consul requires enough file descriptors for the limit.
 */
const configuration = '-hcl=limits = { http_max_conns_per_client = 15000 }';
/** The number of connections or DNS queries in flight, for `-dev` and for a server with its log on disk. */
const clientsOfDev = 16;
const clientsOfServer = 32;
/** The resident memory of an idle gliderlabs/registrator, which is added to Consul's (MB). */
const registratorMb = 7;
/** The duration of a load that lists the large catalog (s). In a shorter one, Consul may complete no response. */
const longListS = 3;

const goals = { kv: 2.2, health: 7, a: 2.2, srv: 3.5 };
/** The goals are lower for client agents, because both use the same Consul server. */
const goalsOfClient = { kv: 1, health: 1, a: 1, srv: 1 };
const idleFigure: Figure = { name: '`-dev`: processor time when idle', unit: '% of a core', less: true, goal: 0.4 };
const idleMemoryFigure: Figure = {
  name: '`-dev`: memory when idle, registrator included',
  unit: 'MB',
  less: true,
  goal: 1.3,
};
const wakeFigure = (watchers: number): Figure => ({
  name: `\`-dev\`: waking ${watchers} blocking queries`,
  unit: 'ms',
  less: true,
  goal: 0.3,
});
const memoryFigure = (where: string): Figure => ({
  name: `${where}: memory after these loads`,
  unit: 'MB',
  less: true,
  goal: 1,
});

const ownMemoryFigure: Figure = { name: 'server: of that, without pages of the program', unit: 'MB', less: true };

export async function measurePeer(context: Context): Promise<Section> {
  const peer = consulOrReason(context.root);
  const title = 'Portolan and Consul';
  const reason = typeof peer === 'string' ? peer : missingTool();
  if (typeof peer === 'string' || reason !== undefined) {
    return { title, method: `Skipped: ${reason}`, columns: ['skipped'], rows: [], data: null };
  }
  const onEachNode = (bundle: string, name: string): Subject[] =>
    context.nodes.map((node) => ({ ...portolan(bundle, node), name: `${name}, Node ${major(node)}` }));
  const { bundle, former } = context;
  const ours = [
    ...onEachNode(bundle, 'Portolan'),
    ...(former === undefined ? [] : onEachNode(former, revision(former))),
  ];
  const subjects = [...ours, peer];
  const extent = context.quick ? quick : complete;
  const findings = new Findings();
  const { note } = findings;
  await measureStarts(subjects, port, extent, note);
  await measureDev(subjects, extent, note);
  await measureServers(subjects, extent, note);
  await measureRights(subjects, extent, note);
  await measureClients(subjects, peer, extent, note);
  for (const subject of subjects) await measureGrowth(subject, port, extent, note);
  for (const servers of [1, 3] as const) await measureWrites(subjects, servers, port, extent, note);
  return findings.section(
    title,
    `The same configuration for all, loopback, medians of ${extent.loadRounds} loads of ${extent.loadS} s (writes: ${extent.rounds} of ${extent.writesS} s; the list of the big catalog: as many of ${longListS} s), of ${extent.starts} starts and of ${extent.commands} commands, the programs taking turns, without \`NODE_EXTRA_CA_CERTS\`. \`-dev\` is asked by ${clientsOfDev} clients at a time, a server with its log on disk by ${clientsOfServer}; the generators (wrk, dnsperf) share the machine. Consul's idle memory has ${registratorMb} MB of a registrator added. Its counterpart of \`health\` is \`members\`.`,
    ours.map(({ name }) => name),
    peer.name,
  );
}

/** Runs `body` with all programs started, and stops them. */
async function withAll(
  subjects: readonly Subject[],
  options: Omit<SubjectOptions, 'port'>,
  body: (running: readonly RunningSubject[]) => Promise<void>,
): Promise<void> {
  const running = subjects.map(
    (subject, at) =>
      new RunningSubject(subject, {
        node: `bench-${at}`,
        ...options,
        port: port + at * portsEach,
        args: [configuration, ...(options.args ?? [])],
      }),
  );
  try {
    await Promise.all(running.map((subject) => subject.started()));
    await body(running);
  } finally {
    await Promise.all(running.map((subject) => subject.stop()));
  }
}

async function measureDev(subjects: readonly Subject[], extent: Extent, note: Note): Promise<void> {
  await withAll(subjects, {}, async (running) => {
    progress('idle');
    await pause(extent.settleMs);
    const before = running.map((subject) => subject.exactProcessorMs());
    await pause(extent.idleMs);
    for (const [at, subject] of running.entries()) {
      note(idleFigure, subject.name, ((subject.exactProcessorMs() - before[at]!) / extent.idleMs) * 100);
      const registrator = subjects[at]!.isPeer ? registratorMb : 0;
      note(idleMemoryFigure, subject.name, subject.residentBytes() / 1e6 + registrator);
    }
    await measureCommands(subjects, running, extent, note);
    for (const subject of running) await fillFew(subject);
    const { kv, health, a, srv } = readLoads('`-dev`', clientsOfDev, 'web', goals);
    await measureLoads(running, [kv, health, a, srv], extent, note);
    for (const subject of takingTurns(running, extent.rounds)) {
      progress(`waking ${extent.watchers} blocking queries: ${subject.name}`);
      const { lastWakeMs } = await measureFanOut(subject, extent.watchers, extent.wakes);
      for (const wake of lastWakeMs) note(wakeFigure(extent.watchers), subject.name, wake);
    }
  });
}

async function measureServers(subjects: readonly Subject[], extent: Extent, note: Note): Promise<void> {
  await withAll(subjects, { servers: 1 }, async (running) => {
    for (const subject of running) await fillFew(subject);
    const few = readLoads('server', clientsOfServer, 'web', goals);
    await measureLoads(running, Object.values(few), extent, note);
    for (const subject of running) {
      note(memoryFigure('server'), subject.name, subject.residentBytes() / 1e6);
      note(ownMemoryFigure, subject.name, subject.residentBytes('RssAnon') / 1e6);
    }
    const where = `server, ${extent.services} services of ${extent.services * 5}`;
    for (const subject of running) {
      progress(`${where}: filling ${subject.name}`);
      await fillMany(subject, extent.services);
    }
    const { kv, health, catalog, a, srv } = readLoads(where, clientsOfServer, 'many-7', goals);
    await measureLoads(running, [kv, health, a, srv], extent, note);
    // This load runs last, because Consul keeps processing its requests after it ends.
    await measureLoads(running, [catalog], { ...extent, loadRounds: extent.rounds, loadS: longListS }, note);
    for (const subject of running) note(memoryFigure(where), subject.name, subject.residentBytes() / 1e6);
  });
}

/** Measures reads with ACLs enabled, where every response depends on the caller's token. */
async function measureRights(subjects: readonly Subject[], extent: Extent, note: Note): Promise<void> {
  const args = ['-hcl=acl = { enabled = true, default_policy = "allow" }'];
  await withAll(subjects, { servers: 1, args }, async (running) => {
    for (const subject of running) await fillFew(subject);
    const { kv, health } = readLoads('server with ACLs', clientsOfServer, 'web', goals);
    await measureLoads(running, [kv, health], extent, note);
  });
}

/** Measures client agents of a Consul server, the role that most hosts run. */
async function measureClients(subjects: readonly Subject[], peer: Subject, extent: Extent, note: Note): Promise<void> {
  const server = new RunningSubject(peer, {
    servers: 1,
    port: port + subjects.length * portsEach,
    args: [configuration],
    node: 'server',
  });
  try {
    await server.started();
    await fillFew(server);
    await withAll(subjects, { joins: server.gossipPort }, async (running) => {
      const { kv, health, a, srv } = readLoads('client of a Consul server', clientsOfDev, 'web', goalsOfClient);
      await measureLoads(running, [kv, health, a, srv], extent, note);
    });
  } finally {
    await server.stop();
  }
}

function revision(bundle: string): string {
  const said = execFileSync(process.execPath, [bundle, 'version']).toString();
  return /^Revision (\w{7})/m.exec(said)?.[1] ?? 'former';
}

function major(node: string): string {
  return execFileSync(node, ['-p', 'process.versions.node.split(".")[0]']).toString().trim();
}
