/** Explains a call that fails on the caller's side: in its resolver, its network or this host's rules. */
import { readServiceMeta } from '../../../lib/index.ts';
import { type Finding, formatList, logsCommand } from '../../../views/index.ts';
import type { Attempt } from './call-probe.ts';
import { type Caller, type LocalContainer, resolversOf } from './callers.ts';
import { failureTexts, hasKnownBlock, localPortsRemedy } from './connection-findings.ts';
import { aboutName } from './name-findings.ts';
import type { CallTrace, ContainerCall } from './trace-call.ts';
import { targetOf } from './trace-instances.ts';

/** The option of a bridge network that allows inter-container communication. */
const iccOption = 'com.docker.network.bridge.enable_icc';

type Explanation = Pick<Finding, 'code' | 'cause' | 'remedy' | 'command'>;

export const describeCaller = ({ caller }: ContainerCall): string =>
  caller === undefined ? 'a new container on the default bridge' : `the container ${caller.name}`;

const describeFailure = (attempt: Attempt): string =>
  `${targetOf(attempt)} ${attempt.result === 'connected' ? 'succeeds' : failureTexts[attempt.result]}`;

const firstFailure = (attempts: readonly Attempt[]): Attempt | undefined =>
  attempts.find(({ result }) => result !== 'connected');

/** Returns whether the caller has got its addresses from another source than the agent, such as Docker's own DNS. */
export function bypassesAgent({
  containerCall: call,
  lookup,
  meaning,
  dnsName,
  isVirtual,
  instances,
}: CallTrace): boolean {
  if ('reason' in call || call.addresses.length === 0) return false;
  const expected = [
    ...(lookup?.addresses ?? []),
    // The agent forwards other names, so its response to them proves nothing.
    ...(meaning.project !== undefined || call.name === dnsName ? (call.agentLookup?.addresses ?? []) : []),
    ...(isVirtual ? [] : instances.map(({ endpoint }) => endpoint.host)),
  ];
  const isComparable = expected.length > 0 || call.name !== dnsName;
  return isComparable && !call.addresses.some((address) => expected.includes(address));
}

export function containerAt({ addresses, containers }: ContainerCall): LocalContainer | undefined {
  return containers.find(({ owner }) =>
    Object.values(owner.NetworkSettings?.Networks ?? {}).some((network) =>
      addresses.includes(network?.IPAddress ?? ''),
    ),
  );
}

export function pathFindings(trace: CallTrace): readonly Finding[] {
  const { containerCall: call, from } = trace;
  const common = aboutName(trace);
  if ('reason' in call) {
    const failure = hostLookupFailure(trace) ?? hostCallFailure(trace);
    const untested: Finding = {
      ...common,
      code: 'caller_not_tested',
      severity: from === undefined ? 'warning' : 'critical',
      cause: `Only the host's path was tested, and containers take another. No container could be used, because ${call.reason.replace(/\.$/, '')}.`,
      remedy:
        "Run the command in the agent's container on the caller's host, where it has the agent's image and access to Docker.",
    };
    const silence = unansweredLookup(trace);
    return [
      ...(failure ? [{ ...common, ...failure }] : []),
      ...(silence ? [{ ...common, ...silence, severity: 'warning' } as const] : []),
      ...(call.isExpected ? [untested] : []),
    ];
  }
  const own = { ...common, ...(call.caller && { node: trace.host?.name ?? '', container: call.caller.name }) };
  const failure = call.addresses.length === 0 ? lookupFailure(trace, call) : connectionFailure(trace, call);
  const warnings = [
    otherAddress(trace, call),
    racingResolvers(call),
    proxySetting(call),
    stoppedCaller(call),
    ...call.deadResolvers.map((resolver): Explanation => ({ code: 'caller_resolver', ...resolver })),
    lostLargePackets(call),
  ];
  return [
    ...(failure ? [{ ...own, ...failure }] : []),
    ...warnings.flatMap((warning): Finding[] => (warning ? [{ ...own, ...warning, severity: 'warning' }] : [])),
  ];
}

/** It is only a warning, because a router that lowers the MSS of TCP connections hides such a path from them. */
function lostLargePackets(call: ContainerCall): Explanation | undefined {
  const hosts = call.hostsWithoutLargePackets;
  if (hosts.length === 0) return undefined;
  return {
    code: 'large_packets_lost',
    cause: `Small packets from ${describeCaller(call)} reach ${formatList(hosts)}, but large ones are lost. Connections probably hang at their first large message.`,
    remedy:
      'Lower the MTU of the interface between the hosts, on both of them, or allow ICMP on the path. To find the largest size that passes, run:',
    command: `tracepath -n ${hosts[0]}`,
  };
}

function hostLookupFailure({ lookup, dnsName, instances }: CallTrace): Explanation | undefined {
  if (lookup?.error !== 'NXDOMAIN' && lookup?.error !== 'SERVFAIL') return undefined;
  if (!instances.some(({ isUsed }) => isUsed)) return undefined;
  return {
    code: 'lookup_failed',
    cause: `The service has an instance, but this agent's DNS server responds to ${dnsName} with ${lookup.error}.`,
    remedy: "Check that the agent's DNS token may read the service and its nodes, and read the agent's log.",
  };
}

/** It is only a warning, because the agent's DNS server may listen on another address than its HTTP API. */
function unansweredLookup({ lookup, dnsName }: CallTrace): Explanation | undefined {
  if (lookup?.error !== 'no response') return undefined;
  return {
    code: 'lookup_failed',
    cause: `This agent's DNS server did not respond to the query for ${dnsName}, so the name was not tested.`,
    remedy: "Check the setting addresses.dns, and that no firewall blocks the agent's DNS port.",
  };
}

function lookupFailure(trace: CallTrace, call: ContainerCall): Explanation | undefined {
  const { name, caller, agentLookup, agentResolver } = call;
  const observed = `${name} does not resolve in ${describeCaller(call)}.`;
  const isolation = caller && isolationOf(caller, observed);
  if (isolation !== undefined) return isolation;
  // The agent forwards a short name that has no instance, so that silence may be another resolver's.
  if (agentLookup?.error === 'no response' && (name === trace.dnsName || trace.instances.length > 0)) {
    return {
      code: 'caller_dns_blocked',
      cause: `${observed} The agent's DNS server at ${agentResolver}:53 does not respond to it. Unless the agent reports a problem, a firewall on this host probably blocks that port.`,
      remedy: `Allow UDP and TCP port 53 from the container networks to ${agentResolver} in this host's INPUT chain, as in "ufw allow from 172.16.0.0/12 to ${agentResolver} port 53".`,
    };
  }
  if (agentLookup?.error === undefined) return resolverFailure(trace, call, observed);
  const onHost = hostLookupFailure(trace);
  // The findings about the instances explain a name that has none.
  if (onHost !== undefined || !trace.instances.some(({ isUsed }) => isUsed)) return onHost;
  const isShort = name !== trace.dnsName;
  return {
    code: 'lookup_failed',
    cause: `${observed} The agent responds to it with ${agentLookup.error}${isShort ? ", probably because it cannot tell the container's project, as on the host's network or without Docker" : ''}.`,
    remedy: isShort ? `Call ${trace.dnsName} instead.` : "Read the agent's log.",
  };
}

function resolverFailure(trace: CallTrace, call: ContainerCall, observed: string): Explanation | undefined {
  const { caller, agentResolver } = call;
  const code = 'caller_resolver';
  if (agentResolver === undefined) {
    if (trace.instances.length === 0) return undefined;
    return {
      code,
      cause: `${observed} Its resolver probably does not send the query to the agent, and no DNS server for containers was found.`,
      remedy:
        "Start the agent with -container-dns on the host's network, and give the container the default bridge's gateway as its resolver.",
    };
  }
  if (call.isResolvConfDenied) {
    return {
      code,
      cause: `${observed} Its /etc/resolv.conf is not readable for all users, so a program that does not run as root may find no resolver.`,
      remedy: 'Run "chmod 644 /etc/resolv.conf" as root in the container.',
    };
  }
  const configured = caller === undefined ? [] : resolversOf(caller);
  const resolvers = configured.length > 0 ? configured : call.resolvers;
  const settings =
    resolvers[0] === agentResolver
      ? 'That is its first resolver, so an option such as ndots probably keeps the query from it.'
      : resolvers.length === 0
        ? 'The container has no dns setting.'
        : `The container asks ${resolvers.includes(agentResolver) ? `${resolvers[0]} first` : formatList(resolvers)}.`;
  return {
    code,
    cause: `${observed} The agent at ${agentResolver} does resolve it. ${settings}`,
    remedy: `Recreate the container with "dns: ${agentResolver}" in Compose or "--dns ${agentResolver}", as its first resolver and without ndots.`,
  };
}

/** Recognizes the networks from which no packet reaches this host's rules. */
function isolationOf({ networks, owner }: Caller, observed: string): Explanation | undefined {
  const isRouted = networks.some(
    ({ Internal, Driver = 'bridge' }) => Internal !== true && !['null', 'macvlan', 'ipvlan'].includes(Driver),
  );
  if (isRouted || owner.HostConfig?.NetworkMode === 'host') return undefined;
  const kinds = networks
    .filter(({ Driver }) => Driver !== 'null')
    .map(({ Name, Internal, Driver }) => `the ${Internal === true ? 'internal' : Driver} network ${Name}`);
  return {
    code: 'caller_isolated',
    cause: `${observed} It is attached ${kinds.length === 0 ? 'to no network' : `only to ${formatList(kinds)}, from which calls by name do not work`}.`,
    remedy: 'Attach the container to a bridge network that is not internal.',
  };
}

function connectionFailure(trace: CallTrace, call: ContainerCall): Explanation | undefined {
  const failed = firstFailure(call.attempts);
  if (failed === undefined) return undefined;
  const observed = `A connection from ${describeCaller(call)} to ${describeFailure(failed)}.`;
  if (failed.result === 'no local port') return { code: 'caller_blocked', cause: observed, remedy: localPortsRemedy };
  if (bypassesAgent(trace)) return bypassFailure(call, failed, observed);
  const isolation = call.caller && isolationOf(call.caller, observed);
  const onHost = hostCallFailure(trace);
  if (isolation !== undefined || onHost !== undefined) return isolation ?? onHost;
  if (!reachesAllInstances(trace) || hasKnownBlock(trace, trace.host?.name ?? '')) return undefined;
  if (trace.host?.problems.some(({ subject }) => subject === 'docker-rules') === true) {
    return {
      code: 'caller_blocked',
      cause: `${observed} The host itself reaches the instances, but Docker's firewall rules are missing.`,
      remedy: 'Restart Docker, which writes its rules again.',
    };
  }
  return {
    code: 'caller_blocked',
    cause: `${observed} The host itself reaches the instances, so a rule on this host or in the container probably blocks the container's packets.`,
    remedy:
      "Allow them in the chains DOCKER-USER and FORWARD, or in INPUT for an instance on the host's network. A VPN may add such rules too, as Tailscale's stateful filtering does. To list the rules, run this on the host:",
    command: 'iptables -S; nft list ruleset',
  };
}

const reachesAllInstances = ({ instances }: CallTrace): boolean =>
  instances.every(({ isUsed, connection = 'connected' }) => !isUsed || connection === 'connected');

/** Explains a call to the name that fails from this host, although each instance accepts a direct connection. */
function hostCallFailure(trace: CallTrace): Explanation | undefined {
  const { hostAttempts, isVirtual, instances, called, dnsName } = trace;
  const failed = firstFailure(hostAttempts);
  if (failed === undefined || !reachesAllInstances(trace)) return undefined;
  const observed = `A connection from this host to ${describeFailure(failed)}`;
  if (!isVirtual) {
    const ports = [...new Set(instances.filter(({ isUsed }) => isUsed).map(({ endpoint }) => String(endpoint.port)))];
    return {
      code: 'unknown_port',
      cause: `${observed}. ${dnsName} does not translate ports, and its instances are registered with ${formatList(ports)}.`,
      remedy: `Call the registered port, or call ${called.service} by its virtual name.`,
    };
  }
  return {
    code: 'translation_failed',
    cause: `${observed}, although the instances accept direct connections. The rules of the virtual address are probably missing, or a firewall or route on this host comes first.`,
    remedy:
      'Repeat the test, because the agent restores its rules within seconds. Then look for rules about this address on the host:',
    command: 'nft list ruleset',
  };
}

function describeAddresses(call: ContainerCall): string {
  const container = containerAt(call);
  const source =
    container === undefined
      ? 'an extra_hosts entry, a search domain or another resolver'
      : `Docker's own DNS, as the address of ${container.name}`;
  return `${call.name} resolves to ${formatList(call.addresses)} there. That comes from ${source}, and not from the agent.`;
}

function bypassFailure(call: ContainerCall, failed: Attempt, observed: string): Explanation {
  const container = containerAt(call);
  const cause = `${observed} ${describeAddresses(call)}`;
  if (container === undefined)
    return { code: 'unexpected_address', cause, remedy: 'Remove or correct that entry, and recreate the container.' };
  const { Networks, Ports } = container.owner.NetworkSettings ?? {};
  const network = container.networks.find(({ Name = '' }) => Networks?.[Name]?.IPAddress === failed.host);
  if (failed.result === 'timed out' && network?.Options?.[iccOption] === 'false') {
    return {
      code: 'caller_isolated',
      cause: `${cause} The network ${network.Name} does not let its containers reach each other.`,
      remedy: `Recreate the network without the option ${iccOption}=false, or move both containers to another network.`,
    };
  }
  const containerPort = Object.entries(Ports ?? {})
    .filter(
      ([key, bindings]) => key.endsWith('/tcp') && bindings?.some(({ HostPort }) => Number(HostPort) === failed.port),
    )
    .map(([key]) => Number.parseInt(key, 10))
    .find((port) => port !== failed.port);
  if (containerPort !== undefined) {
    return {
      code: 'unknown_port',
      cause: `${cause} Port ${failed.port} is published on the host, and the container's own port is ${containerPort}.`,
      remedy: `Call ${call.name}:${containerPort}.`,
    };
  }
  return {
    code: 'connection_refused',
    cause,
    remedy: `Docker does not translate ports, so check that ${container.name} listens on 0.0.0.0 and on this port:`,
    command: logsCommand(container.name),
  };
}

/** Docker's own DNS may lead to an instance of the name. Any other address may belong to another program. */
function otherAddress(trace: CallTrace, call: ContainerCall): Explanation | undefined {
  if (!bypassesAgent(trace) || firstFailure(call.attempts) !== undefined || trace.instances.length === 0)
    return undefined;
  const id = containerAt(call)?.id;
  if (
    id !== undefined &&
    trace.instances.some(({ instance }) => readServiceMeta(instance.Service.Meta).container === id)
  )
    return undefined;
  return {
    code: 'unexpected_address',
    cause: `The calls of ${describeCaller(call)} do not go to the instances of ${trace.called.service}. ${describeAddresses(call)}`,
    remedy: `If that is not intended, remove that entry or container, or call ${trace.dnsName}.`,
  };
}

/** The probe asks the resolvers in order, as glibc and Docker's own resolver do. */
function racingResolvers({ caller, resolvers, addresses }: ContainerCall): Explanation | undefined {
  if (
    addresses.length === 0 ||
    resolvers.length < 2 ||
    caller?.networks.every(({ Name }) => Name === 'bridge') !== true
  )
    return undefined;
  return {
    code: 'caller_resolver',
    cause: `The container ${caller.name} is on the default bridge and has the resolvers ${formatList(resolvers)}. If its image uses musl, as Alpine does, it takes the first response of any of them.`,
    remedy: 'Give it only the agent as its resolver, or attach it to a user-defined network.',
  };
}

function proxySetting({ caller, name }: ContainerCall): Explanation | undefined {
  const valuesOf = (pattern: RegExp): string[] =>
    (caller?.variables ?? []).flatMap((it) => pattern.exec(it)?.[1] ?? []);
  if (caller?.isKnownCaller !== true || valuesOf(/^(?:https?|all)_proxy=(.+)/is).length === 0) return undefined;
  const exceptions = valuesOf(/^no_proxy=(.*)/is).flatMap((list) => list.toLowerCase().split(/[\s,]+/));
  const covers = (entry: string): boolean =>
    entry === '*' || `.${name.toLowerCase()}`.endsWith(`.${entry.replace(/^\*?\./, '')}`);
  if (exceptions.some(covers)) return undefined;
  return {
    code: 'caller_uses_proxy',
    cause: `The container ${caller.name} has a proxy variable, and NO_PROXY does not cover ${name}. Its HTTP clients probably send this call to the proxy.`,
    remedy: `Add ${name} to NO_PROXY and no_proxy, and recreate the container.`,
  };
}

function stoppedCaller({ caller }: ContainerCall): Explanation | undefined {
  if (caller === undefined || caller.state === 'running') return undefined;
  return {
    code: 'caller_not_running',
    cause: `The container ${caller.name} is ${caller.state}. The test has used its network and resolver settings.`,
    remedy: 'Read its logs:',
    command: logsCommand(caller.name),
  };
}
