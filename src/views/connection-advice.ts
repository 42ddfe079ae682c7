/** Tells the user how programs connect to a registered service, on an agent with virtual addresses. */
import { callMetaKeys } from '../lib/index.ts';
import type { HostRow } from './host-rows.ts';
import type { QueryTarget } from './query-snippets.ts';
import { virtualNameOf } from './virtual-address-text.ts';

interface ConnectionAdvice {
  /** The preferred destination, such as `db:5432` or `shop.virtual.consul`. */
  readonly destination: string;
  readonly sentences: readonly string[];
}

/** Returns undefined if the service has no port, or no name that DNS can resolve. */
export function connectionAdvice(
  { service, own, meta = {}, container }: HostRow,
  target: Pick<QueryTarget, 'domain' | 'datacenter'>,
): ConnectionAdvice | undefined {
  const name = service?.name ?? own?.Service ?? '';
  if ((service?.port ?? own?.Port ?? 0) === 0) return undefined;
  const [port, protocol] = portOf(service?.containerPort ?? '');
  if (protocol !== 'tcp') {
    if (virtualNameOf(name, target) === undefined) return undefined;
    const host = [name, 'service', target.datacenter, target.domain].filter(Boolean).join('.');
    const destination = `${host}:${service!.port}`;
    return {
      destination,
      sentences: [`Send ${protocol.toUpperCase()} to ${destination}. Virtual addresses carry only TCP.`],
    };
  }
  const {
    [callMetaKeys.baseName]: baseName,
    [callMetaKeys.shortName]: shortName,
    [callMetaKeys.project]: project,
  } = meta;
  const virtualName = virtualNameOf(baseName ?? name, target);
  if (shortName !== undefined) {
    const destination = `${shortName}:${port}`;
    const others = virtualName === undefined ? [] : [`Other programs connect to ${virtualName}:${port}.`];
    return { destination, sentences: [`Containers of the project ${project} connect to ${destination}.`, ...others] };
  }
  if (virtualName === undefined) return undefined;
  const hasOtherPort = (container?.services ?? []).some((other) => {
    const [otherPort, otherProtocol] = portOf(other.containerPort);
    return other.name === name && otherProtocol === 'tcp' && otherPort !== port;
  });
  if (baseName === undefined && !hasOtherPort) {
    return { destination: virtualName, sentences: [`Connect to ${virtualName} on any TCP port.`] };
  }
  return { destination: `${virtualName}:${port}`, sentences: [`Connect to ${virtualName}:${port}.`] };
}

/** Splits a text such as `53/udp@5353`. A service without a container counts as TCP. */
function portOf(containerPort: string): readonly [port: string, protocol: string] {
  const [, port = '', protocol = 'tcp'] = /^(\d+)\/([a-z]+)/.exec(containerPort) ?? [];
  return [port, protocol];
}
