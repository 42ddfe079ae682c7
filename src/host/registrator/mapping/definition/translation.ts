/** Decides whether the agent's table translates a service straight to its container, and with which cluster port. */
import { isIPv4 } from 'node:net';
import { isUnspecified } from '../../../../base/lib/index.ts';
import { internalOf } from '../addresses/address-selection.ts';
import type { BridgeEndpoint } from '../addresses/bridge-endpoint.ts';
import { isLoopbackHost } from '../unusable-ips.ts';
import { type Decision, labelSetting } from '../decisions.ts';
import type { ContainerContext, ServiceDraft } from './definition-inputs.ts';
import { isReusableHostPort } from './host-port-reuse.ts';
import { permittedNetworksOf } from '../cluster-ports/private-port.ts';

export interface Translation extends BridgeEndpoint {
  /** The container's port. */
  readonly port: number;
  readonly isPublished: boolean;
  /** The networks whose containers may connect, if the port is private. */
  readonly privateTo?: readonly string[];
  readonly isOnInternalNetwork?: boolean;
  /** Identifies the port and binding within the container. It is undefined for a fixed host port, which needs no cluster port. */
  readonly requestKey: string | undefined;
  readonly clusterPort: number | undefined;
}

/** Returns undefined if the service is reached only at its registered address. */
export function translationOf(context: ContainerContext, draft: ServiceDraft): Translation | undefined {
  const { facts, settings, bridge, clusterLabel } = context;
  const { candidate, binding, located, applied, portKey } = draft;
  if (candidate?.protocol !== 'tcp' || internalOf(applied, settings).value) return undefined;
  const isPublished = candidate.reach.kind !== 'cluster';
  const isPrivate = !isPublished && clusterLabel?.isPrivate(candidate) === true;
  const endpoint = 'address' in bridge ? bridge : isPrivate ? bridge.forPrivatePorts : undefined;
  if (endpoint === undefined) return undefined;
  const bound = binding?.ipv4;
  if (isPublished) {
    if (bound === undefined || isInRoutingMesh(context, draft)) return undefined;
    if (!isIPv4(located.address) || isLoopbackHost(located.address)) return undefined;
    // A port that is published on one address must not become reachable on another.
    if (!isUnspecified(bound.address) && bound.address !== located.address) return undefined;
  }
  const isFixed = isPublished && !isReusableHostPort(context, candidate, bound!.port);
  const requestKey = isFixed ? undefined : portKey.split('#', 1)[0]!;
  const grant = requestKey === undefined ? undefined : facts.clusterPorts?.get(requestKey);
  const clusterPort = grant !== undefined && 'port' in grant ? grant.port : undefined;
  const access = isPrivate
    ? { privateTo: permittedNetworksOf(facts, context.notes), isOnInternalNetwork: 'reason' in bridge }
    : {};
  return { ...endpoint, port: candidate.port, isPublished, requestKey, clusterPort, ...access };
}

export function isInRoutingMesh({ facts, settings }: ContainerContext, { candidate, applied }: ServiceDraft): boolean {
  return facts.mesh?.some(({ text }) => text === candidate?.text) === true && !internalOf(applied, settings).value;
}

/** Explains the cluster port of a published port and the callers of a private one, and adds a note if one was refused or moved. */
export function explainClusterPort(
  { facts, notes }: ContainerContext,
  translation: Translation | undefined,
): Decision[] {
  const grant = translation?.requestKey === undefined ? undefined : facts.clusterPorts?.get(translation.requestKey);
  if (grant === undefined) return [];
  const { port, isPublished, privateTo } = translation!;
  if ('reason' in grant) {
    notes.add(`port ${port} is called at its dynamic host port, because ${grant.reason}; ${grant.hint}`);
    return [];
  }
  if (grant.movedFrom !== undefined) {
    notes.addInformation(
      `the cluster port of port ${port} was moved from ${grant.movedFrom} to ${grant.port}, because Docker published a container on ${grant.movedFrom}; to prevent that, set cluster_ports.range to ports above 60999`,
    );
  }
  if (privateTo !== undefined) {
    const because = "the port is private, so only these networks and the hosts' own programs may call it by name";
    const set = [
      labelSetting('SERVICE_CLUSTER_PORTS', String(port), 'opens the port to all containers of the cluster'),
    ];
    return [{ what: 'callers', value: privateTo.join(', '), because, set }];
  }
  if (!isPublished) return [];
  const because = 'calls by name use it, because the published port may be given to another container';
  const set = [labelSetting('SERVICE_CLUSTER_PORTS', String(port), 'replaces the published port')];
  return [{ what: 'cluster port', value: String(grant.port), because, set }];
}
