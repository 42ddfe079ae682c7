/** Explains a connection that fails, by the kind of its target. */
import { ecsAdvice } from '../../../base/model/index.ts';
import { formatList, isNodeDown } from '../../../views/index.ts';
import { isConnected, isRejected } from '../probe/call-probe.ts';
import type { Attempt } from '../probe/system.ts';
import { sharedNetworks } from '../trace/callers.ts';
import { iccOption } from '../trace/private-access.ts';
import { containerAt, listensOn, publishedPortOf } from '../trace/targets.ts';
import type { TracedInstance } from '../trace/instance-connections.ts';
import type { CallTrace } from '../trace/trace-call.ts';
import {
  adviceFor,
  asWarning,
  describeAttempt,
  describeCaller,
  ecsNetworkRemedy,
  type Explanation,
  hostEntryFor,
  listUsableNames,
} from './explanation.ts';
import {
  explainListeners,
  failureCode,
  hasListenerFault,
  listenerFinding,
  programFinding,
} from './listener-findings.ts';
import { internalNetworkFinding, outOfReachFinding } from './network-isolation-findings.ts';
import { callerBlock, hasKnownBlock, isolationOf, lostNetworkOf, overlapOf, wrongRouteOf } from './path-findings.ts';
import { denialFinding, directCallFinding, untestedPrivateFinding } from './private-port-findings.ts';
import {
  listContainerRules,
  listRules,
  locateCallerFailure,
  locateInstanceFailure,
  unlocatedFailure,
} from './progress-findings.ts';

const localPortsRemedy =
  "Make the caller's programs close or reuse their connections, or widen the caller's net.ipv4.ip_local_port_range.";

/** Explains why this host's own connection to an instance fails. */
export function instanceFinding(traced: TracedInstance, trace: CallTrace, nowMs: number): Explanation | undefined {
  const { instance, attempt, isUsed, target } = traced;
  const { Node: node, Address } = instance.Node;
  if (attempt === undefined) return outOfReachFinding(traced, trace, nowMs);
  const observed = `${describeAttempt('this host', attempt)} That is the instance ${target.name} on ${node}.`;
  const ofProgram = isUsed ? programFinding(attempt, observed, target, nowMs) : undefined;
  if (isConnected(attempt)) return ofProgram;
  // The peers of an agent on a bridge may belong to that bridge.
  const mayOverlap = !isRejected(attempt) && trace.access?.isOnHostNetwork === true && node !== trace.host?.name;
  const overlap = mayOverlap ? overlapOf(trace, Address, observed) : undefined;
  // The finding about the node explains an instance that is only the last resort.
  if (overlap !== undefined || !isUsed || isNodeDown(instance.Checks) || hasKnownBlock(trace, node)) return overlap;
  const code = failureCode(attempt);
  if (attempt.result === 'no local port') return { code, cause: observed, remedy: localPortsRemedy };
  if (ofProgram !== undefined) return ofProgram;
  const located = locateInstanceFailure(traced, attempt, trace);
  if (located !== undefined) return { code, ...located, cause: `${observed} ${located.cause}` };
  if (isRejected(attempt)) return listenerFinding(attempt, observed, target, nowMs);
  if (attempt.host === instance.Service.Address && attempt.host !== Address) {
    const cause = `${observed} It is registered with that address, but its node has the address ${Address}.`;
    const remedy = `If ${attempt.host} is wrong, correct the label SERVICE_IP, the setting registrator.ip or the service definition on ${node}. Otherwise check the route to it, and whether its firewall admits this host.`;
    return { code, cause, remedy };
  }
  const unlocated = unlocatedFailure(traced);
  return { code, ...unlocated, cause: `${observed} ${unlocated.cause}` };
}

/** Returns undefined if the instances or their hosts explain the failure. */
export function connectionFinding(trace: CallTrace, failed: Attempt, nowMs: number): Explanation | undefined {
  const { target, caller, hostAttempt, isInHostsFile, name } = trace;
  let observed = describeAttempt(describeCaller(trace), failed);
  if (failed.result === 'no local port') return { code: 'caller_blocked', cause: observed, remedy: localPortsRemedy };
  const lostNetwork = lostNetworkOf(caller, observed);
  if (lostNetwork !== undefined) return lostNetwork;
  const direct = directCallFinding(trace, failed, observed);
  if (direct !== undefined) return direct;
  if (target.kind === 'cluster') return clusterFinding(trace, failed, observed);
  if (target.kind === 'neighbor') return neighborFinding(trace, failed, observed, nowMs);
  const elsewhere = otherAddress(trace, observed);
  if (elsewhere !== undefined) return elsewhere;
  if (target.kind === 'self') {
    const listening = target.sockets === undefined ? '' : ` ${explainListeners(target, nowMs).cause}`;
    const cause = `${observed} That address is the container itself, and not its host or another container.${listening}${listUsableNames(trace)}`;
    const remedy = `Call another container by its name. For a program on the host, add ${hostEntryFor(trace.caller)} and call that name.`;
    return { code: 'unexpected_address', cause, remedy };
  }
  if (isInHostsFile) observed += ` The address of ${name} comes from the caller's /etc/hosts.`;
  const isolation = isRejected(failed) ? undefined : isolationOf(caller, target.kind === 'host', observed);
  if (isolation !== undefined || hostAttempt?.result === 'connected') return isolation ?? callerBlock(trace, observed);
  if (isRejected(failed)) return listenerFinding(failed, observed, target, nowMs);
  if (target.kind === 'host') {
    const located = locateCallerFailure(trace) ?? {
      cause: "That address is the host's.",
      step: {
        intro: `Look for a rule in the host's INPUT chain that keeps the caller's network from TCP port ${failed.port}`,
        command: listRules,
      },
    };
    return (
      programFinding(failed, observed, target, nowMs) ?? {
        code: 'caller_blocked',
        ...located,
        cause: `${observed} ${located.cause}`,
      }
    );
  }
  const cause = hostAttempt === undefined ? observed : `${observed} ${describeAttempt('this host', hostAttempt)}`;
  const remedy = `Check that the address is right and its machine is up, that there is a route to it, and that its firewall or security group allows TCP port ${failed.port} from this host.`;
  return overlapOf(trace, failed.host, observed) ?? { code: 'instance_unreachable', cause, remedy };
}

function clusterFinding(trace: CallTrace, failed: Attempt, observed: string): Explanation | undefined {
  const { instances, isVirtual, hostAttempt, access, caller, name, host } = trace;
  const used = instances.filter(({ isUsed }) => isUsed);
  if (used.length === 0) return undefined;
  const ports = [...new Set(used.map(({ endpoint }) => String(endpoint.port)))];
  if (!isVirtual && !ports.includes(String(failed.port))) {
    const cause = `${observed} ${name} does not translate ports, and its instances are registered with ${formatList(ports)}.`;
    const remedy = `Call the registered port, or a virtual name.${listUsableNames(trace)}`;
    return { code: 'unknown_port', cause, remedy };
  }
  const ofInternalNetwork = isRejected(failed) ? undefined : internalNetworkFinding(trace, failed.host, observed);
  if (ofInternalNetwork !== undefined) return ofInternalNetwork;
  const isolation = isolationOf(caller, true, observed);
  const denial = denialFinding(trace, failed.port);
  // A partial denial explains the failure only if nothing else does.
  if (isolation === undefined && denial !== undefined && denial.severity !== 'warning') return denial;
  const isExplained =
    used.some(({ attempt }) => attempt && !isConnected(attempt)) || hasKnownBlock(trace, host?.name ?? '');
  if (isolation !== undefined || isExplained) return isolation;
  // The host's own connection may have taken the last place in the accept queue.
  if (used.every(({ target }) => target.sockets?.isStalled === true)) return undefined;
  const wrongRoute = wrongRouteOf(trace, failed.host, observed);
  if (wrongRoute !== undefined) return wrongRoute;
  if (denial !== undefined) return { ...denial, severity: 'critical', cause: `${observed} ${denial.cause}` };
  const untested = isVirtual && hostAttempt === undefined ? untestedPrivateFinding(trace) : undefined;
  if (untested !== undefined) return { ...untested, cause: `${observed} ${untested.cause}` };
  if (access !== undefined && (hostAttempt === undefined || isConnected(hostAttempt)))
    return callerBlock(trace, observed);
  const cause = `${describeAttempt('this host', hostAttempt ?? failed)} The instances accept direct connections, so the rules of the virtual address are probably missing, or a firewall or route on this host comes first.`;
  const remedy = 'Repeat the test, because the agent restores its rules within seconds.';
  const step = { intro: 'Then look for rules about this address', command: 'nft list ruleset' };
  return { code: 'translation_failed', cause, remedy, step };
}

function neighborFinding(trace: CallTrace, failed: Attempt, connection: string, nowMs: number): Explanation {
  const { target, caller, access, name, hostAttempt } = trace;
  const container = containerAt(failed.host, access!.containers)!;
  const observed = `${connection} That is the address of the container ${container.name}.`;
  const hostConnects = hostAttempt?.result === 'connected';
  const isFiltered =
    failed.result === 'refused' && hostConnects && listensOn(target, failed.port) && !hasListenerFault(target);
  if (isRejected(failed) && !isFiltered) {
    const finding = listenerFinding(failed, observed, target, nowMs);
    const own = publishedPortOf(container, failed.port) ?? failed.port;
    const cause = `${finding.cause} Port ${failed.port} is published on the host, and the container's own port is ${own}.`;
    return own === failed.port ? finding : { code: 'unknown_port', cause, remedy: `Call ${name}:${own}.` };
  }
  const addresses = container.owner.NetworkSettings?.Networks;
  const network = (caller ? sharedNetworks(caller, container) : []).find(
    (it) => addresses?.[it.Name!]?.IPAddress === failed.host,
  );
  if (network !== undefined && network.Options?.[iccOption] !== 'false') {
    const ofHost = hostConnects
      ? ' The host itself connects, which rules out the program. A firewall rule or a route affects only the caller.'
      : hostAttempt
        ? ` The host cannot connect either, which points to the firewall or the interface of ${container.name}.`
        : '';
    const cause = `${observed} Both are on the network ${network.Name}.${ofHost}`;
    const remedy = `Look for a rule that blocks the packets in ${container.name}, and then in the caller and on the host.`;
    return (
      programFinding(failed, observed, target, nowMs) ?? {
        code: 'caller_blocked',
        cause,
        remedy,
        step: { intro: 'Run this as root', command: listContainerRules(container.name) },
      }
    );
  }
  const why = network
    ? `The network ${network.Name} does not let its containers reach each other.`
    : 'The caller is not on its network.';
  const remedy = adviceFor(
    caller,
    `Attach both containers to one user-defined network without the option ${iccOption}=false.`,
    ecsNetworkRemedy,
  );
  return { code: 'caller_isolated', cause: `${observed} ${why}`, remedy };
}

/** Reports an open connection that does not go to the service. It is a warning if the caller may mean what it has reached. */
export function otherProgramFinding(trace: CallTrace): Explanation | undefined {
  const { attempts, access, called, meaning, instances, host, target, caller } = trace;
  const isInstance = (name: string): boolean =>
    instances.some((it) => it.instance.Node.Node === host?.name && it.target.name === name);
  // Docker's DNS returns all containers that have the name on a network, whatever their project.
  const reached = attempts.flatMap((it) => containerAt(it.host, access?.containers ?? []) ?? []);
  const foreign = reached.find(({ name, project }) => project !== caller?.project && !isInstance(name));
  if (foreign !== undefined && meaning.project !== undefined && instances.length > 0) {
    return {
      code: 'unexpected_address',
      cause: `Calls go to another program. Docker's own DNS resolves ${trace.name} to the container ${foreign.name}, which shares a network with the caller, but is not in the project ${meaning.project}.`,
      remedy: `Rename one of the two, or call ${trace.dnsName}.`,
    };
  }
  const finding = isInstance(target.name) ? undefined : otherAddress(trace, 'The calls do not go to the service.');
  const isOwn =
    reached.some(({ project }) => project !== undefined && project === meaning.project) ||
    attempts.some((it) => instances.some(({ endpoint }) => endpoint.host === it.host && endpoint.port === it.port));
  return finding && ((called.kind ?? meaning.project) === undefined || isOwn ? asWarning(finding) : finding);
}

/** Reports that the name of a service leads somewhere else in this caller. */
function otherAddress(trace: CallTrace, observed: string): Explanation | undefined {
  const { instances, called, name, dnsName, lookup, target, isInHostsFile } = trace;
  if (instances.length === 0 && called.kind === undefined) return undefined;
  const resolver =
    target.kind === 'neighbor'
      ? `Docker's own DNS, as the address of ${target.name}`
      : 'a search domain or another resolver';
  const source = isInHostsFile ? 'an extra_hosts entry or another line of its /etc/hosts' : resolver;
  const cause = `${observed} ${name} resolves to ${formatList(lookup.addresses)} there. That comes from ${source}, and not from the agent.`;
  const correction = name === dnsName ? 'correct it' : `correct it or call ${dnsName}`;
  const remedy = `If that is not intended, ${correction}, and ${adviceFor(trace.caller, 'recreate the caller', ecsAdvice.deployRevision)}.`;
  return { code: 'unexpected_address', cause, remedy };
}
