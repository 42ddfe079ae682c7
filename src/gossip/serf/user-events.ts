/** Implements Serf's user events, which any member can broadcast and every member delivers once. */
import { decodeShape, type ShapeOf } from '../../codec/index.ts';
import type { Metrics } from '../../interfaces/index.ts';
import { BroadcastQueue, type BroadcastQueueOptions } from '../memberlist/index.ts';
import { SerfError, type UserEventMessage } from './events.ts';
import { LamportClock } from './lamport-clock.ts';
import { encodeMessage, messageType, type pushPull, userEvent } from './messages.ts';
import { MessageDeduplication } from './message-deduplication.ts';

/** The hard size limit of a user event in bytes, regardless of settings. An event must fit in a packet. */
const bytesHardMax = 9 * 1024;

interface UserEvent {
  readonly Name: string;
  readonly Payload: Uint8Array | null;
}

/** The recent events as they are sent in a push/pull. */
type PushPullEvents = ShapeOf<typeof pushPull>['Events'];

export class UserEvents {
  readonly lamport = new LamportClock();
  readonly queue: BroadcastQueue;
  readonly #bytesMax: number;
  readonly #metrics: Metrics;
  readonly #deliver: (event: UserEventMessage) => void;
  readonly #recent = new MessageDeduplication<UserEvent>(isSameEvent);

  constructor(options: {
    readonly queue: BroadcastQueueOptions;
    /** The size limit, applied both to name plus payload and to the encoded message. */
    readonly bytesMax: number;
    readonly metrics: Metrics;
    readonly deliver: (event: UserEventMessage) => void;
  }) {
    this.queue = new BroadcastQueue(options.queue);
    this.#bytesMax = options.bytesMax;
    this.#metrics = options.metrics;
    this.#deliver = options.deliver;
  }

  /** Broadcasts an event and delivers it locally. @throws SerfError if it is too large. */
  fire(name: string, payload: Uint8Array, coalesce: boolean): void {
    this.#checkLength(Buffer.byteLength(name) + payload.length, 'before');
    const Payload = payload.length === 0 ? null : payload;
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

  /** Merges the recent events from a push/pull. They are not rebroadcast, because the peer gossips them itself. */
  merge(events: PushPullEvents): void {
    for (const slot of events) {
      for (const { Name, Payload } of slot?.Events ?? [])
        this.#deliverIfNew({ LTime: slot!.LTime, Name, Payload, CC: false });
    }
  }

  /** The recent events to send in a push/pull. */
  get pushPullEvents(): PushPullEvents {
    return this.#recent.slots.map((slot) => (slot === null ? null : { LTime: slot.lTime, Events: slot.messages }));
  }

  /** @returns Whether the event is new. */
  #deliverIfNew(event: UserEvent & { readonly LTime: number; readonly CC: boolean }): boolean {
    const { LTime, Name, Payload, CC } = event;
    this.lamport.witness(LTime);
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

function isSameEvent(a: UserEvent, b: UserEvent): boolean {
  if (a.Name !== b.Name) return false;
  return Buffer.compare(a.Payload ?? new Uint8Array(), b.Payload ?? new Uint8Array()) === 0;
}
