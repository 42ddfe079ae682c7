/** Finds the container from which `doctor NAME` makes its call. */
import type { ContainerInspect, DockerEngine, NetworkInspect } from '../../../base/interfaces/index.ts';
import { ConcurrencyLimiter } from '../../../base/lib/index.ts';

/** The maximum number of containers that are inspected to find a caller. */
const inspectedMax = 200;
/** The number of concurrent requests to the engine. */
const concurrentMax = 8;

export const projectLabel = 'com.docker.compose.project';
/** The option with which `doctor` runs in its own short-lived container. */
export const probeOption = '-probe=';

export interface LocalContainer {
  readonly id: string;
  readonly name: string;
  /** The names under which Docker resolves it on a user-defined network, in lower case. The most usual one is first. */
  readonly dnsNames: readonly string[];
  readonly project: string | undefined;
  readonly startedAt: string | undefined;
  /** Docker's state, such as `running` or `exited`. */
  readonly state: string;
  /** The container whose network and resolver settings apply. It differs with `network_mode: container:`. */
  readonly owner: ContainerInspect;
  /** The name or ID of the other container whose network it was started in, even if that has been removed. */
  readonly sharedNetworkOwner: string | undefined;
  /** The attached networks. A network that cannot be inspected has only its name. */
  readonly networks: readonly NetworkInspect[];
  /** Its environment variables, as `NAME=VALUE`. They may hold secrets. */
  readonly variables: readonly string[];
  /** The variables and the command, in lower case. */
  readonly configuration: string;
}

export interface Caller extends LocalContainer {
  /** Whether the user has named the container, or its configuration contains the called name. */
  readonly isKnownCaller: boolean;
}

/** Returns the containers that are running or restarting, the newest first. */
export async function listCallers(
  engine: DockerEngine,
  networks: readonly NetworkInspect[],
  signal: AbortSignal,
): Promise<readonly LocalContainer[]> {
  const listed = await engine.listContainers({ all: false }, signal);
  const limiter = new ConcurrencyLimiter(concurrentMax);
  const described = listed
    .slice(0, inspectedMax)
    // A container may be removed after it was listed.
    .map(({ Id }) => limiter.run(() => describeContainer(engine, Id, networks, signal)).catch(() => []));
  return (await Promise.all(described)).flat();
}

export async function listNetworks(engine: DockerEngine, signal: AbortSignal): Promise<readonly NetworkInspect[]> {
  return (await engine.listNetworks?.(signal).catch(() => undefined)) ?? [];
}

/** @throws EngineError, with the status 404 if there is no such container. */
export async function describeContainer(
  engine: DockerEngine,
  reference: string,
  networks: readonly NetworkInspect[],
  signal: AbortSignal,
): Promise<LocalContainer> {
  const inspect = await engine.inspectContainer(reference, signal);
  const { Id, Name, State, Config, HostConfig } = inspect;
  const ownerId = /^container:(.+)/.exec(HostConfig?.NetworkMode ?? '')?.[1];
  const owner = ownerId === undefined ? inspect : await engine.inspectContainer(ownerId, signal).catch(() => inspect);
  const variables = Config?.Env ?? [];
  const name = Name?.replace(/^\//, '') ?? reference;
  const aliases = Object.values(inspect.NetworkSettings?.Networks ?? {}).flatMap((network) => network?.Aliases ?? []);
  return {
    id: Id,
    name,
    dnsNames: [Config?.Labels?.['com.docker.compose.service'] ?? name, name, ...aliases].map((it) => it.toLowerCase()),
    startedAt: State?.StartedAt,
    project: owner.Config?.Labels?.[projectLabel]?.toLowerCase(),
    state: State?.Status ?? 'unknown',
    owner,
    sharedNetworkOwner: owner === inspect ? ownerId : owner.Name?.slice(1),
    networks: Object.keys(owner.NetworkSettings?.Networks ?? {}).map(
      (key) => networks.find((network) => network.Name === key) ?? { Name: key },
    ),
    variables,
    configuration: [...variables, ...(Config?.Entrypoint ?? []), ...(Config?.Cmd ?? [])].join('\n').toLowerCase(),
  };
}

export const mentions = ({ configuration }: LocalContainer, name: string): boolean =>
  configuration.split(/[^\w.-]+/).includes(name.toLowerCase());

export const sharedNetworks = (a: LocalContainer, b: LocalContainer): readonly NetworkInspect[] =>
  a.networks.filter(({ Name }) => b.networks.some((other) => other.Name === Name));

export const hasRoute = ({ networks }: LocalContainer): boolean =>
  networks.some(({ Internal, Driver }) => Internal !== true && Driver === 'bridge');

export const resolversOf = ({ owner }: LocalContainer): readonly string[] => owner.HostConfig?.Dns ?? [];

/** The container of a concurrent `doctor NAME` has the name in its command too. */
const isProbe = ({ configuration }: LocalContainer): boolean => configuration.includes(`\ndoctor\n${probeOption}`);

interface CallerCriteria {
  /** The name as a caller dials it. */
  readonly name: string;
  /** For a short name, the project to which the caller must belong. */
  readonly project: string | undefined;
  readonly agentResolver: string;
  /** The full IDs of the name's own containers, whose configuration may contain the name without calling it. */
  readonly instanceIds: ReadonlySet<string | undefined>;
}

/**
 * Prefers a container whose configuration contains the name, and of those one that lacks the agent's resolver, because
 * it is the most likely to fail. Returns undefined if no container is likely to make such calls.
 */
export function chooseCaller(containers: readonly LocalContainer[], criteria: CallerCriteria): Caller | undefined {
  const { name, project, agentResolver, instanceIds } = criteria;
  const ranked = containers
    .filter((container) => !isProbe(container))
    .filter((container) => project === undefined || container.project === project)
    .map((container) => {
      const isInstance = instanceIds.has(container.id);
      const isKnownCaller = !isInstance && mentions(container, name);
      const usesAgent = resolversOf(container).includes(agentResolver);
      const caller = { ...container, isKnownCaller };
      if (isKnownCaller) return { caller, rank: usesAgent ? 4 : 5 };
      // The state of an unrelated container would distract from the result, but only a project's container resolves its short names.
      if (container.state !== 'running') return { caller, rank: project === undefined ? 0 : 1 };
      if (usesAgent && hasRoute(container) && !isInstance) return { caller, rank: 3 };
      return { caller, rank: project === undefined ? 0 : 2 };
    });
  return ranked.filter(({ rank }) => rank > 0).sort((a, b) => b.rank - a.rank)[0]?.caller;
}
