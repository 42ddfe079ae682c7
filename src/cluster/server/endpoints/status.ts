/** Handles `Status.*`, which reports the leader and the peers. Any server responds, and no method blocks. */
import type { EndpointDependencies, Handlers } from '../endpoint-context.ts';

export function statusHandlers({
  log,
}: EndpointDependencies): Handlers<'Status.Ping' | 'Status.Leader' | 'Status.Peers'> {
  return {
    'Status.Ping': () => Promise.resolve(null),
    'Status.Leader': () => Promise.resolve(log.leaderAddress),
    'Status.Peers': () => Promise.resolve(log.peers),
  };
}
