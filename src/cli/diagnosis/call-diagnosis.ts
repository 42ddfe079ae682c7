/**
 * Judges a call step by step, for `doctor NAME`. The first step that fails is the verdict.
 *
 * 1. The name is resolved as the caller resolves it.
 * 2. The address is classified. The catalog matters only for one of the cluster, or after a failed lookup.
 * 3. A connection is made.
 * 4. A failure is explained by the target's sockets, and by the hosts' records of how far the connection has come.
 * 5. Success claims only the connection.
 * 6. The called containers add their own evidence, which does not change the verdict.
 */
import type { AgentClient } from '../../api-client/index.ts';
import { ipFamily } from '../../base/lib/index.ts';
import { count, criticalFirst, formatList } from '../../views/index.ts';
import { type CallDetails, callDetails } from './call-details.ts';
import { addCallEvidence } from './containers/call-evidence.ts';
import type { Diagnosis } from './diagnosis.ts';
import { isConnected, isRejected } from './probe/call-probe.ts';
import {
  limitWarnings,
  nameWarnings,
  packetSizeFinding,
  proxyFinding,
  untestedFinding,
} from './steps/caller-findings.ts';
import { connectionFinding, instanceFinding, otherProgramFinding } from './steps/connection-findings.ts';
import { asWarning, type CallFinding, describeAttempt, describeCaller, type Explanation } from './steps/explanation.ts';
import { listensOnlyOnUdp, programFinding } from './steps/listener-findings.ts';
import { hostNameFinding, lookupFindings } from './steps/lookup-findings.ts';
import { catalogFindings, virtualAddressesOff } from './steps/name-findings.ts';
import { outOfReachFinding, untestedNetworkFinding } from './steps/network-isolation-findings.ts';
import { hostFindings, observedCallFindings } from './steps/path-findings.ts';
import { denialFinding, denyingInstances, untestedPrivateFinding } from './steps/private-port-findings.ts';
import { isOutsideName } from './trace/called-name.ts';
import type { TraceOptions } from './trace/container-path.ts';
import type { TracedInstance } from './trace/instance-connections.ts';
import { isOutOfReach } from './trace/internal-networks.ts';
import { isUdpInstance } from './trace/select-instances.ts';
import { listensOn } from './trace/targets.ts';
import { type Call, type CallTrace, traceCall } from './trace/trace-call.ts';

export interface CallDiagnosis extends Diagnosis {
  readonly details: CallDetails;
  /**
   * `closed` means that the instances get calls, but that nothing listens on their port. `unused` means that their
   * agents have found that port unused, and keep them out of DNS.
   */
  readonly port: 'open' | 'closed' | 'unused' | undefined;
}

interface Outcome {
  readonly result: 'fail' | 'were not tested' | 'connect';
  readonly findings: readonly (Explanation | undefined)[];
}

export async function diagnoseCall(agent: AgentClient, call: Call, options: TraceOptions): Promise<CallDiagnosis> {
  const trace = await traceCall(agent, call, options);
  const nowMs = options.system.clock.wallMs();
  const { result, findings: found } = withCaller(trace, firstFailure(trace, nowMs) ?? success(trace, nowMs));
  const findings = criticalFirst(
    [...found, hostNameFinding(trace), untestedNetworkFinding(trace), ...limitWarnings(trace)].flatMap((it) =>
      it ? complete(it, trace) : [],
    ),
  );
  const hasFailed = result === 'fail' || findings.some(({ severity }) => severity === 'critical');
  const name = trace.meaning.project === undefined ? trace.called.service : trace.called.host;
  const failure = `Calls to ${name} ${result === 'connect' ? 'can fail' : result}:`;
  const verdict =
    result === 'connect' && !hasFailed ? `Connections to ${name} reach ${describeReached(trace)}.` : failure;
  const { openEngine, showsLogs = false } = options;
  const explained = await addCallEvidence(findings, trace, {
    openEngine,
    showsLogs,
    nowMs: options.system.clock.wallMs(),
  });
  const port = result === 'connect' ? 'open' : closedPortOf(trace);
  return { verdict, hasFailed, port, ...explained, ...callDetails(trace, findings, result === 'connect', nowMs) };
}

function closedPortOf({ instances }: CallTrace): CallDiagnosis['port'] {
  if (instances.length === 0) return undefined;
  if (instances.every(({ health }) => health.isUnused)) return 'unused';
  const isClosed = ({ isUsed, attempt, target }: TracedInstance): boolean =>
    isUsed && isRejected(attempt) && target.sockets?.error === '' && !listensOn(target, target.port);
  return instances.every(isClosed) ? 'closed' : undefined;
}

function firstFailure(trace: CallTrace, nowMs: number): Outcome | undefined {
  const { lookup, attempts, attempt, target, called } = trace;
  if (lookup.error !== undefined && called.scheme?.endsWith('+srv') === true) {
    const cause = 'The client reads SRV records, and only addresses were looked up.';
    const remedy = 'Test the HOST:PORT of one of those records.';
    return { result: 'were not tested', findings: [asWarning({ code: 'caller_not_tested', cause, remedy })] };
  }
  if (lookup.error !== undefined) {
    // A denied call would fail again after the lookup has been repaired.
    const denial = trace.name === trace.dnsName || trace.meaning.project ? denialFinding(trace) : undefined;
    return { result: 'fail', findings: [...lookupFindings(trace, nowMs), denial] };
  }
  if (attempts.some(isConnected)) return undefined;
  const cause = attempt === undefined ? untriedFinding(trace) : connectionFinding(trace, attempt, nowMs);
  // No call is made to a container that gets none.
  const getsNoCalls = trace.isRestricted && !trace.instances.some(({ isUsed }) => isUsed);
  const hasSocketFault = trace.instances.some((each) => outOfReachFinding(each, trace, nowMs) !== undefined);
  const result = attempt === undefined && !getsNoCalls && !hasSocketFault ? 'were not tested' : 'fail';
  if (target.kind === 'cluster')
    return { result, findings: [...hostFindings(trace, true), cause, ...instanceFindings(trace, nowMs)] };
  // A name and a port do not tell the protocol.
  const isUdp = called.scheme === undefined && listensOnlyOnUdp(target);
  return isUdp ? { result: 'were not tested', findings: [cause && asWarning(cause)] } : { result, findings: [cause] };
}

function untriedFinding(trace: CallTrace): Explanation | undefined {
  const { name, called, target, isVirtual, instances } = trace;
  const isCluster = target.kind === 'cluster';
  if (isCluster && isVirtual && called.scheme === 'udp') {
    const remedy = "Publish the UDP port on a fixed host port, and send the datagrams to the service's .service name.";
    return {
      code: 'virtual_addresses_limited',
      cause: `${name} is a virtual address, which carries only TCP.`,
      remedy,
    };
  }
  if (isCluster && !instances.some(({ isUsed }) => isUsed)) return virtualAddressesOff(trace);
  if (isCluster && instances.some((it) => it.isUsed && isOutOfReach(it))) return undefined;
  const ofPrivatePorts = isCluster ? untestedPrivateFinding(trace) : undefined;
  if (ofPrivatePorts !== undefined) return asWarning(ofPrivatePorts);
  const [cause, remedy] =
    isCluster || called.scheme === 'udp'
      ? ['Only a TCP port can be tested without sending data.', "Read the receiver's logs to see whether data arrives."]
      : [`The name ${name} resolves, but the port is unknown.`, `Add the port, as in ${called.host}:80.`];
  return asWarning({ code: 'caller_not_tested', cause, remedy });
}

/** While an instance accepts connections, the state of another container or node is only a warning. */
function instanceFindings(trace: CallTrace, nowMs: number): readonly Explanation[] {
  const { instances, attempts } = trace;
  const isReachable = instances.some(
    ({ isUsed, attempt }) => isUsed && (attempt === undefined || isConnected(attempt)),
  );
  const isWorking = attempts.some(isConnected);
  // The token may be unable to read the service that the call has reached.
  if (isWorking && instances.length === 0 && trace.catalogError === undefined) return [];
  const ofConnections = instances.flatMap((each) => {
    const finding = instanceFinding(each, trace, nowMs);
    // A rule may block the host's own connections, and not those of its containers.
    const isHostOnly = isWorking && !isReachable && finding?.code !== 'program_not_accepting';
    const severity = (each.isUsed ? isHostOnly : isReachable) ? 'warning' : 'critical';
    const { Node, Service } = each.instance;
    const subject = { node: Node.Node, services: [Service.Service], calledContainer: each.target.container?.name };
    return finding === undefined ? [] : ({ ...finding, severity, ...subject } as const);
  });
  return [
    ...ofConnections,
    ...catalogFindings(trace, nowMs).map((it) => (isReachable || isWorking ? asWarning(it) : it)),
  ];
}

function success(trace: CallTrace, nowMs: number): Outcome {
  const { target, instances, host } = trace;
  const partial = partialFailure(trace, nowMs);
  if (target.kind === 'cluster') {
    const hasFailure = instances.some(({ isUsed, attempt }) => isUsed && attempt && !isConnected(attempt));
    const ofCall = [virtualAddressesOff(trace), partial, ...instanceFindings(trace, nowMs), packetSizeFinding(trace)];
    const denial = partial?.code === 'caller_not_permitted' ? undefined : denialFinding(trace);
    // A container's call by name has covered the private ports, even if this command could not.
    const untested =
      trace.access === undefined && trace.called.kind !== 'service' ? untestedPrivateFinding(trace) : undefined;
    const ofPrivatePorts = [denial, untested].map((it) => it && asWarning(it));
    const warnings = [...ofPrivatePorts, ...nameWarnings(trace), ...observedCallFindings(trace)];
    return { result: 'connect', findings: [...hostFindings(trace, hasFailure), ...ofCall, ...warnings] };
  }
  const isInstance = instances.some((it) => it.instance.Node.Node === host?.name && it.target.name === target.name);
  // Docker's own DNS also leads to a container that fails its checks.
  const ofChecks = (isInstance ? catalogFindings(trace, nowMs) : [])
    .filter(({ code, node, container }) => code === 'check_failing' && node === host?.name && container === target.name)
    .map((finding): Explanation => ({ ...finding, severity: 'critical' }));
  const isPaused = trace.access?.containers.some(({ name, state }) => name === target.name && state === 'paused');
  const cause = `The container ${target.name} is paused, so only its kernel accepts connections.`;
  const paused = isPaused ? ({ code: 'container_stopped', cause, remedy: 'Unpause it.' } as const) : undefined;
  const attempt = trace.attempt!;
  const stalled = isConnected(attempt)
    ? programFinding(attempt, describeAttempt(describeCaller(trace), attempt), target, nowMs)
    : undefined;
  return { result: 'connect', findings: [partial, paused ?? stalled, ...ofChecks, otherProgramFinding(trace)] };
}

/** Clients try the next address after a failure, but some use only the first, and some a random one of its family. */
function partialFailure(trace: CallTrace, nowMs: number): Explanation | undefined {
  const { attempts, attempt, name } = trace;
  const [first, working] = [attempts[0]!, attempts.find(isConnected)!];
  if (!isConnected(attempt!) && ipFamily(attempt!.host) === ipFamily(working.host))
    return connectionFinding(trace, attempt!, nowMs);
  const cause = `${describeAttempt(describeCaller(trace), first)} That is the first address of ${name}, and some clients try no other.`;
  const remedy = `For such a client, call ${working.host}, or let the server listen on both IPv4 and IPv6.`;
  return isConnected(first) ? undefined : asWarning({ code: 'connection_refused', cause, remedy });
}

/** The result says nothing about a caller that was not used, or whose calls to the outside go to a proxy. */
function withCaller(trace: CallTrace, { result, findings }: Outcome): Outcome {
  const [proxy, untested] = [proxyFinding(trace), untestedFinding(trace)];
  const isOutside =
    isOutsideName(trace.called) && (trace.target.kind === 'outside' || trace.lookup.error !== undefined);
  const reason =
    (trace.from === undefined ? undefined : untested) ?? (proxy && isOutside ? asWarning(proxy) : undefined);
  if (reason) return { result: 'were not tested', findings: [reason, ...findings.map((it) => it && asWarning(it))] };
  const ofProxy = proxy && result !== 'connect' ? asWarning(proxy) : proxy;
  return { result, findings: [...findings, ofProxy, untested && asWarning(untested)] };
}

function complete(explanation: Explanation, { called, host, caller }: CallTrace): CallFinding {
  const isOwn = caller !== undefined && /^caller_|^unexpected_address$|^large_packets_lost$/.test(explanation.code);
  const owner = isOwn ? { node: host?.name ?? '', container: caller.name } : { node: '' };
  return { severity: 'critical', services: [called.service], ...owner, ...explanation };
}

function describeReached(trace: CallTrace): string {
  const { target, instances, attempts } = trace;
  const { kind, container } = target;
  const denying = denyingInstances(trace);
  const used = instances.filter((it) => it.isUsed && !denying.includes(it));
  // The service may have further instances in other containers.
  if (
    trace.isRestricted &&
    kind === 'cluster' &&
    instances.every((it) => used.includes(it) || isUdpInstance(it.instance))
  )
    return new Set(used.map((it) => JSON.stringify([it.instance.Node.Node, it.target.name]))).size === 1
      ? 'it'
      : 'them';
  const isTcp = ({ instance }: TracedInstance): boolean => !isUdpInstance(instance);
  if (kind === 'cluster' && used.length > 0)
    return `${used.filter(isTcp).length} of ${count(instances.filter(isTcp).length, 'instance')}`;
  const addresses = formatList([...new Set(attempts.filter(isConnected).map(({ host }) => host))]);
  // Several containers can share one loopback interface.
  return container === undefined || kind === 'self' ? addresses : `the container ${container.name} without the agent`;
}
