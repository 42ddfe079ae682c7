/**
 * Decides which instances of a name may be used although their agent has failed. The catalog then does not learn that
 * a tag has moved, that Docker has given a port to another service, or that another machine has the host's address.
 */
import type { VirtualName } from '../../../dns/index.ts';
import type { SocketAddress } from '../../../base/interfaces/index.ts';
import { type CheckServiceNode, readServiceMeta, serfHealthCheckId } from '../../../base/model/index.ts';
import { hasReusableHostPort } from '../../registrator/index.ts';
import { endpointText } from '../table/routes.ts';
import type { Candidate, HostFacts } from './targets.ts';

export class LastResort {
  readonly #name: VirtualName;
  /** Whether an address still belongs to its node, by node and target. Only the node's return makes it true again. */
  #isOwned: ReadonlyMap<string, boolean> = new Map();

  constructor(name: VirtualName) {
    this.#name = name;
  }

  /**
   * Returns the candidates, with those marked that may be the last resort.
   * @param inherited the targets in the table of an earlier process, as text.
   */
  apply(candidates: readonly Candidate[], host: HostFacts, inherited: ReadonlySet<string>): readonly Candidate[] {
    if (!host.usesLastResort || this.#name.tag !== '') return candidates;
    const earlier = this.#isOwned;
    const current = new Map<string, boolean>();
    this.#isOwned = current;
    return candidates.map((candidate) => {
      const { endpoint, target } = candidate;
      if (endpoint === undefined || !('address' in target)) return candidate;
      const { instance } = endpoint;
      const key = `${instance.Node.Node} ${endpointText(target)}`;
      const isDead = host.isDead(target.address);
      const isOwned =
        !hasFailedNode(instance) ||
        ((earlier.get(key) ?? this.#wasOwned(instance, target, host, inherited)) &&
          !isDead &&
          !host.members.isTakenFrom(instance.Node.Node, target.address));
      current.set(key, isOwned);
      const isUsable = isOwned && !isDead && endpoint.health === 'agent-failed' && hasStablePort(instance, target);
      return isUsable ? { ...candidate, use: 'last-resort' } : candidate;
    });
  }

  /** Judges an instance whose node failed before this name saw it. */
  #wasOwned(
    { Node, Service }: CheckServiceNode,
    target: SocketAddress,
    host: HostFacts,
    inherited: ReadonlySet<string>,
  ): boolean {
    const history = this.#name.datacenter === host.datacenter ? host.members.historyOf(Node.Node) : 'unknown';
    if (history !== 'unknown') return history === 'responsive';
    // A new machine is likely to use a fixed port such as 8080, but not a cluster port.
    return inherited.has(endpointText(target)) || target.port === readServiceMeta(Service.Meta).clusterPort;
  }
}

export const hasFailedNode = ({ Checks }: CheckServiceNode): boolean =>
  Checks.some(({ CheckID, Status }) => CheckID === serfHealthCheckId && Status === 'critical');

/** Returns whether neither Docker nor a scheduler is expected to give the target's port or address to another container. */
function hasStablePort({ Node, Service }: CheckServiceNode, target: SocketAddress): boolean {
  const { container, clusterPort } = readServiceMeta(Service.Meta);
  const isOnHost = container === undefined || clusterPort !== undefined || target.address === Node.Address;
  return isOnHost && !hasReusableHostPort({ meta: Service.Meta ?? {}, port: target.port });
}
