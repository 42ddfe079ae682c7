/** Says where a failed connection has ended, by the records of the hosts that it passes. */
import type { ProbeRecord } from '../../../base/lib/index.ts';
import { ecsAdvice } from '../../../base/model/index.ts';
import { formatList, commandLine } from '../../../views/index.ts';
import type { Attempt } from '../probe/system.ts';
import type { TracedInstance } from '../trace/instance-connections.ts';
import { isPrivate } from '../trace/private-access.ts';
import { listensOn, type Target } from '../trace/targets.ts';
import type { CallTrace } from '../trace/trace-call.ts';
import type { Explanation } from './explanation.ts';
import { adviceFor } from './explanation.ts';
import { addressesAtPort, hasListenerFault } from './listener-findings.ts';

/** The cause continues the description of the connection. Without a code, the connection's result gives it. */
type Location = Pick<Explanation, 'cause'> & Partial<Explanation>;

export const listRules = 'iptables-save -c; nft list ruleset';

/** It uses the host's programs, because the image may have none. */
export const listContainerRules = (name: string): string =>
  `nsenter -n -t "$(${commandLine('docker inspect', { '-f': '{{.State.Pid}}' }, [name])})" sh -c '${listRules}; ip address; ip route; ip rule; tc qdisc'`;

const verbFor = ({ result }: Attempt): string => (result === 'timed out' ? 'drops' : 'rejects');
const readable = (record: ProbeRecord | undefined): ProbeRecord | undefined =>
  record?.error === '' ? record : undefined;

/** Follows this host's connection to an instance. Returns undefined if the records add nothing to its sockets. */
export function locateInstanceFailure(
  traced: TracedInstance,
  attempt: Attempt,
  trace: CallTrace,
): Location | undefined {
  const [local, remote] = [readable(traced.localRecord), readable(traced.remoteRecord)];
  if (local?.events.includes('accepted') === true)
    return {
      cause:
        'The instance accepts it, and the reply arrives on this host, whose firewall or reverse path filter drops it.',
      remedy: 'Accept the packets of established connections on this host.',
      step: { intro: 'To list its rules, run', command: listRules },
    };
  if (remote !== undefined && remote.source !== '') return onInstanceHost(traced, attempt, remote, local?.source);
  if (local !== undefined && !local.events.includes('sent'))
    return (
      fullConntrack(local, 'this host') ?? {
        cause: `It does not leave this host: a route or a firewall rule for outgoing packets ${verbFor(attempt)} it.`,
        remedy: 'Correct that route or rule.',
        step: {
          intro: 'To list them, run this on this host',
          command: `${commandLine('ip route get', {}, [attempt.host])}; ${listRules}`,
        },
      }
    );
  if (remote !== undefined) return betweenHosts(traced, attempt, trace);
  const { Node, Service } = traced.instance;
  const isLocalContainer = Node.Node === trace.host?.name && ![Node.Address, Service.Address].includes(attempt.host);
  return local && isLocalContainer ? inContainer(traced.target, attempt, local, Node.Node) : undefined;
}

function betweenHosts({ instance, unmarkedAttempt }: TracedInstance, attempt: Attempt, { host }: CallTrace): Location {
  const node = instance.Node.Node;
  if (unmarkedAttempt?.result === 'refused')
    return {
      code: 'marked_syn_dropped',
      cause: `Its port is private, so this host marks the SYN in the acknowledgement number. That SYN does not arrive on ${node}, but one without the mark gets a response. A firewall between the hosts drops the marked SYN.`,
      remedy:
        "Exempt these hosts from that firewall's TCP validation, or connect them with WireGuard, which hides the mark.",
    };
  const [min = 0, max = 0] = ['min', 'max'].map((end) => Number(host?.settings[`clusterPorts.range.${end}`]));
  const ports = attempt.port >= min && attempt.port <= max ? `ports ${min}-${max}` : `port ${attempt.port}`;
  return {
    cause: `It does not arrive on ${node}, although the agent there responds. The path between the hosts ${verbFor(attempt)} it, as a security group or a router's firewall does.`,
    remedy: `Allow TCP ${ports} from this host to ${node} on that path. If it has no firewall, check this host's routes and NAT rules.`,
  };
}

/** @param ownSource the address with which the connection has left this host. */
function onInstanceHost(
  traced: TracedInstance,
  attempt: Attempt,
  record: ProbeRecord,
  ownSource: string | undefined,
): Location | undefined {
  const { target } = traced;
  const { source, events } = record;
  const node = traced.instance.Node.Node;
  if (events.includes('accepted')) return lostReply(target.name, node, record);
  if (events.includes('misrouted'))
    return {
      cause: `It arrives on ${node}, but that host's route to the address of ${target.name} does not lead to the container's bridge. The bridge is down or has lost its address, or another route covers its subnet, as that of a VPN can.`,
      remedy: 'Restore the route to that Docker network, or give the network another subnet.',
      step: { intro: `Run this on ${node}`, command: 'ip -brief address; ip rule; ip route show table all' },
    };
  if (events.includes('sent')) return inContainer(target, attempt, record, node);
  if (events.includes('denied'))
    return {
      code: 'marked_syn_refused',
      cause: `It arrives on ${node} without a valid mark, which a private port requires in the SYN's acknowledgement number. A firewall or proxy between the hosts alters the mark, or the agents have different gossip keys or versions.`,
      remedy:
        'Compare them with "portolan keyring -list" and "portolan members". If they match, turn off TCP normalization between the hosts, or connect them with WireGuard, which hides the mark.',
    };
  if (events.includes('routed'))
    return forwardFilter(node, attempt, record, `from ${source} to the container's port ${target.port}`);
  if (ownSource && ownSource !== source)
    return {
      cause: `It arrives on ${node} from ${source} instead of ${ownSource}, and is not forwarded to the container. A NAT rule or a router translates the address, and a cluster port admits only the addresses of members.`,
      remedy: `Exempt the traffic between the hosts from that translation. If only members use ${source}, you can instead add it to cluster_ports.allowed_networks on ${node}.`,
    };
  if (attempt.result === 'refused' && (hasListenerFault(target) || target.sockets?.error !== '')) return undefined;
  return (
    fullConntrack(record, node) ?? {
      cause: `It arrives on ${node} from ${source}, but that host ${verbFor(attempt)} it before it reaches ${target.name}. That rules out the path between the hosts.`,
      remedy: `Look on ${node} for a firewall or NAT rule that matches TCP port ${attempt.port} from ${source} in the hooks prerouting and input or in the table mangle, and check its routes to the container and to ${source}. A cluster port also requires that to be a member's address.`,
      step: { intro: 'Run this there', command: `${listRules}; ip route` },
    }
  );
}

function inContainer(
  target: Target,
  attempt: Attempt,
  { source, events }: ProbeRecord,
  node: string,
): Location | undefined {
  const { name, port, sockets } = target;
  const isListening = listensOn(target, port);
  if (attempt.result === 'refused' && (!isListening || hasListenerFault(target))) return undefined;
  const passed = `It passes the firewall of ${node} and is sent to ${name}${isListening ? `, which listens on port ${port}` : ''}.`;
  const facts = isListening ? [{ kind: 'listeners' } as const] : [];
  const step = {
    intro: `To list the container's rules and routes, run this as root on ${node}`,
    command: listContainerRules(name),
  };
  if (events.includes('reset') && addressesAtPort(target).join() === '::')
    return {
      cause: `${passed} The container resets it, and has only an IPv6 socket. That socket accepts no IPv4, unless a firewall rule in the container sends the reset.`,
      facts,
      remedy: `Make it listen on 0.0.0.0:${port}.`,
      step,
    };
  if (attempt.result === 'refused')
    return {
      cause: `${passed} A firewall rule in the container rejects it.`,
      facts,
      remedy: `Look in the container for a rule or a ban that matches ${source}.`,
      step,
    };
  if (sockets?.waiting)
    return {
      code: 'program_not_accepting',
      cause: `${passed} The container does not reply, and its accept queue has a length of ${sockets.waiting}.`,
      facts,
      remedy: 'The program accepts connections too slowly. Give it more workers, or add instances.',
    };
  const queue = isListening ? 'No connection waits for its program, so' : 'Unless its program hangs,';
  return {
    cause: `${passed} The container does not reply. ${queue} a firewall rule in the container ${verbFor(attempt)} it, the container's route to ${source} is wrong, or its link to the host is broken.`,
    facts,
    remedy: `Correct the container's network, or ${adviceFor(target, 'recreate the container', ecsAdvice.replaceTask)}. If that is intact, check with "bridge link" that its veth is attached to the host's bridge, and check the host's route to the container.`,
    step,
  };
}

const otherChains = ({ forwardChains }: ProbeRecord): string =>
  forwardChains.length === 0
    ? ''
    : ` Besides Docker's chains, forwarded packets must pass the nftables chain ${formatList(forwardChains)}.`;

function forwardFilter(node: string, attempt: Attempt, record: ProbeRecord, packets: string): Location {
  return {
    cause: `It arrives on ${node}, whose firewall ${verbFor(attempt)} it in the forward hook.${otherChains(record)}`,
    remedy: `Unless that is intended, allow TCP ${packets} ${record.forwardChains.length > 0 ? 'in that chain, or ' : ''}in the chains DOCKER-USER and FORWARD.`,
    step: { intro: `To find the rule, run this on ${node}`, command: listRules },
  };
}

function lostReply(server: string, node: string, record: ProbeRecord): Location {
  return {
    cause: `It is accepted by ${server}, and ${node} sees the reply, but the reply does not arrive at ${record.source}.${otherChains(record)}`,
    remedy: `Check the return route, and that the firewalls on ${node} and on that route accept the packets of established connections.`,
    step: {
      intro: `Run this on ${node}`,
      command: `${commandLine('ip route get', {}, [record.source])}; ip rule; ${listRules}`,
    },
  };
}

function fullConntrack({ isConntrackFull }: ProbeRecord, node: string): Location | undefined {
  const cause = `The connection tracking table of ${node} is full, so its kernel drops new connections.`;
  return isConntrackFull ? { cause, remedy: `Raise net.netfilter.nf_conntrack_max on ${node}.` } : undefined;
}

/** Says what is known about a connection of which the instance's host has no record. */
export function unlocatedFailure({ instance, target, localRecord, remoteRecord }: TracedInstance): Location {
  const node = instance.Node.Node;
  const facts = [
    localRecord?.events.includes('sent') === true ? 'It leaves this host.' : [],
    listensOn(target, target.port) ? `${node} is up, and ${target.name} listens on port ${target.port}.` : [],
    `Whether it arrives on ${node} is unknown${remoteRecord?.error ? `: ${remoteRecord.error.replace(/\.$/, '')}` : ''}.`,
  ];
  return {
    cause: facts.flat().join(' '),
    remedy: `Check in this order that ${node} is up, that the program responds, and that the firewalls and routes of the container, of ${node} and of the path (such as a security group) let this host pass.`,
    step: {
      intro: `To see how far the packets come, run this on ${node}`,
      command: `tcpdump -ni any tcp port ${instance.Service.Port} or tcp port ${target.port}`,
    },
  };
}

/** Follows a container's connection through this host. Returns undefined without a record. */
export function locateCallerFailure({
  callerRecord,
  attempt,
  caller,
  target,
  instances,
}: CallTrace): Location | undefined {
  const record = readable(callerRecord);
  if (record === undefined || attempt === undefined || caller?.networks.some((it) => it.Driver !== 'bridge') === true)
    return undefined;
  const { source, events } = record;
  const inCaller = caller && {
    step: { intro: 'To list them, run this as root', command: listContainerRules(caller.name) },
  };
  if (source === '')
    return {
      cause: `The container's packets do not arrive on this host, so a firewall rule or a route in the calling container ${verbFor(attempt)} them, or its link to the bridge is broken.`,
      remedy: `Correct the container's own rules and routes, such as those of a VPN client, or ${adviceFor(caller, 'recreate it', ecsAdvice.replaceTask)}.`,
      ...inCaller,
    };
  if (events.includes('accepted')) {
    const lost = lostReply('the server', 'this host', record);
    return { ...lost, cause: `${lost.cause} This host or a firewall rule in the calling container drops it.` };
  }
  if (events.includes('sent'))
    return {
      cause:
        "The container's packets pass this host's firewall, but nothing accepts them. They take another route than the host's own, or the receiver sees another source address, as without a MASQUERADE rule.",
      remedy: `Check the routing policy and the NAT rules for ${source}. A restart of Docker restores its own rules.`,
      step: { intro: 'Run this on the host', command: `ip rule; ${listRules}` },
    };
  if (events.includes('routed') && !events.includes('denied'))
    return forwardFilter('this host', attempt, record, `from ${source} to this server`);
  if (target.kind === 'host') return undefined;
  const unidentified = instances.some(isPrivate)
    ? ` If there is none, the agent has not identified the caller of this private port, and ${adviceFor(caller, 'a restart of the caller', 'a replacement of its ECS task')} corrects that.`
    : '';
  return (
    fullConntrack(record, 'this host') ?? {
      cause: `The container's packets arrive on this host, which ${verbFor(attempt)} them before it forwards them.`,
      remedy: `Look for a routing rule, or a firewall rule in the hooks prerouting and input or in the table mangle, that matches ${source}.${unidentified}`,
      step: { intro: 'Run this on the host', command: `ip rule; ${listRules}` },
    }
  );
}
