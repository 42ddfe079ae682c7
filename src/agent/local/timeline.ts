import type { Clock, EngineEvent } from '../../interfaces/index.ts';
/**
 * What happened on this host, newest last: containers that started and ended, services that came, moved and went, checks
 * that turned, with what they said before and after. It answers "what changed just before?", so it holds the last hours
 * of a busy host and nothing more; it is gone with the process.
 */
import { Changes } from '../../lib/index.ts';
import type { NodeService, TimelineEvent } from '../../model/index.ts';
import { ownershipOf } from '../../registrator/index.ts';
import type { LocalNews } from './local-state.ts';

/** Events kept. With the longest outputs they take 8 MB, as they usually are less than half of one. */
const eventsMax = 2_000;
/** Of a check's output, characters: its first lines name the reason. */
const outputMax = 1_000;
/** Names of containers kept beyond their end, for what is said of their services afterwards. */
const namesMax = 1_000;

export class Timeline {
  readonly #clock: Clock;
  readonly #changes = new Changes();
  /** A ring: the event of index i stands at i modulo its length. */
  readonly #events: TimelineEvent[] = [];
  #last = 0;
  /** Container id → name. */
  readonly #names = new Map<string, string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rises with every event; never 0. */
  get index(): number {
    return this.#changes.index;
  }

  /** Resolves when {@link index} is another than the given one; rejects at `signal`. */
  changed(index: number, signal: AbortSignal): Promise<void> {
    return this.#changes.after(index, signal);
  }

  /**
   * Events, oldest first.
   * @param filter.since only later ones, by wall time, ms
   * @param filter.container only those of the container of this name and its services; "" = all
   */
  read(filter: { readonly since: number; readonly container: string }): readonly TimelineEvent[] {
    const first = Math.max(1, this.#last - eventsMax + 1);
    const found: TimelineEvent[] = [];
    for (let index = first; index <= this.#last; index++) {
      const event = this.#events[index % eventsMax]!;
      if (event.at > filter.since && (filter.container === '' || event.container === filter.container)) {
        found.push(event);
      }
    }
    return found;
  }

  /** An event of the engine; what says nothing of a container's life is passed over. */
  hearEngine({ Type: type, Action: action, Actor: { ID: id, Attributes: attributes } }: EngineEvent): void {
    if (type !== 'container') return;
    const kind = kinds.get(action);
    if (kind === undefined) return;
    const container = nameOf(attributes['name'] ?? id);
    this.#names.delete(id);
    this.#names.set(id, container);
    if (this.#names.size > namesMax) this.#names.delete(this.#names.keys().next().value!);
    this.#add({
      kind,
      container,
      service: '',
      serviceId: '',
      image: attributes['image'] ?? '',
      ...(kind === 'ended' ? { exitCode: Number(attributes['exitCode'] ?? 0) } : {}),
    });
  }

  hearLocal(news: LocalNews, serviceOf: (id: string) => NodeService | undefined): void {
    if (news.kind !== 'turned') {
      const { service } = news;
      this.#add({
        kind: news.kind,
        container: this.#containerOf(service),
        service: service.Service,
        serviceId: service.ID,
      });
      return;
    }
    const { check, before } = news;
    const service = serviceOf(check.ServiceID);
    this.#add({
      kind: 'turned',
      container: service === undefined ? '' : this.#containerOf(service),
      service: check.ServiceName,
      serviceId: check.ServiceID,
      check: check.Name,
      from: before.Status,
      to: check.Status,
      output: check.Output.slice(0, outputMax),
      previousOutput: before.Output.slice(0, outputMax),
    });
  }

  #add(event: Omit<TimelineEvent, 'index' | 'at'>): void {
    this.#last++;
    this.#events[this.#last % eventsMax] = { index: this.#last, at: this.#clock.wallMs(), ...event };
    this.#changes.rise();
  }

  /** The container behind a service that the registrator made. */
  #containerOf(service: NodeService): string {
    const owner = ownershipOf({ meta: service.Meta ?? {} });
    if (owner === undefined) return '';
    // One that ran before this agent did is known by the ID of its service alone: host, container, port.
    return this.#names.get(owner.container) ?? service.ID.split(':')[1] ?? '';
  }
}

const kinds: ReadonlyMap<string, 'started' | 'stopping' | 'ended'> = new Map([
  ['start', 'started'],
  ['kill', 'stopping'],
  ['die', 'ended'],
  ['died', 'ended'],
]);

/** Compose renames a container that it replaces: `3f2a…_shop-web-1` was `shop-web-1`. */
function nameOf(name: string): string {
  return name.replace(/^[\da-f]{12}_/, '');
}
