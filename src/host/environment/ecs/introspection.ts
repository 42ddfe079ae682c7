/** A client for the introspection API of the ECS agent on this host. */
import type { Clock, EcsAgent, TaskAddress } from '../../../base/interfaces/index.ts';
import { trimTrailing } from '../../../base/lib/index.ts';
import { type HttpRequest, withProbeTimeout } from '../probe-dependencies.ts';
import { addressOf, isObject, type JsonObject, objectsOf, parseObject, textOf } from './json-fields.ts';
import { TaskCache, type TaskStorage } from './task-cache.ts';

const introspectionPort = 51_678;
/** The request timeout, in ms. The ECS agent is local and responds from memory. */
const requestTimeoutMs = 1_000;

interface IntrospectionDeps {
  readonly clock: Clock;
  readonly http: HttpRequest;
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** The data directory, in which the addresses and port mappings of tasks are kept across restarts. */
  readonly storage?: TaskStorage;
  /**
   * Returns the host's address. When Portolan runs in a container, it needs this address because it cannot reach the
   * ECS agent on loopback.
   */
  readonly hostAddress: () => string | undefined;
}

export class EcsIntrospection implements EcsAgent {
  readonly #deps: IntrospectionDeps;
  readonly #addresses: TaskCache<TaskAddress>;
  readonly #mappedContainers: TaskCache<readonly string[]>;
  /** The URL that last gave a valid response. It is tried first. */
  #lastUrl: string | undefined;

  constructor(deps: IntrospectionDeps) {
    this.#deps = deps;
    this.#addresses = new TaskCache(deps.storage, {
      path: 'ecs-task-addresses.json',
      what: 'addresses',
      decode: (entry) =>
        isObject(entry) ? addressOf([{ IPv4Addresses: entry['ipv4'], IPv6Addresses: entry['ipv6'] }]) : undefined,
    });
    this.#mappedContainers = new TaskCache<readonly string[]>(deps.storage, {
      path: 'ecs-port-mappings.json',
      what: 'port mappings',
      decode: (entry) => (Array.isArray(entry) ? entry.flatMap((name) => textOf(name) ?? []) : undefined),
    });
  }

  /**
   * Returns the IP address of a container's task. The address never changes, so it is cached after the first successful
   * request.
   */
  async taskAddress(containerId: string, signal: AbortSignal): Promise<TaskAddress | undefined> {
    const cached = await this.#addresses.get(containerId);
    if (cached !== undefined) return cached;
    const address = await this.#get(`/v1/tasks?dockerid=${containerId}`, signal, (task) => {
      const container = objectsOf(task['Containers']).find(({ DockerId }) => DockerId === containerId);
      return addressOf(objectsOf(container?.['Networks']));
    }).catch(() => undefined);
    if (address !== undefined) await this.#addresses.set(containerId, address);
    return address;
  }

  /** The list grows while ECS creates the task's containers, so the cache is used only if the request fails. */
  async containersWithPortMappings(containerId: string, signal: AbortSignal): Promise<readonly string[] | undefined> {
    const cached = await this.#mappedContainers.get(containerId);
    const names = await this.#get(`/v1/tasks?dockerid=${containerId}`, signal, ({ Containers }) => {
      if (!Array.isArray(Containers)) return undefined;
      const mapped = objectsOf(Containers).filter(({ Ports }) => objectsOf(Ports).length > 0);
      return mapped.flatMap(({ Name }) => textOf(Name) ?? []).sort();
    }).catch(() => cached);
    if (names !== undefined && names.join() !== (cached ?? []).join())
      await this.#mappedContainers.set(containerId, names);
    return names;
  }

  stoppingContainers(signal: AbortSignal): Promise<ReadonlySet<string>> {
    return this.#get('/v1/tasks', signal, ({ Tasks }) => {
      // Go encodes an empty list as null.
      if (Tasks !== null && !Array.isArray(Tasks)) return undefined;
      const stopping = objectsOf(Tasks).filter(({ DesiredStatus }) => DesiredStatus === 'STOPPED');
      const containers = stopping.flatMap(({ Containers }) => objectsOf(Containers));
      return new Set(containers.flatMap(({ DockerId }) => textOf(DockerId) ?? []));
    });
  }

  /**
   * Tries each URL of the ECS agent until `read` accepts a response.
   * @throws Error that lists the failure of each URL.
   */
  async #get<T>(path: string, outer: AbortSignal, read: (document: JsonObject) => T | undefined): Promise<T> {
    const { clock, http } = this.#deps;
    const failures: string[] = [];
    for (const base of this.#urls()) {
      try {
        const { status, body } = await withProbeTimeout(clock, requestTimeoutMs, outer, (signal) =>
          http({ method: 'GET', url: `${base}${path}`, headers: {}, signal }),
        );
        if (status !== 200) throw new Error(`HTTP ${status}`);
        const document = parseObject(body);
        const result = document && read(document);
        if (result === undefined) throw new Error('unexpected response');
        this.#lastUrl = base;
        return result;
      } catch (error) {
        failures.push(`${base}: ${(error as Error).message}`);
      }
    }
    throw new Error(failures.join('; '));
  }

  #urls(): ReadonlySet<string> {
    const { variables, hostAddress } = this.#deps;
    const configured = variables['PORTOLAN_ECS_AGENT_URL'];
    if (configured) return new Set([trimTrailing(configured, '/')]);
    const defaults = ['127.0.0.1', hostAddress()].flatMap((host) =>
      host ? `http://${host}:${introspectionPort}` : [],
    );
    return new Set([...(this.#lastUrl === undefined ? [] : [this.#lastUrl]), ...defaults]);
  }
}
