/** Asks the container engine about itself, and about the container whose network this process uses. */
import {
  type ContainerInspect,
  type DockerEngine,
  EngineError,
  isRootlessEngine,
} from '../../base/interfaces/index.ts';
import {
  absent,
  type ContainerFacts,
  type DockerFacts,
  type EcsFileFacts,
  found,
  type ProbeDeps,
  type ProbeResult,
  ProbeTimeoutError,
  type PublishedPort,
  skipped,
  withProbeTimeout,
} from '../environment/index.ts';

interface DockerQuery {
  readonly container: ContainerFacts;
  /** The file is awaited only if the engine knows none of the container's IDs. */
  readonly ecsFile: Promise<ProbeResult<EcsFileFacts>>;
  readonly limitMs: number;
  readonly signal: AbortSignal;
}

/** Never rejects: a failure becomes an `absent` result with the reason. */
export async function probeDocker(
  { docker, clock }: ProbeDeps,
  { container, ecsFile, limitMs, signal }: DockerQuery,
): Promise<ProbeResult<DockerFacts>> {
  if (docker === null) return skipped('no Docker daemon is configured');
  if (docker.ecsTask !== undefined) return skipped("containers are read from the ECS task's metadata");
  try {
    return await withProbeTimeout(clock, limitMs, signal, async (signal) => {
      const [version, info] = await Promise.all([docker.version(signal), docker.info(signal)]);
      let inspected = await inspectFirst(
        docker,
        container.candidates.map(({ id }) => id),
        signal,
      );
      const file = inspected === undefined ? await ecsFile : undefined;
      if (file?.state === 'found' && file.value.containerId !== undefined) {
        inspected = await inspectFirst(docker, [file.value.containerId], signal);
      }
      const owner = /^container:(.+)$/.exec(inspected?.HostConfig?.NetworkMode ?? '')?.[1];
      if (owner !== undefined) inspected = await docker.inspectContainer(owner, signal);
      return found({
        endpoint: docker.endpoint,
        version: version.Version ?? info.ServerVersion ?? '',
        apiVersion: version.ApiVersion ?? '',
        rootless: isRootlessEngine(info),
        // Docker can append " (containerized)".
        desktop: info.OperatingSystem?.startsWith('Docker Desktop') === true,
        swarmAddress: info.Swarm?.NodeAddr ?? '',
        container:
          inspected === undefined ? null : describeContainer(inspected, await driversOf(docker, inspected, signal)),
      });
    });
  } catch (error) {
    const { message } = error as Error;
    const why = message.includes(docker.endpoint) ? message : `${docker.endpoint}: ${message}`;
    return error instanceof ProbeTimeoutError ? { state: 'absent', why, silent: true } : absent(why);
  }
}

async function inspectFirst(
  docker: DockerEngine,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<ContainerInspect | undefined> {
  for (const id of ids) {
    try {
      return await docker.inspectContainer(id, signal);
    } catch (error) {
      if (!(error instanceof EngineError && error.statusCode === 404)) throw error;
    }
  }
  return undefined;
}

/** Maps network names to drivers. The driver is empty if the engine or a socket proxy rejects the request. */
async function driversOf(
  docker: DockerEngine,
  { NetworkSettings }: ContainerInspect,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const drivers = await Promise.all(
    Object.entries(NetworkSettings?.Networks ?? {}).map(async ([name, settings]) => {
      try {
        const { Driver = '' } = await docker.inspectNetwork(settings?.NetworkID || name, signal);
        return [name, Driver] as const;
      } catch (error) {
        if (error instanceof EngineError && error.statusCode !== undefined) return [name, ''] as const;
        throw error;
      }
    }),
  );
  return new Map(drivers);
}

/** The network drivers that attach a container directly to the host's LAN. */
const lanDrivers: readonly string[] = ['macvlan', 'ipvlan'];

function describeContainer(
  inspect: ContainerInspect,
  drivers: ReadonlyMap<string, string>,
): NonNullable<DockerFacts['container']> {
  const effective = inspect.NetworkSettings?.Ports ?? {};
  const networkMode = inspect.HostConfig?.NetworkMode ?? '';
  const networks = Object.entries(inspect.NetworkSettings?.Networks ?? {}).map(([name, settings]) => ({
    name,
    address: settings?.IPAddress ?? '',
    driver: drivers.get(name) ?? '',
    gateway: settings?.Gateway ?? '',
    gatewayV6: settings?.IPv6Gateway ?? '',
  }));
  const first = networks.find(({ name }) => name === networkMode) ?? networks[0];
  return {
    id: inspect.Id,
    name: (inspect.Name ?? '').replace(/^\//, ''),
    image: inspect.Config?.Image ?? '',
    networkMode,
    networks,
    publishIgnored: first?.driver
      ? lanDrivers.includes(first.driver)
      : // If the driver is unknown, exposed ports without any binding indicate a network that ignores published ports.
        Object.keys(inspect.Config?.ExposedPorts ?? {}).length > 0 && Object.keys(effective).length === 0,
    isSwarmTask: inspect.Config?.Labels?.['com.docker.swarm.task.id'] !== undefined,
    publishedPorts: Object.entries(effective).flatMap(([port, bindings]) => portBindings(port, bindings ?? [])),
  };
}

function portBindings(
  port: string,
  bindings: readonly { readonly HostIp?: string; readonly HostPort?: string }[],
): PublishedPort[] {
  const [number, protocol] = port.split('/');
  if (protocol !== 'tcp' && protocol !== 'udp') return [];
  // Docker reports the wildcard host address as `0.0.0.0` or `::`, and Podman reports it as an empty string.
  return bindings
    .map(({ HostIp = '', HostPort = '' }): PublishedPort => ({
      containerPort: Number(number),
      protocol,
      hostIp: HostIp || '0.0.0.0',
      hostPort: Number(HostPort),
    }))
    .filter(({ hostPort }) => hostPort > 0);
}
