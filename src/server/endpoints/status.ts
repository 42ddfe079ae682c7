/** Handles `Status.*`, which reports the leader and the peers. Any server responds, and no method blocks. */
import { type Endpoint, type Handlers, requireDatacenter } from '../endpoint-context.ts';

/* oxlint-disable require-await -- async turns a thrown error into a rejection */
export function statusHandlers(endpoint: Endpoint): Handlers<'Status.Ping' | 'Status.Leader' | 'Status.Peers'> {
  /** Validates the request's datacenter. An empty value means the local one, because old clients do not send it. */
  const check = (request: { readonly Datacenter?: string }): void => {
    if (request.Datacenter) requireDatacenter(endpoint, { Datacenter: request.Datacenter });
  };
  return {
    'Status.Ping': async () => null,
    'Status.Leader': async (request) => {
      check(request);
      return endpoint.log.leaderAddress;
    },
    'Status.Peers': async (request) => {
      check(request);
      return endpoint.log.peers;
    },
  };
}
