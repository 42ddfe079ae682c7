/**
 * Fires and receives user events, which are short messages to all nodes or to those that match a filter. Each agent
 * evaluates the filters itself and stores the most recent events for watches.
 */
import {
  compileGoRegexp,
  decodeUserEvent,
  encodeUserEvent,
  type GoRegexpBudget,
  GoRegexpBudgetError,
  GoRegexpError,
  UserEventError,
} from '../../base/codec/index.ts';
import { FilterBudget, type UserEventMessage } from '../../cluster/gossip/index.ts';
import type { EventApi } from '../../http/index.ts';
import type { Clock, Logger, Random } from '../../base/interfaces/index.ts';
import { rateLimitedLogger } from '../../base/lib/index.ts';
import {
  CallError,
  type NamedCaller,
  type NodeService,
  type UserEvent,
  userEventPrefix,
  userEventVersion,
  type WriteRequest,
} from '../../base/model/index.ts';
import { remoteExecEvent } from './remote-exec.ts';

/** The number of stored events. The oldest is dropped first. */
export const userEventsMax = 256;

/**
 * The maximum number of steps that the regular expression matcher may spend on the filters of one event. It is enough
 * to match thousands of services.
 */
const filterStepsMax = 8_000_000;

export class UserEvents implements EventApi {
  readonly #nodeName: string;
  readonly #services: () => Iterable<readonly [id: string, service: NodeService]>;
  readonly #caller: NamedCaller;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #onRemoteExec: (event: UserEvent) => void;
  readonly #filterBudget: FilterBudget;
  readonly #listeners = new Set<() => void>();
  #events: readonly UserEvent[] = [];

  constructor(options: {
    readonly nodeName: string;
    /** Returns this agent's services with their IDs. */
    readonly services: () => Iterable<readonly [id: string, service: NodeService]>;
    readonly caller: NamedCaller;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
    /** Receives remote execution events, which are not stored. By default they are ignored. */
    readonly onRemoteExec?: (event: UserEvent) => void;
  }) {
    this.#nodeName = options.nodeName;
    this.#services = options.services;
    this.#caller = options.caller;
    this.#random = options.random;
    this.#logger = rateLimitedLogger(options.logger, options.clock);
    this.#filterBudget = new FilterBudget(options.clock, filterStepsMax);
    this.#onRemoteExec = options.onRemoteExec ?? (() => undefined);
  }

  /** The stored events for this node, oldest first. The array is replaced, not modified, when an event arrives. */
  get events(): readonly UserEvent[] {
    return this.#events;
  }

  onEvent(callback: () => void): () => void {
    this.#listeners.add(callback);
    return () => {
      this.#listeners.delete(callback);
    };
  }

  async fire(fields: Omit<UserEvent, 'ID' | 'Version' | 'LTime'>, target: WriteRequest): Promise<UserEvent> {
    const problem = filterProblem(fields);
    if (problem !== null) throw new CallError(problem);
    const event: UserEvent = { ...fields, ID: this.#random.uuid(), Version: userEventVersion, LTime: 0 };
    await this.#caller.call('Internal.EventFire', { ...target, Name: event.Name, Payload: encodeUserEvent(event) });
    return event;
  }

  /** Handles a gossip event. Events without the user event prefix are ignored. */
  receive({ name, payload, lTime }: Pick<UserEventMessage, 'name' | 'payload' | 'lTime'>): void {
    if (!name.startsWith(userEventPrefix)) return;
    try {
      const event: UserEvent = { ...decodeUserEvent(payload), LTime: lTime };
      if (!this.#filterBudget.spend((budget) => this.#matchesFilters(event, budget))) return;
      if (event.Name === remoteExecEvent) this.#onRemoteExec(event);
      else this.#store(event);
    } catch (error) {
      if (error instanceof GoRegexpBudgetError) {
        this.#logger.warn('Ignored an event because matching its filters takes too long', { name });
        return;
      }
      if (!(error instanceof UserEventError || error instanceof GoRegexpError)) throw error;
      this.#logger.error('failed to decode event', { name, error });
    }
  }

  #store(event: UserEvent): void {
    this.#events = [...this.#events.slice(1 - userEventsMax), Object.freeze(event)];
    this.#logger.debug('new event', { event_name: event.Name, event_id: event.ID });
    for (const listener of this.#listeners) listener();
  }

  /** @throws GoRegexpError if a filter that the sending agent accepted is invalid here. */
  #matchesFilters({ Version, NodeFilter, ServiceFilter, TagFilter }: UserEvent, budget: GoRegexpBudget): boolean {
    if (Version > userEventVersion) return false;
    if (NodeFilter !== '' && !compileGoRegexp(NodeFilter, budget)(this.#nodeName)) return false;
    if (ServiceFilter === '') return true;
    const matchesService = compileGoRegexp(ServiceFilter, budget);
    const hasTag = TagFilter === '' ? null : compileGoRegexp(TagFilter, budget);
    for (const [id, { Tags }] of this.#services()) {
      if (matchesService(id) && (hasTag === null || (Tags ?? []).some(hasTag))) return true;
    }
    return false;
  }
}

type Filters = Pick<UserEvent, 'NodeFilter' | 'ServiceFilter' | 'TagFilter'>;

function filterProblem({ NodeFilter, ServiceFilter, TagFilter }: Filters): string | null {
  if (TagFilter !== '' && ServiceFilter === '') return 'Cannot provide tag filter without service filter';
  for (const [kind, pattern] of Object.entries({ node: NodeFilter, service: ServiceFilter, tag: TagFilter })) {
    try {
      compileGoRegexp(pattern);
    } catch (error) {
      if (error instanceof GoRegexpError) return `Invalid ${kind} filter: ${error.message}`;
      throw error;
    }
  }
  return null;
}
