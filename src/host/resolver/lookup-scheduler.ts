/**
 * Keeps lookups that hang from delaying the others. Node.js runs only two calls of `getaddrinfo` at once, and cannot
 * cancel them. Local names therefore get one of these threads, and all other names share the second. A lookup that has
 * no result soon is repeated in a child process. Every result comes from the system's resolver, and none is cached.
 */
import type { LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import { ConcurrencyLimiter } from '../../base/lib/index.ts';

/** How long a lookup waits for its thread before it starts a process, in ms. Most DNS responses arrive sooner. */
const threadWaitMs = 150;
/**
 * The successive attempts in child processes, each with its own limit. The first is short, so that names that hang
 * soon free their slots. The second outlasts the resolver's usual retries.
 */
const processAttempts = [
  { timeoutMs: 1_000, processesMax: 24 },
  { timeoutMs: 60_000, processesMax: 8 },
] as const;
/** The number of names whose last success is remembered, which exceeds the checks of a large host. */
const resolvedNamesMax = 10_000;

type Addresses = readonly LookupAddress[];
/** The list is empty if the name does not resolve. */
export type ProcessLookupResult = Addresses | 'timed out' | 'unavailable';

interface LookupOptions {
  /** 4, 6, or 0 for both. */
  readonly family: number;
  readonly hints: number;
}

export interface LookupSchedulerDeps {
  /** Returns whether the name probably resolves without DNS. */
  readonly isLocal: (name: string) => boolean;
  readonly inThread: (name: string, options: LookupOptions) => Promise<Addresses>;
  readonly inProcess: (name: string, timeoutMs: number) => Promise<ProcessLookupResult>;
}

class Pool {
  readonly thread = new ConcurrencyLimiter(1);
  readonly attempts = processAttempts.map(({ timeoutMs, processesMax }) => ({
    timeoutMs,
    processes: new ConcurrencyLimiter(processesMax),
  }));
}

export class LookupScheduler {
  readonly #deps: LookupSchedulerDeps;
  readonly #localPool = new Pool();
  readonly #dnsPool = new Pool();
  /** Callers share a pending lookup, so the queues do not grow with each run of a check. */
  readonly #pending = new Map<string, Promise<Addresses>>();
  /** The names whose last lookup succeeded. They precede the others in each queue. */
  readonly #resolvedNames = new Set<string>();

  constructor(deps: LookupSchedulerDeps) {
    this.#deps = deps;
  }

  async resolve(name: string, options: LookupOptions): Promise<Addresses> {
    if (isIP(name) !== 0) return [{ address: name, family: isIP(name) }];
    const key = `${options.family} ${options.hints} ${name}`;
    const shared = this.#pending.get(key);
    if (shared !== undefined) return shared;
    const lookup = this.#lookUp(name, options, { urgent: this.#resolvedNames.delete(key) });
    this.#pending.set(key, lookup);
    try {
      const found = await lookup;
      if (this.#resolvedNames.size >= resolvedNamesMax) this.#resolvedNames.clear();
      this.#resolvedNames.add(key);
      return found;
    } finally {
      this.#pending.delete(key);
    }
  }

  #lookUp(name: string, options: LookupOptions, priority: { readonly urgent: boolean }): Promise<Addresses> {
    const { isLocal, inThread, inProcess } = this.#deps;
    const pool = isLocal(name) ? this.#localPool : this.#dnsPool;
    let isSettled = false;
    let hasThread = false;
    let timer: NodeJS.Timeout | undefined;
    return new Promise<Addresses>((resolve, reject) => {
      const useThread = async (): Promise<void> => {
        if (isSettled) return;
        hasThread = true;
        resolve(await inThread(name, options));
      };
      const useProcesses = async (): Promise<void> => {
        for (const { timeoutMs, processes } of pool.attempts) {
          const result = await processes.run(async () => (isSettled ? [] : inProcess(name, timeoutMs)), priority);
          if (isSettled || result === 'unavailable') return;
          if (result === 'timed out') continue;
          const found = result.filter(({ family }) => options.family === 0 || family === options.family);
          if (found.length > 0) return resolve(found);
          break;
        }
        // The thread's error is preferred, because it has the exact cause.
        if (!hasThread) reject(new Error(`lookup ${name}: no such host, or the resolver does not respond`));
      };
      pool.thread.run(useThread, priority).catch(reject);
      // After a stall of the agent, `setImmediate` lets the thread deliver a result that is already there.
      timer = setTimeout(() => setImmediate(() => void useProcesses().catch(reject)), threadWaitMs);
    }).finally(() => {
      isSettled = true;
      clearTimeout(timer);
    });
  }
}
