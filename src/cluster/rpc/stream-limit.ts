/**
 * Limits the multiplexed streams of each client address across its connections. A per-connection limit is unsuitable,
 * because a Consul agent uses one connection for all its calls, with one stream for each blocking query.
 */
import type { Clock, Logger, Stream } from '../../base/interfaces/index.ts';

/** The minimum time between two warnings about one address, in ms. */
const warningIntervalMs = 60_000;

interface Session {
  readonly streamCount: number;
}

interface Client {
  readonly sessions: Map<Stream, Session>;
  warnedAtMs: number;
}

export class StreamLimit {
  readonly #streamsMax: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #clients = new Map<string, Client>();

  constructor(streamsMax: number, clock: Clock, logger: Logger) {
    this.#streamsMax = streamsMax;
    this.#clock = clock;
    this.#logger = logger;
  }

  remove(address: string, connection: Stream): void {
    const client = this.#clients.get(address);
    client?.sessions.delete(connection);
    if (client?.sessions.size === 0) this.#clients.delete(address);
  }

  /**
   * Returns whether the session may accept another stream, and logs a refusal. The session's streams count towards the
   * limit of the address until `remove` is called.
   */
  admits(address: string, connection: Stream, session: Session): boolean {
    const client = this.#clients.get(address) ?? { sessions: new Map<Stream, Session>(), warnedAtMs: -Infinity };
    this.#clients.set(address, client);
    client.sessions.set(connection, session);
    let streams = 0;
    for (const { streamCount } of client.sessions.values()) streams += streamCount;
    if (streams < this.#streamsMax) return true;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - client.warnedAtMs >= warningIntervalMs) {
      client.warnedAtMs = nowMs;
      this.#logger.warn('rejecting RPC requests because the client has too many open streams', {
        from: address,
        limit: this.#streamsMax,
        fix: 'raise limits.rpc_max_streams_per_client, or reduce the blocking queries of that agent',
      });
    }
    return false;
  }
}
