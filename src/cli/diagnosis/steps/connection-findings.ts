/** Explains a connection that fails, by the kind of its target. */
import { formatList, isNodeDown } from '../../../views/index.ts';
import { isConnected, isRejected } from '../probe/call-probe.ts';
import type { Attempt } from '../probe/system.ts';
import { sharedNetworks } from '../trace/callers.ts';
import { iccOption, isPrivate } from '../trace/private-access.ts';
import { containerAt, publishedPortOf, type Target, type TracedInstance } from '../trace/targets.ts';
import type { CallTrace } from '../trace/trace-call.ts';
import { describeAttempt, describeCaller, type Explanation, listUsableNames } from './explanation.ts';
import { explainListeners } from './listener-findings.ts';
import { callerBlock, hasKnownBlock, isolationOf, lostNetworkOf, overlapOf } from './path-findings.ts';
import {
  denialFinding,
  directCallFinding,
  invalidMarkHint,
  markFinding,
  untestedPrivateFinding,
} from './private-port-findings.ts';

const localPortsRemedy =
  "Make the caller's programs close or reuse their connections, or widen the caller's net.ipv4.ip_local_port_range.";

function rejection(attempt: Attempt, observed: string, target: Target, nowMs: number): Explanation {
  const explained = explainListeners(target, nowMs);
  const code = attempt.result === 'closed' ? 'connection_closed' : 'connection_refused';
  return { code, ...explained, cause: `${observed} ${explained.cause}` };
}

/** Explains why this host's own connection to an instance fails. */
export function instanceFinding(traced: TracedInstance, trace: CallTrace, nowMs: number): Explanation | undefined {
  const { instance, attempt, isUsed, target } = traced;
  const { Node: node, Address } = instance.Node;
  if (attempt === undefined || isConnected(attempt)) return undefined;
  const observed = `${describeAttempt('this host', attempt)} That is the instance ${target.name} on ${node}.`;
  // The peers of an agent on a bridge may belong to that bridge.
  const mayOverlap = !isRejected(attempt) && trace.access?.isOnHostNetwork === true && node !== trace.host?.name;
  const overlap = mayOverlap ? overlapOf(trace, Address, observed) : undefined;
  // The finding about the node explains an instance that is only the last resort.
  if (overlap !== undefined || !isUsed || isNodeDown(instance.Checks) || hasKnownBlock(trace, node)) return overlap;
  // A host reaches its own private ports without a mark.
  const needsMark = isPrivate(traced) && node !== trace.host?.name;
  const ofMark = needsMark ? markFinding(traced, observed) : undefined;
  if (ofMark !== undefined) return ofMark;
  if (isRejected(attempt)) {
    const finding = rejection(attempt, observed, target, nowMs);
    const mayLackMark = needsMark && attempt.result === 'refused' && target.sockets?.error !== '';
    return mayLackMark ? { ...finding, cause: finding.cause + invalidMarkHint } : finding;
  }
  const code = 'instance_unreachable';
  if (attempt.result === 'no local port') return { code, cause: observed, remedy: localPortsRemedy };
  if (attempt.host === instance.Service.Address && attempt.host !== Address) {
    const cause = `${observed} It is registered with that address, but its node has the address ${Address}.`;
    const remedy = `If ${attempt.host} is wrong, correct the label SERVICE_IP, the setting registrator.ip or the service definition on ${node}. Otherwise check the route to it, and allow TCP port ${attempt.port} in its firewall.`;
    return { code, cause, remedy };
  }
  const [min = 0, max = 0] = ['min', 'max'].map((end) => Number(trace.host?.settings[`clusterPorts.range.${end}`]));
  const ports = attempt.port >= min && attempt.port <= max ? `ports ${min}-${max}` : `port ${attempt.port}`;
  const cause = `${observed} A firewall or a missing route probably blocks it, unless the instance or its host has only just failed.`;
  const remedy = `Allow TCP ${ports} from this host in the firewall of ${node} and in any security group. For a container, the chain DOCKER-USER decides, and it sees the container's own port. With ufw-docker, run "ufw route allow proto tcp from THIS_HOST" on ${node}.`;
  return { code, cause, remedy };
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
    const remedy =
      'Call another container by its name. For a program on the host, add "extra_hosts: host.docker.internal:host-gateway" and call that name.';
    return { code: 'unexpected_address', cause, remedy };
  }
  if (isInHostsFile) observed += ` The address of ${name} comes from the caller's /etc/hosts.`;
  const isolation = isRejected(failed) ? undefined : isolationOf(caller, target.kind === 'host', observed);
  if (isolation !== undefined || hostAttempt?.result === 'connected') return isolation ?? callerBlock(trace, observed);
  if (isRejected(failed)) return rejection(failed, observed, target, nowMs);
  if (target.kind === 'host') {
    const remedy = `Allow TCP port ${failed.port} from the container networks in the host's INPUT chain, as in "ufw allow proto tcp from 172.16.0.0/12 to any port ${failed.port}".`;
    return { code: 'caller_blocked', cause: `${observed} That address is the host's.`, remedy };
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
  const isolation = isolationOf(caller, true, observed);
  const denial = denialFinding(trace, failed.port);
  // A partial denial explains the failure only if nothing else does.
  if (isolation === undefined && denial !== undefined && denial.severity !== 'warning') return denial;
  const isExplained =
    used.some(({ attempt }) => attempt && !isConnected(attempt)) || hasKnownBlock(trace, host?.name ?? '');
  if (isolation !== undefined || isExplained) return isolation;
  if (denial !== undefined) return { ...denial, severity: 'critical', cause: `${observed} ${denial.cause}` };
  const untested = isVirtual && hostAttempt === undefined ? untestedPrivateFinding(trace) : undefined;
  if (untested !== undefined) return { ...untested, cause: `${observed} ${untested.cause}` };
  if (access !== undefined && (hostAttempt === undefined || isConnected(hostAttempt)))
    return callerBlock(trace, observed);
  const cause = `${describeAttempt('this host', hostAttempt ?? failed)} The instances accept direct connections, so the rules of the virtual address are probably missing, or a firewall or route on this host comes first.`;
  const remedy =
    'Repeat the test, because the agent restores its rules within seconds. Then look for rules about this address:';
  return { code: 'translation_failed', cause, remedy, command: 'nft list ruleset' };
}

function neighborFinding(trace: CallTrace, failed: Attempt, connection: string, nowMs: number): Explanation {
  const { target, caller, access, name } = trace;
  const container = containerAt(failed.host, access!.containers)!;
  const observed = `${connection} That is the address of the container ${container.name}.`;
  if (isRejected(failed)) {
    const finding = rejection(failed, observed, target, nowMs);
    const own = publishedPortOf(container, failed.port) ?? failed.port;
    const cause = `${finding.cause} Port ${failed.port} is published on the host, and the container's own port is ${own}.`;
    return own === failed.port ? finding : { code: 'unknown_port', cause, remedy: `Call ${name}:${own}.` };
  }
  const addresses = container.owner.NetworkSettings?.Networks;
  const network = (caller ? sharedNetworks(caller, container) : []).find(
    (it) => addresses?.[it.Name!]?.IPAddress === failed.host,
  );
  if (network !== undefined && network.Options?.[iccOption] !== 'false') {
    const cause = `${observed} Both are on the network ${network.Name}.`;
    const remedy = 'Look for a rule that drops the packets, on the host and in both containers:';
    return { code: 'caller_blocked', cause, remedy, command: 'iptables -S; nft list ruleset' };
  }
  const why = network
    ? `The network ${network.Name} does not let its containers reach each other.`
    : 'The caller is not on its network.';
  const remedy = `Attach both containers to one user-defined network without the option ${iccOption}=false.`;
  return { code: 'caller_isolated', cause: `${observed} ${why}`, remedy };
}

/** Reports that the name of a service leads somewhere else in this caller. */
export function otherAddress(trace: CallTrace, observed: string): Explanation | undefined {
  const { instances, called, name, dnsName, lookup, target, isInHostsFile } = trace;
  if (instances.length === 0 && called.kind === undefined) return undefined;
  const resolver =
    target.kind === 'neighbor'
      ? `Docker's own DNS, as the address of ${target.name}`
      : 'a search domain or another resolver';
  const source = isInHostsFile ? 'an extra_hosts entry or another line of its /etc/hosts' : resolver;
  const cause = `${observed} ${name} resolves to ${formatList(lookup.addresses)} there. That comes from ${source}, and not from the agent.`;
  const correction = name === dnsName ? 'correct it' : `correct it or call ${dnsName}`;
  const remedy = `If that is not intended, ${correction}, and recreate the caller.`;
  return { code: 'unexpected_address', cause, remedy };
}
