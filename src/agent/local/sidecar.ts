/**
 * Expands a `sidecar_service` definition into a separate proxy service. By default it gets a port from the sidecar
 * range, a TCP check of its listener and an alias check of its service.
 */
import { hostPort } from '../../base/lib/index.ts';
import type { CheckDefinition, ServiceDefinition } from '../../base/model/index.ts';

/** The interval of the sidecar's TCP check, in ms. */
const listenerCheckIntervalMs = 10_000;
const localServiceAddress = '127.0.0.1';

export function sidecarIdOf(serviceId: string): string {
  return `${serviceId}-sidecar-proxy`;
}

/**
 * Returns the definition of a service's sidecar. Returns undefined if the service has no sidecar, and an error message
 * if no port is free.
 * @param ports the port range and the ports in use. A sidecar that is already registered keeps its port, which is
 * `ports.current`.
 */
export function sidecarOf(
  definition: ServiceDefinition,
  ports: {
    readonly min: number;
    readonly max: number;
    readonly used: Pick<ReadonlySet<number>, 'has'>;
    readonly current: number | undefined;
  },
): ServiceDefinition | string | undefined {
  const requested = definition.connect?.sidecarService;
  if (requested === undefined) return undefined;
  const serviceId = definition.id || definition.name;
  if (!requested.port && !ports.current && (ports.min < 1 || ports.max < 1)) {
    return 'no port provided for sidecar_service and auto-assignment disabled in config';
  }
  const port = requested.port || ports.current || firstFree(ports);
  if (port === undefined) {
    return `sidecar auto-assignment failed: no free ports between ${ports.min} and ${ports.max}; deregister sidecars, or widen ports.sidecar_min_port and ports.sidecar_max_port`;
  }
  const host = requested.address || localServiceAddress;
  const given = requested.proxy;
  const defaultChecks: readonly CheckDefinition[] = [
    {
      name: 'Connect Sidecar Listening',
      tcp: hostPort(host, port),
      intervalMs: listenerCheckIntervalMs,
    },
    { name: `Connect Sidecar Aliasing ${serviceId}`, aliasService: serviceId },
  ];
  return {
    ...requested,
    id: sidecarIdOf(serviceId),
    name: requested.name || `${definition.name}-sidecar-proxy`,
    kind: 'connect-proxy',
    port,
    tags: requested.tags ?? definition.tags ?? null,
    meta: requested.meta ?? definition.meta ?? null,
    checks: requested.checks?.length ? requested.checks : defaultChecks,
    proxy: {
      ...given,
      MeshGateway: given?.MeshGateway ?? {},
      Expose: given?.Expose ?? {},
      DestinationServiceName: given?.DestinationServiceName || definition.name,
      DestinationServiceID: given?.DestinationServiceID || serviceId,
      LocalServiceAddress: given?.LocalServiceAddress || localServiceAddress,
      ...(given?.LocalServicePort || definition.port
        ? { LocalServicePort: given?.LocalServicePort || definition.port }
        : {}),
    },
  };
}

function firstFree({
  min,
  max,
  used,
}: {
  min: number;
  max: number;
  used: Pick<ReadonlySet<number>, 'has'>;
}): number | undefined {
  for (let port = min; port <= max; port++) if (!used.has(port)) return port;
  return undefined;
}
