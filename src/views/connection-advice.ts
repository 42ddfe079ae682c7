/** Tells the user how programs connect to a registered service, on an agent with virtual addresses. */
import { parseContainerPort, readServiceMeta } from '../base/model/index.ts';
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
  { service, meta, container }: HostRow,
  target: Pick<QueryTarget, 'domain' | 'datacenter'>,
): ConnectionAdvice | undefined {
  if (!service?.port) return undefined;
  const { name } = service;
  const { port, protocol } = parseContainerPort(service.containerPort);
  if (protocol !== 'tcp') {
    if (virtualNameOf(name, target) === undefined) return undefined;
    const host = [name, 'service', target.datacenter, target.domain].filter(Boolean).join('.');
    const destination = `${host}:${service.port}`;
    return {
      destination,
      sentences: [`Send ${protocol.toUpperCase()} to ${destination}. Virtual addresses carry only TCP.`],
    };
  }
  const { baseName, shortName, project, privateTo } = readServiceMeta(container && meta);
  const virtualName = virtualNameOf(baseName ?? name, target);
  if (shortName !== undefined) {
    const destination = `${shortName}:${port}`;
    const [containers, programs] =
      privateTo === undefined ? ['Containers', 'programs'] : ['Permitted containers', 'permitted callers'];
    const others = virtualName === undefined ? [] : [`Other ${programs} connect to ${virtualName}:${port}.`];
    const own = `${containers} of the project ${project} connect to ${destination}.`;
    return { destination, sentences: [own, ...others] };
  }
  if (virtualName === undefined) return undefined;
  const hasOtherPort = (container?.services ?? []).some((other) => {
    const { port: otherPort, protocol: otherProtocol } = parseContainerPort(other.containerPort);
    return other.name === name && otherProtocol === 'tcp' && otherPort !== port;
  });
  if (baseName === undefined && !hasOtherPort) {
    return { destination: virtualName, sentences: [`Connect to ${virtualName} on any TCP port.`] };
  }
  return { destination: `${virtualName}:${port}`, sentences: [`Connect to ${virtualName}:${port}.`] };
}
