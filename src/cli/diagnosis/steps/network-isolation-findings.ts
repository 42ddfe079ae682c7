/**
 * Explains calls to an instance that is registered with its address on a Docker network. The isolation of such a network
 * is intended, so the advice never changes the firewall.
 */
import { hostPort, isLoopback } from '../../../base/lib/index.ts';
import { allowsNeighbors } from '../../../host/host-model/index.ts';
import { commandLine, formatList } from '../../../views/index.ts';
import { isConnected } from '../probe/call-probe.ts';
import { containerAt, listensOn } from '../trace/targets.ts';
import type { TracedInstance } from '../trace/instance-connections.ts';
import { isInternalService, isOutOfReach } from '../trace/internal-networks.ts';
import { iccOption, networkNamesOf } from '../trace/private-access.ts';
import { isUdpInstance, portsOf } from '../trace/select-instances.ts';
import type { CallTrace } from '../trace/trace-call.ts';
import { asWarning, describeCaller, type Explanation } from './explanation.ts';
import { addressesAtPort, explainListeners } from './listener-findings.ts';

/** Returns the destination on a shared network, where Docker's own DNS resolves the container's name. */
function containerDestination({ target: { container, port }, endpoint }: TracedInstance): string {
  return hostPort(container?.name ?? endpoint.host, port);
}

const internalInstancesOf = ({ instances }: CallTrace): readonly TracedInstance[] =>
  instances.filter(({ isUsed, internalNetwork }) => isUsed && internalNetwork !== undefined);

function isCallerOnNetworkOf({ internalNetwork }: TracedInstance, { caller }: CallTrace): boolean {
  return internalNetwork?.isRemote === false && networkNamesOf(caller).includes(internalNetwork.name);
}

/** Says that a test without a caller does not cover the only containers that can call the instances. */
export function untestedNetworkFinding(trace: CallTrace): Explanation | undefined {
  const internal = internalInstancesOf(trace);
  if (internal.length === 0 || (trace.access !== undefined && isInternalService(trace.instances))) return undefined;
  const testable = internal.find(({ instance }) => !isUdpInstance(instance));
  const names = new Set(internal.map(({ internalNetwork }) => internalNetwork!.name));
  return asWarning({
    code: 'caller_not_tested',
    cause: `${trace.called.service} is registered with an address on the internal network ${formatList([...names])}. Only the containers on that network can call it there, and their calls were not tested.`,
    remedy:
      testable === undefined
        ? "Only a TCP port can be tested. Read the receiver's logs to see whether data arrives."
        : `To test one of them, run "${commandLine('portolan doctor', {}, [containerDestination(testable)])} -from CONTAINER" on ${testable.instance.Node.Node}.`,
  });
}

/** Judges an instance to which this command cannot connect by its sockets. */
export function outOfReachFinding(traced: TracedInstance, trace: CallTrace, nowMs: number): Explanation | undefined {
  const { isUsed, target } = traced;
  if (!isUsed || !isOutOfReach(traced) || trace.attempts.some(isConnected) || target.sockets?.error !== '')
    return undefined;
  if (target.sockets.isStalled === true) return { code: 'program_not_accepting', ...explainListeners(target, nowMs) };
  if (!addressesAtPort(target).every(isLoopback) || isUnusedPort(traced, trace)) return undefined;
  return { code: 'connection_refused', ...explainListeners(target, nowMs) };
}

/** Many images expose a port that they do not use. It counts only if the user has asked for it, or if no other one works. */
function isUnusedPort({ target, instance }: TracedInstance, trace: CallTrace): boolean {
  const { called, isRestricted, instances, cluster } = trace;
  if (called.port !== undefined || listensOn(target, target.port)) return false;
  if (!isRestricted && portsOf(instances).length === 1) return false;
  const { containers = [] } = cluster.reports.find(({ node }) => node === instance.Node.Node) ?? {};
  const { services = [] } = containers.find(({ name }) => name === target.name) ?? {};
  return services.some(({ port }) => !addressesAtPort({ ...target, port }).every(isLoopback));
}

/** Explains why a caller on the instance's internal network cannot use a name that the agent serves. */
export function sharedInternalNetworkFinding(trace: CallTrace, observed: string): Explanation | undefined {
  const shared = internalInstancesOf(trace).find((each) => isCallerOnNetworkOf(each, trace));
  if (shared === undefined) return undefined;
  return (
    withoutNeighbors(trace, shared.internalNetwork!.name, observed) ?? {
      code: 'caller_isolated',
      cause: `${observed} It shares the internal network ${shared.internalNetwork!.name} with ${shared.target.name}, but that name needs a path through this host, which an internal network does not have.`,
      remedy: `Call ${containerDestination(shared)}, which works on that network.`,
    }
  );
}

/** Explains a container's failed connection to an instance on an internal network. */
export function internalNetworkFinding(trace: CallTrace, address: string, observed: string): Explanation | undefined {
  const { access, caller, isVirtual } = trace;
  const traced = internalInstancesOf(trace).find(({ endpoint }) => isVirtual || endpoint.host === address);
  if (traced === undefined || access === undefined) return undefined;
  const { name: network, isRemote, isReachable } = traced.internalNetwork!;
  if (isReachable && caller?.owner.HostConfig?.NetworkMode === 'host') return undefined;
  if (isCallerOnNetworkOf(traced, trace))
    return isVirtual ? sharedInternalNetworkFinding(trace, observed) : withoutNeighbors(trace, network, observed);
  const { name } = traced.target;
  const cause = `${observed} ${name} is registered with its address on the internal network ${network} of ${traced.instance.Node.Node}, which only the containers on that network can reach.`;
  const publish = `also attach ${name} to a network that is not internal, publish its port, and set SERVICE_INTERNAL=false`;
  return {
    code: 'caller_blocked',
    cause,
    ...(isRemote
      ? { remedy: `Run the caller on that host and network, or ${publish}.` }
      : attachRemedy(trace, traced, network, publish)),
  };
}

/**
 * Explains a container's failed connection to an instance on another bridge network of this host, or on one without
 * inter-container communication. Call it only if the host's own connection succeeds.
 */
export function bridgeIsolationFinding(trace: CallTrace, observed: string): Explanation | undefined {
  const { instances, access, caller, host, isVirtual, attempt } = trace;
  const traced = instances.find(
    ({ isUsed, instance: { Node, Service } }) =>
      isUsed &&
      Node.Node === host?.name &&
      (isVirtual || Service.Address === attempt?.host) &&
      containerAt(Service.Address, access?.containers ?? []) !== undefined,
  );
  if (traced === undefined || trace.target.kind !== 'cluster') return undefined;
  const { Address: address } = traced.instance.Service;
  const { networks, owner } = containerAt(address, access!.containers)!;
  const network = networks.find(({ Name = '' }) => owner.NetworkSettings?.Networks?.[Name]?.IPAddress === address);
  if (network?.Name === undefined || network.Driver !== 'bridge') return undefined;
  if (networkNamesOf(caller).includes(network.Name)) return withoutNeighbors(trace, network.Name, observed);
  // The other gateway modes admit callers from other networks, and the default bridge has no names.
  if ((network.Options?.[gatewayModeOption] ?? 'nat') !== 'nat' || network.Name === 'bridge') return undefined;
  const { name } = traced.target;
  return {
    code: 'caller_blocked',
    cause: `${observed} ${name} is registered with its address on the network ${network.Name}, and ${describeCaller(trace)} is not on it. Docker isolates its networks from each other.`,
    ...attachRemedy(trace, traced, network.Name, `publish the port of ${name}, and set SERVICE_INTERNAL=false`),
  };
}

const gatewayModeOption = 'com.docker.network.bridge.gateway_mode_ipv4';

function withoutNeighbors({ access }: CallTrace, network: string, observed: string): Explanation | undefined {
  if (allowsNeighbors(access?.networks.find(({ Name }) => Name === network))) return undefined;
  return {
    code: 'caller_blocked',
    cause: `${observed} The network ${network} does not let its containers reach each other.`,
    remedy: `Attach both containers to one user-defined network without the option ${iccOption}=false.`,
  };
}

/** @param alternative How to open the instance to all callers, as a clause. */
function attachRemedy(
  { caller, access }: CallTrace,
  traced: TracedInstance,
  network: string,
  alternative: string,
): Pick<Explanation, 'remedy' | 'step'> {
  const canShare = allowsNeighbors(access?.networks.find(({ Name }) => Name === network));
  if (!canShare || caller?.owner.HostConfig?.NetworkMode === 'host')
    return { remedy: `If the caller is meant to have access, ${alternative}.` };
  const remedy = `If the caller is meant to have access, attach it to ${network} and call ${containerDestination(traced)}. For all callers, ${alternative}.`;
  if (caller === undefined) return { remedy };
  const command = commandLine('docker network connect', {}, [network, caller.sharedNetworkOwner ?? caller.name]);
  return { remedy, step: { intro: 'To attach the caller until it is recreated, run', command } };
}
