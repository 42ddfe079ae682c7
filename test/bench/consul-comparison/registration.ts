/** Measures the time from a registration through the HTTP API of one client agent to a DNS answer of another. */
import { setTimeout as pause } from 'node:timers/promises';
import { queryDns } from '../../helpers/agents/agent-requests.ts';
import { progress } from '../support/report.ts';
import { alternating, RunningSubject, type Subject } from '../support/subject.ts';
import type { Figure, Recorder } from './figures.ts';
import type { Scale } from './scale.ts';

const figure: Figure = {
  name: 'From a registration through the HTTP API to a DNS answer',
  unit: 'ms',
  table: 'headlines',
};
/** The number of registrations that are not measured. They open the connections to the server. */
export const warmUpRegistrations = 10;
/** The pause after each registration, so that its remaining work does not delay the next one (ms). */
const spacingMs = 50;
/** The pause after a query without an answer (ms). It bounds the error of the measured time. */
const pollMs = 1;
const answerLimitMs = 30_000;
/** The number of ports reserved for one agent. */
const portsEach = 10;

interface Cluster {
  readonly server: RunningSubject;
  readonly registering: RunningSubject;
  readonly resolving: RunningSubject;
}

export async function measureRegistrations(
  subjects: readonly Subject[],
  port: number,
  scale: Scale,
  note: Recorder,
): Promise<void> {
  progress('measuring the time from a registration to a DNS answer');
  const agents: RunningSubject[] = [];
  const start = async (subject: Subject, role: { servers: 1 } | { joins: number }): Promise<RunningSubject> => {
    const at = agents.length;
    const agent = new RunningSubject(subject, { ...role, node: `agent-${at}`, port: port + at * portsEach });
    agents.push(agent);
    await agent.started();
    return agent;
  };
  try {
    const clusters: Cluster[] = [];
    for (const subject of subjects) {
      const server = await start(subject, { servers: 1 });
      const client = { joins: server.gossipPort };
      clusters.push({ server, registering: await start(subject, client), resolving: await start(subject, client) });
    }
    const order = alternating(clusters, warmUpRegistrations + scale.registrations);
    for (const [at, cluster] of order.entries()) {
      const tookMs = await timeToAnswer(cluster, `new-${at}`);
      if (at >= warmUpRegistrations * clusters.length) note(figure, cluster.server.name, tookMs);
      await pause(spacingMs);
    }
  } finally {
    await Promise.all(agents.map((agent) => agent.stop()));
  }
}

async function timeToAnswer({ registering, resolving }: Cluster, name: string): Promise<number> {
  const resolver = { host: resolving.address, port: resolving.dnsPort };
  const startMs = performance.now();
  await registering.put('/v1/agent/service/register', { Name: name, Port: 80 });
  for (;;) {
    const { answers = [] } = await queryDns(resolver, `${name}.service.consul`, 'A');
    const elapsedMs = performance.now() - startMs;
    if (answers.length > 0) return elapsedMs;
    if (elapsedMs > answerLimitMs) throw new Error(`${resolving.name} has no answer for ${name}\n${resolving.log}`);
    await pause(pollMs);
  }
}
