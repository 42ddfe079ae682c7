/** Reads the catalog as DNS does, and follows its changes. */
import type { DnsOptions } from '../../dns/index.ts';
import type { Clock, Logger, ProblemReporter, Random } from '../../base/interfaces/index.ts';
import { Backoff, followQuery, messageOf } from '../../base/lib/index.ts';
import {
  aclNotFound,
  type CallReply,
  type CallRequest,
  type CatalogListCalls,
  failedWith,
  type NamedCaller,
} from '../../base/model/index.ts';
import { reportLimit } from './limits.ts';

/** The backoff after a failed read, in ms. The last known result stays in use meanwhile. */
const retryFirstMs = 250;
const retryMaxMs = 5000;
/** Another datacenter elects a leader or replaces a server within this time, in ms. */
const outdatedGraceMs = 30_000;

type Method = 'Health.ServiceNodes' | 'Catalog.ListServices' | 'Catalog.ListNodes' | keyof CatalogListCalls;
type Request<M extends Method> = CallRequest<M> & { readonly Datacenter: string };

export interface ReadResult {
  readonly index: number;
  /** The pause before the next read if the index has changed, in ms. */
  readonly pauseMs?: number;
}

export interface CatalogReaderOptions {
  readonly caller: NamedCaller;
  /** Returns the token for DNS lookups. */
  readonly token: () => string;
  /** The agent's cache of the permissions of tokens. */
  readonly permissions: {
    onChange(listener: (token: string) => void): void;
    reload(token: string): void;
  };
  readonly dns: () => DnsOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
}

export class CatalogReader {
  readonly #options: CatalogReaderOptions;
  readonly #listeners: (() => void)[] = [];
  #token: string;
  #hasAccessChanged = false;

  constructor(options: CatalogReaderOptions) {
    this.#options = options;
    this.#token = options.token();
    options.permissions.onChange((token) => (this.#hasAccessChanged ||= token === this.#token));
  }

  /** @throws the signal's reason if it has aborted, even if a reply has arrived. */
  async read<M extends Method>(method: M, request: Request<M>, signal: AbortSignal, index = 0): Promise<CallReply<M>> {
    const { caller, dns } = this.#options;
    const Token = this.#currentToken();
    const options = { Token, AllowStale: dns().allowStale, ...(index > 0 && { MinQueryIndex: index }) };
    const reply = await caller.call(method, { ...request, ...options }, signal);
    signal.throwIfAborted();
    return reply;
  }

  /** Like {@link read}, but only the leader may refuse the token. A server that lags may not have it yet. */
  async readList<M extends Method>(
    method: M,
    request: Request<M>,
    signal: AbortSignal,
    index: number,
  ): Promise<CallReply<M>> {
    try {
      return await this.read(method, request, signal, index);
    } catch (error) {
      if (!isTokenRefusal(error)) throw error;
      const atLeader = { ...request, Token: this.#currentToken(), AllowStale: false };
      return await this.#options.caller.call(method, atLeader, signal).finally(() => signal.throwIfAborted());
    }
  }

  /** Calls `listener` when {@link checkToken} finds another token or other permissions. No blocking query ends for that. */
  onAccessChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  checkToken(): void {
    this.#currentToken();
    if (!this.#hasAccessChanged) return;
    this.#hasAccessChanged = false;
    for (const listener of this.#listeners) listener();
  }

  /** Makes the next reads, and the choice of this host's own instances, use the permissions that the servers have now. */
  reloadPermissions(): void {
    this.#options.permissions.reload(this.#currentToken());
  }

  reportRefusal(datacenter: string, isRefused: boolean): void {
    reportLimit(
      this.#options.problems,
      `token in ${datacenter}`,
      isRefused && {
        cause: `The servers of ${datacenter} do not know the token for DNS lookups, so calls to its services are refused. The token may have been deleted or have expired.`,
        remedy:
          'Set a valid token with "portolan acl set-agent-token default", or "dns" if this agent has a separate token for DNS.',
      },
    );
  }

  /**
   * Repeats a blocking read until the signal aborts, with a backoff after failures.
   * @param read reads and uses a result. An index of 0 asks for a read that does not block.
   * @param firstIndex the index of a result that the caller already has.
   */
  repeat(datacenter: string, signal: AbortSignal, read: (index: number) => Promise<ReadResult>, firstIndex = 0): void {
    const { clock, random, logger } = this.#options;
    const backoff = new Backoff(random, retryFirstMs, retryMaxMs);
    void followQuery({
      clock,
      signal,
      firstIndex,
      read: async (index) => {
        const result = await read(index);
        backoff.reset();
        this.#reportOutdated(datacenter, undefined);
        return result;
      },
      onError: (error) => {
        logger.debug('cannot read the catalog', { datacenter, error });
        this.#reportOutdated(datacenter, isTokenRefusal(error) ? undefined : error);
        return backoff.next();
      },
    });
  }

  #currentToken(): string {
    const token = this.#options.token();
    this.#hasAccessChanged ||= token !== this.#token;
    return (this.#token = token);
  }

  /** The loss of this datacenter's own servers has problems of its own. */
  #reportOutdated(datacenter: string, error: unknown): void {
    const { dns, problems } = this.#options;
    if (datacenter === dns().datacenter) return;
    reportLimit(
      problems,
      `datacenter ${datacenter}`,
      error !== undefined && {
        cause: `The instances in ${datacenter} cannot be read (${messageOf(error)}), so calls go to the last known ones.`,
        remedy: 'Check the connection between the servers of both datacenters with "portolan members -wan".',
        graceMs: outdatedGraceMs,
      },
    );
  }
}

/** "Permission denied" does not count, because a server also replies with it if it cannot check the token. */
export const isTokenRefusal = (error: unknown): boolean => failedWith(error, aclNotFound);
