// Checks the lookups of one agent process against the rules in .github/architecture.md.
import type { Agent } from './agents.ts';
import type { CatalogHistory, Service } from './catalog-history.ts';
import type { LookupResult } from './lookup-apis.ts';

/** The error that a reported age may have, in ms. A server does not notice that a message was delayed by up to 1 s. */
const ageToleranceMs = 1100;
/** The time that an agent gets to find a healthy server, and that a watcher gets to see a change, in ms. */
const recoveryMs = 15_000;

/** `dns`, or the query parameters of an HTTP request. */
export type Mode = 'dns' | 'stale' | 'cached' | 'max_stale=5s' | 'max_stale=20s' | 'leader';

export interface Lookup {
  readonly service: Service;
  readonly mode: Mode;
  /** Whether it is a blocking query. */
  readonly isWatch: boolean;
  readonly startMs: number;
  /** How long the agent had been able to reach a healthy server at the start, in ms. */
  readonly connectedMs: number;
  /** The oldest version that the results before the start allow, or undefined if there were none. */
  readonly oldestAllowed: number | undefined;
}

export type Rule = 'committed' | 'monotonic' | 'index' | 'watch' | 'age' | 'current' | 'available';

interface Watcher {
  readonly addresses: string;
  /** Since when other reads have returned a different result, in ms. */
  differsSinceMs: number | undefined;
}

export class LookupRules {
  readonly #agent: Agent;
  readonly #history: CatalogHistory;
  readonly #violated: (rule: Rule, what: string) => void;
  readonly #oldestAllowed = new Map<Service, number>();
  /** When DNS first returned each service, in ms. */
  readonly #knownNames = new Map<Service, number>();
  /** The result that was served for each service, mode and index. */
  readonly #byIndex = new Map<string, string>();
  readonly #watchers = new Map<Service, Watcher>();

  constructor(agent: Agent, history: CatalogHistory, violated: (rule: Rule, what: string) => void) {
    this.#agent = agent;
    this.#history = history;
    this.#violated = violated;
  }

  begin(lookup: Omit<Lookup, 'startMs' | 'oldestAllowed'>): Lookup {
    return {
      ...lookup,
      startMs: this.#agent.clock.monotonicMs(),
      oldestAllowed: this.#oldestAllowed.get(lookup.service),
    };
  }

  /**
   * @param result undefined if the lookup failed.
   * @param stayedConnected whether the agent could reach a healthy server during the whole lookup.
   */
  end(lookup: Lookup, result: LookupResult | undefined, stayedConnected: boolean): void {
    const { service, mode, isWatch } = lookup;
    const violated = (rule: Rule, what: string): void => {
      const outcome = result === undefined ? 'an error' : JSON.stringify(result);
      const request = `${mode}${isWatch ? ' watch' : ''} of ${service} from ${Math.round(lookup.startMs)} ms`;
      this.#violated(rule, `${this.#agent.name}: ${request} returned ${outcome}, ${what}`);
    };
    const isConnected = stayedConnected && lookup.connectedMs >= recoveryMs;
    if (isWatch) this.#watchers.delete(service);
    if (result === undefined) {
      if (this.#hasLastKnownResult(lookup)) violated('available', 'although the name was known');
      else if (isConnected && !isWatch && mode !== 'leader') violated('available', 'although a server was healthy');
      return;
    }
    this.#checkVersion(lookup, result, isConnected, violated);
    this.#checkIndex(lookup, result, violated);
    if (mode === 'stale') this.#checkWatcher(lookup, result, violated);
  }

  #checkVersion(lookup: Lookup, result: LookupResult, isConnected: boolean, violated: Report): void {
    const { service, mode, startMs, oldestAllowed } = lookup;
    const { address, isServer, clock } = this.#agent;
    // A client may correct the state of its own instance, so that instance is not compared.
    const versions = this.#history.matching(service, result.addresses, address);
    if (versions.length === 0) {
      const isFallback = mode === 'dns' && result.addresses.join() === address && !this.#hasLastKnownResult(lookup);
      if (!isFallback) violated('committed', 'which was never the state of the service');
      else if (!this.#agent.wasHealthySince(startMs)) violated('committed', 'although that instance was critical');
      else if (isConnected) violated('current', 'although a server was healthy');
      return;
    }
    if (mode === 'dns' && !this.#knownNames.has(service)) this.#knownNames.set(service, clock.monotonicMs());

    const next = versions.find(({ number }) => number >= (oldestAllowed ?? 0));
    if (next !== undefined)
      this.#oldestAllowed.set(service, Math.max(next.number, this.#oldestAllowed.get(service) ?? 0));
    // A server's own state can be older than the results that it has forwarded.
    else if (!isServer && versions[0]!.number >= this.#history.restoredBefore[service]) {
      violated('monotonic', `which is version ${versions.at(-1)!.number}, after version ${oldestAllowed}`);
    }

    const ageMs = Math.round(startMs - Math.max(...versions.map(({ replacedAtMs }) => replacedAtMs)));
    const limitMs = Math.min(result.ageMs ?? Infinity, this.#ageLimitMs(mode));
    if (ageMs > limitMs + ageToleranceMs) violated('age', `which had been outdated for ${ageMs} ms`);
    else if (isConnected && ageMs > recoveryMs) violated('current', `outdated for ${ageMs} ms with a healthy server`);
  }

  /** Returns whether DNS has returned the name before, and no `max_stale` keeps it from doing so again. */
  #hasLastKnownResult({ service, mode, startMs }: Lookup): boolean {
    if (!this.#agent.keepsResults()) return false;
    return (
      mode === 'dns' && (this.#knownNames.get(service) ?? Infinity) < startMs && this.#ageLimitMs(mode) === Infinity
    );
  }

  #ageLimitMs(mode: Mode): number {
    if (mode === 'dns')
      return this.#agent.config.dns.maxStaleMs < 3_600_000 ? this.#agent.config.dns.maxStaleMs : Infinity;
    return mode === 'max_stale=5s' ? 5000 : mode === 'max_stale=20s' ? 20_000 : Infinity;
  }

  #checkIndex({ service, mode }: Lookup, { index, addresses }: LookupResult, violated: Report): void {
    if (index === undefined) return;
    const key = `${service} ${mode} ${index} ${this.#history.restoredBefore[service]}`;
    const earlier = this.#byIndex.get(key) ?? addresses.join();
    if (earlier !== addresses.join()) violated('index', `but that index was used for [${earlier}]`);
    this.#byIndex.set(key, earlier);
  }

  #checkWatcher({ service, isWatch }: Lookup, { addresses }: LookupResult, violated: Report): void {
    if (isWatch) this.#watchers.set(service, { addresses: addresses.join(), differsSinceMs: undefined });
    const watcher = this.#watchers.get(service);
    if (watcher === undefined) return;
    const nowMs = this.#agent.clock.monotonicMs();
    watcher.differsSinceMs = watcher.addresses === addresses.join() ? undefined : (watcher.differsSinceMs ?? nowMs);
    if (nowMs - (watcher.differsSinceMs ?? nowMs) > recoveryMs) {
      violated(
        'watch',
        `but a watcher of [${watcher.addresses}] has not been woken since ${Math.round(watcher.differsSinceMs!)} ms`,
      );
    }
  }
}

type Report = (rule: Rule, what: string) => void;
