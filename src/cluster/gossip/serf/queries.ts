/**
 * Implements Serf queries. A query is gossiped to all members, and those that match its filters respond directly to the
 * originator. Because a single packet may be lost, the originator can request that responses are also relayed through
 * other members. Both sides discard the query at its deadline.
 */
import {
  compileGoRegexp,
  decodeShape,
  encodeShape,
  type GoRegexpBudget,
  GoRegexpBudgetError,
  GoRegexpError,
  MsgpackError,
} from '../../../base/codec/index.ts';
import type { Clock, SocketAddress, Logger, Metrics, Random, Timer } from '../../../base/interfaces/index.ts';
import { formatIpBytes, nsPerMs } from '../../../base/lib/index.ts';
import { type Member, memberStatus } from '../../../base/model/index.ts';
import { BroadcastQueue, type BroadcastQueueOptions, type Memberlist } from '../memberlist/index.ts';
import { isAddress } from '../memberlist/wire/address.ts';
import { type QueryEvent, SerfError } from './events.ts';
import { FilterBudget } from './filter-budget.ts';
import { LamportClock } from './lamport-clock.ts';
import type { MemberTable } from './member-table.ts';
import {
  ackFlag,
  decodeRelay,
  encodeMessage,
  encodeRelay,
  filterType,
  messageType,
  nodesFilter,
  query,
  queryFlag,
  type QueryMessage,
  queryResponse,
  type QueryResponseMessage,
  tagFilter,
  withType,
} from './messages.ts';
import { MessageDeduplication } from './message-deduplication.ts';

/** The default query timeout is this many gossip intervals, multiplied by the number of digits in the pool size. */
const timeoutMultiplier = 16;
/** The maximum number of local queries that may be open at once. */
const openQueriesMax = 1024;
/** The maximum number of responses per query. The same limit applies separately to acks. */
const responsesMax = 65_536;
/** The first memberlist protocol version whose members relay responses. */
const relayProtocol = 5;
const relayFactorMax = 255;
/** The maximum number of regular expression steps for the filters of one query, which take about 25 ms. */
const filterStepsMax = 2_000_000;
/** The name prefix of Serf's internal queries, which are never delivered to the application. */
export const internalQueryPrefix = '_serf_';

export interface QueryParameters {
  /** Restricts the query to these nodes. If the list is missing or empty, all nodes match. */
  readonly nodes?: readonly string[];
  /** Restricts the query to nodes whose tags match these regular expressions (RE2, unanchored). */
  readonly tags?: Readonly<Record<string, string>>;
  /** The number of extra copies of each response that are relayed through other members, 0 to 255. */
  readonly relayFactor?: number;
  /** The query timeout. The default grows with the pool size and is 3.2 s in a small pool. */
  readonly timeoutMs?: number;
  /** Members acknowledge receipt of the query only if this is set. */
  readonly onAck?: (from: string) => void;
  readonly onResponse?: (response: QueryResponse) => void;
}

export interface QueryResponse {
  readonly from: string;
  readonly payload: Uint8Array;
}

/** A query that this node has sent. */
export interface QueryHandle {
  readonly id: number;
  readonly lTime: number;
  /** The deadline for responses, in monotonic ms. */
  readonly deadlineMs: number;
  /** The members that have acknowledged the query, in order of arrival and without duplicates. */
  readonly acks: readonly string[];
  /** The responses in order of arrival, at most one per member. */
  readonly responses: readonly QueryResponse[];
  /** Resolves at the deadline or on {@link close}. */
  readonly finished: Promise<void>;
  /** Stops accepting responses. */
  close(): void;
}

/** A query that this node may respond to. */
export interface ReceivedQuery extends QueryEvent {
  /** Returns whether a response with this payload is within the size limit. */
  fits(payload: Uint8Array): boolean;
}

export class Queries {
  readonly lamport: LamportClock;
  readonly queue: BroadcastQueue;
  readonly #self: string;
  readonly #memberlist: Memberlist;
  readonly #table: MemberTable;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #tags: () => Readonly<Record<string, string>>;
  readonly #gossipIntervalMs: number;
  readonly #queryBytesMax: number;
  readonly #responseBytesMax: number;
  readonly #deliver: (received: ReceivedQuery) => void;
  readonly #filterBudget: FilterBudget;
  readonly #recent = new MessageDeduplication<number>((a, b) => a === b);
  /** The open local queries, by Lamport time. */
  readonly #open = new Map<number, OpenQuery>();

  constructor(options: {
    readonly self: string;
    readonly queue: BroadcastQueueOptions;
    readonly memberlist: Memberlist;
    readonly table: MemberTable;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
    readonly metrics: Metrics;
    /** Tags of this node. */
    readonly tags: () => Readonly<Record<string, string>>;
    readonly gossipIntervalMs: number;
    readonly queryBytesMax: number;
    readonly responseBytesMax: number;
    readonly deliver: (received: ReceivedQuery) => void;
  }) {
    this.lamport = new LamportClock(options.clock);
    this.#filterBudget = new FilterBudget(options.clock, filterStepsMax);
    this.queue = new BroadcastQueue(options.queue);
    this.#self = options.self;
    this.#memberlist = options.memberlist;
    this.#table = options.table;
    this.#clock = options.clock;
    this.#random = options.random;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
    this.#tags = options.tags;
    this.#gossipIntervalMs = options.gossipIntervalMs;
    this.#queryBytesMax = options.queryBytesMax;
    this.#responseBytesMax = options.responseBytesMax;
    this.#deliver = options.deliver;
  }

  /** Ignores queries with an earlier Lamport time. */
  ignoreBefore(lTime: number): void {
    this.#recent.ignoreBefore(lTime);
  }

  /** The default query timeout, in ms. */
  get defaultTimeoutMs(): number {
    const digits = Math.ceil(Math.log10(this.#memberlist.numAlive + 1));
    return this.#gossipIntervalMs * timeoutMultiplier * digits;
  }

  /** @throws SerfError if the query is too large or too many queries are open. */
  send(name: string, payload: Uint8Array, parameters: QueryParameters = {}): QueryHandle {
    const { timeoutMs = this.defaultTimeoutMs, relayFactor = 0 } = parameters;
    if (this.#open.size >= openQueriesMax) {
      throw new SerfError(`${openQueriesMax} queries are already in progress: try again later`);
    }
    if (!(Number.isInteger(relayFactor) && relayFactor >= 0 && relayFactor <= relayFactorMax)) {
      throw new SerfError(`the relay factor must be between 0 and ${relayFactorMax}, got ${relayFactor}`);
    }
    const { addressBytes, port } = this.#memberlist.localMember;
    const message: QueryMessage = {
      LTime: this.lamport.time,
      ID: Math.floor(this.#random.next() * 2 ** 32),
      Addr: addressBytes,
      Port: port,
      SourceNode: this.#self,
      Filters: encodeFilters(parameters),
      Flags: parameters.onAck === undefined ? 0 : queryFlag.ack,
      RelayFactor: relayFactor,
      Timeout: Math.round(timeoutMs * nsPerMs),
      Name: name,
      Payload: payload.length === 0 ? null : payload,
    };
    const encoded = encodeMessage(messageType.query, query, message);
    if (encoded.length > this.#queryBytesMax) {
      throw new SerfError(`query exceeds limit of ${this.#queryBytesMax} bytes`);
    }
    const open = new OpenQuery(message, parameters, this.#clock.monotonicMs() + timeoutMs);
    open.timer = this.#clock.after(timeoutMs, () => open.close());
    this.#open.set(message.LTime, open);
    void open.finished.then(() => this.#open.delete(message.LTime));
    this.lamport.increment();
    this.#handleQuery(message);
    this.queue.queue(encoded);
    return open;
  }

  /** Handles a query and rebroadcasts it if it is new, unless `noBroadcast` is set. @throws MsgpackError */
  handle(message: Uint8Array): void {
    if (this.#handleQuery(decodeShape(query, message.subarray(1)))) this.queue.queue(message);
  }

  /** Handles an ack or a response. @throws MsgpackError */
  handleResponse(body: Uint8Array): void {
    this.#dispatchResponse(decodeShape(queryResponse, body));
  }

  /** Forwards another member's response to its destination. @throws MsgpackError */
  handleRelay(body: Uint8Array): void {
    const { header, message } = decodeRelay(body);
    const to = toEndpoint(header.DestAddr.IP, header.DestAddr.Port);
    if (to === null || message.length === 0) throw new MsgpackError('a relay message has no address or no payload');
    this.#memberlist.sendBestEffort(to, message);
  }

  stop(): void {
    for (const open of this.#open.values()) open.close();
  }

  /** @returns Whether the query should be rebroadcast. */
  #handleQuery(message: QueryMessage): boolean {
    const { LTime, ID, Flags, Filters, Name } = message;
    if (!this.lamport.witness(LTime) || !this.#recent.add(LTime, ID, this.lamport.time)) return false;
    this.#metrics.count(['serf', 'queries']);
    if (this.#matchesFilters(Filters ?? [])) {
      if ((Flags & queryFlag.ack) !== 0) this.#reply(message, this.#response(message, ackFlag, null));
      this.#logger.debug(`serf: query: ${Name}`);
      this.#deliver(this.#toReceivedQuery(message));
    }
    return (Flags & queryFlag.noBroadcast) === 0;
  }

  #matchesFilters(filters: readonly (Uint8Array | null)[]): boolean {
    try {
      return this.#filterBudget.spend((budget) =>
        filters.every((filter) => filter !== null && this.#accepts(filter, budget)),
      );
    } catch (error) {
      if (error instanceof GoRegexpBudgetError) {
        this.#logger.warn('serf: ignoring a query whose filters are too expensive');
        return false;
      }
      if (!(error instanceof MsgpackError || error instanceof GoRegexpError)) throw error;
      this.#logger.warn('serf: failed to read the filter of a query', { error });
      return false;
    }
  }

  #accepts(filter: Uint8Array, budget: GoRegexpBudget): boolean {
    const body = filter.subarray(1);
    switch (filter[0]) {
      case filterType.nodes:
        return decodeShape(nodesFilter, body).includes(this.#self);
      case filterType.tag: {
        const { Tag, Expr } = decodeShape(tagFilter, body);
        const tags = this.#tags();
        return compileGoRegexp(Expr, budget)(Object.hasOwn(tags, Tag) ? tags[Tag]! : '');
      }
      default:
        this.#logger.warn('serf: query has a filter of unknown type', { type: filter[0] });
        return false;
    }
  }

  #toReceivedQuery(message: QueryMessage): ReceivedQuery {
    const { LTime, ID, Name, Payload, SourceNode, Timeout } = message;
    const deadlineMs = this.#clock.monotonicMs() + Timeout / nsPerMs;
    let hasResponded = false;
    return {
      type: 'query',
      name: Name,
      payload: Payload ?? new Uint8Array(),
      lTime: LTime,
      id: ID,
      sourceNode: SourceNode,
      deadlineMs,
      fits: (payload) => this.#response(message, 0, payload).length <= this.#responseBytesMax,
      respond: (payload) => {
        const response = this.#response(message, 0, payload);
        if (response.length > this.#responseBytesMax) {
          throw new SerfError(`response exceeds limit of ${this.#responseBytesMax} bytes`);
        }
        if (hasResponded) throw new SerfError('response already sent');
        if (this.#clock.monotonicMs() > deadlineMs) throw new SerfError('response is past the deadline');
        hasResponded = true;
        this.#reply(message, response);
      },
    };
  }

  #response({ LTime, ID }: QueryMessage, Flags: number, Payload: Uint8Array | null): Uint8Array {
    return encodeMessage(messageType.queryResponse, queryResponse, { LTime, ID, From: this.#self, Flags, Payload });
  }

  /** Sends a response to the originator, both directly and through the requested number of relays. */
  #reply({ SourceNode, Addr, Port, RelayFactor }: QueryMessage, response: Uint8Array): void {
    if (SourceNode === this.#self) {
      // A response to a local query is delivered in-process, because a packet to this node's own address may be lost
      // behind NAT.
      this.#clock.after(0, () => this.handleResponse(response.subarray(1)));
      return;
    }
    const to = toEndpoint(Addr, Port);
    if (to === null) {
      this.#logger.warn('serf: query has no reply address', { from: SourceNode });
      return;
    }
    this.#memberlist.sendBestEffort(to, response);
    if (RelayFactor === 0 || this.#table.size < RelayFactor + 1) return;
    const relay = encodeRelay({ addressBytes: Addr!, port: Port, name: SourceNode }, response);
    if (relay.length > this.#responseBytesMax) {
      this.#logger.warn(`serf: a relayed response exceeds the limit of ${this.#responseBytesMax} bytes`);
      return;
    }
    for (const { Addr: address, Port: port } of this.#relays(RelayFactor)) {
      this.#memberlist.sendBestEffort({ address, port }, relay);
    }
  }

  #relays(count: number): readonly Member[] {
    const candidates = this.#table.members.filter(
      ({ Name, Status, ProtocolMax }) =>
        Name !== this.#self && Status === memberStatus.alive && ProtocolMax >= relayProtocol,
    );
    const chosen: Member[] = [];
    while (chosen.length < count && candidates.length > 0) {
      const at = Math.floor(this.#random.next() * candidates.length);
      chosen.push(candidates[at]!);
      candidates[at] = candidates.at(-1)!;
      candidates.pop();
    }
    return chosen;
  }

  #dispatchResponse(response: QueryResponseMessage): void {
    const open = this.#open.get(response.LTime);
    if (open === undefined || open.id !== response.ID) {
      this.#logger.debug('serf: received a reply for a finished or unknown query', { from: response.From });
      return;
    }
    open.handle(response);
  }
}

class OpenQuery implements QueryHandle {
  readonly id: number;
  readonly lTime: number;
  readonly deadlineMs: number;
  readonly acks: string[] = [];
  readonly responses: QueryResponse[] = [];
  readonly finished: Promise<void>;
  timer: Timer | undefined;
  readonly #parameters: QueryParameters;
  readonly #acked = new Set<string>();
  readonly #responded = new Set<string>();
  #isClosed = false;
  #finish: () => void = () => {};

  constructor({ ID, LTime }: QueryMessage, parameters: QueryParameters, deadlineMs: number) {
    this.id = ID;
    this.lTime = LTime;
    this.deadlineMs = deadlineMs;
    this.#parameters = parameters;
    this.finished = new Promise((resolve) => {
      this.#finish = resolve;
    });
  }

  handle({ From, Flags, Payload }: QueryResponseMessage): void {
    if (this.#isClosed) return;
    const isAck = (Flags & ackFlag) !== 0;
    const seen = isAck ? this.#acked : this.#responded;
    if (seen.has(From) || seen.size >= responsesMax) return;
    seen.add(From);
    if (isAck) {
      this.acks.push(From);
      this.#parameters.onAck?.(From);
    } else {
      const response = { from: From, payload: Payload ?? new Uint8Array() };
      this.responses.push(response);
      this.#parameters.onResponse?.(response);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.timer?.cancel();
    this.#finish();
  }
}

/** Returns null if the query targets all nodes, because an empty filter crashes old Serf versions. */
function encodeFilters({ nodes = [], tags = {} }: QueryParameters): readonly Uint8Array[] | null {
  const filters = Object.entries(tags).map(([Tag, Expr]) =>
    withType(filterType.tag, encodeShape(tagFilter, { Tag, Expr })),
  );
  if (nodes.length > 0) filters.unshift(withType(filterType.nodes, encodeShape(nodesFilter, nodes)));
  return filters.length === 0 ? null : filters;
}

/** Returns null if the address or port is invalid. */
function toEndpoint(bytes: Uint8Array | null, port: number): SocketAddress | null {
  if (bytes === null || !isAddress(bytes) || port === 0) return null;
  return { address: formatIpBytes(bytes), port };
}
