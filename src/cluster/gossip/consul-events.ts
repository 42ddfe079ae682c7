/** Classifies the user events that Consul agents send in the LAN pool. */
import { userEventPrefix } from '../../base/model/index.ts';

/** The name prefix of all Consul events. */
const consulPrefix = 'consul:';
/**
 * The event in which a new leader announces its node name. On this event, servers reconcile the gossip members with the
 * catalog, and agents sync all their services and checks to the catalog (anti-entropy).
 */
export const newLeaderEvent = 'consul:new-leader';

/** `unknown` is an unrecognized event with Consul's prefix. `foreign` is an event without that prefix. */
export type ConsulEventKind = 'user' | 'new-leader' | 'unknown' | 'foreign';

export function consulEventKind(name: string): ConsulEventKind {
  if (name.startsWith(userEventPrefix)) return 'user';
  if (name === newLeaderEvent) return 'new-leader';
  return name.startsWith(consulPrefix) ? 'unknown' : 'foreign';
}
