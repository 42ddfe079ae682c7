/** Decides from a container's listeners and settings whether a closed port is a fault. It does no I/O. */
import type { ContainerInspect } from '../../../../base/interfaces/index.ts';
import type { Listener } from '../../../../base/lib/index.ts';
import { parseContainerPort } from '../../../../base/model/index.ts';
import { variablesOf } from '../../labels/parse.ts';
import { workerLabel } from '../cluster-ports/derived-ports.ts';

/** The labels with which a user says that a container serves a port. Applications use such variables for other purposes. */
const serverLabelKeys: ReadonlySet<string> = new Set(['name', 'port', 'cluster_ports']);

/**
 * Many images have optional ports, so one registered or published port with a listener is enough.
 * @param registered The container ports of its services, such as `80/tcp`.
 */
export function hasWorkingPort(
  inspect: ContainerInspect,
  registered: readonly string[],
  reachable: readonly Listener[],
): boolean {
  const published = Object.entries(inspect.NetworkSettings?.Ports ?? {}).filter(([, bindings]) => bindings?.length);
  const open = new Set(reachable.map(({ port, protocol }) => `${port}/${protocol}`));
  return [...registered, ...published.map(([key]) => key)]
    .map(parseContainerPort)
    .some(({ port, protocol }) => open.has(`${port}/${protocol}`));
}

/**
 * Returns a test of whether only the image names a TCP port, so that nothing says that the container serves it.
 * @param owner The container whose network namespace it uses, which is usually its own.
 */
export function onlyExposedTest(
  inspect: ContainerInspect,
  owner: ContainerInspect,
  listeners: readonly Listener[],
): (port: number) => boolean {
  const labels = inspect.Config?.Labels ?? {};
  if (!(workerLabel in labels) && variablesOf(labels, []).some(({ key }) => serverLabelKeys.has(key)))
    return () => false;
  const { PortBindings: bindings, PublishAllPorts: publishesAll, NetworkMode: mode } = owner.HostConfig ?? {};
  // On the host's network, a listener on loopback may belong to another program.
  const listening = new Set(mode === 'host' ? [] : listeners.flatMap((it) => (it.protocol === 'tcp' ? it.port : [])));
  // Podman also lists the ports of `-P` among the requested bindings.
  return (port) => !listening.has(port) && (publishesAll === true || !bindings?.[`${port}/tcp`]?.length);
}
