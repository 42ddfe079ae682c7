/** Measures the time from the start of a container, or from the opening of its port, to the first DNS answer for its service. */
import { setTimeout as sleep } from 'node:timers/promises';
import { queryDns } from '../../helpers/agents/agent-requests.ts';
import type { EngineApi } from '../../helpers/engine-api.ts';
import type { RunningSubject } from '../support/subject.ts';
import { calibrate, wallMs } from '../support/wall-clock.ts';

export const checkInterval = '10s';
const checkProgram = '/bin/true';
/** The next container starts after an answer or after this time, in ms, so that Consul's long waits overlap. */
const spacingMs = 500;
/** The pause between two queries as a share of the time since the start. It bounds the relative error. */
const pollShare = 0.02;
const answerLimitMs = 60_000;

/** The times until a port opens vary by this share, so that they fall between different reads of the agent. */
const openingSpread = 0.5;

interface Series {
  readonly starts: number;
  readonly hasCheck: boolean;
  /** Whether the benchmark registers the services, because the agent does not watch the engine. */
  readonly registers: boolean;
}

/** Returns one time for each start, in ms. */
export async function measureDiscovery(
  api: EngineApi,
  agent: RunningSubject,
  { starts, hasCheck, registers }: Series,
): Promise<readonly number[]> {
  const discover = async (id: string, name: string, startMs: number): Promise<number> => {
    if (registers) {
      const Port = Number((await api.inspect(id)).NetworkSettings.Ports!['80/tcp']![0]!.HostPort);
      const Check = { DockerContainerID: id, Args: [checkProgram], Interval: checkInterval };
      await agent.put('/v1/agent/service/register', { Name: name, Port, ...(hasCheck && { Check }) });
    }
    return timeToAnswer(agent, name, startMs);
  };
  const onStart = new Map<string, (atMs: number) => void>();
  const endEvents = await api.follow(({ id, action, atMs }) => action === 'start' && onStart.get(id)?.(atMs));
  try {
    const samples: Promise<number>[] = [];
    for (let index = 0; index < starts; index++) {
      const name = `${hasCheck ? 'checked' : 'unchecked'}-${index}`;
      const check = { SERVICE_CHECK_DOCKER: checkProgram, SERVICE_CHECK_INTERVAL: checkInterval };
      const id = await api.create({
        image: 'acme/one',
        publish: 80,
        labels: { SERVICE_NAME: name, ...(hasCheck && check) },
      });
      const sample = new Promise<number>((resolve) => onStart.set(id, resolve)).then((atMs) =>
        discover(id, name, atMs),
      );
      samples.push(sample);
      calibrate();
      await api.start(id);
      await Promise.race([sample, sleep(spacingMs)]);
    }
    return await Promise.all(samples);
  } finally {
    endEvents();
    await api.removeContainers();
  }
}

/**
 * Returns the time from the opening of each container's port to its first answer, in ms.
 * @param delayMs The mean time from a start until the port opens.
 */
export async function measureOpening(
  api: EngineApi,
  agent: RunningSubject,
  { starts, registers }: Omit<Series, 'hasCheck'>,
  delayMs: number,
): Promise<readonly number[]> {
  const onStart = new Map<string, (atMs: number) => void>();
  const endEvents = await api.follow(({ id, action, atMs }) => action === 'start' && onStart.get(id)?.(atMs));
  const discover = async (id: string, name: string, openingMs: number): Promise<number> => {
    if (registers) {
      const TCP = `${Object.values((await api.inspect(id)).NetworkSettings.Networks)[0]!.IPAddress}:80`;
      await agent.put('/v1/agent/service/register', { Name: name, Port: 80, Check: { TCP, Interval: checkInterval } });
    }
    await sleep(Math.max(0, openingMs - wallMs()));
    return timeToAnswer(agent, name, openingMs);
  };
  try {
    const samples: Promise<number>[] = [];
    for (let index = 0; index < starts; index++) {
      const name = `opening-${delayMs}-${index}`;
      const ownDelayMs = Math.round(delayMs * (1 + openingSpread * ((index + 0.5) / starts - 0.5)));
      const id = await api.createNamed(name, {
        Image: 'acme/one',
        Cmd: ['sh', '-c', `sleep ${ownDelayMs / 1000}; exec httpd -f -p 80`],
        Labels: { SERVICE_NAME: name },
        HostConfig: { PublishAllPorts: true },
      });
      const started = new Promise<number>((resolve) => onStart.set(id, resolve));
      samples.push(started.then((atMs) => discover(id, name, atMs + ownDelayMs)));
      calibrate();
      await api.start(id);
      await sleep(spacingMs);
    }
    return await Promise.all(samples);
  } finally {
    endEvents();
    await api.removeContainers();
  }
}

async function timeToAnswer(agent: RunningSubject, name: string, startMs: number): Promise<number> {
  for (;;) {
    const { answers = [] } = await queryDns(
      { host: agent.address, port: agent.dnsPort },
      `${name}.service.consul`,
      'A',
    );
    const elapsedMs = wallMs() - startMs;
    if (answers.length > 0) return elapsedMs;
    if (elapsedMs > answerLimitMs) throw new Error(`${agent.name} has no answer for ${name}\n${agent.log}`);
    await sleep(Math.max(1, elapsedMs * pollShare));
  }
}
