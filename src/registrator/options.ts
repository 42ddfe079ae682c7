/**
 * Everything a user can decide about the registrator, with its defaults. The command line and the agent's configuration
 * both end here; the mapping and the reconciler read nothing else.
 */

export const namingPolicies = ['compatible', 'when-needed', 'never', 'always'] as const;
/**
 * When a name gets `-<port>`: `compatible` as the reference program does (ports count before IGNORE and `-explicit`),
 * `when-needed` counts the services that are really registered.
 */
export type NamingPolicy = (typeof namingPolicies)[number];

export const nameSources = ['image', 'compose', 'swarm', 'ecs'] as const;
export type NameSource = (typeof nameSources)[number];

export const checkTargets = ['service', 'container', 'loopback'] as const;
export type CheckTarget = (typeof checkTargets)[number];

export const healthStartings = ['passing', 'warning', 'critical'] as const;

export const stopReactions = ['none', 'critical', 'deregister'] as const;
/** What a terminating signal does before the container is dead. */
export type StopReaction = (typeof stopReactions)[number];

/** What happens to the services of a container that has ended. */
export type DeregisterMode =
  | { readonly kind: 'always' | 'on-success' | 'never' }
  | { readonly kind: 'keep-critical'; readonly keepMs: number };

/**
 * Where others reach what this host publishes. It is not the agent's own address when the agent sits in a container on
 * a bridge: what the host publishes does not answer there.
 */
export interface HostAddress {
  readonly ipv4?: string;
  readonly ipv6?: string;
  /** For messages: `-advertise`, `EC2 metadata`, `interface eth0`, `gateway of network shop_default`. */
  readonly source: string;
  /** `this-host`: answers this host and its containers only, as a bridge's gateway does. Not given: `everyone`. */
  readonly reach?: 'everyone' | 'this-host';
  /** Why neither family is known, and what to set; nothing is registered at a guess. */
  readonly missing?: { readonly reason: string; readonly hint: string };
}

export interface RegistratorOptions {
  /** First part of every service ID; the host name the reference program would see. */
  readonly hostname: string;
  /** Asked at every mapping, so that a changed address reaches the services with the next reconciliation. */
  readonly hostAddress: () => HostAddress;
  /** `-ip`: address of every service. "" = not given. */
  readonly ip: string;
  /** `-internal`: container address and port instead of the published ones. */
  readonly internal: boolean;
  /** `-explicit`: only ports that a NAME variable applies to. */
  readonly explicit: boolean;
  /** `-useIpFromLabel`: name of the label that holds the address. "" = not given. */
  readonly useIpFromLabel: string;
  /** `-tags`: template of tags for every service. "" = none. */
  readonly tags: string;
  /** Meta for every service: key → template. */
  readonly meta: Readonly<Record<string, string>>;
  readonly deregister: DeregisterMode;
  /** `-cleanup`: also remove leftovers of the reference program, by ID pattern and own host name. */
  readonly importLeftovers: boolean;
  /** Period of the full reconciliation, ms; jittered by a tenth. `-resync` in ms. */
  readonly resyncMs: number;
  /** Networks in order of preference for container addresses. */
  readonly networks: readonly string[];
  readonly naming: NamingPolicy;
  /** Where the default name comes from, first hit wins. */
  readonly nameFrom: readonly NameSource[];
  /** Dotted label namespace: `portolan` reads `portolan.name`, `portolan.80.name`. */
  readonly namespace: string;
  /** Container names to register; `*` is any text. Empty = all. */
  readonly include: readonly string[];
  /** Container names never to register. */
  readonly exclude: readonly string[];
  /** Images never to register, without tag; `*` is any text. */
  readonly excludeImages: readonly string[];
  /** Terms of `selector.ts`; all must hold. */
  readonly labelSelector: readonly string[];
  /** Ids (full or at least 12 characters) of containers never to register: the agent's own. */
  readonly ownContainerIds: readonly string[];
  /** Registers ports that are bound to loopback, for use on the same host only. */
  readonly loopback: boolean;
  readonly checkTarget: CheckTarget;
  /** Mirrors the container's HEALTHCHECK as a check. */
  readonly healthcheck: boolean;
  /** Status of the mirror while the HEALTHCHECK has not decided. */
  readonly healthStarting: (typeof healthStartings)[number];
  /** Registers a container with HEALTHCHECK only when it has been healthy. */
  readonly delayUntilHealthy: boolean;
  /** Adds container id, name, image, image tag and engine host as Meta. */
  readonly autoMeta: boolean;
  /** Whether the agent runs script checks. */
  readonly scriptChecks: boolean;
  /** Whether the engine lets us run commands in containers. */
  readonly execChecks: boolean;
  /** Own name of the engine in ownership marks; "" = the engine's id from `/info`. */
  readonly engineId: string;
  /** ACL tokens by name; `SERVICE_TOKEN=<name>` picks one. */
  readonly tokens: Readonly<Record<string, string>>;
  /** Environment variables of containers that templates may read as `.Portolan.Env`. */
  readonly envAllow: readonly string[];
  /** Facts about the host for templates as `.Portolan.Host`: zone, instance, … */
  readonly hostMeta: Readonly<Record<string, string>>;
  readonly onStop: StopReaction;
  /** Restart loops: at `flapsMax` starts within `flapWindowMs` the service stays, critical. 0 = off. */
  readonly flapsMax: number;
  readonly flapWindowMs: number;
}

/** Orchestration agents and the containers that only own a network; by image path without tag. */
const excludedImages: readonly string[] = [
  '*amazon-ecs-agent',
  '*amazon-ecs-pause',
  '*ecs-service-connect-agent',
  '*/pause',
  'pause',
];

/** How often everything is compared although no event asked for it, ms. */
export const resyncMsDefault = 60_000;
/**
 * Five starts in five minutes: an engine that restarts a crashing container backs off to one try a minute, and the
 * loop must still be seen then.
 */
const flapsMaxDefault = 5;
const flapWindowMsDefault = 300_000;

/** Fills in the defaults; only the host name and the advertised address have none. */
export function registratorOptions(
  given: Pick<RegistratorOptions, 'hostname' | 'hostAddress'> & Partial<RegistratorOptions>,
): RegistratorOptions {
  return {
    ip: '',
    internal: false,
    explicit: false,
    useIpFromLabel: '',
    tags: '',
    meta: {},
    deregister: { kind: 'always' },
    importLeftovers: false,
    resyncMs: resyncMsDefault,
    networks: [],
    naming: 'compatible',
    nameFrom: ['image'],
    namespace: 'portolan',
    include: [],
    exclude: [],
    excludeImages: excludedImages,
    labelSelector: [],
    ownContainerIds: [],
    loopback: false,
    checkTarget: 'service',
    healthcheck: true,
    healthStarting: 'critical',
    delayUntilHealthy: false,
    autoMeta: false,
    scriptChecks: false,
    execChecks: true,
    engineId: '',
    tokens: {},
    envAllow: [],
    hostMeta: {},
    onStop: 'none',
    flapsMax: flapsMaxDefault,
    flapWindowMs: flapWindowMsDefault,
    ...given,
  };
}

/**
 * Reads `always`, `on-success`, `never` or `keep-critical=<Go duration>`.
 * @throws Error that names the four forms.
 */
export function parseDeregisterMode(text: string, parseDurationMs: (text: string) => number): DeregisterMode {
  if (text === 'always' || text === 'on-success' || text === 'never') return { kind: text };
  if (text.startsWith('keep-critical=')) {
    const keepMs = parseDurationMs(text.slice('keep-critical='.length));
    if (keepMs > 0) return { kind: 'keep-critical', keepMs };
  }
  throw new Error(
    `-deregister must be "always", "on-success", "never" or "keep-critical=<duration>" such as keep-critical=10m, not "${text}"`,
  );
}
