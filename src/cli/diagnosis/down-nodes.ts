/** Tells a stopped agent from a dead host: only a running host refuses a connection to the gossip port. */
import type { Member } from '../../base/model/index.ts';
import { downNodeFinding, type Finding, type HostProbe } from '../../views/index.ts';
import type { ClusterNode } from '../cluster-view/index.ts';
import { connectionsMax, type ProbeSystem } from './probe/system.ts';

export function explainDownNodes(
  system: ProbeSystem,
  nodes: readonly ClusterNode[],
  members: readonly Member[],
): Promise<Finding[]> {
  const memberOf = new Map(members.map((member) => [member.Name, member]));
  const probe = async ({ Addr, Port }: Member): Promise<HostProbe | undefined> => {
    const { result } = await system.connect({ host: Addr, port: Port });
    if (result === 'no local port') return undefined;
    return result === 'timed out' ? 'unreachable' : result === 'closed' ? 'connected' : result;
  };
  return Promise.all(
    nodes.map(async (node, index) => {
      const services = [...new Set(node.Services.map(({ Service }) => Service))].filter((name) => name !== 'consul');
      // The gossip port of another datacenter's node is unknown, and usually closed to this host.
      const member = index < connectionsMax ? memberOf.get(node.Node) : undefined;
      return downNodeFinding(node, services, member && (await probe(member)));
    }),
  );
}
