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
  alternating,
} from '../support/subject.ts';
import { measureCommands, measureStarts } from './commands.ts';
import { fillFew, fillMany } from './seed-data.ts';
import { complete, type Scale, quick } from './scale.ts';
import { type Figure, Measurements, type Recorder } from './figures.ts';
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
const idleFigure: Figure = {
  name: '`-dev`: processor time when idle',
  unit: '% of a core',
  lowerIsBetter: true,
  goal: 0.4,
};
const idleMemoryFigure: Figure = {
  name: '`-dev`: memory when idle, registrator included',
  unit: 'MB',
  lowerIsBetter: true,
  goal: 1.3,
};
const wakeFigure = (watchers: number): Figure => ({
  name: `\`-dev\`: waking ${watchers} blocking queries`,
  unit: 'ms',
  lowerIsBetter: true,
  goal: 0.3,
});
const memoryFigure = (where: string): Figure => ({
  name: `${where}: memory after these loads`,
  unit: 'MB',
  lowerIsBetter: true,
  goal: 1,
});

const ownMemoryFigure: Figure = {
  name: 'server: of that, without pages of the program',
  unit: 'MB',
  lowerIsBetter: true,
};

export async function compareWithConsul(context: Context): Promise<Section> {
  const consul = consulOrReason(context.root);
  const title = 'Portolan and Consul';
  const reason = typeof consul === 'string' ? consul : missingTool();
  if (typeof consul === 'string' || reason !== undefined) {
    return { title, method: `Skipped: ${reason}`, columns: ['skipped'], rows: [], data: null };
  }
  const onEachNode = (bundle: string, name: string): Subject[] =>
    context.nodes.map((node) => ({ ...portolan(bundle, node), name: `${name}, Node ${major(node)}` }));
  const { bundle, former } = context;
  const ours = [
    ...onEachNode(bundle, 'Portolan'),
    ...(former === undefined ? [] : onEachNode(former, revision(former))),
  ];
  const subjects = [...ours, consul];
  const scale = context.quick ? quick : complete;
  const measurements = new Measurements();
  const { note } = measurements;
  await measureStarts(subjects, port, scale, note);
  await measureDev(subjects, scale, note);
  await measureServers(subjects, scale, note);
  await measureWithAcls(subjects, scale, note);
  await measureClients(subjects, consul, scale, note);
  for (const subject of subjects) await measureGrowth(subject, port, scale, note);
  for (const servers of [1, 3] as const) await measureWrites(subjects, servers, port, scale, note);
  return measurements.section(
    title,
    `The same configuration for all, loopback, medians of ${scale.loadRounds} loads of ${scale.loadS} s (writes: ${scale.rounds} of ${scale.writesS} s; the list of the big catalog: as many of ${longListS} s), of ${scale.starts} starts and of ${scale.commands} commands, the programs taking turns, without \`NODE_EXTRA_CA_CERTS\`. \`-dev\` is asked by ${clientsOfDev} clients at a time, a server with its log on disk by ${clientsOfServer}; the generators (wrk, dnsperf) share the machine. Consul's idle memory has ${registratorMb} MB of a registrator added. Its counterpart of \`health\` is \`members\`.`,
    ours.map(({ name }) => name),
    consul.name,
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

async function measureDev(subjects: readonly Subject[], scale: Scale, note: Recorder): Promise<void> {
  await withAll(subjects, {}, async (running) => {
    progress('idle');
    await pause(scale.settleMs);
    const before = running.map((subject) => subject.exactCpuMs());
    await pause(scale.idleMs);
    for (const [at, subject] of running.entries()) {
      note(idleFigure, subject.name, ((subject.exactCpuMs() - before[at]!) / scale.idleMs) * 100);
      const registrator = subjects[at]!.isConsul ? registratorMb : 0;
      note(idleMemoryFigure, subject.name, subject.residentBytes() / 1e6 + registrator);
    }
    await measureCommands(subjects, running, scale, note);
    for (const subject of running) await fillFew(subject);
    const { kv, health, a, srv } = readLoads('`-dev`', clientsOfDev, 'web', goals);
    await measureLoads(running, [kv, health, a, srv], scale, note);
    for (const subject of alternating(running, scale.rounds)) {
      progress(`waking ${scale.watchers} blocking queries: ${subject.name}`);
      const { lastWakeMs } = await measureFanOut(subject, scale.watchers, scale.wakes);
      for (const wake of lastWakeMs) note(wakeFigure(scale.watchers), subject.name, wake);
    }
  });
}

async function measureServers(subjects: readonly Subject[], scale: Scale, note: Recorder): Promise<void> {
  await withAll(subjects, { servers: 1 }, async (running) => {
    for (const subject of running) await fillFew(subject);
    const few = readLoads('server', clientsOfServer, 'web', goals);
    await measureLoads(running, Object.values(few), scale, note);
    for (const subject of running) {
      note(memoryFigure('server'), subject.name, subject.residentBytes() / 1e6);
      note(ownMemoryFigure, subject.name, subject.residentBytes('RssAnon') / 1e6);
    }
    const where = `server, ${scale.services} services of ${scale.services * 5}`;
    for (const subject of running) {
      progress(`${where}: filling ${subject.name}`);
      await fillMany(subject, scale.services);
    }
    const { kv, health, catalog, a, srv } = readLoads(where, clientsOfServer, 'many-7', goals);
    await measureLoads(running, [kv, health, a, srv], scale, note);
    // This load runs last, because Consul keeps processing its requests after it ends.
    await measureLoads(running, [catalog], { ...scale, loadRounds: scale.rounds, loadS: longListS }, note);
    for (const subject of running) note(memoryFigure(where), subject.name, subject.residentBytes() / 1e6);
  });
}

/** Measures reads with ACLs enabled, where every response depends on the caller's token. */
async function measureWithAcls(subjects: readonly Subject[], scale: Scale, note: Recorder): Promise<void> {
  const args = ['-hcl=acl = { enabled = true, default_policy = "allow" }'];
  await withAll(subjects, { servers: 1, args }, async (running) => {
    for (const subject of running) await fillFew(subject);
    const { kv, health } = readLoads('server with ACLs', clientsOfServer, 'web', goals);
    await measureLoads(running, [kv, health], scale, note);
  });
}

/** Measures client agents of a Consul server, the role that most hosts run. */
async function measureClients(
  subjects: readonly Subject[],
  consul: Subject,
  scale: Scale,
  note: Recorder,
): Promise<void> {
  const server = new RunningSubject(consul, {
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
      await measureLoads(running, [kv, health, a, srv], scale, note);
    });
  } finally {
    await server.stop();
  }
}

function revision(bundle: string): string {
  const output = execFileSync(process.execPath, [bundle, 'version']).toString();
  return /^Revision (\w{7})/m.exec(output)?.[1] ?? 'former';
}

function major(node: string): string {
  return execFileSync(node, ['-p', 'process.versions.node.split(".")[0]']).toString().trim();
}
