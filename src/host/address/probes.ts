/**
 * Collects the environment facts. Local files and interfaces are read first, and they determine which other sources
 * could affect the decision. Only those sources are queried, in parallel, with individual timeouts and a total timeout.
 * Outside a container, or if an address is configured, nothing is queried, so a normal startup does not wait. Metadata
 * services are queried only if the hardware identifies a cloud provider, because requests to 169.254.169.254 time out
 * elsewhere.
 */
import {
  type ContainerInspect,
  type DockerEngine,
  EngineError,
  isRootlessEngine,
} from '../../base/interfaces/index.ts';
import { findIsolatedBridges } from './container-bridges.ts';
import { decideHostAddress, type HostAddressSettings, isHostAddressConfigured } from './host-address.ts';
import { publishedPorts } from './published-port-validation.ts';
import {
  absent,
  cloudHints,
  type ContainerFacts,
  defaultIpv6RouteInterface,
  defaultRouteInterface,
  detectNetworkMode,
  type DockerFacts,
  type EcsFileFacts,
  type EnvironmentFacts,
  type Finding,
  found,
  identifyContainer,
  isBehindNat,
  probeClouds,
  type ProbeDeps,
  ProbeTimeoutError,
  type PublishedPort,
  readEcsFile,
  readEcsTask,
  relevantVariables,
  skipped,
  startProbeTimer,
  withProbeTimeout,
} from '../environment/index.ts';

export interface CollectOptions {
  /** The advertise address is already configured, so no external source is queried for it. */
  readonly decided: boolean;
  /**
   * If true, the probes look up the agent's published ports even if its address is configured, because the host may
   * publish them under other numbers.
   */
  readonly needsPorts?: boolean;
  /**
   * Set if the caller also needs the host address of published ports. No source is queried for it if these settings
   * already determine it.
   */
  readonly hostAddress?: HostAddressSettings;
  /** When to query cloud metadata services: if the hardware identifies a provider, always, or never. */
  readonly metadata: 'auto' | 'always' | 'never';
  /** Queries every source, even if it cannot affect the decision. `portolan doctor` uses this. */
  readonly thorough?: boolean;
  /** Uses longer timeouts, for a retry or for callers that do not block startup. */
  readonly waitLonger?: boolean;
  /** Uses the longer timeout only for the engine, to which the total timeout then does not apply. */
  readonly waitsForEngine?: boolean;
  /** The result of an earlier probe of the engine, which is then not queried. */
  readonly docker?: Finding<DockerFacts>;
  readonly gossipPort: number;
}

/** The total timeout of all probes, in ms. Startup waits longer only if a source has failed. */
export const probesTotalMs = 1500;
/**
 * The engine timeout, in ms. The engine responds from memory over a local socket, so a slower engine is busy or stuck.
 */
const dockerTimeoutMs = 800;
/**
 * The engine timeout with `waitLonger`, in ms. An engine that was starting fifty containers took several seconds to
 * respond.
 */
const longTimeoutMs = 10_000;
/** The timeout of one cloud metadata request, in ms. The total timeout limits the sequence of requests on EC2. */
const metadataTimeoutMs = 700;
/**
 * The timeout of one cloud metadata request with `waitLonger`, in ms. On EC2 with a hop limit of 1, the token request
 * always times out, so every agent start waits this long.
 */
const longMetadataTimeoutMs = 3_000;
/** Addresses that are reserved for documentation, so a host has no specific route to them. Nothing is sent to them. */
const outsideAddresses = ['203.0.113.1', '2001:db8::1'];

/**
 * Collects the facts within `probesTotalMs`, unless `waitLonger` or `waitsForEngine` is set. Never rejects: a failed
 * source becomes an `absent` finding with the reason.
 */
export async function collectFacts(deps: ProbeDeps, options: CollectOptions): Promise<EnvironmentFacts> {
  const total = new AbortController();
  const limitMs = options.waitLonger === true ? longTimeoutMs + probesTotalMs : probesTotalMs;
  // The total timeout aborts with a ProbeTimeoutError, so that an interrupted probe reports the container engine as
  // slow and not as missing. This matters on a busy machine, where reading local files can use up most of the time.
  const onTimeout = (): void => total.abort(new ProbeTimeoutError(`no response within ${limitMs} ms`));
  const timer = startProbeTimer(deps.clock, limitMs, onTimeout);
  try {
    return await collect(deps, options, total);
  } finally {
    timer.cancel();
    total.abort(new Error('no longer needed'));
  }
}

async function collect(deps: ProbeDeps, options: CollectOptions, total: AbortController): Promise<EnvironmentFacts> {
  const variables = pickVariables(deps.variables);
  // The interface addresses are read before the bridges are detected. In the opposite order, a bridge created between
  // the two steps would have an address without being recognized as a bridge.
  const interfaces = deps.interfaces();
  const [container, interfaceNames, routes, hints] = await Promise.all([
    findContainer(deps, variables),
    deps.readFile('/proc/net/dev').then((text) => interfaceNamesOf(text ?? '')),
    readRoutes(deps, interfaces),
    cloudHints(deps.readFile, variables),
  ]);
  const notQueried = skipped('not needed to determine the address');
  let facts: EnvironmentFacts = {
    interfaces,
    interfaceNames,
    isolatedBridges: await findIsolatedBridges(deps, interfaceNames),
    ...routes,
    variables,
    container,
    cloudHints: hints,
    docker: notQueried,
    ecsFile: notQueried,
    ecsTask: notQueried,
    cloud: notQueried,
    metadataTokenTimedOut: false,
  };
  const isUndecided =
    !options.decided ||
    (options.hostAddress !== undefined && !isHostAddressConfigured(decideHostAddress(facts, options.hostAddress)));
  const isNeeded = container.inContainer && (isUndecided || options.needsPorts === true);
  if (options.thorough !== true && !isNeeded) return facts;
  const isLong = options.waitLonger === true;
  const needsCloud = options.thorough === true || isUndecided;

  // Cloud metadata is queried in parallel with the engine and ECS, and the query is aborted if their results are
  // sufficient.
  const cloudAbort = new AbortController();
  const cloudSignal = AbortSignal.any([total.signal, cloudAbort.signal]);
  const clouds =
    !needsCloud || options.metadata === 'never' || (options.metadata === 'auto' && hints.length === 0)
      ? undefined
      : probeClouds(
          deps,
          options.metadata === 'always' ? ['aws', 'gce', 'azure'] : hints,
          cloudSignal,
          isLong ? longMetadataTimeoutMs : metadataTimeoutMs,
        );

  const ecsFile = readEcsFile(deps, variables, total.signal);
  const waitsForEngine = options.waitsForEngine === true;
  const engineLimitMs = isLong || waitsForEngine ? longTimeoutMs : dockerTimeoutMs;
  const engineSignal = waitsForEngine ? new AbortController().signal : total.signal;
  const [docker, file, ecsTask] = await Promise.all([
    options.docker ?? probeDocker(deps, container, ecsFile, engineLimitMs, engineSignal),
    ecsFile,
    readEcsTask(deps, variables, total.signal, isLong ? longTimeoutMs : undefined),
  ]);
  facts = { ...facts, docker, ecsFile: file, ecsTask };

  if (!needsCloud) return facts;
  if (clouds === undefined) {
    const why = options.metadata === 'never' ? 'disabled' : 'no supported cloud provider was detected';
    return { ...facts, cloud: skipped(why) };
  }
  if (options.thorough !== true && !cloudCanMatter(facts, options)) {
    cloudAbort.abort(new Error('no longer needed'));
    return { ...facts, cloud: notQueried };
  }
  const { cloud, tokenTimedOut } = await clouds;
  return { ...facts, cloud, metadataTokenTimedOut: tokenTimedOut };
}

/**
 * Returns whether cloud metadata could affect the chosen address. It cannot if a higher-priority source has provided
 * the address, or if the host's address would not be usable.
 */
function cloudCanMatter(facts: EnvironmentFacts, { gossipPort, hostAddress }: CollectOptions): boolean {
  const { mode } = detectNetworkMode(facts);
  if (hostAddress === undefined ? !isBehindNat(mode) : mode === 'host') return false;
  if (['HOST_IP', 'NODE_IP'].some((name) => facts.variables[name] !== undefined)) return false;
  // `POD_IP` determines the advertised address, but not the host's address.
  if (hostAddress === undefined && facts.variables['POD_IP'] !== undefined) return false;
  if (facts.ecsFile.state === 'found' && facts.ecsFile.value.hostPrivateAddress !== undefined) return false;
  const published = publishedPorts(facts);
  return (
    hostAddress !== undefined ||
    published === null ||
    published.some(({ containerPort, protocol }) => containerPort === gossipPort && protocol === 'tcp')
  );
}

function pickVariables(all: Readonly<Record<string, string | undefined>>): Readonly<Record<string, string>> {
  const picked: Record<string, string> = {};
  for (const name of relevantVariables) {
    const value = all[name];
    if (value !== undefined && value !== '') picked[name] = value;
  }
  return picked;
}

/** Returns whether this process runs in a container. It needs no engine. */
export async function runsInContainer(deps: ProbeDeps): Promise<boolean> {
  return (await findContainer(deps, pickVariables(deps.variables))).inContainer;
}

async function findContainer(deps: ProbeDeps, variables: Readonly<Record<string, string>>): Promise<ContainerFacts> {
  const [dockerenvExists, containerenvExists, cgroup, mountinfo, hostnameFile] = await Promise.all([
    deps.fileExists('/.dockerenv'),
    deps.fileExists('/run/.containerenv'),
    deps.readFile('/proc/self/cgroup'),
    deps.readFile('/proc/self/mountinfo'),
    deps.readFile('/etc/hostname'),
  ]);
  return identifyContainer(
    { dockerenvExists, containerenvExists, cgroup, mountinfo, hostnameFile },
    variables,
    deps.hostname(),
  );
}

/** Returns the names in `/proc/net/dev`, which also lists interfaces without an address. */
export function interfaceNamesOf(text: string): readonly string[] {
  return [...text.matchAll(/^\s*([^\s:|]+):/gm)].map((match) => match[1]!);
}

/**
 * Finds the interface of the IPv4 default route, or that of the IPv6 default route if there is none for IPv4. Without
 * `/proc`, as on macOS, the kernel is asked for the route to an outside address.
 */
async function readRoutes(
  deps: ProbeDeps,
  interfaces: EnvironmentFacts['interfaces'],
): Promise<Pick<EnvironmentFacts, 'defaultInterface' | 'outboundInterface'>> {
  const table = await deps.readFile('/proc/net/route');
  const defaultInterface =
    defaultRouteInterface(table ?? '') ??
    defaultIpv6RouteInterface((await deps.readFile('/proc/net/ipv6_route')) ?? '');
  if (table !== undefined) return { defaultInterface };
  for (const destination of outsideAddresses) {
    const source = await deps.sourceAddressTo?.(destination);
    const outbound = interfaces.find(({ address }) => address === source);
    if (outbound !== undefined) return { defaultInterface, outboundInterface: outbound.name };
  }
  return { defaultInterface };
}

async function probeDocker(
  deps: ProbeDeps,
  container: ContainerFacts,
  ecsFile: Promise<Finding<EcsFileFacts>>,
  limitMs: number,
  signal: AbortSignal,
): Promise<Finding<DockerFacts>> {
  const { docker, clock } = deps;
  if (docker === null) return skipped('no Docker daemon is configured');
  if (docker.ecsTask !== undefined) return skipped("containers are read from the ECS task's metadata");
  try {
    return await withProbeTimeout(clock, limitMs, signal, async (signal) => {
      const [version, info] = await Promise.all([docker.version(signal), docker.info(signal)]);
      let inspected = await inspectFirst(docker, container.candidates, signal);
      const file = inspected === undefined ? await ecsFile : undefined;
      if (file?.state === 'found' && file.value.containerId !== undefined) {
        inspected = await inspectFirst(docker, [{ id: file.value.containerId, source: 'ECS metadata' }], signal);
      }
      const owner = /^container:(.+)$/.exec(inspected?.HostConfig?.NetworkMode ?? '')?.[1];
      if (owner !== undefined) inspected = await docker.inspectContainer(owner, signal);
      return found({
        endpoint: docker.endpoint,
        version: version.Version ?? info.ServerVersion ?? '',
        apiVersion: version.ApiVersion ?? '',
        rootless: isRootlessEngine(info),
        desktop: info.OperatingSystem === 'Docker Desktop',
        swarmAddress: info.Swarm?.NodeAddr ?? '',
        container:
          inspected === undefined ? null : containerDocument(inspected, await driversOf(docker, inspected, signal)),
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
  candidates: ContainerFacts['candidates'],
  signal: AbortSignal,
): Promise<ContainerInspect | undefined> {
  for (const { id } of candidates) {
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

function containerDocument(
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
      protocol: protocol,
      hostIp: HostIp || '0.0.0.0',
      hostPort: Number(HostPort),
    }))
    .filter(({ hostPort }) => hostPort > 0);
}
