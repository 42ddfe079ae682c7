/** Explains the instances that this host cannot use, and adds what the agents have observed themselves. */
import { datagramSubjectPrefix, nameSubject, problemKindOf } from '../../../interfaces/index.ts';
import { inNetwork } from '../../../lib/index.ts';
import type { AgentProblem } from '../../../model/index.ts';
import {
  containerOfInstance,
  type Finding,
  isNodeDown,
  logsCommand,
  problemFinding,
  revokedHostFinding,
  shellQuote,
} from '../../../views/index.ts';
import type { Connection } from '../probes.ts';
import type { CallTrace } from './trace-call.ts';
import { targetOf, type TracedInstance } from './trace-instances.ts';

/** The wording of each failure, which follows "a connection to ADDRESS". */
export const failureTexts: Readonly<Record<Exclude<Connection, 'connected'>, string>> = {
  refused: 'is refused',
  closed: 'is accepted and closed at once',
  'timed out': 'times out',
  unreachable: 'finds no route',
  'no local port': 'gets no local port, because all ephemeral ports are in use',
};

export const localPortsRemedy =
  "Make the caller's programs close or reuse their connections, or widen the caller's net.ipv4.ip_local_port_range.";

export function exclusionFinding({ instance: { Node, Service }, excluded }: TracedInstance): Finding {
  return {
    code: 'instance_excluded',
    severity: 'critical',
    node: Node.Node,
    services: [Service.Service],
    cause: `The instance ${Service.ID} on ${Node.Node} gets no calls from this host. ${excluded}`,
    remedy: 'To see where its address comes from, run:',
    command: `portolan ps ${shellQuote(Service.Service)}`,
  };
}

/** Returns whether an agent or the catalog has told why connections between this host and a node fail. */
export function hasKnownBlock({ host, cluster, revokedNodes }: CallTrace, node: string): boolean {
  const problems = [...(host?.problems ?? []), ...(cluster.problemsByNode.get(node) ?? [])];
  const isRevoked = node !== host?.name && revokedNodes.includes(host?.name ?? '');
  return isRevoked || problems.some(({ code }) => code === 'ip_forwarding_disabled');
}

export function connectionFinding(traced: TracedInstance, trace: CallTrace): Finding | undefined {
  const { instance, endpoint, connection } = traced;
  const node = instance.Node.Node;
  if (connection === undefined || connection === 'connected') return undefined;
  const overlap = overlapFinding(traced, trace);
  if (overlap !== undefined) return overlap;
  // The finding about the node explains an instance that is only the last resort.
  if (!traced.isUsed || isNodeDown(instance.Checks) || hasKnownBlock(trace, node)) return undefined;
  const container = containerOfInstance(
    instance.Service,
    trace.cluster.reports.find((report) => report.node === node),
  )?.name;
  const common = { severity: 'critical', node, services: [instance.Service.Service] } as const;
  const observed = `The instance ${container ?? instance.Service.ID} on ${node} gets calls, but a connection from this host to ${targetOf(endpoint)} ${failureTexts[connection]}.`;
  if (connection === 'refused' || connection === 'closed') {
    const listening = 'Check that its program listens on 0.0.0.0 and on the registered port';
    return {
      ...common,
      code: connection === 'refused' ? 'connection_refused' : 'connection_closed',
      cause: `${observed} Its program probably listens only on 127.0.0.1 or on another port. Otherwise a firewall or the program rejects this host.`,
      ...(container === undefined
        ? { remedy: `${listening}, and check the firewall on ${node}.` }
        : { remedy: `${listening}, and read its logs on ${node}:`, command: logsCommand(container) }),
    };
  }
  const unreachable = { ...common, code: 'instance_unreachable' } as const;
  if (connection === 'no local port') return { ...unreachable, cause: observed, remedy: localPortsRemedy };
  if (endpoint.host === instance.Service.Address && endpoint.host !== instance.Node.Address) {
    return {
      ...unreachable,
      cause: `${observed} It is registered with that address, but its node has the address ${instance.Node.Address}.`,
      remedy: `If ${endpoint.host} is wrong, correct the label SERVICE_IP, the setting registrator.ip or the service definition on ${node}. Otherwise check the route to it, and allow TCP port ${endpoint.port} in its firewall.`,
    };
  }
  return {
    ...unreachable,
    cause: `${observed} A firewall or a missing route probably blocks it, unless the instance or its host has only just failed.`,
    remedy: `Allow TCP port ${endpoint.port} from this host in the firewall of ${node} and in any security group. For a container, the chain DOCKER-USER decides, and it sees the container's own port. With ufw-docker, run "ufw route allow proto tcp from THIS_HOST" on ${node}.`,
  };
}

/** Docker adds a route for each bridge network, even for one without containers. */
function overlapFinding(
  { instance: { Node, Service }, connection }: TracedInstance,
  { containerCall: call, host }: CallTrace,
): Finding | undefined {
  // Only an agent on the host's network has a resolver. The peers of an agent on a bridge may belong to that bridge.
  if ('reason' in call || call.agentResolver === undefined || Node.Node === host?.name) return undefined;
  if (connection !== 'unreachable' && connection !== 'timed out') return undefined;
  const network = call.networks.find(
    ({ Driver, IPAM }) =>
      Driver === 'bridge' && IPAM?.Config?.some(({ Subnet = '' }) => inNetwork(Node.Address, Subnet)),
  );
  if (network === undefined) return undefined;
  return {
    code: 'instance_unreachable',
    severity: 'critical',
    node: Node.Node,
    services: [Service.Service],
    cause: `The subnet of this host's Docker network ${network.Name} contains ${Node.Address}, the address of ${Node.Node}. Packets for that host probably go to the network's bridge.`,
    remedy: 'Remove the network, or recreate it with another subnet. To see the route, run this on the host:',
    command: `ip route get ${shellQuote(Node.Address)}`,
  };
}

/**
 * Returns the problems of this host and of the instances' hosts that can affect the call.
 * @param isWorking whether the call reaches an instance.
 */
export function hostFindings(trace: CallTrace, isWorking: boolean): readonly Finding[] {
  const { host, cluster, instances, revokedNodes } = trace;
  const localNode = host?.name ?? '';
  const hasFailure =
    !isWorking || instances.some(({ isUsed, connection = 'connected' }) => isUsed && connection !== 'connected');
  // These hosts explain an instance that fails. For a name without instances, they are only a hint.
  const severity = hasFailure && instances.length > 0 ? 'critical' : 'warning';
  const local = (host?.problems ?? [])
    .filter((problem) => ['all', 'both'].includes(effectOf(problem)) && !isAboutOtherDatagrams(problem, trace))
    .map((problem) => problemFinding(problem, localNode));
  // If the name has no instance, any host may have failed to register it.
  const nodes = instances.length === 0 ? [...cluster.problemsByNode.keys()] : cluster.nodes.map(({ Node }) => Node);
  const ofInstanceHosts = nodes.flatMap((node) => {
    const effects = node === localNode || instances.length === 0 ? ['instances'] : ['instances', 'both'];
    return (cluster.problemsByNode.get(node) ?? [])
      .filter((problem) => effects.includes(effectOf(problem)) && !problem.subject.startsWith(datagramSubjectPrefix))
      .map((problem): Finding => {
        const finding = problemFinding(problem, node);
        return {
          ...finding,
          severity: finding.severity === 'warning' ? 'warning' : severity,
          cause: `On ${node}: ${finding.cause}`,
        };
      });
  });
  const revoked = revokedNodes
    .filter((node) => node === localNode || instances.length === 0 || nodes.includes(node))
    .map((node): Finding => ({ ...revokedHostFinding(node), severity }));
  return [...revoked, ...local, ...ofInstanceHosts];
}

/** Returns what the local agent has observed of real calls to the name. They may be older than this test. */
export function observedCallFindings(trace: CallTrace): readonly Finding[] {
  const subjects = new Set([...subjectsOfName(trace), ...trace.instances.map(({ endpoint }) => targetOf(endpoint))]);
  return (trace.host?.problems ?? [])
    .filter((problem) => effectOf(problem) === 'subject' && subjects.has(problem.subject))
    .map((problem) => ({ ...problemFinding(problem, trace.host!.name), severity: 'warning' }));
}

/** A problem that only a later version knows may affect any call. */
const effectOf = ({ code }: AgentProblem): string => problemKindOf(code)?.affectsCalls ?? 'all';

function subjectsOfName({ called, meaning, dnsName, virtualAddress }: CallTrace): readonly string[] {
  const names = [dnsName, nameSubject(called.host, meaning.project), virtualAddress?.name ?? dnsName];
  return names.map((name) => name.toLowerCase());
}

function isAboutOtherDatagrams({ subject }: AgentProblem, trace: CallTrace): boolean {
  return (
    subject.startsWith(datagramSubjectPrefix) &&
    !subjectsOfName(trace).includes(subject.slice(datagramSubjectPrefix.length))
  );
}
