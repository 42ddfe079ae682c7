/**
 * Finds the address of an awsvpc ECS task through the introspection endpoint of the host's ECS agent. Docker has no
 * information about the task's network interface.
 */
import type { Clock } from '../../interfaces/index.ts';
import { type HttpRequest, withProbeTimeout } from '../probe-deps.ts';

const introspectionPort = 51_678;
/** The request timeout, in ms. The ECS agent is local and responds from memory. */
const requestTimeoutMs = 1_000;
/** The maximum number of remembered task addresses. The least recently used one is dropped first. */
const rememberedMax = 1_000;

interface TaskAddress {
  readonly ipv4?: string;
  readonly ipv6?: string;
}

/** Returns the address of a container's task, or undefined if no endpoint provides one. */
export type FindTaskAddress = (containerId: string, signal: AbortSignal) => Promise<TaskAddress | undefined>;

/**
 * A task's address never changes, so the last known address is returned while the ECS agent does not respond.
 * @param hosts The addresses of this host to try after loopback. An agent in a container does not share loopback with
 * the ECS agent.
 */
export function ecsTaskAddresses(
  deps: { readonly clock: Clock; readonly http: HttpRequest },
  hosts: () => readonly (string | undefined)[],
): FindTaskAddress {
  const request: FindTaskAddress = async (containerId, outer) => {
    for (const host of ['127.0.0.1', ...hosts()]) {
      if (host === undefined) continue;
      const url = `http://${host}:${introspectionPort}/v1/tasks?dockerid=${containerId}`;
      try {
        const { status, body } = await withProbeTimeout(deps.clock, requestTimeoutMs, outer, (signal) =>
          deps.http({ method: 'GET', url, headers: {}, signal }),
        );
        const address = status === 200 ? addressIn(body, containerId) : undefined;
        if (address !== undefined) return address;
      } catch {
        // The endpoint is unreachable or its response is invalid, so the next host is tried.
      }
    }
    return undefined;
  };
  const remembered = new Map<string, TaskAddress>();
  return async (containerId, signal) => {
    const address = (await request(containerId, signal)) ?? remembered.get(containerId);
    if (address === undefined) return undefined;
    remembered.delete(containerId);
    remembered.set(containerId, address);
    if (remembered.size > rememberedMax) remembered.delete(remembered.keys().next().value!);
    return address;
  };
}

interface TaskDocument {
  readonly Containers?: readonly {
    readonly DockerId?: string;
    readonly Networks?: readonly {
      readonly IPv4Addresses?: readonly string[];
      readonly IPv6Addresses?: readonly string[];
    }[];
  }[];
}

function addressIn(body: string, containerId: string): TaskAddress | undefined {
  const { Containers: containers = [] } = JSON.parse(body) as TaskDocument;
  for (const { Networks: networks = [] } of containers.filter(({ DockerId }) => DockerId === containerId)) {
    for (const { IPv4Addresses: [ipv4] = [], IPv6Addresses: [ipv6] = [] } of networks) {
      if (ipv4 === undefined && ipv6 === undefined) continue;
      return { ...(ipv4 === undefined ? {} : { ipv4 }), ...(ipv6 === undefined ? {} : { ipv6 }) };
    }
  }
  return undefined;
}
