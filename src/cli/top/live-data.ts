/**
 * Keeps the data of `top` up to date. Endpoints that support it are watched with blocking queries. The others are
 * polled periodically and whenever a blocking query returns. Requests to an unreachable agent are retried indefinitely.
 */
import { type AgentClient, orMissing, UnexpectedResponseError } from '../../api-client/index.ts';
import type { ProblemsView, SummaryView } from '../../http/index.ts';
import { type Clock, sleep } from '../../base/interfaces/index.ts';
import type { HealthCheck, HostReportsView, Member, ReceivedHostReport } from '../../base/model/index.ts';
import { checkDetailsIn, failingContainersIn, readChangedReports } from '../../views/index.ts';
import { type Host, type HostResponses, hostOf } from '../host-view/index.ts';
import { fetchReplacementReports } from '../shared/services/replacement-tasks.ts';
import type { Cluster } from './listings.ts';

/**
 * The wait time of a blocking query in seconds, and its timeout in ms. The timeout is longer, because the agent adds up
 * to 1/16 of the wait time as jitter.
 */
const waitS = 50;
const blockingTimeoutMs = 60_000;
/** The timeout of a non-blocking request, in ms. */
const requestTimeoutMs = 5_000;
/** The polling interval for endpoints without blocking queries, in ms. */
const pollMs = 5_000;
/** The minimum delay between queries, in ms, which limits the load on a busy host. */
const minDelayMs = 250;
/** The retry delay after a failure, in ms. */
const retryMs = 1_000;

/** A repeated blocking query that tracks its index. */
class BlockingQuery<T> {
  readonly #agent: AgentClient;
  readonly #path: string;
  readonly #query: Readonly<Record<string, true>>;
  #index = 0;

  constructor(agent: AgentClient, path: string, query: Readonly<Record<string, true>> = {}) {
    this.#agent = agent;
    this.#path = path;
    this.#query = query;
  }

  /** Returns the response (undefined for a 404) and the delay before the next query. */
  async fetch(signal: AbortSignal): Promise<{ readonly data: T | undefined; readonly nextMs: number }> {
    const lastIndex = this.#index;
    // If this request fails, the next query must not block, because the agent may have restarted with a different
    // index. The index is therefore reset before the request.
    this.#index = 0;
    const { status, headers, body } = await this.#agent.request('GET', this.#path, {
      query: lastIndex === 0 ? this.#query : { ...this.#query, index: lastIndex, wait: `${waitS}s` },
      timeoutMs: lastIndex === 0 ? requestTimeoutMs : blockingTimeoutMs,
      signal,
    });
    if (status === 404) return { data: undefined, nextMs: pollMs };
    if (status !== 200) throw new UnexpectedResponseError(status, body.toString());
    const index = Number(headers['x-consul-index'] ?? 0);
    this.#index = index < lastIndex ? 0 : index;
    return { data: JSON.parse(body.toString()) as T, nextMs: index === 0 ? pollMs : minDelayMs };
  }
}

/** Repeats a query until `signal` is aborted. The query resolves with the delay before the next one. */
async function repeatQuery(
  runQuery: () => Promise<number>,
  onFailure: (isDenied: boolean) => void,
  pause: (ms: number) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    let ms = retryMs;
    try {
      ms = await runQuery();
    } catch (error) {
      if (signal.aborted) return;
      onFailure(error instanceof UnexpectedResponseError && error.status === 403);
    }
    await pause(ms);
  }
}

const delay = (clock: Clock, ms: number, ...signals: readonly AbortSignal[]): Promise<void> =>
  sleep(clock, ms, AbortSignal.any([...signals])).catch(() => undefined);

export interface HostWatchEvents {
  readonly onHost: (host: Host) => void;
  readonly onFailure: (isDenied: boolean) => void;
}

/** Watches the host until `signal` is aborted. */
export async function watchHost(
  agent: AgentClient,
  clock: Clock,
  { onHost, onFailure }: HostWatchEvents,
  signal: AbortSignal,
): Promise<void> {
  let responses: Partial<HostResponses> = {};
  const failing = new Set<string>();
  /** Whether the polled data may be outdated. It is set when a blocking query returns after the last poll. */
  let isStale = false;
  let wake = (): void => undefined;
  const put = (name: string, update: Partial<HostResponses>): void => {
    responses = { ...responses, ...update };
    failing.delete(name);
    const { self, services, checks } = responses;
    if (!self || !services || !checks || !('registrator' in responses && 'timeline' in responses)) return;
    const { registrator, timeline } = responses;
    if (failing.size === 0)
      onHost(hostOf({ ...responses, self, services, checks, registrator, timeline }, agent.endpoint));
  };
  const failed =
    (name: string) =>
    (isDenied: boolean): void => {
      failing.add(name);
      onFailure(isDenied);
    };
  const follow = (name: 'registrator' | 'timeline', query: Readonly<Record<string, true>> = {}): Promise<void> => {
    const blockingQuery = new BlockingQuery<HostResponses[typeof name]>(agent, `/v1/agent/${name}`, query);
    const runQuery = async (): Promise<number> => {
      const { data, nextMs } = await blockingQuery.fetch(signal);
      put(name, { [name]: data });
      isStale = true;
      wake();
      return nextMs;
    };
    return repeatQuery(runQuery, failed(name), (ms) => delay(clock, ms, signal), signal);
  };
  const poll = async (): Promise<number> => {
    isStale = false;
    const options = { signal, timeoutMs: requestTimeoutMs };
    const [self, services, checks, problems] = await Promise.all([
      agent.json<HostResponses['self']>('GET', '/v1/agent/self', options),
      agent.json<HostResponses['services']>('GET', '/v1/agent/services', options),
      agent.json<HostResponses['checks']>('GET', '/v1/agent/checks', options),
      orMissing(agent.json<ProblemsView>('GET', '/v1/agent/problems', options)),
    ]);
    put('services', { self, services, checks, problems });
    const replacements = await fetchReplacementReports(agent, responses.registrator);
    if (replacements.length > 0 && !signal.aborted) put('services', { replacements });
    return pollMs;
  };
  const waitForChange = async (ms: number): Promise<void> => {
    const changed = new AbortController();
    wake = () => changed.abort();
    await delay(clock, isStale ? minDelayMs : ms, signal, changed.signal);
  };
  await Promise.all([
    follow('registrator'),
    follow('timeline', { checks: true, pauses: true }),
    repeatQuery(poll, failed('services'), waitForChange, signal),
  ]);
}

/**
 * Watches the services and nodes of the datacenter. `onCluster` receives undefined if the agent has no summary
 * endpoint, which is the case with Consul.
 */
export async function watchCluster(
  agent: AgentClient,
  clock: Clock,
  onCluster: (cluster: Cluster | undefined) => void,
  signal: AbortSignal,
): Promise<void> {
  const blockingQuery = new BlockingQuery<SummaryView>(agent, '/v1/internal/ui/summary');
  const read = <T>(path: string, query = {}): Promise<T> =>
    agent.json('GET', path, { query, signal, timeoutMs: requestTimeoutMs });
  let catalog: Omit<Cluster, 'reports' | 'failingContainers'> | undefined;
  let reports: readonly ReceivedHostReport[] = [];
  let view: HostReportsView | undefined;
  const publish = (): void => {
    if (catalog === undefined) return;
    const failingChecks = catalog.failingChecks.map(checkDetailsIn(reports));
    onCluster({ ...catalog, failingChecks, reports, failingContainers: failingContainersIn(reports, clock.wallMs()) });
  };
  const requestReports = (since: string): Promise<HostReportsView> =>
    read('/v1/internal/ui/hosts', { problems: true, containers: true, since });
  const pollReports = async (): Promise<number> => {
    // Without the reports, the list only lacks the services that have no instance.
    view = await readChangedReports(view, requestReports).catch(() => undefined);
    reports = view?.hosts ?? [];
    if (!signal.aborted) publish();
    return pollMs;
  };
  const watchCatalog = async (): Promise<number> => {
    const { data, nextMs } = await blockingQuery.fetch(signal);
    if (data === undefined) {
      catalog = undefined;
      onCluster(undefined);
      return nextMs;
    }
    const [critical, warning, members] = await Promise.all([
      read<readonly HealthCheck[]>('/v1/health/state/critical'),
      read<readonly HealthCheck[]>('/v1/health/state/warning'),
      read<readonly Member[]>('/v1/agent/members'),
    ]);
    catalog = { services: data.Services, nodes: data.Nodes, members, failingChecks: [...critical, ...warning] };
    publish();
    return nextMs;
  };
  // Failures are ignored here, because `watchHost` already reports an unreachable agent.
  const pause = (ms: number): Promise<void> => delay(clock, ms, signal);
  await Promise.all([watchCatalog, pollReports].map((query) => repeatQuery(query, () => undefined, pause, signal)));
}
