/** Explains a refused connection by what its target listens on. */
import { hostPort, isLoopback, isUnspecified } from '../../../base/lib/index.ts';
import { capitalize, type Finding, formatDuration, formatList, logsCommand } from '../../../views/index.ts';
import type { Target } from '../trace/targets.ts';

export const listensOnlyOnUdp = ({ port, sockets }: Target): boolean =>
  [...new Set(sockets?.listeners.filter((it) => it.port === port).map((it) => it.protocol))].join() === 'udp';

export function explainListeners(target: Target, nowMs: number): Pick<Finding, 'cause' | 'remedy' | 'command'> {
  const { container } = target;
  const [cause, remedy] = describeListeners(target);
  if (container === undefined) return { cause: capitalize(cause), remedy };
  const ageMs = nowMs - Date.parse(container.startedAt ?? '');
  const age = Number.isNaN(ageMs) ? '' : ` It was started ${formatDuration(ageMs)} ago.`;
  return {
    cause: cause + age,
    remedy: `${remedy} To read its logs, run this on its host:`,
    command: logsCommand(container.name),
  };
}

function describeListeners(target: Target): readonly [cause: string, remedy: string] {
  const { name, port, sockets } = target;
  if (sockets?.error !== '') {
    const why = sockets === undefined ? 'was not read' : `cannot be read: ${sockets.error.replace(/\.$/, '')}`;
    return [
      `What ${name} listens on ${why}.`,
      `Check that it listens on 0.0.0.0:${port}, and that no firewall rejects the caller.`,
    ];
  }
  if (listensOnlyOnUdp(target))
    return [`${name} listens on port ${port} only for UDP, which cannot be tested.`, 'Check that the caller uses UDP.'];
  const tcp = sockets.listeners.filter(({ protocol }) => protocol === 'tcp');
  const onPort = tcp.filter((listener) => listener.port === port);
  const listed = formatList((onPort.length > 0 ? onPort : tcp).map((it) => hostPort(it.address, it.port)));
  if (tcp.length === 0)
    return [`${name} listens on no TCP port.`, 'If its program is still starting, let the caller wait or retry.'];
  if (onPort.length === 0)
    return [
      `${name} listens on ${listed}, and not on port ${port}.`,
      'Correct the port in the caller, the labels or the published ports, unless the program opens it later.',
    ];
  if (onPort.some(({ address }) => isUnspecified(address)))
    return [
      `${name} listens on ${listed}.`,
      'Look for a firewall rule or a setting of the program that rejects the caller, or that allows only IPv6.',
    ];
  const reach = onPort.every(({ address }) => isLoopback(address)) ? ', which only its own programs can reach' : '';
  return [`${name} listens only on ${listed}${reach}.`, `Make it listen on 0.0.0.0:${port}.`];
}
