/** An entry of the service view: the instances of one service that one token may read. */
import type { CallReply, CallRequest } from '../../base/model/index.ts';
import { StoredRead } from '../read-store/stored-read.ts';
import { estimateRowBytes, reuseRows, type Rows, withTags } from './record-comparison.ts';

export const serviceMethod = 'Health.ServiceNodes';
export type ServiceRequest = CallRequest<typeof serviceMethod>;
export type ServiceReply = CallReply<typeof serviceMethod>;

/** The maximum number of tag filters whose results an entry caches. Further filters are evaluated for each read. */
const selectionsMax = 16;

/** The result that readers last received. */
interface Published {
  readonly Nodes: Rows;
  readonly Index: number;
  /** The index of the reply that the result is based on. */
  readonly serverIndex: number;
  selections?: Map<string, Rows>;
}

export class ViewEntry extends StoredRead<typeof serviceMethod> {
  /** The service name in lower case. */
  readonly name: string;
  /** Whether an instance is on this agent's node. */
  hasLocalInstance = false;
  /** The state that decides whether the entry is watched. Only watch-credit.ts uses it. */
  readonly usage = {
    credit: 0,
    /** Whether the entry has been read since its current blocking query was sent. */
    wasRead: false,
    /** The last time at which a read, rather than a watch, found a change (monotonic ms, like the other times). */
    changedMs: -Infinity,
    /** After the entry's watch has failed, the earliest time at which credit may start a new one. */
    watchableFromMs: -Infinity,
    /** Until this time, the entry is watched regardless of its credit. */
    keptUntilMs: -Infinity,
  };
  readonly #localNode: string;
  #published: Published | undefined;

  /** @param localNode the name of this agent's node in lower case. */
  constructor(key: string, request: ServiceRequest, history: StoredRead['history'], localNode: string) {
    super(key, serviceMethod, request, history);
    this.name = request.ServiceName.toLowerCase();
    this.#localNode = localNode;
  }

  /** Whether the result that readers last received differs from the reply. */
  get isCorrected(): boolean {
    return this.#published !== undefined && this.#published.Nodes !== this.reply?.Nodes;
  }

  /** The objects of unchanged instances are reused, so that their cached encodings stay valid. */
  protected override adopt(reply: ServiceReply): boolean {
    const previous = this.reply;
    const Nodes = previous === undefined ? reply.Nodes : reuseRows(previous.Nodes, reply.Nodes);
    this.reply = { ...reply, Nodes };
    if (Nodes === previous?.Nodes) return reply.ResultsFilteredByACLs !== previous.ResultsFilteredByACLs;
    this.bytes = estimateRowBytes(Nodes);
    this.isEmpty = Nodes.length === 0;
    this.hasLocalInstance = Nodes.some(({ Node }) => Node.Node.toLowerCase() === this.#localNode);
    return true;
  }

  /**
   * Returns the result for a reader, with only the instances that have all tags. The entry must have a reply.
   * @param rows the reply's instances, with or without local corrections.
   */
  select(tags: readonly string[], rows = this.reply!.Nodes): ServiceReply {
    const published = this.#publish(rows);
    const { Index } = published;
    if (tags.length === 0) return { ...this.reply!, Index, Nodes: published.Nodes };
    const key = JSON.stringify(tags);
    const selections = (published.selections ??= new Map<string, Rows>());
    const Nodes = selections.get(key) ?? withTags(published.Nodes, tags);
    if (selections.size < selectionsMax) selections.set(key, Nodes);
    return { ...this.reply!, Index, Nodes };
  }

  /**
   * Translates the index of a blocking read for the servers, which do not know the indexes that this agent assigns.
   * It returns 0 if the reader may lack the servers' result.
   */
  serverIndexOf(index: number): number {
    if (index > this.history.localIndex) return index;
    return this.#published?.Index === index && this.#published.Nodes === this.reply?.Nodes ? this.index : 0;
  }

  /**
   * Different results need different indexes. A corrected result therefore gets an index above all earlier ones, and so
   * does each later result until the servers' index has passed them.
   */
  #publish(rows: Rows): Published {
    const { history, index: serverIndex } = this;
    const previous = this.#published;
    const isCorrected = rows !== this.reply!.Nodes;
    const Nodes = isCorrected && previous !== undefined ? reuseRows(previous.Nodes, rows) : rows;
    const isSameReply =
      previous?.serverIndex === serverIndex && previous.Index <= Math.max(history.localIndex, serverIndex);
    if (isSameReply && previous.Nodes === Nodes) return previous;
    if (isSameReply) this.version++;
    const needsLocalIndex = isCorrected || (history.localIndex > 0 && serverIndex <= history.localIndex);
    if (needsLocalIndex) history.localIndex = Math.max(history.localIndex, history.index) + 1;
    return (this.#published = { Nodes, Index: needsLocalIndex ? history.localIndex : serverIndex, serverIndex });
  }
}

/** Returns the tags that a request filters by. */
export function tagsOf({ TagFilter, ServiceTags }: ServiceRequest): readonly string[] {
  return TagFilter === true ? (ServiceTags ?? []) : [];
}
