/**
 * Distributed locks and semaphores that use the protocol of Consul's Go client library, so that they interoperate with
 * its locks. Both use a session with a TTL. A lock acquires a key with the session, and a semaphore stores its holders
 * in a key that it updates by compare-and-set. The key's flags identify the kind, and a key of the other kind is never
 * modified.
 */
import { parseGoJson } from '../codec/index.ts';
import { type Clock, sleep } from '../interfaces/index.ts';
import { trimTrailing } from '../lib/index.ts';
import { type AgentClient, type ClientQuery, UnexpectedResponseError } from './agent-client.ts';

/** The KV flags that mark a key as a lock or a semaphore, as defined by Consul's client library. */
const lockFlags = 0x2d_dc_cb_c0_58_a5_0c_18n;
const semaphoreFlags = 0xe0_f6_9a_2b_aa_41_4d_e0n;
/** The session TTL, in ms. The servers' minimum is 10 s. */
const sessionTtlMs = 15_000;
/** The maximum wait of one blocking query, in ms. */
const waitMs = 15_000;
/** The retry delay when the lock is free but cannot be acquired because of the lock delay, in ms. */
const retryMs = 5000;
/** The retry delay after a failed check of whether the lock is still held, in ms. */
const monitorRetryMs = 1000;
/**
 * The maximum number of attempts to release a semaphore. The holder list is small, so more conflicts indicate another
 * problem.
 */
const releaseAttemptsMax = 100;

export interface LockOptions {
  /** The KV prefix of the lock's keys, without a trailing slash. */
  readonly prefix: string;
  /** The maximum number of concurrent holders. */
  readonly limit: number;
  readonly sessionName: string;
  /** The number of retries when the query that monitors the held lock fails. */
  readonly monitorRetries: number;
}

export interface HeldLock {
  /** Resolves when the lock is lost. It never rejects. */
  readonly lost: Promise<void>;
  /**
   * Releases the lock.
   * @throws Error `Lock not held` if the lock was lost.
   */
  release(): Promise<void>;
  /**
   * Deletes the lock key if it is unused.
   * @returns false if another client holds or is acquiring the lock.
   */
  cleanup(): Promise<boolean>;
}

interface KvEntry {
  readonly Key: string;
  readonly Flags: number | bigint;
  readonly Value: string | null;
  readonly Session?: string;
  readonly ModifyIndex: number | bigint;
}

/** KV entries and the index for the next blocking query. */
interface KvReadResult {
  readonly entries: readonly KvEntry[];
  readonly index: string;
}

/** Returns the key that stores the lock. */
export function lockKey(prefix: string): string {
  return `${trimTrailing(prefix, '/')}/.lock`.replace(/^\/+/, '');
}

/**
 * Waits until the lock is acquired.
 * @param signal Cancels the wait.
 * @returns undefined if the wait was cancelled.
 * @throws Error if the key is used for another purpose or a request fails.
 */
export async function acquireLock(
  client: AgentClient,
  clock: Clock,
  options: LockOptions,
  signal: AbortSignal,
): Promise<HeldLock | undefined> {
  const single = options.limit === 1;
  const session = await Session.create(client, clock, options.sessionName, single ? 'release' : 'delete');
  const protocol = single ? lockProtocol(client, options, session.id) : semaphoreProtocol(client, options, session.id);
  try {
    await protocol.register();
    let index = '0';
    while (!signal.aborted) {
      const state = await protocol.attempt(index, signal);
      if (state.held) return monitorHeldLock(clock, options, session, protocol);
      index = state.index;
      if (state.shouldDelay) await sleep(clock, retryMs, signal);
    }
  } catch (error) {
    if (!signal.aborted) {
      await session.destroy();
      throw error;
    }
  }
  await session.destroy();
  return undefined;
}

function monitorHeldLock(clock: Clock, options: LockOptions, session: Session, protocol: Protocol): HeldLock {
  const stop = new AbortController();
  const lost = (async (): Promise<void> => {
    let index = '0';
    let failures = 0;
    while (!stop.signal.aborted) {
      try {
        const state = await protocol.checkHeld(index, stop.signal);
        if (!state.held) return;
        index = state.index;
        failures = 0;
      } catch {
        if (stop.signal.aborted || ++failures > options.monitorRetries) return;
        await sleep(clock, monitorRetryMs, stop.signal).catch(() => undefined);
      }
    }
  })();
  return {
    lost,
    async release() {
      stop.abort();
      try {
        await protocol.release();
      } finally {
        await session.destroy();
      }
    },
    cleanup: () => protocol.cleanup(),
  };
}

interface LockState {
  readonly held: boolean;
  readonly index: string;
  /**
   * The lock is free but could not be acquired, so the caller retries after a delay instead of waiting for a change.
   */
  readonly shouldDelay?: boolean;
}

interface Protocol {
  register(): Promise<void>;
  attempt(index: string, signal: AbortSignal): Promise<LockState>;
  checkHeld(index: string, signal: AbortSignal): Promise<LockState>;
  release(): Promise<void>;
  cleanup(): Promise<boolean>;
}

function lockProtocol(client: AgentClient, { prefix }: LockOptions, session: string): Protocol {
  const key = lockKey(prefix);
  const read = async (index: string, signal?: AbortSignal): Promise<{ entry: KvEntry | undefined; index: string }> => {
    const found = await readKeys(client, key, { consistent: true, ...blockingQuery(index) }, signal);
    const [entry] = found.entries;
    if (entry !== undefined && BigInt(entry.Flags) !== lockFlags) {
      throw new Error('Existing key does not match lock use');
    }
    return { entry, index: found.index };
  };
  return {
    register: async () => undefined,
    async attempt(afterIndex, signal) {
      const { entry, index } = await read(afterIndex, signal);
      if (entry?.Session) return { held: entry.Session === session, index };
      const held = await writeKey(client, 'PUT', key, { acquire: session, flags: lockFlags });
      return { held, index: '0', shouldDelay: !held && !(await read('0', signal)).entry?.Session };
    },
    async checkHeld(afterIndex, signal) {
      const { entry, index } = await read(afterIndex, signal);
      return { held: entry?.Session === session, index };
    },
    async release() {
      if (!(await writeKey(client, 'PUT', key, { release: session, flags: lockFlags }))) {
        throw new Error('Lock not held');
      }
    },
    async cleanup() {
      const { entry } = await read('0');
      if (entry === undefined) return true;
      return !entry.Session && (await writeKey(client, 'DELETE', key, { cas: entry.ModifyIndex }));
    },
  };
}

/** The value of a semaphore key. */
interface Holders {
  readonly Limit: number;
  readonly Holders: Readonly<Record<string, boolean>>;
}

function semaphoreProtocol(client: AgentClient, { prefix, limit }: LockOptions, session: string): Protocol {
  const key = lockKey(prefix);
  const folder = key.slice(0, -'.lock'.length);
  const contender = `${folder}${session}`;
  /** Reads the holders whose sessions are alive, and the modify index of the semaphore key. */
  const read = async (afterIndex: string, signal?: AbortSignal) => {
    const { entries, index } = await readKeys(
      client,
      folder,
      { consistent: true, recurse: true, ...blockingQuery(afterIndex) },
      signal,
    );
    const entry = entries.find((one) => one.Key === key);
    if (entry !== undefined && BigInt(entry.Flags) !== semaphoreFlags) {
      throw new Error('Existing key does not match semaphore use');
    }
    const stored = entry?.Value ? (parseGoJson(Buffer.from(entry.Value, 'base64')) as Holders) : undefined;
    if (stored !== undefined && stored.Limit !== limit) {
      throw new Error(`semaphore limit conflict (lock: ${stored.Limit}, local: ${limit})`);
    }
    const alive = new Set(entries.filter((one) => one.Key !== key).map((one) => one.Session));
    const holders = Object.keys(stored?.Holders ?? {}).filter((holder) => alive.has(holder));
    return { holders, version: entry?.ModifyIndex ?? 0, index };
  };
  const write = (holders: readonly string[], version: number | bigint): Promise<boolean> => {
    const value: Holders = { Limit: limit, Holders: Object.fromEntries(holders.map((holder) => [holder, true])) };
    return writeKey(client, 'PUT', key, { cas: version, flags: semaphoreFlags }, JSON.stringify(value));
  };
  return {
    async register() {
      if (!(await writeKey(client, 'PUT', contender, { acquire: session, flags: semaphoreFlags }))) {
        throw new Error('failed to make contender entry');
      }
    },
    async attempt(afterIndex, signal) {
      const { holders, version, index } = await read(afterIndex, signal);
      if (holders.includes(session)) return { held: true, index };
      if (holders.length >= limit) return { held: false, index };
      // If another writer wins the compare-and-set, index "0" makes the next read return immediately.
      return { held: await write([...holders, session], version), index: '0' };
    },
    async checkHeld(afterIndex, signal) {
      const { holders, index } = await read(afterIndex, signal);
      return { held: holders.includes(session), index };
    },
    async release() {
      for (let attempt = 0; attempt < releaseAttemptsMax; attempt++) {
        const { holders, version } = await read('0');
        if (!holders.includes(session)) throw new Error('Semaphore not held');
        const others = holders.filter((holder) => holder !== session);
        if (await write(others, version)) {
          await writeKey(client, 'DELETE', contender, {});
          return;
        }
      }
      throw new Error(
        `failed to release the semaphore: ${key} was modified concurrently in all ${releaseAttemptsMax} attempts`,
      );
    },
    async cleanup() {
      const { holders, version } = await read('0');
      if (BigInt(version) === 0n) return true;
      return holders.length === 0 && (await writeKey(client, 'DELETE', key, { cas: version }));
    },
  };
}

/** A session that renews itself until it is destroyed. */
class Session {
  readonly id: string;
  readonly #client: AgentClient;
  readonly #stop = new AbortController();

  private constructor(client: AgentClient, id: string) {
    this.#client = client;
    this.id = id;
  }

  static async create(
    client: AgentClient,
    clock: Clock,
    name: string,
    behavior: 'release' | 'delete',
  ): Promise<Session> {
    const body = JSON.stringify({ Name: name, TTL: `${sessionTtlMs / 1000}s`, Behavior: behavior });
    const { ID } = await client.json<{ readonly ID: string }>('PUT', '/v1/session/create', { body });
    const session = new Session(client, ID);
    void session.#renew(clock);
    return session;
  }

  async destroy(): Promise<void> {
    this.#stop.abort();
    await this.#client.ok('PUT', `/v1/session/destroy/${this.id}`).catch(() => undefined);
  }

  async #renew(clock: Clock): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        await sleep(clock, sessionTtlMs / 2, signal);
        await this.#client.ok('PUT', `/v1/session/renew/${this.id}`, { signal });
      } catch {
        // An expired session is detected as a lost lock. Any other error is transient or leads to expiry.
      }
    }
  }
}

/** Returns the parameters of a blocking query after `index`, or of a non-blocking query for "0". */
function blockingQuery(index: string): ClientQuery {
  return index === '0' ? {} : { index, wait: `${waitMs}ms` };
}

async function readKeys(
  client: AgentClient,
  key: string,
  query: ClientQuery,
  signal: AbortSignal | undefined,
): Promise<KvReadResult> {
  const { status, headers, body } = await client.request('GET', `/v1/kv/${key}`, { query, signal });
  const index = String(headers['x-consul-index'] ?? '0');
  if (status === 404) return { entries: [], index };
  if (status !== 200) throw new UnexpectedResponseError(status, body.toString('utf8'));
  return { entries: parseGoJson(body) as readonly KvEntry[], index };
}

async function writeKey(
  client: AgentClient,
  method: 'PUT' | 'DELETE',
  key: string,
  query: ClientQuery,
  body = '',
): Promise<boolean> {
  const response = await client.ok(method, `/v1/kv/${key}`, { query, body });
  return response.body.toString('utf8').trim() === 'true';
}
