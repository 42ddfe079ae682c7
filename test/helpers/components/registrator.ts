// Shared helpers for the registrator tests: minimal inspect documents, settings and an in-memory backend.
import type { Clock, ContainerInspect, Logger, PortBinding } from '../../../src/base/interfaces/index.ts';
import { sleep } from '../../../src/base/interfaces/index.ts';
import type { CheckStatus, ResultDetails, ServiceDefinition } from '../../../src/base/model/index.ts';
import { checkTypeOf } from '../../../src/base/model/index.ts';
import type {
  CatalogInstance,
  ContainerFacts,
  RegisteredService,
  IdOwners,
  RegistrationBackend,
  RegistratorOptions,
} from '../../../src/host/registrator/index.ts';
import {
  isStateCheckId,
  mapContainer,
  type Mapping,
  ownershipOf,
  registratorOptions,
  settingsOf,
} from '../../../src/host/registrator/index.ts';

export const hostAddress = '10.99.0.10';

export interface ContainerSpec {
  readonly name?: string;
  readonly image?: string;
  readonly env?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  /** The exposed ports, such as `80/tcp` or `80`. */
  readonly expose?: readonly string[];
  /** Keys of `Config.ExposedPorts` as Compose passes them: `5433`, `7000-7002`. */
  readonly exposeAsWritten?: readonly string[];
  /**
   * The host bindings of each container port, keyed like `80/tcp`. A binding looks like `127.0.0.1:9000` or
   * `[::]:8088`. A bare port such as `8080` binds to both the IPv4 and IPv6 wildcard addresses.
   */
  readonly publish?: Readonly<Record<string, readonly string[]>>;
  /** Overrides the bindings that the user requested, which are otherwise the published ones. */
  readonly requested?: Readonly<Record<string, readonly PortBinding[]>>;
  readonly mode?: string;
  /** The address on each network. The default depends on the mode. */
  readonly networks?: Readonly<Record<string, string>>;
  readonly health?: 'starting' | 'healthy' | 'unhealthy';
  readonly healthOutput?: string;
  /** The HEALTHCHECK interval, in ms. */
  readonly healthIntervalMs?: number;
  readonly paused?: boolean;
  readonly running?: boolean;
  /** Overrides the engine's runtime port map. */
  readonly runtime?: Readonly<Record<string, readonly PortBinding[] | null>>;
}

const full = (port: string): string => (port.includes('/') ? port : `${port}/tcp`);
export const idOf = (name: string): string => Buffer.from(name).toString('hex').padEnd(64, '0').slice(0, 64);

function bindings(text: string): PortBinding[] {
  const match = /^(?:\[?([0-9a-f.:]*[0-9a-f:])\]?:)?(\d+)$/.exec(text)!;
  if (match[1] !== undefined) return [{ HostIp: match[1], HostPort: match[2]! }];
  return ['0.0.0.0', '::'].map((HostIp) => ({ HostIp, HostPort: match[2]! }));
}

/** Builds an inspect document in the format of Docker 20.10. */
export function inspectOf(spec: ContainerSpec): ContainerInspect {
  const name = spec.name ?? 'w1';
  const mode = spec.mode ?? 'default';
  const published = Object.fromEntries(
    Object.entries(spec.publish ?? {}).map(([port, list]) => [full(port), list.flatMap(bindings)]),
  );
  const exposed = [...(spec.expose ?? []).map(full), ...Object.keys(published)];
  const hasPorts = mode !== 'host' && mode !== 'none' && !mode.startsWith('container:');
  const networks =
    spec.networks ??
    { default: { bridge: '172.17.0.2' }, bridge: { bridge: '172.17.0.2' }, host: { host: '' }, none: { none: '' } }[
      mode
    ] ??
    (mode.startsWith('container:') ? {} : { [mode]: '172.18.0.2' });
  return {
    Id: idOf(name),
    Name: `/${name}`,
    Image: `sha256:${'4e16'.repeat(16)}`,
    State: {
      Status: spec.running === false ? 'exited' : spec.paused === true ? 'paused' : 'running',
      Running: spec.running !== false,
      Paused: spec.paused === true,
      StartedAt: '2026-11-21T09:00:00.000000001Z',
      ...(spec.health === undefined
        ? {}
        : {
            Health: {
              Status: spec.health,
              Log: spec.healthOutput === undefined ? [] : [{ Output: spec.healthOutput }],
            },
          }),
    },
    Config: {
      Hostname: 'box',
      Image: spec.image ?? 'acme/one',
      Env: spec.env ?? [],
      Labels: spec.labels ?? {},
      ExposedPorts: Object.fromEntries([...exposed, ...(spec.exposeAsWritten ?? [])].map((port) => [port, {}])),
      ...(spec.health === undefined
        ? {}
        : { Healthcheck: { Test: ['CMD', 'true'], Interval: (spec.healthIntervalMs ?? 0) * 1e6 } }),
    },
    HostConfig: { NetworkMode: mode, PortBindings: spec.requested ?? published },
    NetworkSettings: {
      Ports:
        spec.runtime ?? (hasPorts ? { ...Object.fromEntries(exposed.map((port) => [port, null])), ...published } : {}),
      Networks: Object.fromEntries(
        Object.entries(networks).map(([network, IPAddress]) => [
          network,
          { IPAddress, NetworkID: `${network}-id`, MacAddress: `mac-${network}` },
        ]),
      ),
    },
  };
}

export function optionsOf(given: Partial<RegistratorOptions> = {}): RegistratorOptions {
  return registratorOptions({
    hostname: 'reghost',
    hostAddress: () => ({ ipv4: hostAddress, source: '-advertise' }),
    ...given,
  });
}

/**
 * Maps a container spec to services. With `--network container:`, `more.owner` is the container that provides the
 * network.
 */
export function map(
  spec: ContainerSpec,
  given: Partial<RegistratorOptions> = {},
  more: {
    readonly owner?: ContainerSpec;
    readonly podman?: boolean;
    readonly imageTags?: readonly string[];
    readonly everHealthy?: boolean;
    readonly hasShell?: boolean;
    readonly note?: string;
    readonly networks?: NonNullable<ContainerFacts['networks']>;
    readonly task?: NonNullable<ContainerFacts['task']>;
    readonly mesh?: NonNullable<ContainerFacts['mesh']>;
    readonly clusterPorts?: NonNullable<ContainerFacts['clusterPorts']>;
  } = {},
): Mapping {
  const { owner, podman = false, ...facts } = more;
  return mapContainer(
    { inspect: inspectOf(spec), ...facts, ...(owner === undefined ? {} : { owner: inspectOf(owner) }) },
    settingsOf(optionsOf(given), { id: 'ENGINE', name: 'reghost', podman }),
  );
}

/** Returns `name address:port` for every service, in order. */
export function endpointsOf(mapping: Mapping): string[] {
  return mapping.services.map(({ definition }) => `${definition.name} ${definition.address}:${definition.port}`);
}

export const silentLogger: Logger = {
  trace: () => undefined,
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  named: () => silentLogger,
};

class RefusedError extends Error {
  readonly statusCode: number;

  constructor(statusCode: number, message: string) {
    super(message);
    this.statusCode = statusCode;
  }
}

/** An in-memory Consul agent that can simulate outages. */
export class FakeBackend implements RegistrationBackend {
  readonly name = 'fake agent';
  readonly services = new Map<string, RegisteredService>();
  /** The details of each check's last update. */
  readonly details = new Map<string, ResultDetails | undefined>();
  readonly definitions = new Map<string, ServiceDefinition>();
  readonly log: string[] = [];
  readonly #clock: Clock;
  /** If true, requests fail with a refused connection. */
  down = false;
  /** If true, requests are applied, but their responses are lost. */
  dropsResponses = false;
  /** The latency of a request, in ms. */
  latency: () => number = () => 0;
  /** Returns the instances on other hosts. By default, every service has one that is available. */
  remoteInstances: () => readonly CatalogInstance[] = () => [{ container: undefined, isAvailable: true }];
  /** Returns a reason to reject a registration, or undefined to accept it. */
  refuse: (definition: ServiceDefinition) => string | undefined = () => undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Adds a service that another client registered. */
  addForeign(id: string, name: string): void {
    const service = { id, name, address: '1.1.1.1', port: 1, tags: [], meta: {}, checks: new Map() };
    this.services.set(id, service);
  }

  get writes(): string[] {
    return this.log.filter((line) => line !== 'list' && line !== 'lookup');
  }

  list(): Promise<ReadonlyMap<string, RegisteredService>> {
    return this.#request('list', () => new Map(this.services));
  }

  holders(serviceId: string, checkIds: readonly string[]): Promise<IdOwners> {
    return this.#request('lookup', () => {
      const checks = new Map<string, string>();
      for (const [id, service] of this.services) {
        for (const checkId of checkIds) if (service.checks.has(checkId)) checks.set(checkId, id);
      }
      return { service: this.services.get(serviceId), checks };
    });
  }

  async instancesOf({ name }: ServiceDefinition): Promise<readonly CatalogInstance[]> {
    const local = [...this.services.values()].filter((service) => service.name === name);
    return [
      ...local.map((service) => ({
        container: ownershipOf(service)?.container,
        isAvailable: [...service.checks].every(
          ([id, { status }]) => status !== 'critical' && !isStateCheckId(id, service.id),
        ),
      })),
      ...this.remoteInstances(),
    ];
  }

  register(...[definition, , others]: Parameters<RegistrationBackend['register']>): Promise<void> {
    return this.#request(`register ${definition.id}`, () => {
      const reason = this.refuse(definition);
      if (reason !== undefined) throw new RefusedError(500, reason);
      const id = definition.id ?? definition.name;
      const before = this.services.get(id);
      this.definitions.set(id, definition);
      this.services.set(id, {
        id,
        name: definition.name,
        address: definition.address ?? '',
        port: definition.port ?? 0,
        tags: definition.tags ?? [],
        meta: definition.meta ?? {},
        checks: new Map(
          (definition.checks ?? []).map((check) => [
            check.id!,
            (others?.restart?.includes(check.id!) ? undefined : before?.checks.get(check.id!)) ?? {
              status: check.status ?? 'critical',
              output: '',
              type: checkTypeOf(check),
            },
          ]),
        ),
      });
    });
  }

  addCheck(...[{ id, serviceId, status }]: Parameters<NonNullable<RegistrationBackend['addCheck']>>): Promise<void> {
    return this.#request(`add check ${id}`, () => {
      const service = this.services.get(serviceId);
      if (service === undefined) throw new RefusedError(500, `ServiceID "${serviceId}" does not exist`);
      const checks = new Map(service.checks).set(id!, { status: status ?? 'critical', output: '', type: 'ttl' });
      this.services.set(serviceId, { ...service, checks });
    });
  }

  deregister(serviceId: string): Promise<void> {
    return this.#request(`deregister ${serviceId}`, () => {
      if (!this.services.delete(serviceId)) throw new RefusedError(404, `Unknown service ${serviceId}`);
      this.definitions.delete(serviceId);
    });
  }

  setCheckStatus(
    checkId: string,
    status: CheckStatus,
    output: string,
    _signal?: AbortSignal,
    details?: ResultDetails,
  ): Promise<void> {
    return this.#request(`check ${checkId} ${status}`, () => {
      this.details.set(checkId, details);
      for (const [id, service] of this.services) {
        if (!service.checks.has(checkId)) continue;
        this.services.set(id, {
          ...service,
          checks: new Map(service.checks).set(checkId, { status, output, type: 'ttl' }),
        });
        return;
      }
      throw new RefusedError(404, `Unknown check "${checkId}"`);
    });
  }

  async #request<T>(what: string, act: () => T): Promise<T> {
    const ms = this.latency();
    if (ms > 0) await sleep(this.#clock, ms / 2);
    if (this.down) throw new Error('connect ECONNREFUSED 127.0.0.1:8500');
    this.log.push(what);
    const result = act();
    if (ms > 0) await sleep(this.#clock, ms / 2);
    if (this.dropsResponses) throw new Error('socket hang up');
    return result;
  }
}
