/** Explains a failed connection by what its target listens on. */
import { hostPort, isLoopback, isUnspecified } from '../../../base/lib/index.ts';
import { parseContainerPort } from '../../../base/model/index.ts';
import { capitalize, count, formatDuration, formatList, logStep, type Remedy } from '../../../views/index.ts';
import type { Target } from '../trace/targets.ts';
import type { Attempt } from '../probe/system.ts';
import type { Explanation } from './explanation.ts';

export const addressesAtPort = ({ port, sockets }: Target): readonly string[] =>
  (sockets?.listeners ?? []).filter((it) => it.protocol === 'tcp' && it.port === port).map(({ address }) => address);

/** Returns whether the sockets can explain a failure. A socket on one address does so only if the call goes to another. */
export const hasListenerFault = (target: Target): boolean =>
  target.sockets?.error === '' && (target.sockets.isStalled === true || !addressesAtPort(target).some(isUnspecified));

export function failureCode({ result }: Attempt): Explanation['code'] {
  return result === 'closed'
    ? 'connection_closed'
    : result === 'refused'
      ? 'connection_refused'
      : 'instance_unreachable';
}

export function listenerFinding(attempt: Attempt, observed: string, target: Target, nowMs: number): Explanation {
  const explained = explainListeners(target, nowMs, attempt.result === 'closed');
  const code = target.sockets?.isStalled === true ? 'program_not_accepting' : failureCode(attempt);
  return { code, ...explained, cause: `${observed} ${explained.cause}` };
}

/** Reports a program that would not serve the call on any path. */
export function programFinding(
  attempt: Attempt,
  observed: string,
  target: Target,
  nowMs: number,
): Explanation | undefined {
  const isAbsent =
    attempt.result !== 'connected' && target.sockets?.error === '' && addressesAtPort(target).every(isLoopback);
  return isAbsent || target.sockets?.isStalled === true ? listenerFinding(attempt, observed, target, nowMs) : undefined;
}

export const listensOnlyOnUdp = ({ port, sockets }: Target): boolean =>
  [...new Set(sockets?.listeners.filter((it) => it.port === port).map((it) => it.protocol))].join() === 'udp';

export function explainListeners(target: Target, nowMs: number, isClosed = false): Omit<Explanation, 'code'> {
  const { container } = target;
  const { cause, remedy, guess } = describeListeners(target, isClosed);
  if (container === undefined) return { cause: capitalize(cause), remedy, guess };
  const ageMs = nowMs - Date.parse(container.startedAt ?? '');
  const age = Number.isNaN(ageMs) ? '' : ` It was started ${formatDuration(ageMs)} ago.`;
  return {
    cause: cause + age,
    facts: [{ kind: 'listeners' }],
    calledContainer: container.name,
    remedy,
    guess,
    step: logStep('To read its logs, run this on its host', container.name),
  };
}

function describeListeners(target: Target, isClosed: boolean): Pick<Explanation, 'cause'> & Remedy {
  const { kind, name, port, sockets } = target;
  if (sockets?.error !== '') {
    const why =
      sockets === undefined
        ? `was not read, because ${unreadReasonOf(target)}`
        : `cannot be read: ${sockets.error.replace(/\.$/, '')}`;
    return {
      cause: `What ${name} listens on ${why}.`,
      remedy: `Check that it listens on 0.0.0.0:${port}, and that no firewall rejects the caller.`,
    };
  }
  if (sockets.isStalled === true)
    return {
      cause: `${name} listens on port ${port}, but its program does not accept connections: its accept queue holds ${count(sockets.waiting ?? 0, 'connection')} and does not advance.`,
      remedy: 'Find out whether the program hangs, is suspended, or has run out of workers or file descriptors.',
    };
  if (listensOnlyOnUdp(target) && kind === 'cluster')
    return {
      cause: `${name} listens on port ${port} only for UDP, but that port is registered for TCP.`,
      remedy: registeredPorts(target, 'udp').includes(port)
        ? `It is already registered for UDP. Remove the TCP mapping of port ${port}, or add the label SERVICE_${port}_TCP_IGNORE=true.`
        : `Publish it as ${port}/udp.`,
    };
  if (listensOnlyOnUdp(target))
    return {
      cause: `${name} listens on port ${port} only for UDP, which cannot be tested.`,
      remedy: 'Check that the caller uses UDP.',
    };
  const tcp = sockets.listeners.filter(({ protocol }) => protocol === 'tcp');
  const onPort = tcp.filter((listener) => listener.port === port);
  const listed = formatList((onPort.length > 0 ? onPort : tcp).map((it) => hostPort(it.address, it.port)));
  if (tcp.length === 0)
    return {
      cause: `${name} listens on no TCP port.`,
      guess: 'If its program is still starting, let the caller wait or retry.',
    };
  if (onPort.length === 0)
    return {
      cause: `${name} listens on ${listed}, and not on port ${port}.`,
      remedy: 'Correct the port in the caller, the labels or the published ports, unless the program opens it later.',
    };
  if (onPort.some(({ address }) => isUnspecified(address)))
    return {
      cause: `${name} listens on ${listed}.`,
      remedy: isClosed
        ? 'Check the connection limit and the access rules of its program. If that is a proxy, check its backend.'
        : 'Look for a firewall rule or a setting of the program that rejects the caller, or that allows only IPv6.',
    };
  const reach = onPort.every(({ address }) => isLoopback(address)) ? ', which only its own programs can reach' : '';
  // A second port, such as that of a debugger, may be on loopback on purpose.
  const alternative = hasOtherWorkingPort(target)
    ? ` If that port is not meant for callers, add the label SERVICE_${port}_IGNORE=true instead.`
    : '';
  return {
    cause: `${name} listens only on ${listed}${reach}.`,
    remedy: `Make it listen on 0.0.0.0:${port}.${alternative}`,
  };
}

function unreadReasonOf({ unreadReason, container }: Target): string {
  const isStopped = container?.state !== undefined && container.state !== 'running';
  return unreadReason ?? (isStopped ? 'it is not running' : 'no connection to it was tried');
}

function registeredPorts({ container }: Target, protocol: 'tcp' | 'udp'): readonly number[] {
  return (container?.services ?? [])
    .map(({ containerPort }) => parseContainerPort(containerPort))
    .flatMap((each) => (each.protocol === protocol ? each.port : []));
}

function hasOtherWorkingPort(target: Target): boolean {
  return registeredPorts(target, 'tcp').some(
    (port) => port !== target.port && !addressesAtPort({ ...target, port }).every(isLoopback),
  );
}
