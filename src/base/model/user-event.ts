/** User events are short messages to every agent in a datacenter, which can trigger watch handlers. */
import type { DCRequest, QueryMeta } from './query-options.ts';

export interface UserEvent {
  /** The event's UUID. */
  readonly ID: string;
  readonly Name: string;
  readonly Payload: Uint8Array | null;
  /** Regular expressions that select the agents that the event is for. "" matches all. */
  readonly NodeFilter: string;
  readonly ServiceFilter: string;
  /** A filter on the tags of the services that `ServiceFilter` matches. */
  readonly TagFilter: string;
  readonly Version: number;
  /** The Lamport time of the gossip message, or 0 before the event is sent. */
  readonly LTime: number;
}

/** The version of the payload format. */
export const userEventVersion = 1;
/** The prefix of the event's name in gossip. */
export const userEventPrefix = 'consul:event:';
/** The maximum combined size of an event's name and payload, in bytes. */
export const userEventBytesMax = 512;

export interface EventFireRequest extends DCRequest {
  readonly Name: string;
  /** Encoded by the agent that fires the event, and opaque to the servers. */
  readonly Payload: Uint8Array;
}

export interface UserEventCalls {
  /** Broadcasts an event to every agent in the datacenter. Any server can handle it. */
  'Internal.EventFire': { request: EventFireRequest; reply: QueryMeta };
}
