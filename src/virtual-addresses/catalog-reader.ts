/** Reads the catalog as DNS does, and follows its changes. */
import type { DnsOptions } from '../dns/index.ts';
import type { Clock, Logger, ProblemReporter, Random } from '../interfaces/index.ts';
import { Backoff, followQuery, messageOf } from '../lib/index.ts';
import type { CallReply, CallRequest, CatalogListCalls, NamedCaller } from '../model/index.ts';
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
  readonly dns: () => DnsOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
}

export class CatalogReader {
  readonly #options: CatalogReaderOptions;
  /** The token of each pending call of {@link readWhileTokenIsCurrent}. */
  readonly #tokens = new Map<AbortController, string>();

  constructor(options: CatalogReaderOptions) {
    this.#options = options;
  }

  /** @throws the signal's reason if it has aborted, even if a reply has arrived. */
  async read<M extends Method>(method: M, request: Request<M>, signal: AbortSignal, index = 0): Promise<CallReply<M>> {
    const { caller, token, dns } = this.#options;
    const options = { Token: token(), AllowStale: dns().allowStale, ...(index > 0 && { MinQueryIndex: index }) };
    const reply = await caller.call(method, { ...request, ...options }, signal);
    signal.throwIfAborted();
    return reply;
  }

  /** Like {@link read}, for a query that no change ends if its token may not see that change. */
  async readWhileTokenIsCurrent<M extends Method>(
    method: M,
    request: Request<M>,
    signal: AbortSignal,
    index: number,
  ): Promise<CallReply<M>> {
    signal.throwIfAborted();
    const pending = new AbortController();
    const abort = (): void => pending.abort(signal.reason);
    signal.addEventListener('abort', abort);
    this.#tokens.set(pending, this.#options.token());
    try {
      return await this.read(method, request, pending.signal, index);
    } finally {
      signal.removeEventListener('abort', abort);
      this.#tokens.delete(pending);
    }
  }

  /** Fails the pending calls of {@link readWhileTokenIsCurrent} that have an earlier token, so that they are repeated. */
  checkToken(): void {
    const current = this.#options.token();
    for (const [pending, token] of this.#tokens)
      if (token !== current) pending.abort(new Error('the token has changed'));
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
        this.#reportOutdated(datacenter, error);
        return backoff.next();
      },
    });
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
