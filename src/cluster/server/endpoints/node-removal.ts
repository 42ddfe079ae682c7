/**
 * Removes a node from the catalog. Applying one log entry blocks every server, so the services of a node that has very
 * many are first removed in batches, with ordinary transactions that every server version can apply.
 */
import { type DeregisterRequest, emptyService, type TxnOp } from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';

/** The number of services that one log entry removes. It keeps an entry at some tens of ms. */
const servicesPerEntry = 1000;

/** Proposes a Deregister command, which may name a service, a check or the whole node. */
export async function deregister(store: StateStore, log: CommandLog, request: DeregisterRequest): Promise<null> {
  const { Datacenter, Node } = request;
  if (!request.ServiceID && !request.CheckID) {
    // The number of batches is fixed at the start, so that new registrations cannot delay the removal for ever.
    const batches = Math.ceil(store.nodeServiceCount(Node) / servicesPerEntry) - 1;
    for (let batch = 0; batch < batches; batch++) {
      const Ops = store
        .firstNodeServices(Node, servicesPerEntry)
        .map(({ ID }): TxnOp => ({ Service: { Verb: 'delete', Node, Service: { ...emptyService, ID } } }));
      await log.propose({ type: 'Txn', request: { Datacenter, Ops } });
    }
  }
  return await log.propose({ type: 'Deregister', request });
}
