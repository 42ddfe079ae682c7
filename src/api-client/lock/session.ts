import { type Clock, sleep } from '../../base/interfaces/index.ts';
import type { AgentClient } from '../agent-client.ts';

/**
 * The timeout of a request, in ms. A blocking query adds its wait time. The value is long enough for a request to
 * succeed after a leader election.
 */
export const requestTimeoutMs = 15_000;
/** The session TTL, in ms. The servers' minimum is 10 s. */
const sessionTtlMs = 15_000;
/** The renewal interval and the timeout of a renewal, in ms. If one renewal fails, another fits within the TTL. */
const renewMs = 5000;

/** A session that renews itself until it is destroyed. */
export class Session {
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
    lockDelayMs: number,
  ): Promise<Session> {
    const body = JSON.stringify({
      Name: name,
      TTL: `${sessionTtlMs / 1000}s`,
      LockDelay: `${lockDelayMs}ms`,
      Behavior: behavior,
    });
    const { ID } = await client.json<{ readonly ID: string }>('PUT', '/v1/session/create', {
      body,
      timeoutMs: requestTimeoutMs,
    });
    const session = new Session(client, ID);
    void session.#renew(clock);
    return session;
  }

  /** Destroys the session. A failed request is ignored, because the session then expires after its TTL. */
  async destroy(): Promise<void> {
    this.#stop.abort();
    await this.#client
      .ok('PUT', `/v1/session/destroy/${this.id}`, { timeoutMs: requestTimeoutMs })
      .catch(() => undefined);
  }

  async #renew(clock: Clock): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      // A failed renewal is ignored. If the session expires, the holder detects the loss in its next read of the lock.
      await sleep(clock, renewMs, signal)
        .then(() => this.#client.ok('PUT', `/v1/session/renew/${this.id}`, { signal, timeoutMs: renewMs }))
        .catch(() => undefined);
    }
  }
}
