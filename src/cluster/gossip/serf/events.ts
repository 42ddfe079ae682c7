/** The events that a Serf pool delivers to the application. */
import type { Member } from '../../../base/model/index.ts';

export type MemberEventType = 'member-join' | 'member-leave' | 'member-failed' | 'member-update' | 'member-reap';

export interface MemberEvent {
  readonly type: MemberEventType;
  readonly members: readonly Member[];
}

export interface UserEventMessage {
  readonly type: 'user';
  readonly name: string;
  readonly payload: Uint8Array;
  readonly lTime: number;
  /** Whether the sender allows listeners to receive only the newest event with this name. */
  readonly coalesce: boolean;
}

/** A query received from any member, including the local one. */
export interface QueryEvent {
  readonly type: 'query';
  readonly name: string;
  readonly payload: Uint8Array;
  readonly lTime: number;
  readonly id: number;
  readonly sourceNode: string;
  /** The deadline for a response, in monotonic ms. */
  readonly deadlineMs: number;
  /**
   * Sends the response.
   * @throws SerfError if the deadline has passed, the payload is too large or a response was already sent.
   */
  respond(payload: Uint8Array): void;
}

export type SerfEvent = MemberEvent | UserEventMessage | QueryEvent;

/** A failed Serf operation. */
export class SerfError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'SerfError';
  }
}
