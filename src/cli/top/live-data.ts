/**
 * Keeps up with an agent: what can be waited for is asked as blocking queries, the rest whenever those bring news and
 * from time to time. An agent that goes is asked until it is there again.
 */
import { type AgentClient, UnexpectedResponseError } from '../../api-client/index.ts';
import type { SummaryView } from '../../http/index.ts';
import { type Clock, sleep } from '../../interfaces/index.ts';
import type { HealthCheck } from '../../model/index.ts';
import { type Host, type HostAnswers, hostOf } from '../host-view/index.ts';
import type { Cluster } from './table-rows.ts';

/** One blocking query, and how much longer than asked for its answer may take: the agent adds a sixteenth, s. */
const waitS = 50;
const waitLimitMs = 60_000;
/** A question that need not wait is lost after this, ms. */
const answerLimitMs = 5_000;
/** What cannot be waited for is asked this often, ms. */
const pollMs = 5_000;
/** Between two answers, so that a busy host costs little, ms. */
const restMs = 250;
/** After a failure, ms. */
const retryMs = 1_000;

/** A question that waits until there is something else to answer. */
class Waiting<T> {
  readonly #agent: AgentClient;
  readonly #path: string;
  #index = 0;

  constructor(agent: AgentClient, path: string) {
    this.#agent = agent;
    this.#path = path;
  }

  /** The answer, undefined when the agent has none, and how long to rest before the next question. */
  async ask(signal: AbortSignal): Promise<{ readonly answer: T | undefined; readonly nextMs: number }> {
    const known = this.#index;
    // After a failure nothing is known: the agent may have begun anew.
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

/** Asks again and again until `signal` is aborted; `ask` resolves with how long to rest. */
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

/** Runs until `signal` is aborted. */
export async function followHost(
  agent: AgentClient,
  clock: Clock,
  { onHost, onLost }: FeedEvents,
  signal: AbortSignal,
): Promise<void> {
  let answers: Partial<HostAnswers> = {};
  const failing = new Set<string>();
  /** Something may be other than the last poll saw. */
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

/** The same for the lists of the whole datacenter; undefined from agents that have none, as Consul's own. */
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
  // Whether the agent answers at all, the host's feed tells.
  return keep(
    ask,
    () => undefined,
    (ms) => rest(clock, ms, signal),
    signal,
  );
}
