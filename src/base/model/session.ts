/**
 * A session represents a live client and holds its locks. It ends when its node or one of its checks fails, or when it
 * is not renewed in time. Its locks are then released.
 */
import type { RaftIndex } from './catalog.ts';
import type { DCRequest, WriteRequest } from './query-options.ts';

/** What happens to a session's keys when it ends: either their locks are released or the keys are deleted. */
export const sessionBehaviors = ['release', 'delete'] as const;
export type SessionBehavior = (typeof sessionBehaviors)[number];

export interface SessionServiceCheck {
  readonly ID: string;
  /** The namespace, which is always "" in Portolan. */
  readonly Namespace: string;
}

export interface Session extends RaftIndex {
  /** A UUID that the leader generates. */
  readonly ID: string;
  readonly Name: string;
  readonly Node: string;
  /** How long locks cannot be reacquired after the session ends, in ns. It is capped at {@link lockDelayNsMax}. */
  readonly LockDelay: number;
  readonly Behavior: SessionBehavior;
  /** A Go duration. "" or zero means that the session does not expire. */
  readonly TTL: string;
  /** The IDs of the session's checks. The session ends if any of them becomes critical. */
  readonly NodeChecks: readonly string[] | null;
  readonly ServiceChecks: readonly SessionServiceCheck[] | null;
  /** The check IDs in the format of clients before Consul 1.7. */
  readonly Checks: readonly string[] | null;
}

/** The maximum effective lock delay, in ns. */
export const lockDelayNsMax = 60e9;

export interface SessionRequest extends WriteRequest {
  readonly Op: 'create' | 'destroy';
  /** Omitted fields have their zero value. `destroy` uses only the ID. */
  readonly Session: Partial<Omit<Session, 'Behavior'>> & { readonly Behavior?: string };
}

export interface SessionSpecificRequest extends DCRequest {
  readonly SessionID: string;
  /** The session ID under the name that servers before Consul 1.7 use. */
  readonly Session?: string;
}

/** Every check a session is bound to. */
export function sessionCheckIds(session: Pick<Session, 'Checks' | 'NodeChecks' | 'ServiceChecks'>): readonly string[] {
  return [
    ...(session.Checks ?? []),
    ...(session.NodeChecks ?? []),
    ...(session.ServiceChecks ?? []).map(({ ID }) => ID),
  ];
}
