/**
 * Where a task of ECS is reached that has a network interface of its own (awsvpc): Docker knows nothing of it, the ECS
 * agent of this host does (its introspection endpoint).
 */
import type { Clock } from '../../interfaces/index.ts';
import { type HttpRequest, within } from '../probe-deps.ts';

/** Port of the introspection endpoint. */
const introspectionPort = 51_678;
/** It answers from memory, on this host, ms. */
const answerMs = 1_000;

export interface TaskAddress {
  readonly ipv4?: string;
  readonly ipv6?: string;
}

/** The address of a container's task; undefined when nobody tells one. */
export type FindTaskAddress = (containerId: string, signal: AbortSignal) => Promise<TaskAddress | undefined>;

/**
 * @param hosts where this host may be reached from here, besides loopback: an agent in a container of its own has
 * another loopback than the ECS agent.
 */
export function ecsTaskAddresses(
  ports: { readonly clock: Clock; readonly http: HttpRequest },
  hosts: () => readonly (string | undefined)[],
): FindTaskAddress {
  return async (containerId, outer) => {
    for (const host of ['127.0.0.1', ...hosts()]) {
      if (host === undefined) continue;
      const url = `http://${host}:${introspectionPort}/v1/tasks?dockerid=${containerId}`;
      try {
        const { status, body } = await within(ports.clock, answerMs, outer, (signal) =>
          ports.http({ method: 'GET', url, headers: {}, signal }),
        );
        const address = status === 200 ? addressIn(body, containerId) : undefined;
        if (address !== undefined) return address;
      } catch {
        // Not there, or not for us: the next place, or none.
      }
    }
    return undefined;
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
