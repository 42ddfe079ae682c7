/**
 * Implements the lock and semaphore protocols of Consul's Go client library, so that Portolan and Consul clients can
 * share locks. A lock acquires a key with a session. A semaphore stores its holders in a key and updates the key by
 * compare-and-set. The KV flags record which protocol a key belongs to, and the other protocol refuses to use that key.
 */
import { parseGoJson } from '../../base/codec/index.ts';
import { semaphoreFlags } from '../../base/model/index.ts';
import { type AgentClient, type ClientQuery, UnexpectedResponseError } from '../agent-client.ts';
import { normalizeKey } from '../kv-key-normalization.ts';
import { requestTimeoutMs } from './session.ts';

/** The KV flags that mark a key as a lock, as defined by Consul's client library. */
const lockFlags = 0x2d_dc_cb_c0_58_a5_0c_18n;
/**
 * The maximum number of compare-and-set attempts to release a semaphore. Few clients write the holder list, so more
 * conflicts indicate a different problem.
 */
const releaseAttemptsMax = 100;
const sessionIdPattern = /^[\da-f-]{36}$/i;

interface KvEntry {
  readonly Key: string;
  readonly Flags: number | bigint;
  readonly Value: string | null;
  readonly Session?: string;
  readonly ModifyIndex: number | bigint;
}

interface ReadOptions {
  /** The query blocks until the data's index exceeds this value. With "0", it does not block. */
  readonly index: string;
  readonly waitMs: number;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

const nonBlockingRead: ReadOptions = { index: '0', waitMs: 0, timeoutMs: requestTimeoutMs };

interface LockState {
  readonly held: boolean;
  /** The index for the next query. */
  readonly index: string;
  /**
   * Whether the key is blocked by the lock delay of a previous holder. A blocking query does not return when the delay
   * ends, so the caller must poll.
   */
  readonly shouldDelay?: boolean;
}

export interface Protocol {
  register(): Promise<void>;
  attempt(options: ReadOptions): Promise<LockState>;
  /**
   * Returns whether this client might hold the lock. It might if it sent an acquire request that the server did not
   * refuse.
   */
  hasWritten(): boolean;
  checkHeld(options: ReadOptions): Promise<LockState>;
  release(): Promise<void>;
  cleanup(): Promise<boolean>;
}

/** Returns the key that stores the lock. */
export function lockKey(prefix: string): string {
  return normalizeKey(`${prefix}/.lock`);
}

export function lockProtocol(client: AgentClient, prefix: string, session: string): Protocol {
  const key = lockKey(prefix);
  let hasWritten = false;
  const read = async (options: ReadOptions): Promise<{ entry: KvEntry | undefined; index: string }> => {
    const { entries, index } = await readKeys(client, key, {}, options);
    const [entry] = entries;
    if (entry !== undefined && BigInt(entry.Flags) !== lockFlags) {
      throw new Error('Existing key does not match lock use');
    }
    return { entry, index };
  };
  return {
    register: async () => undefined,
    async attempt(options) {
      const { entry, index } = await read(options);
      if (entry?.Session) return { held: entry.Session === session, index };
      hasWritten = true;
      const held = await writeKey(client, 'PUT', key, { acquire: session, flags: lockFlags });
      hasWritten = held;
      return { held, index: '0', shouldDelay: !held && !(await read({ ...options, index: '0' })).entry?.Session };
    },
    hasWritten: () => hasWritten,
    async checkHeld(options) {
      const { entry, index } = await read(options);
      return { held: entry?.Session === session, index };
    },
    async release() {
      if (!(await writeKey(client, 'PUT', key, { release: session, flags: lockFlags }))) {
        throw new Error('Lock not held');
      }
    },
    async cleanup() {
      const { entry } = await read(nonBlockingRead);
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

export function semaphoreProtocol(client: AgentClient, prefix: string, limit: number, session: string): Protocol {
  const key = lockKey(prefix);
  const folder = key.slice(0, -'.lock'.length);
  let hasWritten = false;
  /**
   * Reads the semaphore. The result has the live holders, the holders whose session has expired, and the key's modify
   * index.
   */
  const read = async (options: ReadOptions) => {
    const { entries, index } = await readKeys(client, folder, { recurse: true }, options);
    const entry = entries.find((one) => one.Key === key);
    if (entry !== undefined && BigInt(entry.Flags) !== semaphoreFlags) {
      throw new Error('Existing key does not match semaphore use');
    }
    const stored = entry?.Value ? (parseGoJson(Buffer.from(entry.Value, 'base64')) as Holders) : undefined;
    if (stored !== undefined && stored.Limit !== limit) {
      throw new Error(`semaphore limit conflict (lock: ${stored.Limit}, local: ${limit})`);
    }
    const alive = new Set(entries.filter((one) => one.Key !== key).map((one) => one.Session));
    const listed = Object.keys(stored?.Holders ?? {}).filter((holder) => sessionIdPattern.test(holder));
    return {
      holders: listed.filter((holder) => alive.has(holder)),
      expired: listed.filter((holder) => !alive.has(holder)),
      isRegistered: alive.has(session),
      version: entry?.ModifyIndex ?? 0,
      index,
    };
  };
  const write = (holders: readonly string[], version: number | bigint): Promise<boolean> => {
    const value: Holders = { Limit: limit, Holders: Object.fromEntries(holders.map((holder) => [holder, true])) };
    return writeKey(client, 'PUT', key, { cas: version, flags: semaphoreFlags }, JSON.stringify(value));
  };
  const acquireContenderKey = (owner: string): Promise<boolean> =>
    writeKey(client, 'PUT', folder + owner, { acquire: session, flags: semaphoreFlags });
  /**
   * Returns the holders whose session has expired but whose lock delay has not passed. Their processes may still be
   * running. Each holder has a key that is named after its session ID, and the servers apply the lock delay to that
   * key. The function therefore tries to acquire the key of each expired holder, which fails during the delay.
   */
  const inLockDelay = async (expired: readonly string[]): Promise<string[]> => {
    const delayed: string[] = [];
    for (const holder of expired) {
      if (await acquireContenderKey(holder)) await writeKey(client, 'DELETE', folder + holder, {});
      else delayed.push(holder);
    }
    return delayed;
  };
  return {
    async register() {
      if (!(await acquireContenderKey(session))) throw new Error('failed to make contender entry');
    },
    async attempt(options) {
      const { holders, expired, isRegistered, version, index } = await read(options);
      if (!isRegistered) throw new Error('the session has ended or its contender key was deleted');
      if (holders.includes(session)) return { held: true, index };
      if (holders.length >= limit) return { held: false, index };
      const occupied = [...holders, ...(await inLockDelay(expired))];
      if (occupied.length >= limit) return { held: false, index: '0', shouldDelay: true };
      hasWritten = true;
      const held = await write([...occupied, session], version);
      hasWritten = held;
      // If another writer wins the compare-and-set, index "0" makes the next read return immediately.
      return { held, index: '0' };
    },
    hasWritten: () => hasWritten,
    async checkHeld(options) {
      const { holders, index } = await read(options);
      return { held: holders.includes(session), index };
    },
    async release() {
      for (let attempt = 0; attempt < releaseAttemptsMax; attempt++) {
        const { holders, expired, version } = await read(nonBlockingRead);
        if (!holders.includes(session)) throw new Error('Semaphore not held');
        if (await write([...holders.filter((holder) => holder !== session), ...expired], version)) {
          await writeKey(client, 'DELETE', folder + session, {});
          return;
        }
      }
      throw new Error(
        `failed to release the semaphore: ${key} was modified concurrently in all ${releaseAttemptsMax} attempts`,
      );
    },
    async cleanup() {
      const { holders, expired, version } = await read(nonBlockingRead);
      if (BigInt(version) === 0n) return true;
      return holders.length + expired.length === 0 && (await writeKey(client, 'DELETE', key, { cas: version }));
    },
  };
}

/** Reads entries with a consistent query, and returns them with the index for the next query. */
async function readKeys(
  client: AgentClient,
  key: string,
  query: ClientQuery,
  { index: afterIndex, waitMs, timeoutMs, signal }: ReadOptions,
): Promise<{ readonly entries: readonly KvEntry[]; readonly index: string }> {
  const { status, headers, body } = await client.request('GET', `/v1/kv/${key}`, {
    query: { ...query, consistent: true, ...(afterIndex !== '0' && { index: afterIndex, wait: `${waitMs}ms` }) },
    timeoutMs,
    signal,
  });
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
  const response = await client.ok(method, `/v1/kv/${key}`, { query, body, timeoutMs: requestTimeoutMs });
  return response.body.toString('utf8').trim() === 'true';
}
