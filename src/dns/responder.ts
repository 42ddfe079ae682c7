/**
 * Turns a query packet into a response packet. It selects the zone, measures the latency and encodes the response. A
 * responder has fixed options, so a reload creates a new one.
 */
import { formatGoDurationMs } from '../codec/index.ts';
import type { Clock, Logger, Metrics } from '../interfaces/index.ts';
import type { DnsOptions } from './options.ts';
import { type Domains, domainsOf, lookupLabels, zoneOf } from './parse-query-name.ts';
import { Forwarder, type ForwarderDependencies } from './recursion/forwarder.ts';
import type { Recursor } from './recursion/recursor.ts';
import { RememberedReplies, type RememberedRepliesDependencies } from './response-cache.ts';
import { type Answer, emptyAnswer } from './response.ts';
import { isReverseBranch } from './wire/address.ts';
import { optRecord, replyFlags, writeMessage } from './wire/message-writer.ts';
import { type Edns, type Query, receive, recordType, type ResourceRecord, responseCode } from './wire/message.ts';
import { isAddress } from './wire/records.ts';
import type { Transport } from './wire/truncate.ts';
import { Authority } from './zones/authority.ts';
import { Catalog, type CatalogDependencies } from './zones/catalog.ts';
import { OwnZone } from './zones/consul-zone.ts';
import { suitResolvers } from './zones/resolver-compat.ts';
import { ReverseZone } from './zones/reverse-zone.ts';

export type ResponderDependencies = CatalogDependencies & ForwarderDependencies & RememberedRepliesDependencies;

const ownMetric: readonly string[] = ['dns', 'domain_query'];
const isSoa = ({ type }: ResourceRecord): boolean => type === recordType.SOA;

export class Responder {
  readonly #forwarder: Forwarder;
  readonly #authority: Authority;
  readonly #ownZone: OwnZone;
  readonly #reverseZone: ReverseZone;
  readonly #remembered: RememberedReplies;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #domains: Domains;
  readonly #compress: boolean;
  readonly #metricLabels: readonly [{ readonly name: string; readonly value: string }];

  constructor(dependencies: ResponderDependencies, options: DnsOptions, recursors: readonly Recursor[]) {
    const { clock, random, logger, metrics } = dependencies;
    const catalog = new Catalog(dependencies, options);
    const domains = domainsOf(options.domain, options.altDomain);
    const forwarder = new Forwarder(dependencies, options, recursors);
    const authority = new Authority(dependencies, options, catalog, domains);
    this.#forwarder = forwarder;
    this.#authority = authority;
    this.#ownZone = new OwnZone({ clock, random, logger, catalog, authority, forwarder }, options, domains);
    this.#reverseZone = new ReverseZone(logger, options, catalog, domains.primary);
    this.#remembered = new RememberedReplies(dependencies, options);
    this.#clock = clock;
    this.#logger = logger;
    this.#metrics = metrics;
    this.#domains = domains;
    this.#compress = !options.disableCompression;
    this.#metricLabels = [{ name: 'node', value: options.nodeName }];
  }

  /** Returns a cached UDP response. The caller reports it with {@link countCached} after sending it. */
  remembered(packet: Buffer): Buffer | undefined {
    return this.#remembered.find(packet);
  }

  /** Records metrics for cached responses. @param latencyMs the latency of each response. */
  countRemembered(replies: number, latencyMs: number): void {
    for (let i = 0; i < replies; i++) this.#metrics.sample(ownMetric, latencyMs, this.#metricLabels);
  }

  /** Returns the response to `packet`, or null if none is to be sent. Never rejects. */
  async respond(packet: Buffer, transport: Transport, client: string): Promise<Buffer | null> {
    let query: Query | undefined;
    try {
      const received = receive(packet);
      if (received.kind === 'ignore') return null;
      if (received.kind === 'reject') return received.reply;
      query = received.query;
      const labels = lookupLabels(query.name);
      switch (zoneOf(labels, this.#domains)) {
        case 'own':
          return await this.#respondOwn(query, labels, transport, client);
        case 'reverse':
          return await this.#respondReverse(query, labels, transport, client);
        case 'other':
          return this.#forwarder.available
            ? await this.#forward(query, transport, client)
            : this.#write(query, emptyAnswer(responseCode.REFUSED), {
                authoritative: false,
                recursionAvailable: false,
                edns: null,
              });
      }
    } catch (error) {
      this.#logger.warn('failed to respond', { error: String(error) });
      if (query === undefined) return null;
      const header = { authoritative: false, recursionAvailable: this.#forwarder.available, edns: query.edns };
      return this.#write(query, emptyAnswer(responseCode.SERVFAIL), header);
    }
  }

  async #respondOwn(query: Query, labels: readonly string[], transport: Transport, client: string): Promise<Buffer> {
    const startedMs = this.#clock.monotonicMs();
    const since = transport === 'udp' ? this.#remembered.begin() : undefined;
    const answer = await this.#ownZone.answer(query, labels, transport, client);
    const reply = this.#write(query, answer, {
      authoritative: true,
      recursionAvailable: this.#forwarder.available,
      edns: query.edns,
    });
    if (since !== undefined && answer.isOfState) {
      const hasChoice = answer.answer.length + answer.additional.length > 0;
      this.#remembered.keep(query.packet, reply, { since, hasChoice, tellsTime: answer.authority.some(isSoa) });
    }
    const latencyMs = this.#clock.monotonicMs() - startedMs;
    this.#metrics.sample(ownMetric, latencyMs, this.#metricLabels);
    this.#logger.debug('request served from client', {
      name: query.name.text,
      type: query.type,
      class: query.class,
      latency: formatGoDurationMs(latencyMs),
      client,
      client_network: transport,
    });
    return reply;
  }

  async #respondReverse(
    query: Query,
    labels: readonly string[],
    transport: Transport,
    client: string,
  ): Promise<Buffer | null> {
    const startedMs = this.#clock.monotonicMs();
    const target = await this.#reverseZone.record(labels);
    // Resolvers with QNAME minimization need an empty response to continue, and a recursor might return NXDOMAIN.
    const isStep = query.edns !== null && isAddress(query.type) && isReverseBranch(labels);
    if (target === null && !isStep) return await this.#forward(query, transport, client);
    const answer = emptyAnswer(responseCode.NOERROR);
    if (target !== null) answer.answer = [target];
    if (query.type === recordType.SOA) answer.authority = [this.#authority.soa()];
    const reply = this.#write(query, answer, {
      authoritative: true,
      recursionAvailable: this.#forwarder.available,
      edns: query.edns,
    });
    const latencyMs = this.#clock.monotonicMs() - startedMs;
    this.#metrics.sample(['dns', 'ptr_query'], latencyMs, this.#metricLabels);
    this.#logger.debug('request served from client', {
      question: query.name.text,
      latency: formatGoDurationMs(latencyMs),
      client,
      client_network: transport,
    });
    return reply;
  }

  /** Forwards the query. Returns SERVFAIL if no recursor is configured or none has a usable response. */
  async #forward(query: Query, transport: Transport, client: string): Promise<Buffer> {
    const startedMs = this.#clock.monotonicMs();
    const reply = await this.#forwarder.forward(query, transport);
    if (reply === null) {
      this.#logger.error('all resolvers failed for question from client', {
        question: query.name.text,
        client,
        client_network: transport,
      });
    }
    this.#logger.debug('request served from client', {
      question: query.name.text,
      network: transport,
      latency: formatGoDurationMs(this.#clock.monotonicMs() - startedMs),
      client,
      client_network: transport,
    });
    const failed = { authoritative: false, recursionAvailable: true, edns: query.edns };
    return reply ?? this.#write(query, emptyAnswer(responseCode.SERVFAIL), failed);
  }

  #write(
    query: Query,
    answer: Answer,
    header: { readonly authoritative: boolean; readonly recursionAvailable: boolean; readonly edns: Edns | null },
  ): Buffer {
    if (header.authoritative && header.edns !== null) suitResolvers(answer, query.type, () => this.#authority.soa());
    const flags = replyFlags(query, {
      code: answer.code,
      authoritative: header.authoritative,
      recursionAvailable: header.recursionAvailable,
      truncated: answer.truncated,
    });
    const opt = header.edns === null ? null : optRecord(header.edns, answer.dependsOnClient ?? false);
    return writeMessage(query.id, flags, query, answer, { compress: this.#compress, opt });
  }
}
