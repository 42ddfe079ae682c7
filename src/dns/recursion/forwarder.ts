/**
 * Queries the upstream resolvers. It forwards queries for other zones, and resolves host names that catalog records
 * point to. A forwarded query moves on to the next resolver until one returns NOERROR or NXDOMAIN. A host name lookup
 * accepts the first response of any kind.
 */
import { formatGoDurationMs } from '../../codec/index.ts';
import type { Clock, Logger, Random } from '../../interfaces/index.ts';
import { messageOf } from '../../lib/index.ts';
import type { DnsOptions } from '../options.ts';
import { headerBytes, type Query, type ResourceRecord, responseCode } from '../wire/message.ts';
import type { Name } from '../wire/name.ts';
import type { Transport } from '../wire/truncate.ts';
import { answersOf, prepareForwardedResponse, questionFor } from './recursor-message.ts';
import type { Recursor, RecursorClient } from './recursor-client.ts';

export interface ForwarderDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly recursorClient: RecursorClient;
}

export class Forwarder {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #client: RecursorClient;
  readonly #recursors: readonly Recursor[];
  readonly #timeoutMs: number;
  readonly #compress: boolean;

  constructor(dependencies: ForwarderDependencies, options: DnsOptions, recursors: readonly Recursor[]) {
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#logger = dependencies.logger;
    this.#client = dependencies.recursorClient;
    this.#recursors = recursors;
    this.#client.configure(recursors);
    this.#timeoutMs = options.recursorTimeoutMs;
    this.#compress = !options.disableCompression;
  }

  /** Whether any recursor is configured. */
  get available(): boolean {
    return this.#recursors.length > 0;
  }

  /** Returns the first usable response to the query, or null if no recursor provides one. */
  async forward(query: Query, transport: Transport): Promise<Buffer | null> {
    const question = query.name.text;
    const outgoing = { packet: query.packet, questionEnd: headerBytes + query.name.wire.length + 4 };
    for (const recursor of this.#client.order(this.#recursors, outgoing, transport)) {
      const startedMs = this.#clock.monotonicMs();
      try {
        const message = await this.#client.exchange(recursor, outgoing, transport, this.#timeoutMs);
        const code = message[3]! & 0xf;
        if (code !== responseCode.NOERROR && code !== responseCode.NXDOMAIN) {
          this.#logger.debug('recurse failed for question', { question, recursor: recursor.text, rcode: code });
          continue;
        }
        const reply = prepareForwardedResponse(message, query, this.#compress);
        const rtt = formatGoDurationMs(this.#clock.monotonicMs() - startedMs);
        this.#logger.debug('recurse succeeded for question', { question, rtt, recursor: recursor.text });
        return reply;
      } catch (error) {
        this.#logger.error('recurse failed', { error: messageOf(error) });
      }
    }
    return null;
  }

  /** Resolves a host name outside the Consul zone to its records. */
  async resolve(name: Name, type: 'A' | 'AAAA'): Promise<readonly ResourceRecord[]> {
    if (!this.available) return [];
    const [high, low] = this.#random.bytes(2) as Uint8Array & [number, number];
    const query = questionFor(name, type, (high << 8) | low);
    if (query === null) {
      this.#logger.error('cannot forward a query for a name that has a dot inside a label', { name: name.text });
      return [];
    }
    for (const recursor of this.#client.order(this.#recursors, query, 'udp')) {
      const startedMs = this.#clock.monotonicMs();
      try {
        const message = await this.#client.exchange(recursor, query, 'udp', this.#timeoutMs);
        const records = answersOf(message);
        const rtt = formatGoDurationMs(this.#clock.monotonicMs() - startedMs);
        this.#logger.debug('cname recurse RTT for name', { name: name.text, rtt });
        return records;
      } catch (error) {
        this.#logger.error('cname recurse failed for name', { name: name.text, error: messageOf(error) });
      }
    }
    this.#logger.error('all resolvers failed for name', { name: name.text });
    return [];
  }
}
