/** Lists the endpoints below `/v1/`. Each group has one file in this folder and one line here. */
import type { Snapshots } from '../../cluster/server/index.ts';
import type { EndpointContext } from '../endpoint-context.ts';
import type { Endpoint } from '../endpoint.ts';
import { aclEndpoints } from './acl.ts';
import { agentConnectEndpoints } from './agent-connect.ts';
import { containerLogEndpoints } from './agent-container-logs.ts';
import { agentProblemEndpoints } from './agent-problems.ts';
import { agentRegistratorEndpoints } from './agent-registrator.ts';
import { agentTimelineEndpoints } from './agent-timeline.ts';
import { virtualAddressEndpoints } from './agent-virtual-addresses.ts';
import { agentEndpoints } from './agent.ts';
import { catalogEndpoints } from './catalog.ts';
import { configEntryEndpoints } from './config-entry.ts';
import { connectCaEndpoints } from './connect-ca.ts';
import { coordinateEndpoints } from './coordinate.ts';
import { datacenterEndpoints } from './ui-datacenters.ts';
import { discoveryChainEndpoints } from './discovery-chain.ts';
import { eventEndpoints } from './event.ts';
import { federationStateEndpoints } from './federation-state.ts';
import { gatewayEndpoints } from './gateway.ts';
import { healthEndpoints } from './health.ts';
import { intentionEndpoints } from './intention.ts';
import { keyringEndpoints } from './keyring.ts';
import { kvEndpoints } from './kv.ts';
import { operatorEndpoints } from './operator.ts';
import { peeringStubEndpoints } from './peering-stubs.ts';
import { queryEndpoints } from './prepared-query.ts';
import { sessionEndpoints } from './session.ts';
import { snapshotEndpoints } from './snapshot.ts';
import { statusEndpoints } from './status.ts';
import { txnEndpoints } from './txn.ts';
import { hostReportEndpoints } from './ui-hosts.ts';
import { listenerEndpoints } from './ui-listeners.ts';
import { uiDataEndpoints } from './ui-nodes.ts';
import { summaryEndpoints } from './ui-summary.ts';
import { usageEndpoints } from './usage.ts';

export { profilingEndpoints, requireDebug } from './profiling.ts';
export { uiEndpoints } from './ui-files.ts';

/** @param snapshots if undefined, `/v1/snapshot` is not served. */
export function apiEndpoints(api: EndpointContext, snapshots: Snapshots | undefined): readonly Endpoint[] {
  return [
    ...aclEndpoints(api),
    ...agentEndpoints(api),
    ...agentConnectEndpoints(api),
    ...agentProblemEndpoints(api),
    ...agentRegistratorEndpoints(api),
    ...agentTimelineEndpoints(api),
    ...containerLogEndpoints(api),
    ...virtualAddressEndpoints(api),
    ...catalogEndpoints(api),
    ...healthEndpoints(api),
    ...kvEndpoints(api),
    ...eventEndpoints(api),
    ...txnEndpoints(api),
    ...sessionEndpoints(api),
    ...intentionEndpoints(api),
    ...configEntryEndpoints(api),
    ...operatorEndpoints(api),
    ...usageEndpoints(api),
    ...peeringStubEndpoints(api),
    ...(snapshots === undefined ? [] : snapshotEndpoints(api, snapshots)),
    ...keyringEndpoints(api),
    ...federationStateEndpoints(api),
    ...connectCaEndpoints(api),
    ...discoveryChainEndpoints(api),
    ...gatewayEndpoints(api),
    ...queryEndpoints(api),
    ...coordinateEndpoints(api),
    ...statusEndpoints(api),
    ...summaryEndpoints(api),
    ...datacenterEndpoints(api),
    ...hostReportEndpoints(api),
    ...listenerEndpoints(api),
    ...uiDataEndpoints(api),
  ];
}
