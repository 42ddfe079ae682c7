/**
 * Lets identical queries share one upstream query, and keeps the response for a few seconds. That absorbs the repeated
 * lookups of programs that have no cache of their own. The upstream resolver does all longer caching.
 */
import type { Clock, Random } from '../../base/interfaces/index.ts';
import { BoundedMap } from '../../base/lib/index.ts';
import { queryKeyOf, questionNameEnd, withoutCookie } from '../query-key.ts';
import {
  answerCountOffset,
  flagBit,
  headerBytes,
  opcodeQuery,
  type Query,
  recordsOf,
  recordType,
} from '../wire/message.ts';
import { DnsFormatError } from '../wire/name.ts';
import type { Transport } from '../wire/truncate.ts';
import type { Forwarder } from './forwarder.ts';

/** The longest time for which a response is kept, in seconds. A change of an outside name is delayed by at most this. */
const lifetimeSecondsMax = 5;
/** A query joins an identical one only up to this age, in ms. A client's retransmission then gets a new attempt. */
const sharingMsMax = 1000;
const responsesMax = 4096;
const bytesMax = 4 * 1024 * 1024;
/** A TTL with the highest bit set counts as zero (RFC 2181 §8). */
const ttlSecondsMax = 0x7fff_ffff;

interface CachedResponse {
  /** One character per byte. A Buffer would keep Node's whole shared pool in memory. */
  readonly text: string;
  readonly ttlOffsets: readonly number[];
  readonly receivedMs: number;
  readonly expiresMs: number;
}

interface PendingQuery {
  readonly sentMs: number;
  readonly response: Promise<Buffer | null>;
}

export class ForwardingCache {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #forwarder: Pick<Forwarder, 'forward'>;
  readonly #responses = new BoundedMap<CachedResponse>({ entriesMax: responsesMax, bytesMax });
  /** The listeners' limits bound this map. */
  readonly #pending = new Map<string, PendingQuery>();

  constructor({ clock, random }: { clock: Clock; random: Random }, forwarder: Pick<Forwarder, 'forward'>) {
    this.#clock = clock;
    this.#random = random;
    this.#forwarder = forwarder;
  }

  /** Behaves like {@link Forwarder.forward}. */
  async forward(query: Query, transport: Transport, client: string): Promise<Buffer | null> {
    const nameEnd = questionNameEnd(query.packet);
    const queryKey = query.opcode === opcodeQuery ? queryKeyOf(query.packet, nameEnd, true) : undefined;
    if (queryKey === undefined) return await this.#forwarder.forward(query, transport, client);
    const key = transport + queryKey;
    const nowMs = this.#clock.monotonicMs();
    const cached = this.#responses.get(key);
    if (cached !== undefined && nowMs < cached.expiresMs) return replyTo(query, nameEnd, aged(cached, nowMs));

    let pending = this.#pending.get(key);
    if (pending === undefined || nowMs - pending.sentMs >= sharingMsMax) {
      // A random ID keeps one client from forging a response for the others. A cookie would be valid for only one.
      const packet = withoutCookie(query.packet, nameEnd);
      packet.set(this.#random.bytes(2));
      const shared = { ...query, id: packet.readUInt16BE(0), packet };
      const response = this.#forwarder.forward(shared, transport, client).then((message) => {
        if (this.#pending.get(key)?.response === response) this.#pending.delete(key);
        if (message !== null) this.#store(key, message);
        return message;
      });
      pending = { sentMs: nowMs, response };
      this.#pending.set(key, pending);
    }
    const message = await pending.response;
    return message && replyTo(query, nameEnd, Buffer.from(message));
  }

  #store(key: string, message: Buffer): void {
    const { seconds, ttlOffsets } = lifetimeOf(message);
    if (seconds === 0) return;
    const receivedMs = this.#clock.monotonicMs();
    this.#responses.sweep(({ expiresMs }) => expiresMs <= receivedMs);
    const text = message.toString('latin1');
    const response = { text, ttlOffsets, receivedMs, expiresMs: receivedMs + seconds * 1000 };
    this.#responses.set(key, response, key.length + text.length);
  }
}

/** Returns how long a response may be cached, and where its TTLs are. */
function lifetimeOf(message: Buffer): { readonly seconds: number; readonly ttlOffsets: readonly number[] } {
  const uncacheable = { seconds: 0, ttlOffsets: [] };
  if ((message.readUInt16BE(2) & flagBit.TC) !== 0 || !hasQuestion(message)) return uncacheable;
  try {
    const records = recordsOf(message).filter(({ type }) => type !== recordType.OPT);
    // The last field of an SOA record limits the lifetime of a negative response, which needs one (RFC 2308 §5).
    const negativeTtls = records.flatMap(({ type, end }) => (type === recordType.SOA ? [end - 4] : []));
    if (message.readUInt16BE(answerCountOffset) === 0 && negativeTtls.length === 0) return uncacheable;
    const ttlOffsets = records.map(({ ttlOffset }) => ttlOffset);
    const ttls = [...ttlOffsets, ...negativeTtls].map((offset) => message.readUInt32BE(offset));
    if (ttls.some((ttl) => ttl > ttlSecondsMax)) return uncacheable;
    return { seconds: Math.min(lifetimeSecondsMax, ...ttls), ttlOffsets };
  } catch (error) {
    if (error instanceof DnsFormatError) return uncacheable;
    throw error;
  }
}

/** Returns a copy of the response whose TTLs are reduced by the time that it has spent in the cache. */
function aged({ text, ttlOffsets, receivedMs }: CachedResponse, nowMs: number): Buffer {
  const message = Buffer.from(text, 'latin1');
  const ageSeconds = Math.floor((nowMs - receivedMs) / 1000);
  for (const offset of ttlOffsets) message.writeUInt32BE(message.readUInt32BE(offset) - ageSeconds, offset);
  return message;
}

/** Writes the query's ID and the letter case of its name into a response. */
function replyTo({ id, packet }: Query, nameEnd: number, message: Buffer): Buffer {
  message.writeUInt16BE(id, 0);
  if (hasQuestion(message)) packet.copy(message, headerBytes, headerBytes, nameEnd);
  return message;
}

/** Some resolvers omit the question section. */
function hasQuestion(message: Buffer): boolean {
  return message.readUInt16BE(4) === 1;
}
