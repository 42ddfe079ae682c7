/**
 * `discovery-process.ts STARTS PORTOLAN_RESOLVER CONSUL_RESOLVER` runs on a host. It starts containers one after another,
 * and prints the time from each start event to the first DNS answer of both programs as JSON.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { queryDns } from '../../helpers/agents/agent-requests.ts';
import { EngineApi } from '../../helpers/engine-api.ts';
import { ports } from '../host/consul-cluster.ts';

/** The times of one start, in ms. */
export interface Discovery {
  readonly portolan: number;
  readonly consul: number;
}

/** The pause between two queries is this share of the time since the start, and at least `pauseMsMin`. */
const pollShare = 0.05;
/** Shorter pauses would use much of the CPU share of an agent without a weight. */
const pauseMsMin = 10;
const answerMsMax = 60_000;

const [starts, portolanResolver, consulResolver] = process.argv.slice(2) as [string, string, string];
const api = new EngineApi('unix:///run/docker.sock');

async function timeToAnswer(host: string, name: string, startMs: number): Promise<number> {
  for (;;) {
    const { answers = [] } = await queryDns({ host, port: 53 }, `${name}.service.consul`, 'A');
    const elapsedMs = Date.now() - startMs;
    if (answers.length > 0) return elapsedMs;
    if (elapsedMs > answerMsMax) throw new Error(`${host} has no answer for ${name}`);
    await sleep(Math.max(pauseMsMin, elapsedMs * pollShare));
  }
}

/** Does the work of a registrator, which Consul lacks. */
async function registerInConsul(id: string, name: string): Promise<void> {
  const Port = Number((await api.inspect(id)).NetworkSettings.Ports!['80/tcp']![0]!.HostPort);
  const url = `http://127.0.0.1:${ports.http}/v1/agent/service/register`;
  const response = await fetch(url, { method: 'PUT', body: JSON.stringify({ Name: name, Port }) });
  if (!response.ok) throw new Error(`Consul has rejected ${name}: ${await response.text()}`);
}

const onStart = new Map<string, (atMs: number) => void>();
const endEvents = await api.follow(({ id, action, atMs }) => action === 'start' && onStart.get(id)?.(atMs));
const samples: Discovery[] = [];
for (let index = 0; index < Number(starts); index++) {
  const name = `started-${index}`;
  const id = await api.createNamed(name, {
    Image: 'busybox',
    Cmd: ['sleep', '1000000'],
    Labels: { SERVICE_NAME: name },
    ExposedPorts: { '80/tcp': {} },
    HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '' }] } },
  });
  const measure = async (): Promise<void> => {
    const startMs = await new Promise<number>((resolve) => onStart.set(id, resolve));
    const [portolan, consul] = await Promise.all([
      timeToAnswer(portolanResolver, name, startMs),
      registerInConsul(id, name).then(() => timeToAnswer(consulResolver, name, startMs)),
    ]);
    samples.push({ portolan, consul });
  };
  await Promise.all([measure(), api.start(id)]);
}
endEvents();
console.log(JSON.stringify(samples));
