/** Reads the catalog as DNS does, and follows its changes. */
import type { DnsOptions } from '../dns/index.ts';
import type { Clock, Logger, ProblemReporter, Random } from '../interfaces/index.ts';
import { Backoff, followQuery, messageOf } from '../lib/index.ts';
import type { CallReply, CallRequest, NamedCaller } from '../model/index.ts';
import { reportLimit } from './limits.ts';

/** The backoff after a failed read, in ms. The last known result stays in use meanwhile. */
const retryFirstMs = 250;
const retryMaxMs = 5000;
/** Another datacenter elects a leader or replaces a server within this time, in ms. */
const outdatedGraceMs = 30_000;
/** The pause after a list has changed, in ms: the first value, plus the second for each entry that each member reads. */
const listPause = { minMs: 250, perEntryMs: 0.05, maxMs: 30_000 } as const;
/** Smaller clusters pause as long as one of this size, because reading a long list also costs this agent time. */
const listReadersMin = 50;

type Method = 'Health.ServiceNodes' | 'Catalog.ListServices' | 'Catalog.ListNodes';
type Request<M extends Method> = CallRequest<M> & { readonly Datacenter: string };

export interface CatalogReaderOptions {
  readonly caller: NamedCaller;
  /** Returns the token for DNS lookups. */
  readonly token: () => string;
  readonly dns: () => DnsOptions;
  readonly memberCount: () => number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
}

export class CatalogReader {
  readonly #options: CatalogReaderOptions;

  constructor(options: CatalogReaderOptions) {
    this.#options = options;
  }

  read<M extends Method>(method: M, request: Request<M>, signal: AbortSignal, index = 0): Promise<CallReply<M>> {
    const { caller, token, dns } = this.#options;
    const options = { Token: token(), AllowStale: dns().allowStale, ...(index > 0 && { MinQueryIndex: index }) };
    return caller.call(method, { ...request, ...options }, signal);
  }

  /**
   * Passes each result to `onReply` until the signal aborts.
   * @param onReply returns the length of a list that grows with the cluster. Such a list is read less often.
   * @param firstIndex the index of a result that the caller already has.
   */
  follow<M extends Method>(
    method: M,
    request: Request<M>,
    signal: AbortSignal,
    onReply: (reply: CallReply<M>) => number | undefined,
    firstIndex = 0,
  ): void {
    const { clock, random, logger } = this.#options;
    const backoff = new Backoff(random, retryFirstMs, retryMaxMs);
    void followQuery({
      clock,
      signal,
      firstIndex,
      read: async (index) => {
        const reply = await this.read(method, request, signal, index);
        signal.throwIfAborted();
        backoff.reset();
        this.#reportOutdated(request.Datacenter, undefined);
        return { index: reply.Index, pauseMs: this.#pauseAfter(onReply(reply)) };
      },
      onError: (error) => {
        logger.debug('cannot read the catalog', { method, datacenter: request.Datacenter, error });
        this.#reportOutdated(request.Datacenter, error);
        return backoff.next();
      },
    });
  }

  #pauseAfter(entries: number | undefined): number {
    if (entries === undefined) return 0;
    const readers = Math.max(listReadersMin, this.#options.memberCount());
    return Math.min(listPause.maxMs, listPause.minMs + listPause.perEntryMs * entries * readers);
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
