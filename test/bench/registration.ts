/**
 * Measures the latency from an engine event until a query reflects it. Containers start and stop one at a time. The
 * first series uses a blocking query, as a proxy would, and the second sends DNS queries back to back. Times are
 * measured from the engine's event timestamp, which is earlier than the return of `docker start`.
 */
import { createSocket } from 'node:dgram';
import { decode, encode } from 'dns-packet';
import type { Context } from './support/context.ts';
import { withEngine } from './support/engine-agent.ts';
import type { EngineApi } from '../helpers/engine-api.ts';
import { http } from './support/http.ts';
import { progress, type Row, type Section, show } from './support/report.ts';
import { median, quantile } from './support/stats.ts';
import type { RunningSubject } from './support/subject.ts';
import { calibrate, wallMs } from './support/wall-clock.ts';

const service = 'bench';
const starts = 200;
const quickStarts = 20;
/** The number of container starts before the measurement begins. They let V8 compile the agent's code. */
const warmUpStarts = 10;
/** The timeout for one event (ms). */
const limitMs = 30_000;
/** The project's target for the median latency (ms). */
const medianLimitMs = 50;

export async function measureRegistration(context: Context): Promise<Section> {
  const count = context.quick ? quickStarts : starts;
  const samples = await withEngine(context, [], async ({ api, startAgent }) => {
    const agent = await startAgent();
    const series = new Series(api, agent);
    await series.open();
    try {
      for (let done = 0; done < warmUpStarts; done++) await series.overHttp();
      series.clear();
      for (let done = 0; done < count; done++) {
        await series.overHttp();
        if ((done + 1) % 50 === 0) progress(`registration: ${done + 1} of ${count} starts, HTTP`);
      }
      for (let done = 0; done < count; done++) {
        await series.overDns();
        if ((done + 1) % 50 === 0) progress(`registration: ${done + 1} of ${count} starts, DNS`);
      }
    } finally {
      series.close();
    }
    return series.samples;
  });
  const row = (what: string, sample: readonly number[], limited: boolean): Row => ({
    cells: [
      what,
      String(sample.length),
      ...[median(sample), quantile(sample, 0.9), quantile(sample, 0.99), Math.max(...sample)].map((ms) => show(ms)),
    ],
    ...(limited ? { withinThreshold: median(sample) < medianLimitMs } : {}),
  });
  return {
    title: 'Latency from a Docker event to a response',
    method:
      'The benchmark starts one container at a time. A blocking query on `/v1/health/service` is waiting before the start. DNS SRV queries are sent continuously after the event.',
    columns: ['Interval (ms)', 'Samples', 'Median', 'p90', 'p99', 'Maximum'],
    rows: [
      row('Start event → HTTP response', samples.startToHttp, true),
      row('Start event → DNS response', samples.startToDns, true),
      row('`docker start` returns → HTTP response', samples.returnToHttp, false),
      row('Die event → Docker reports the container as exited', samples.dieToInspect, false),
      row('Die event → instance absent from the HTTP response', samples.dieToHttp, false),
    ],
    data: samples,
  };
}

interface Samples {
  readonly startToHttp: number[];
  readonly startToDns: number[];
  readonly returnToHttp: number[];
  readonly dieToInspect: number[];
  readonly dieToHttp: number[];
}

class Series {
  readonly samples: Samples = { startToHttp: [], startToDns: [], returnToHttp: [], dieToInspect: [], dieToHttp: [] };
  readonly #api: EngineApi;
  readonly #agent: RunningSubject;
  readonly #socket = createSocket('udp4');
  readonly #events = new Map<string, number>();
  #onEvent: () => void = () => undefined;
  #endEvents: () => void = () => undefined;
  #index = '1';

  constructor(api: EngineApi, agent: RunningSubject) {
    this.#api = api;
    this.#agent = agent;
  }

  async open(): Promise<void> {
    this.#endEvents = await this.#api.follow(({ id, action, atMs }) => {
      this.#events.set(`${action} ${id}`, atMs);
      this.#onEvent();
    });
  }

  close(): void {
    this.#endEvents();
    this.#socket.close();
  }

  clear(): void {
    for (const sample of Object.values(this.samples) as number[][]) sample.length = 0;
  }

  /** Starts and stops one container while a blocking query watches its service. */
  async overHttp(): Promise<void> {
    const id = await this.#create();
    calibrate();
    const responded = this.#watch(1);
    await this.#api.start(id);
    const returnedMs = wallMs();
    const startedMs = await this.#event(`start ${id}`);
    const respondedMs = await responded;
    this.samples.startToHttp.push(respondedMs - startedMs);
    this.samples.returnToHttp.push(respondedMs - returnedMs);
    calibrate();
    const gone = this.#watch(0);
    await this.#api.kill(id);
    const diedMs = await this.#event(`die ${id}`);
    const inspected = this.#api.isRunning(id).then(() => wallMs());
    this.samples.dieToHttp.push((await gone) - diedMs);
    this.samples.dieToInspect.push((await inspected) - diedMs);
    await this.#api.remove(id);
  }

  /** Starts and stops one container, and queries DNS until its service resolves. */
  async overDns(): Promise<void> {
    const id = await this.#create();
    calibrate();
    const startedMs = this.#event(`start ${id}`);
    const responded = startedMs.then(() => this.#queryUntilResolved());
    await this.#api.start(id);
    this.samples.startToDns.push((await responded) - (await startedMs));
    const gone = this.#watch(0);
    await this.#api.kill(id);
    await gone;
    await this.#api.remove(id);
  }

  #create(): Promise<string> {
    return this.#api.create({ image: 'acme/bare', publish: 80, labels: { SERVICE_NAME: service } });
  }

  /** Waits for an event and returns the engine's timestamp of it. */
  async #event(key: string): Promise<number> {
    for (const endMs = performance.now() + limitMs; performance.now() < endMs;) {
      const atMs = this.#events.get(key);
      if (atMs !== undefined) return atMs;
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, endMs - performance.now());
        this.#onEvent = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    throw new Error(`timed out waiting for the Docker event ${key}`);
  }

  /** Waits until the service has this many instances, and returns the time of the response. */
  async #watch(instances: number): Promise<number> {
    for (const endMs = performance.now() + limitMs; performance.now() < endMs;) {
      const { headers, text } = await http(
        this.#agent.target,
        'GET',
        `/v1/health/service/${service}?index=${this.#index}&wait=20s`,
      );
      const atMs = wallMs();
      this.#index = String(headers['x-consul-index']);
      if ((JSON.parse(text) as unknown[]).length === instances) return atMs;
    }
    throw new Error(`timed out waiting for ${instances} instances\n${this.#agent.log}`);
  }

  #queryUntilResolved(): Promise<number> {
    const question = encode({
      type: 'query',
      id: 1,
      flags: 0,
      questions: [{ type: 'SRV', name: `${service}.service.consul` }],
    });
    return new Promise((resolve, reject) => {
      const sendQuery = (): void => this.#socket.send(question, this.#agent.dnsPort, this.#agent.address);
      const timer = setTimeout(
        () => reject(new Error(`timed out waiting for the DNS record\n${this.#agent.log}`)),
        limitMs,
      );
      const onMessage = (message: Buffer): void => {
        const atMs = wallMs();
        if ((decode(message).answers ?? []).length === 0) {
          sendQuery();
          return;
        }
        clearTimeout(timer);
        this.#socket.off('message', onMessage);
        resolve(atMs);
      };
      this.#socket.on('message', onMessage);
      sendQuery();
    });
  }
}
