/**
 * Handles memberlist's TCP streams. Each stream carries one request and at most one reply. Every exchange ends at the
 * stream timeout regardless of the peer's behaviour, and incoming streams are limited in number and in memory.
 */
import type { Clock, SocketAddress, Logger, Random, Stream, StreamNetwork } from '../../../base/interfaces/index.ts';
import { ConnectionLimit, messageOf, SharedMemoryBudget } from '../../../base/lib/index.ts';
import type { Security } from './wire/packet.ts';
import { encodeStreamError, sealStream, type StreamMessage, StreamMessageReader } from './wire/stream-message.ts';

/**
 * The maximum number of incoming streams whose request has not arrived, and whose sender may not have the gossip key. A
 * real peer sends its request at once, so the share of an address is enough for thousands of agents behind NAT.
 */
const unreadStreamsMax = { total: 1024, perAddress: 512 };
/** The maximum number of streams that are sending a reply. It matches memberlist's limit on concurrent push/pulls. */
const replyingStreamsMax = 127;
/** The memory limit for all partially received requests, in bytes. It holds one request of the maximum size. */
const unfinishedBytesMax = 24 * 1024 * 1024;
/** The estimated memory for a buffered chunk in addition to its content, in bytes. */
const chunkOverheadBytes = 128;

export interface StreamServiceDeps {
  readonly security: Security;
  readonly timeoutMs: number;
  readonly compress: boolean;
  /** Handles a request. A null `reply` sends nothing. `afterReply` runs after the reply has been written. */
  readonly serve: (
    request: StreamMessage,
    remote: SocketAddress,
  ) => { readonly reply: Uint8Array | null; readonly afterReply?: () => void };
  readonly streams: StreamNetwork;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class StreamService {
  readonly #deps: StreamServiceDeps;
  readonly #open = new Set<Stream>();
  readonly #unread = new ConnectionLimit(unreadStreamsMax);
  readonly #replying = new ConnectionLimit({ total: replyingStreamsMax, perAddress: replyingStreamsMax });
  readonly #unfinished = new SharedMemoryBudget(() => unfinishedBytesMax);
  #stopped = false;

  constructor(deps: StreamServiceDeps) {
    this.#deps = deps;
  }

  /** Destroys all open streams. */
  stop(): void {
    this.#stopped = true;
    for (const stream of this.#open) stream.destroy();
  }

  /** Serves a stream that a peer opened. */
  accept(stream: Stream): void {
    const { clock, logger, security, timeoutMs } = this.#deps;
    if (this.#stopped) {
      stream.destroy();
      return;
    }
    const from = stream.remote.address;
    /** It is dropped when it is no longer needed, which frees its buffer. */
    let reader: StreamMessageReader | undefined = new StreamMessageReader(security, { accepted: true });
    let receivedBytes = 0;
    const stopReading = (): void => {
      reader = undefined;
      reservation.resize(0);
    };
    const evict = (reason: string) => (): void => {
      logger.warn(`closing a stream because ${reason}`, { from });
      stopReading();
      stream.destroy();
    };
    const reservation = this.#unfinished.reserve(from, evict('unfinished requests exceed their memory budget'));
    let release = this.#unread.admit(from, evict('too many are open'));
    this.#open.add(stream);
    const deadline = clock.after(timeoutMs, () => stream.destroy());
    stream.subscribe({
      onData: (bytes) => {
        if (reader === undefined) return;
        try {
          const request = reader.push(bytes);
          if (request === undefined) {
            reservation.resize((receivedBytes += bytes.length + chunkOverheadBytes));
            return;
          }
          stopReading();
          release();
          release = this.#replying.admit(from, evict('too many replies are unread'));
          this.#serve(stream, request);
        } catch (error) {
          stopReading();
          const text = messageOf(error);
          logger.warn('failed to read a stream', { from, error: text });
          stream.write(this.#seal(encodeStreamError(text), false));
          stream.end();
        }
      },
      onEnd: () => stream.end(),
      onDrain: () => {},
      onClose: () => {
        deadline.cancel();
        stopReading();
        release();
        this.#open.delete(stream);
      },
    });
  }

  #serve(stream: Stream, request: StreamMessage): void {
    const { reply, afterReply } = this.#deps.serve(request, stream.remote);
    if (reply !== null) stream.write(this.#seal(reply, false));
    stream.end();
    afterReply?.();
  }

  /**
   * Sends a request and waits for the reply.
   * @throws Error on timeout or if the reply is an error message.
   */
  async exchange(
    to: SocketAddress,
    request: Uint8Array,
    timeoutMs: number = this.#deps.timeoutMs,
  ): Promise<StreamMessage> {
    const reply = await this.#request(to, request, timeoutMs, true);
    if (reply === undefined) throw new Error('the peer closed the stream without a response');
    if (reply.type === 'error') throw new Error(`remote error: ${reply.text}`);
    return reply;
  }

  /** Sends a message that expects no reply. @throws Error if it cannot be delivered. */
  async send(to: SocketAddress, message: Uint8Array): Promise<void> {
    await this.#request(to, message, this.#deps.timeoutMs, false);
  }

  async #request(
    to: SocketAddress,
    request: Uint8Array,
    timeoutMs: number,
    expectsReply: boolean,
  ): Promise<StreamMessage | undefined> {
    const { clock, streams, security } = this.#deps;
    if (this.#stopped) throw new Error('memberlist: shut down');
    const startedMs = clock.monotonicMs();
    const stream = await streams.connect(to, { timeoutMs });
    if (this.#stopped) {
      stream.destroy();
      throw new Error('memberlist: shut down');
    }
    const reader = new StreamMessageReader(security, { accepted: false });
    return new Promise((resolve, reject) => {
      this.#open.add(stream);
      let failure: Error | undefined;
      let reply: StreamMessage | undefined;
      const deadline = clock.after(Math.max(0, startedMs + timeoutMs - clock.monotonicMs()), () => {
        failure ??= new Error(`no response within ${timeoutMs} ms`);
        stream.destroy();
      });
      stream.subscribe({
        onData: (bytes) => {
          if (reply !== undefined || failure !== undefined) return;
          try {
            reply = reader.push(bytes);
          } catch (error) {
            failure = error as Error;
          }
          if (reply !== undefined || failure !== undefined) stream.destroy();
        },
        onEnd: () => stream.end(),
        onDrain: () => {},
        onClose: (error) => {
          deadline.cancel();
          this.#open.delete(stream);
          const problem = failure ?? (reply === undefined ? error : null);
          if (problem === null) resolve(reply);
          else reject(problem);
        },
      });
      stream.write(this.#seal(request, true));
      // The stream stays open if a reply is expected, because older peers treat a half-close as the end of the stream.
      if (!expectsReply) stream.end();
    });
  }

  #seal(message: Uint8Array, dialled: boolean): Uint8Array {
    const { security, compress, random } = this.#deps;
    return sealStream(message, security, { compress, dialled, random });
  }
}
