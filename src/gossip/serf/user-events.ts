/**
 * User events: news that anybody may spread, each delivered once at every member.
 */
import { decodeShape, type ShapeOf } from '../../codec/index.ts';
import type { Metrics } from '../../interfaces/index.ts';
import { BroadcastQueue, type BroadcastQueueOptions } from '../memberlist/index.ts';
import { SerfError, type UserEventMessage } from './events.ts';
import { LamportClock } from './lamport-clock.ts';
import { encodeMessage, messageType, type pushPull, userEvent } from './messages.ts';
import { RecentMessages } from './recent-messages.ts';

/** No setting allows a longer user event, bytes: it has to fit a packet. */
const bytesHardMax = 9 * 1024;

interface UserEvent {
  readonly Name: string;
  readonly Payload: Uint8Array | null;
}

/** The events of the last Lamport times as members exchange them. */
type ExchangedEvents = ShapeOf<typeof pushPull>['Events'];

export class UserEvents {
  readonly lamport = new LamportClock();
  readonly queue: BroadcastQueue;
  readonly #bytesMax: number;
  readonly #metrics: Metrics;
  readonly #deliver: (event: UserEventMessage) => void;
  readonly #recent = new RecentMessages<UserEvent>(isSameEvent);

  constructor(options: {
    readonly queue: BroadcastQueueOptions;
    /** Name and payload together, and the whole message. */
    readonly bytesMax: number;
    readonly metrics: Metrics;
    readonly deliver: (event: UserEventMessage) => void;
  }) {
    this.queue = new BroadcastQueue(options.queue);
    this.#bytesMax = options.bytesMax;
    this.#metrics = options.metrics;
    this.#deliver = options.deliver;
  }

  /** Tells everybody, this node included. @throws SerfError when it is too long. */
  fire(name: string, payload: Uint8Array, coalesce: boolean): void {
    this.#checkLength(Buffer.byteLength(name) + payload.length, 'before');
    const Payload = payload.length === 0 ? null : payload;
    const event = { LTime: this.lamport.time, Name: name, Payload, CC: coalesce };
    const message = encodeMessage(messageType.userEvent, userEvent, event);
    this.#checkLength(message.length, 'after');
    this.lamport.take();
    this.#take(event);
    this.queue.queue(message);
  }

  /** An event has come; what is new is told on. @throws MsgpackError */
  take(message: Uint8Array): void {
    if (this.#take(decodeShape(userEvent, message.subarray(1)))) this.queue.queue(message);
  }

  /** Events of earlier Lamport times are not wanted. */
  ignoreBefore(lTime: number): void {
    this.#recent.ignoreBefore(lTime);
  }

  /** What another member has heard lately; it tells the others itself. */
  merge(events: ExchangedEvents): void {
    for (const slot of events) {
      for (const { Name, Payload } of slot?.Events ?? []) this.#take({ LTime: slot!.LTime, Name, Payload, CC: false });
    }
  }

  /** What this node has heard lately. */
  get exchanged(): ExchangedEvents {
    return this.#recent.slots.map((slot) => (slot === null ? null : { LTime: slot.lTime, Events: slot.messages }));
  }

  /** @returns whether it is new. */
  #take(event: UserEvent & { readonly LTime: number; readonly CC: boolean }): boolean {
    const { LTime, Name, Payload, CC } = event;
    this.lamport.witness(LTime);
    if (!this.#recent.take(LTime, { Name, Payload }, this.lamport.time)) return false;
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
