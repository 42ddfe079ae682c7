/**
 * Exchanges messages with upstream resolvers, which are tried strictly in order. Each exchange uses its own connected
 * socket, so the random source port and the peer address protect against forged responses in addition to the 16-bit ID.
 */
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { connect, isIP, isIPv6 } from 'node:net';
import type { Clock } from '../../interfaces/index.ts';
import { splitHostPort } from '../../lib/index.ts';
import { messageBytesMax } from '../wire/message-writer.ts';
import { headerBytes } from '../wire/message.ts';
import type { Transport } from '../wire/truncate.ts';

const dnsPort = 53;
/** The limit on concurrent exchanges. Each holds a file descriptor until its timeout. Further ones fail immediately. */
const exchangesMax = 256;

export interface Recursor {
  readonly host: string;
  readonly port: number;
  /** As configured, for messages. */
  readonly text: string;
}

export interface OutgoingQuery {
  readonly packet: Buffer;
  /** The offset at which the question section ends. */
  readonly questionEnd: number;
}

/** The reason why an exchange failed. It is never shown to DNS clients. */
class RecursorError extends Error {
  constructor(message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = 'RecursorError';
  }
}

/**
 * Parses `recursors` and resolves their host names once. Duplicates are dropped.
 * @throws RecursorError `Invalid recursor address: …` for an unusable address.
 */
export async function resolveRecursors(texts: readonly string[]): Promise<Recursor[]> {
  const recursors = new Map<string, Recursor>();
  for (const text of texts) {
    const { host, port } = parseRecursorAddress(text);
    let address = host;
    if (isIP(host) === 0) {
      try {
        address = (await lookup(host)).address;
      } catch (cause) {
        throw new RecursorError(
          `Invalid recursor address: ${text}: the host name does not resolve; use an IP address in \`recursors\``,
          { cause },
        );
      }
    }
    if (address === '0.0.0.0' || address === '::') {
      throw new RecursorError(
        `Invalid recursor address: ${text}: use the address of a DNS server, not the unspecified address`,
      );
    }
    const key = `${address} ${port}`;
    if (!recursors.has(key)) recursors.set(key, { host: address, port, text });
  }
  return [...recursors.values()];
}

function parseRecursorAddress(text: string): { host: string; port: number } {
  if (isIP(text) !== 0) return { host: text, port: dnsPort };
  const parts = splitHostPort(text) ?? splitHostPort(`${text}:${dnsPort}`);
  if (parts === undefined || !/^[^[\]/]+$/.test(parts.host) || parts.port === 0) {
    throw new RecursorError(`Invalid recursor address: ${text}: expected IP, IP:port or [IPv6]:port`);
  }
  return parts;
}

/** Sends queries to recursors with bounded concurrency. Closing it aborts all exchanges. */
export class RecursorClient {
  readonly #clock: Clock;
  readonly #open = new Set<() => void>();
  #closed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Sends one query and waits for its response. Responses that do not match the query are ignored.
   * @returns the response, of which only the header and the question have been checked.
   * @throws RecursorError on a timeout or network error, or if the concurrency limit is reached.
   */
  exchange(recursor: Recursor, query: OutgoingQuery, transport: Transport, timeoutMs: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      if (this.#closed || this.#open.size >= exchangesMax) {
        const reason = this.#closed ? 'the DNS server has stopped' : `${exchangesMax} queries are already waiting`;
        reject(new RecursorError(reason));
        return;
      }
      let close = (): void => {};
      const finish = (outcome: () => void): void => {
        if (!this.#open.delete(abandon)) return;
        timer.cancel();
        close();
        outcome();
      };
      const fail = (reason: string, cause?: unknown): void =>
        finish(() => reject(new RecursorError(`${recursor.host}:${recursor.port}: ${reason}`, { cause })));
      const abandon = (): void => fail('the DNS server has stopped');
      const timer = this.#clock.after(timeoutMs, () => fail('i/o timeout'));
      this.#open.add(abandon);
      const onMessage = (packet: Buffer): void => {
        if (packet.length < headerBytes || packet.readUInt16BE(0) !== query.packet.readUInt16BE(0) || packet[2]! < 0x80)
          return;
        const questions = packet.readUInt16BE(4);
        if (questions > 1) fail('malformed response', undefined);
        // Some resolvers omit the question.
        else if (questions === 0 || repeatsQuestion(packet, query)) finish(() => resolve(packet));
      };
      close =
        transport === 'udp'
          ? exchangeUdp(recursor, query.packet, onMessage, fail)
          : exchangeTcp(recursor, query.packet, onMessage, fail);
    });
  }

  /** Ends all exchanges with an error. */
  close(): void {
    this.#closed = true;
    for (const abandon of this.#open) abandon();
  }
}

type OnMessage = (packet: Buffer) => void;
type OnFail = (reason: string, cause: unknown) => void;

function exchangeUdp({ host, port }: Recursor, query: Buffer, onMessage: OnMessage, onFail: OnFail): () => void {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  const onError = (error: Error): void => onFail(error.message, error);
  socket.on('error', onError);
  socket.on('message', onMessage);
  socket.on('connect', () => {
    socket.send(query, (error) => {
      if (error) onError(error);
    });
  });
  socket.connect(port, host);
  return () => {
    socket.removeListener('message', onMessage);
    socket.close();
  };
}

function exchangeTcp({ host, port }: Recursor, query: Buffer, onMessage: OnMessage, onFail: OnFail): () => void {
  const socket = connect({ host, port });
  let received = Buffer.alloc(0);
  socket.on('error', (error) => onFail(error.message, error));
  socket.on('close', () => onFail('connection closed', undefined));
  socket.on('connect', () => {
    const length = Buffer.alloc(2);
    length.writeUInt16BE(query.length, 0);
    socket.write(Buffer.concat([length, query]));
  });
  socket.on('data', (chunk) => {
    received = Buffer.concat([received, chunk]);
    while (received.length >= 2) {
      const end = 2 + received.readUInt16BE(0);
      if (received.length < end) return;
      onMessage(received.subarray(2, end));
      received = received.subarray(end);
    }
    // At most one length-prefixed message can be incomplete here.
    if (received.length > messageBytesMax + 2) onFail('response too long', undefined);
  });
  return () => {
    socket.removeAllListeners('data');
    socket.destroy();
  };
}

/** Protects against forged responses by checking that the question matches the query, ignoring case. */
function repeatsQuestion(answer: Buffer, { packet, questionEnd }: OutgoingQuery): boolean {
  const typeAt = questionEnd - 4;
  const nameIn = (message: Buffer): string => message.toString('latin1', headerBytes, typeAt).toLowerCase();
  return (
    nameIn(answer) === nameIn(packet) &&
    answer.subarray(typeAt, questionEnd).equals(packet.subarray(typeAt, questionEnd))
  );
}
