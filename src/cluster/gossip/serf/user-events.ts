/** Implements Serf's user events, which any member can broadcast and every member delivers once. */
import { decodeShape, type ShapeOf } from '../../../base/codec/index.ts';
import type { Clock, Metrics } from '../../../base/interfaces/index.ts';
import { BroadcastQueue, type BroadcastQueueOptions } from '../memberlist/index.ts';
import { SerfError, type UserEventMessage } from './events.ts';
import { LamportClock } from './lamport-clock.ts';
import { encodeMessage, messageType, type pushPull, userEvent } from './messages.ts';
import { MessageDeduplication } from './message-deduplication.ts';

/** The hard size limit of a user event in bytes, regardless of settings. An event must fit in a packet. */
const bytesHardMax = 9 * 1024;
/** The size limit of the recent events in a push/pull, in bytes. It holds four events for each slot of the buffer. */
const pushPullBytesMax = 1024 * 1024;
/** The encoded size of an event in a push/pull without its name and payload, in bytes. */
const eventOverheadBytes = 24;

interface UserEvent {
  readonly Name: string;
  readonly Payload: Uint8Array | null;
}

/** The recent events as they are sent in a push/pull. */
type PushPullEvents = ShapeOf<typeof pushPull>['Events'];

export class UserEvents {
  readonly lamport: LamportClock;
  readonly queue: BroadcastQueue;
  readonly #bytesMax: number;
  readonly #metrics: Metrics;
  readonly #deliver: (event: UserEventMessage) => void;
  readonly #recent = new MessageDeduplication<UserEvent>(isSameEvent);

  constructor(options: {
    readonly queue: BroadcastQueueOptions;
    /** The size limit, applied both to name plus payload and to the encoded message. */
    readonly bytesMax: number;
    readonly clock: Clock;
    readonly metrics: Metrics;
    readonly deliver: (event: UserEventMessage) => void;
  }) {
    this.lamport = new LamportClock(options.clock);
    this.queue = new BroadcastQueue(options.queue);
    this.#bytesMax = options.bytesMax;
    this.#metrics = options.metrics;
    this.#deliver = options.deliver;
  }

  /** Broadcasts an event and delivers it locally. @throws SerfError if it is too large. */
  fire(name: string, payload: Uint8Array, coalesce: boolean): void {
    this.#checkLength(Buffer.byteLength(name) + payload.length, 'before');
    // The payload is copied, because recent events are kept and a slice keeps its whole buffer in memory.
    const Payload = payload.length === 0 ? null : new Uint8Array(payload);
    const event = { LTime: this.lamport.time, Name: name, Payload, CC: coalesce };
    const message = encodeMessage(messageType.userEvent, userEvent, event);
    this.#checkLength(message.length, 'after');
    this.lamport.increment();
    this.#deliverIfNew(event);
    this.queue.queue(message);
  }

  /** Handles a received event and rebroadcasts it if it is new. @throws MsgpackError */
  handle(message: Uint8Array): void {
    if (this.#deliverIfNew(decodeShape(userEvent, message.subarray(1)))) this.queue.queue(message);
  }

  /** Ignores events with an earlier Lamport time. */
  ignoreBefore(lTime: number): void {
    this.#recent.ignoreBefore(lTime);
  }

  /**
   * Merges the recent events from a push/pull, and yields after each. They are not rebroadcast, because the peer gossips
   * them itself.
   */
  *merge(events: PushPullEvents): Generator<void, void> {
    for (const slot of events) {
      for (const { Name, Payload } of slot?.Events ?? []) {
        this.#deliverIfNew({ LTime: slot!.LTime, Name, Payload, CC: false });
        yield;
      }
    }
  }

  /** The recent events to send in a push/pull. The oldest are omitted if all would exceed the size limit. */
  get pushPullEvents(): PushPullEvents {
    const { slots } = this.#recent;
    let bytes = 0;
    let omittedUntil = -1;
    for (const { lTime, messages } of slots.filter((slot) => slot !== null).sort((a, b) => b.lTime - a.lTime)) {
      for (const event of messages) bytes += sizeOf(event) + eventOverheadBytes;
      if (bytes <= pushPullBytesMax) continue;
      omittedUntil = lTime;
      break;
    }
    return slots.map((slot) =>
      slot === null || slot.lTime <= omittedUntil ? null : { LTime: slot.lTime, Events: slot.messages },
    );
  }

  /** @returns Whether the event is new. */
  #deliverIfNew(event: UserEvent & { readonly LTime: number; readonly CC: boolean }): boolean {
    const { LTime, Name, Payload, CC } = event;
    if (sizeOf(event) > this.#bytesMax || !this.lamport.witness(LTime)) return false;
    if (!this.#recent.add(LTime, { Name, Payload }, this.lamport.time)) return false;
    this.#metrics.count(['serf', 'events']);
    this.#metrics.count(['serf', 'events', Name]);
    this.#deliver({ type: 'user', name: Name, payload: Payload ?? new Uint8Array(), lTime: LTime, coalesce: CC });
    return true;
  }

  #checkLength(bytes: number, when: 'before' | 'after'): void {
    const limits = { configured: this.#bytesMax, sane: bytesHardMax };
    for (const [kind, bytesMax] of Object.entries(limits)) {
      if (bytes > bytesMax)
        throw new SerfError(`user event exceeds ${kind} limit of ${bytesMax} bytes ${when} encoding`);
    }
  }
}

function sizeOf({ Name, Payload }: UserEvent): number {
  return Buffer.byteLength(Name) + (Payload?.length ?? 0);
}

function isSameEvent(a: UserEvent, b: UserEvent): boolean {
  if (a.Name !== b.Name) return false;
  return Buffer.compare(a.Payload ?? new Uint8Array(), b.Payload ?? new Uint8Array()) === 0;
}
