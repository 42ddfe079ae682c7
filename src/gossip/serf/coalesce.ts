/**
 * Coalesces events for listeners that prefer batches. It keeps only the last event of each member and the newest user
 * event of each name. A batch is delivered after a quiet period or when its first event has waited for the maximum
 * time. Coalescing is local, so every message is still gossiped.
 */
import type { Clock, Timer } from '../../interfaces/index.ts';
import type { Member } from '../../model/index.ts';
import type { MemberEvent, MemberEventType, SerfEvent, UserEventMessage } from './events.ts';

/** The maximum delay of a batch and the quiet period that ends it early, in ms. They match the Serf agent's values. */
const coalesceQuantumMs = 3000;
const coalesceQuietMs = 1000;

export class EventCoalescer {
  readonly #clock: Clock;
  readonly #deliver: (event: SerfEvent) => void;
  readonly #members = new Map<string, { readonly type: MemberEventType; readonly member: Member }>();
  /**
   * The last event type delivered for each member. If a member ends a batch in that same state, for example after it
   * fails and rejoins, no event is delivered.
   */
  readonly #delivered = new Map<string, MemberEventType>();
  readonly #userEvents = new Map<string, UserEventMessage[]>();
  #quantum: Timer | undefined;
  #quiet: Timer | undefined;

  constructor(clock: Clock, deliver: (event: SerfEvent) => void) {
    this.#clock = clock;
    this.#deliver = deliver;
  }

  /** Adds an event. Queries and non-coalescable user events are delivered immediately. */
  push(event: SerfEvent): void {
    if (event.type === 'query' || (event.type === 'user' && !event.coalesce)) {
      this.#deliver(event);
      return;
    }
    if (event.type === 'user') this.#keepNewest(event);
    else for (const member of event.members) this.#members.set(member.Name, { type: event.type, member });
    this.#quantum ??= this.#clock.after(coalesceQuantumMs, () => this.flush());
    this.#quiet?.cancel();
    this.#quiet = this.#clock.after(coalesceQuietMs, () => this.flush());
  }

  /** Delivers the current batch. */
  flush(): void {
    this.#quantum?.cancel();
    this.#quiet?.cancel();
    this.#quantum = this.#quiet = undefined;
    const byType = new Map<MemberEventType, Member[]>();
    for (const [name, { type, member }] of this.#members) {
      if (this.#delivered.get(name) === type && type !== 'member-update') continue;
      if (type === 'member-reap') this.#delivered.delete(name);
      else this.#delivered.set(name, type);
      const members = byType.get(type);
      if (members === undefined) byType.set(type, [member]);
      else members.push(member);
    }
    const userEvents = [...this.#userEvents.values()].flat();
    this.#members.clear();
    this.#userEvents.clear();
    for (const [type, members] of byType) this.#deliver({ type, members } satisfies MemberEvent);
    for (const event of userEvents) this.#deliver(event);
  }

  /**
   * Keeps only the user events with the highest Lamport time for each name. Several different events can share that
   * time, and all of them are kept.
   */
  #keepNewest(event: UserEventMessage): void {
    const kept = this.#userEvents.get(event.name);
    const newest = kept?.[0]?.lTime ?? 0;
    if (event.lTime > newest) this.#userEvents.set(event.name, [event]);
    else if (event.lTime === newest) kept!.push(event);
  }
}
