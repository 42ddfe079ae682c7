/**
 * Keeps the data of `top` up to date. Endpoints that support it are watched with blocking queries. The others are
 * polled periodically and whenever a blocking query returns. Requests to an unreachable agent are retried indefinitely.
 */
import { type AgentClient, UnexpectedResponseError } from '../../api-client/index.ts';
import type { SummaryView } from '../../http/index.ts';
import { type Clock, sleep } from '../../interfaces/index.ts';
import type { HealthCheck } from '../../model/index.ts';
import { type Host, type HostAnswers, hostOf } from '../host-view/index.ts';
import type { Cluster } from './table-rows.ts';

/** The wait of a blocking query in seconds, and its timeout in ms. The agent adds up to 1/16 of the wait as jitter. */
const waitS = 50;
const waitLimitMs = 60_000;
/** The timeout of a non-blocking request, in ms. */
const answerLimitMs = 5_000;
/** The polling interval for endpoints without blocking queries, in ms. */
const pollMs = 5_000;
/** The minimum delay between queries, in ms, which limits the load on a busy host. */
const restMs = 250;
/** The retry delay after a failure, in ms. */
const retryMs = 1_000;

/** A repeated blocking query that tracks its index. */
class Waiting<T> {
  readonly #agent: AgentClient;
  readonly #path: string;
  #index = 0;

  constructor(agent: AgentClient, path: string) {
    this.#agent = agent;
    this.#path = path;
  }

  /** Returns the response (undefined for a 404) and the delay before the next query. */
  async ask(signal: AbortSignal): Promise<{ readonly answer: T | undefined; readonly nextMs: number }> {
    const known = this.#index;
    // The index stays 0 if the request fails, because the agent may have restarted.
    this.#index = 0;
    const { status, headers, body } = await this.#agent.request('GET', this.#path, {
      query: known === 0 ? {} : { index: known, wait: `${waitS}s` },
      timeoutMs: known === 0 ? answerLimitMs : waitLimitMs,
      signal,
    });
    if (status === 404) return { answer: undefined, nextMs: pollMs };
    if (status !== 200) throw new UnexpectedResponseError(status, body.toString());
    const index = Number(headers['x-consul-index'] ?? 0);
    this.#index = index < known ? 0 : index;
    return { answer: JSON.parse(body.toString()) as T, nextMs: index === 0 ? pollMs : restMs };
  }
}

/** Repeats a query until `signal` is aborted. The query resolves with the delay before the next one. */
async function keep(
  ask: () => Promise<number>,
  onFailure: (isRefusal: boolean) => void,
  pause: (ms: number) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    let ms = retryMs;
    try {
      ms = await ask();
    } catch (error) {
      if (signal.aborted) return;
      onFailure(error instanceof UnexpectedResponseError && error.status === 403);
    }
    await pause(ms);
  }
}

const rest = (clock: Clock, ms: number, ...signals: readonly AbortSignal[]): Promise<void> =>
  sleep(clock, ms, AbortSignal.any([...signals])).catch(() => undefined);

export interface FeedEvents {
  readonly onHost: (host: Host) => void;
  readonly onLost: (isRefusal: boolean) => void;
}

/** Watches the host until `signal` is aborted. */
export async function followHost(
  agent: AgentClient,
  clock: Clock,
  { onHost, onLost }: FeedEvents,
  signal: AbortSignal,
): Promise<void> {
  let answers: Partial<HostAnswers> = {};
  const failing = new Set<string>();
  /** Whether the data may have changed since the last poll. */
  let isStale = false;
  let wake = (): void => undefined;
  const put = (name: string, more: Partial<HostAnswers>): void => {
    answers = { ...answers, ...more };
    failing.delete(name);
    const { self, services, checks } = answers;
    if (!self || !services || !checks || !('registrator' in answers && 'timeline' in answers)) return;
    const { registrator, timeline } = answers;
    if (failing.size === 0) onHost(hostOf({ self, services, checks, registrator, timeline }, agent.endpoint));
  };
  const failed =
    (name: string) =>
    (isRefusal: boolean): void => {
      failing.add(name);
      onLost(isRefusal);
    };
  const follow = (name: 'registrator' | 'timeline'): Promise<void> => {
    const waiting = new Waiting<HostAnswers[typeof name]>(agent, `/v1/agent/${name}`);
    const ask = async (): Promise<number> => {
      const { answer, nextMs } = await waiting.ask(signal);
      put(name, { [name]: answer });
      isStale = true;
      wake();
      return nextMs;
    };
    return keep(ask, failed(name), (ms) => rest(clock, ms, signal), signal);
  };
  const poll = async (): Promise<number> => {
    isStale = false;
    const options = { signal, timeoutMs: answerLimitMs };
    const [self, services, checks] = await Promise.all([
      agent.json<HostAnswers['self']>('GET', '/v1/agent/self', options),
      agent.json<HostAnswers['services']>('GET', '/v1/agent/services', options),
      agent.json<HostAnswers['checks']>('GET', '/v1/agent/checks', options),
    ]);
    put('services', { self, services, checks });
    return pollMs;
  };
  const untilNews = async (ms: number): Promise<void> => {
    const news = new AbortController();
    wake = () => news.abort();
    await rest(clock, isStale ? restMs : ms, signal, news.signal);
  };
  await Promise.all([follow('registrator'), follow('timeline'), keep(poll, failed('services'), untilNews, signal)]);
}

/**
 * Watches the services and nodes of the datacenter. It reports undefined if the agent lacks the summary endpoint, as
 * Consul does.
 */
export function followCluster(
  agent: AgentClient,
  clock: Clock,
  onCluster: (cluster: Cluster | undefined) => void,
  signal: AbortSignal,
): Promise<void> {
  const waiting = new Waiting<SummaryView>(agent, '/v1/internal/ui/summary');
  const ask = async (): Promise<number> => {
    const { answer, nextMs } = await waiting.ask(signal);
    const inState = (state: string): Promise<readonly HealthCheck[]> =>
      agent.json('GET', `/v1/health/state/${state}`, { signal, timeoutMs: answerLimitMs });
    const trouble = answer && (await Promise.all([inState('critical'), inState('warning')])).flat();
    onCluster(answer && trouble && { services: answer.Services, nodes: answer.Nodes, trouble });
    return nextMs;
  };
  // Failures are ignored here, because the host watch reports an unreachable agent.
  return keep(
    ask,
    () => undefined,
    (ms) => rest(clock, ms, signal),
    signal,
  );
}
