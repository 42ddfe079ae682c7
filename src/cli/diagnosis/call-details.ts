/** Describes what `doctor NAME` has examined, as tables and for scripts. */
import {
  count,
  describePrivatePorts,
  type Finding,
  firstLineOf,
  formatDuration,
  formatList,
  isNodeDown,
  isSidecarNode,
  logsCommand,
  sortChecks,
} from '../../views/index.ts';
import type { Host } from '../host-view/index.ts';
import type { Diagnosis } from './diagnosis.ts';
import { isConnected } from './probe/call-probe.ts';
import { describeCaller } from './steps/explanation.ts';
import { type CalledName, dnsNameOf } from './trace/called-name.ts';
import { linesRead } from './trace/logged-errors.ts';
import { isPrivate, privateNetworksOf } from './trace/private-access.ts';
import { domainOf } from './trace/read-name.ts';
import { endpointText, isUdpInstance } from './trace/select-instances.ts';
import type { TracedInstance } from './trace/instance-connections.ts';
import { isInternalService } from './trace/internal-networks.ts';
import type { CallTrace } from './trace/trace-call.ts';

/** The maximum number of instances whose logs are suggested. */
const logsMax = 3;

/** The fields for scripts. */
export interface CallDetails {
  readonly instances: readonly object[];
  readonly [field: string]: unknown;
}

export function callDetails(
  trace: CallTrace,
  findings: readonly Finding[],
  isConnection: boolean,
  nowMs: number,
): Pick<Diagnosis, 'sections'> & { readonly details: CallDetails } {
  const { dnsName, agentLookup, virtualAddress, access, caller, name, lookup, attempts, meaning } = trace;
  const rows = trace.instances.map(instanceRow);
  const sources = isConnection ? sourcesOf(trace) : [];
  // A user who names a caller or a port is looking into a call that has failed.
  const isAboutFailure = trace.from !== undefined || trace.called.port !== undefined;
  return {
    sections: {
      'The caller has logged errors, which may concern other calls': loggedErrorRows(trace, nowMs),
      'If calls still fail':
        isConnection && isAboutFailure ? describeNextSteps(trace, sources).map((line) => [line]) : [],
      Test: describeTest(trace).map((line) => [line]),
      'Who may call': describePrivatePorts(trace.instances.map(({ instance }) => instance.Service)).map((line) => [
        line,
      ]),
      Instances: rows.map(({ node, container, id, image, target, connection }, index) => [
        node,
        container ?? id,
        image ?? 'image unknown',
        target,
        connection ?? 'not tried',
        describeHealth(trace.instances[index]!, findings),
      ]),
      'Recent restarts': restartRows(trace, nowMs),
    },
    details: {
      name: dnsName,
      project: meaning.project ?? null,
      addresses: agentLookup?.addresses ?? null,
      connections: virtualAddress?.connections ?? null,
      instances: rows,
      unusedPorts: trace.unusedPorts,
      loggedErrors: trace.loggedErrors?.latest ?? [],
      loggedErrorCount: trace.loggedErrors?.count ?? 0,
      sourceAddresses: sources,
      containerCall: access ? { container: caller?.name ?? null, name, addresses: lookup.addresses, attempts } : null,
    },
  };
}

/** Returns the same fields for containers without a service, to which no call was made. */
export function detailsWithoutCall(called: CalledName, host: Host): CallDetails {
  return {
    name: dnsNameOf(called, host.virtualAddresses === undefined ? 'service' : 'virtual', domainOf(host)),
    project: null,
    addresses: null,
    connections: null,
    instances: [],
    unusedPorts: [],
    loggedErrors: [],
    loggedErrorCount: 0,
    sourceAddresses: [],
    containerCall: null,
  };
}

function loggedErrorRows({ loggedErrors: errors, access }: CallTrace, nowMs: number): readonly (readonly string[])[] {
  if (errors === undefined || errors.count === 0 || access?.named === undefined) return [];
  const age = (atMs: number): string => `${formatDuration(nowMs - atMs)} ago`;
  if (errors.isQuoted) return errors.latest.map(({ atMs, text }) => [age(atMs), text]);
  return [
    [`Its log has ${count(errors.count, 'recent error')}, the last one ${age(errors.latest[0]!.atMs)}.`],
    [`To read them, add -show-logs, or run: ${logsCommand(access.named.name, linesRead)}`],
  ];
}

/** A connection that leaves its network is masqueraded, so the server sees the same address as from the host. */
function sourcesOf({ target, instances, attempts, hostAttempt, access, caller }: CallTrace): readonly string[] {
  const ofInstances = instances.filter(({ isUsed }) => isUsed).map(({ attempt }) => attempt);
  // The probe for an exited caller has an address of its own, and Docker's proxy may forward a published port.
  const isOwn = access === undefined || (caller?.state === 'running' && !(target.kind === 'host' && target.container));
  const isBridged = access && (caller?.networks.some(({ Driver }) => Driver === 'bridge') ?? true);
  const direct = isBridged && target.kind === 'outside' ? [hostAttempt] : isOwn ? attempts : [];
  const seen = target.kind !== 'cluster' ? direct : access?.isOnHostNetwork === false ? [] : ofInstances;
  return [...new Set(seen.flatMap((attempt) => (attempt?.result === 'connected' && attempt.source) || []))];
}

function describeNextSteps(trace: CallTrace, sources: readonly string[]): string[] {
  const { target, instances, attempts, caller, host } = trace;
  const greeting = attempts.find(isConnected)?.greeting;
  const servers = instances
    .filter((it) => target.kind === 'cluster' && it.isUsed && it.target.container)
    .slice(0, logsMax);
  const nat = target.kind === 'outside' ? ', unless a router translates it' : '';
  const mayBeInternal = target.kind === 'cluster' && instances.some((it) => it.isUsed && isPrivate(it));
  const local = new Set([target.container?.name, caller?.name].flatMap((name) => name ?? []));
  return [
    'The test has only opened a connection. The program may reject the caller, or the caller may dial another or an outdated address.',
    ...(greeting === undefined ? [] : [`The server sent: ${greeting}`]),
    `The source address that the server sees is ${formatList(sources) || 'unknown'}${nat}. Its access rules must admit it.`,
    ...(mayBeInternal ? ["A server with only internal networks sees its network's gateway instead."] : []),
    'Read the logs of the server and of the caller.',
    ...servers.map(({ instance: { Node }, target: { name } }) =>
      isSidecarNode(Node.Node)
        ? `  In the ECS console: ${name} of ${Node.Node}`
        : `  On ${Node.Node}: ${logsCommand(name)}`,
    ),
    ...[...local].map((name) => `  On ${host?.name ?? 'this host'}: ${logsCommand(name)}`),
  ];
}

function describeTest(trace: CallTrace): readonly string[] {
  const { name, lookup, attempts, untested, from, meaning, called } = trace;
  const addresses = formatList(lookup.addresses);
  const resolved = lookup.error
    ? `does not resolve (${lookup.error})`
    : addresses
      ? `resolves to ${addresses}`
      : trace.agentLookup?.addresses.length === 0 && trace.agentLookup.error === undefined
        ? 'resolves to no address'
        : 'was not looked up';
  const isInternalUdp = isInternalService(trace.instances) && trace.instances.every((it) => isUdpInstance(it.instance));
  const results = formatList(attempts.map((attempt) => `${endpointText(attempt)} ${attempt.result}`));
  return [
    ...(meaning.project
      ? [`In the Compose project ${meaning.project}, ${called.host} stands for ${called.service}.`]
      : []),
    `From ${describeCaller(trace)}, ${name} ${resolved}. ${results ? `Connections: ${results}.` : 'No connection was tried.'}`,
    ...trace.unusedPorts.map(
      (port) =>
        `Port ${port} was skipped, because nothing listens on it. If a caller needs it, test ${called.host}:${port}.`,
    ),
    ...(untested ? [`Only the host's path was tested, because ${untested.reason.replace(/\.$/, '')}.`] : []),
    ...(from === undefined && !trace.isRestricted && !isInternalUdp
      ? ['To test the settings of a specific container, add -from CONTAINER.']
      : []),
  ];
}

/** A finding about the instance's state has the same facts. */
function describeHealth(
  { health: { label, line }, instance, target }: TracedInstance,
  findings: readonly Finding[],
): string {
  const isQuoted = findings.some(
    ({ code, node, container }) =>
      (code === 'check_failing' || code === 'restart_loop' || code === 'port_unused') &&
      node === instance.Node.Node &&
      container === target.container?.name,
  );
  return isQuoted || line.trim() === '' ? label : `${label}: ${line.trim()}`;
}

/** Scripts expect the first line of the output. The findings have the line that states the cause. */
function firstLineOfCheck({ instance: { Checks }, health }: TracedInstance): string {
  const [worst] = sortChecks(Checks);
  const showsOutput =
    worst !== undefined && !isNodeDown(Checks) && health.state !== 'stopping' && health.state !== 'unchecked';
  return (showsOutput ? firstLineOf(worst) : health.line).trim();
}

function instanceRow(traced: TracedInstance) {
  const { instance, health, endpoint, attempt, isUsed, target } = traced;
  const { Node, Service } = instance;
  const { container } = target;
  return {
    node: Node.Node,
    id: Service.ID,
    service: Service.Service,
    container: container?.name ?? null,
    image: container?.image ?? null,
    // Scripts expect `critical` for an instance that is starting.
    state: health.isStarting ? health.state : health.label,
    check: firstLineOfCheck(traced),
    target: endpointText(endpoint),
    privateTo: privateNetworksOf(traced) ?? null,
    getsCalls: isUsed,
    connection: attempt?.result ?? null,
  };
}

/** Lists the failures from which a container has recovered, because they explain calls that failed earlier. */
function restartRows({ cluster }: CallTrace, nowMs: number): (readonly string[])[] {
  return cluster.reports.flatMap(({ node, exits }) =>
    exits
      .filter(({ hasRestarted, cause }) => hasRestarted && cause !== 'stopped')
      .map(({ container, cause, exitCode, at }) => [
        node,
        container,
        `${cause} ${formatDuration(nowMs - at)} ago, with exit code ${exitCode}`,
      ]),
  );
}
