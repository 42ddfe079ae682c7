/** The bounded list of a host's latest events, which is its timeline. */
import { BoundedMap, copiedPrefix } from '../../base/lib/index.ts';
import { isCheckEvent, type TimelineEvent } from '../../base/model/index.ts';
import type { LedgerChange, NewEvent } from './entry.ts';

/** The limits of the stored events. They usually take under 1 MB, and all fit with the longest outputs in ASCII. */
const eventLimits = { lengthMax: 2_000, bytesMax: 6_000_000 };
/** The same for added and removed checks, because a client that keeps replacing its checks must not displace other events. */
const checkEventLimits = { lengthMax: 1_000, bytesMax: 2_000_000 };
/** The same for the repetitions within restart loops. A loop that has ended keeps its last events while others go on. */
const loopEventLimits = { lengthMax: 500, bytesMax: 1_000_000, containerLengthMin: 20 };
/** How long after a start or an exit in a loop the container's other events are repetitions too, in ms. */
const repetitionMs = 60_000;
/** The maximum number of containers whose name, last exit and loop are remembered. */
const containersMax = 1_000;
/** The memory of an event without its characters, in bytes, including the headers of its strings. */
const eventBaseBytes = 500;
/** The number of stored characters of a check's output. The first lines usually contain the reason. */
const outputMax = 1_000;
/** The same for a name or an ID, so that one event cannot displace many others. */
const fieldLengthMax = 4_096;

/** Earlier readers do not know the events of added and removed checks and of pauses, so those must be requested. */
export interface HistoryFilter {
  /** Selects the events of this container and its services, or all events if it is "". */
  readonly container: string;
  readonly withChecks?: boolean;
  readonly withPauses?: boolean;
}

export class History {
  readonly #events = new EventQueue(eventLimits);
  readonly #checkEvents = new EventQueue(checkEventLimits);
  readonly #loopEvents = new EventQueue(loopEventLimits);
  /** The name and the index of the last exit of each container, by its short ID. */
  readonly #containers = new BoundedMap<{ readonly name: string; readonly exit: number }>({
    entriesMax: containersMax,
  });
  /** The time until which a container's events belong to its loop, by its name. */
  readonly #repeatsUntilMs = new BoundedMap<number>({ entriesMax: containersMax });
  #last = 0;

  /** Returns the matching events in the order in which they were recorded. */
  read({ container, withChecks = false, withPauses = false }: HistoryFilter): readonly TimelineEvent[] {
    return [...this.#events.list(), ...this.#loopEvents.list(), ...this.#checkEvents.list()]
      .filter((event) => (withChecks || !isCheckEvent(event)) && (withPauses || !isPauseEvent(event)))
      .filter((event) => container === '' || event.container === container)
      .sort((a, b) => a.index - b.index);
  }

  /** Returns the name of a container that has had an event, also after its removal. */
  nameOf(id: string): string | undefined {
    return this.#containers.get(id)?.name;
  }

  apply(change: LedgerChange, wallMs: number): void {
    const exit = this.#containers.get(change.id)?.exit ?? 0;
    if ('correction' in change) return this.amend(exit, change.correction);
    const { event, isRepetition } = change;
    if (isRepetition !== undefined) this.#repeatsUntilMs.set(event.container, isRepetition ? wallMs + repetitionMs : 0);
    const index = this.add(event, wallMs);
    this.#containers.set(change.id, { name: event.container, exit: event.kind === 'ended' ? index : exit });
  }

  /** @returns The index of the event. */
  add(event: NewEvent, wallMs: number): number {
    const isRepetition = wallMs < (this.#repeatsUntilMs.get(event.container) ?? 0);
    const queue = isRepetition ? this.#loopEvents : isCheckEvent(event) ? this.#checkEvents : this.#events;
    queue.add({ index: ++this.#last, at: wallMs, ...event });
    return this.#last;
  }

  amend(index: number, fields: Partial<TimelineEvent>): void {
    for (const queue of [this.#events, this.#loopEvents, this.#checkEvents]) queue.amend(index, fields);
  }
}

const isPauseEvent = ({ kind }: TimelineEvent): boolean => kind === 'paused' || kind === 'resumed';

interface QueueLimits {
  readonly lengthMax: number;
  readonly bytesMax: number;
  /** If the queue is full and a container has more events than this, the container with the most events loses one. */
  readonly containerLengthMin?: number;
}

class EventQueue {
  readonly #limits: QueueLimits;
  /** The events and their sizes in bytes, by index and oldest first. */
  readonly #entries = new Map<number, { event: TimelineEvent; readonly bytes: number }>();
  #bytes = 0;

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  /** Stores a copy, whose texts keep no larger string in memory. */
  add(event: TimelineEvent): void {
    const copy: Record<string, unknown> & TimelineEvent = { ...event };
    let bytes = eventBaseBytes;
    for (const [name, value] of Object.entries(event)) {
      if (typeof value !== 'string') continue;
      const text = copiedPrefix(value, name === 'output' || name === 'previousOutput' ? outputMax : fieldLengthMax);
      copy[name] = text;
      // V8 may need two bytes for each character of a text that is not ASCII.
      bytes += Buffer.byteLength(text) === text.length ? text.length : 2 * text.length;
    }
    this.#entries.set(event.index, { event: copy, bytes });
    this.#bytes += bytes;
    while (this.#entries.size > this.#limits.lengthMax || this.#bytes > this.#limits.bytesMax) {
      const index = this.#nextToDrop();
      this.#bytes -= this.#entries.get(index)!.bytes;
      this.#entries.delete(index);
    }
  }

  /** Changes an event, if this queue has it. */
  amend(index: number, fields: Partial<TimelineEvent>): void {
    const entry = this.#entries.get(index);
    if (entry !== undefined) entry.event = { ...entry.event, ...fields };
  }

  /** Returns the events, oldest first. */
  list(): readonly TimelineEvent[] {
    return Array.from(this.#entries.values(), ({ event }) => event);
  }

  #nextToDrop(): number {
    const oldest = this.#entries.keys().next().value!;
    const { containerLengthMin } = this.#limits;
    if (containerLengthMin === undefined) return oldest;
    const byContainer = new Map<string, { readonly oldest: number; length: number }>();
    let longest = { oldest, length: containerLengthMin };
    for (const [index, { event }] of this.#entries) {
      const own = byContainer.get(event.container) ?? { oldest: index, length: 0 };
      byContainer.set(event.container, own);
      if (++own.length > longest.length) longest = own;
    }
    return longest.oldest;
  }
}
