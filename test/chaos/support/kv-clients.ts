/**
 * KV clients that concurrently use a few keys through random servers and record each request, its timing and its
 * response. An unexpected response counts as no response, because the write may or may not have been applied.
 */
import type { Random } from '../../../src/base/interfaces/index.ts';
import type { Member } from '../../helpers/agents/cluster.ts';
import { waitUntil } from '../../helpers/wait.ts';
import type { KvInput, KvOperation, KvOutput } from './kv-model.ts';

export interface KvClientOptions {
  readonly servers: readonly Member[];
  /** The key prefix, which is unique per history. */
  readonly prefix: string;
  readonly keys: number;
  /** One session per client, which it uses for locks. */
  readonly sessions: readonly string[];
  readonly random: Random;
  /** The number of operations that each client performs. */
  readonly operations: number;
  /** The clients stop after this time even if they have operations left (ms). */
  readonly limitMs: number;
}

/** The request timeout (ms). It is longer than most elections, so that few writes have an unknown outcome. */
const requestTimeoutMs = 2_500;
/** The maximum pause between two operations of a client (ms). */
const pauseMsMax = 60;
/**
 * The probability that a client repeats its last read. Repeated reads test the leader's response cache. A cache hit
 * requires a connection on the HTTP fast path and no write between the two reads.
 */
const repeatedReads = 0.7;
/** The backoff after an error (ms), so that a client does not use up its operations while there is no leader. */
const afterErrorMs = 250;

interface WirePair {
  readonly Value: string | null;
  readonly Session?: string;
  readonly LockIndex: number;
  readonly ModifyIndex: number;
}

/**
 * Creates a session without checks. It retries until the server's node is in the catalog, which happens soon after
 * start-up.
 */
export async function createSession(server: Member): Promise<string> {
  const wanted = { NodeChecks: [], Checks: [], LockDelay: '0s' };
  const { ID } = await waitUntil(`a session at ${server.name}`, () =>
    server.put<{ readonly ID: string }>('/v1/session/create', wanted).catch(() => undefined),
  );
  return ID;
}

/** Runs all clients until they finish, and returns their operations. The promise never rejects. */
export async function recordHistory(options: KvClientOptions): Promise<readonly KvOperation[]> {
  const history: KvOperation[] = [];
  await Promise.all(options.sessions.map((session, at) => runClient(options, `c${at}`, session, history)));
  return history;
}

async function runClient(
  options: KvClientOptions,
  client: string,
  session: string,
  history: KvOperation[],
): Promise<void> {
  const { servers, prefix, keys, random, operations, limitMs } = options;
  /** The index that this client last read for each key. */
  const seen = new Map<string, number>();
  const untilMs = performance.now() + limitMs;
  /** The last read, which may be repeated. */
  let lastRead: { readonly server: Member; readonly key: string } | undefined;
  for (let count = 0; count < operations && performance.now() < untilMs; count++) {
    const isRepeated = lastRead !== undefined && random.next() < repeatedReads;
    const { server, key } =
      lastRead !== undefined && isRepeated
        ? lastRead
        : { server: pick(servers, random), key: `${prefix}/${Math.floor(random.next() * keys)}` };
    const input: KvInput = isRepeated ? { kind: 'get' } : choose(random, `${client}.${count}`, session, seen.get(key));
    lastRead = input.kind === 'get' ? { server, key } : undefined;
    const startMs = performance.now();
    const output = await send(server, key, input);
    const endMs = output === undefined ? Number.POSITIVE_INFINITY : performance.now();
    if (output !== undefined && 'pair' in output) seen.set(key, output.pair?.index ?? 0);
    history.push({ key, client, input, output, startMs, endMs });
    if (output === undefined) await pause(afterErrorMs);
    else if (!isRepeated) await pause(random.next() * pauseMsMax);
  }
}

function choose(random: Random, value: string, session: string, index: number | undefined): KvInput {
  const roll = random.next();
  if (roll < 0.4) return { kind: 'get' };
  if (roll < 0.55) return { kind: 'set', value };
  if (roll < 0.75) return index === undefined ? { kind: 'get' } : { kind: 'cas', index, value };
  if (roll < 0.8) return { kind: 'delete' };
  return { kind: roll < 0.9 ? 'acquire' : 'release', session, value };
}

async function send(server: Member, key: string, input: KvInput): Promise<KvOutput | undefined> {
  const path = `/v1/kv/${key}`;
  const timeout = { timeoutMs: requestTimeoutMs };
  try {
    if (input.kind === 'get') {
      // Reads from Consul use `?consistent`, because a deposed Consul leader can return stale data in the default mode.
      // Portolan's leader prevents that with a time-based lease.
      const consistency = server.kind === 'consul' ? '?consistent' : '';
      const { status, text } = await server.request('GET', `${path}${consistency}`, timeout);
      if (status === 404) return { pair: null };
      if (status !== 200) return undefined;
      const [pair] = JSON.parse(text) as [WirePair];
      const { Value, Session = '', LockIndex, ModifyIndex } = pair;
      const value = Buffer.from(Value ?? '', 'base64').toString();
      return { pair: { value, session: Session, lockIndex: LockIndex, index: ModifyIndex } };
    }
    const { status, text } =
      input.kind === 'delete'
        ? await server.request('DELETE', path, timeout)
        : await server.request('PUT', `${path}${query(input)}`, { ...timeout, body: input.value });
    if (status !== 200) return undefined;
    const result: unknown = JSON.parse(text);
    return typeof result === 'boolean' ? { done: result } : undefined;
  } catch {
    return undefined;
  }
}

function query(input: Exclude<KvInput, { kind: 'get' | 'delete' }>): string {
  switch (input.kind) {
    case 'set':
      return '';
    case 'cas':
      return `?cas=${input.index}`;
    default:
      return `?${input.kind}=${input.session}`;
  }
}

function pick<T>(list: readonly T[], random: Random): T {
  return list[Math.floor(random.next() * list.length)]!;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
