/**
 * The interface that the HTTP server needs from the agent. The agent, which is a higher layer, implements it, so the
 * HTTP server never imports the agent. Reads are local and do not wait for the network.
 */
import type { RegistratorConfig } from '../base/config/index.ts';
import type { ContainerLogs, LogLevel, ResponseMemory } from '../base/interfaces/index.ts';
import type { Indexed, ListeningSockets, ProbeRecord } from '../base/lib/index.ts';
import type {
  AgentProblem,
  CheckDefinition,
  CheckStatus,
  ContainerExit,
  DeployedContainer,
  HealthCheck,
  Member,
  NodeService,
  ReportedCheck,
  ServiceDefinition,
  TimelineEvent,
  UserEvent,
  VirtualAddress,
  WriteRequest,
} from '../base/model/index.ts';
import type { ContainerExplanation, HostAddress, Registrator } from '../host/registrator/index.ts';
import type { Authorizer } from '../cluster/server/index.ts';

/** The response of `/v1/agent/self`. */
export interface AgentSelf {
  readonly Config: {
    readonly Datacenter: string;
    readonly NodeName: string;
    readonly NodeID: string;
    readonly Revision: string;
    readonly Server: boolean;
    readonly Version: string;
  };
  readonly DebugConfig: Readonly<Record<string, unknown>>;
  readonly Coord: {
    readonly Vec: readonly number[];
    readonly Error: number;
    readonly Adjustment: number;
    readonly Height: number;
  } | null;
  readonly Member: Member;
  readonly Stats: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly Meta: Readonly<Record<string, string>>;
  /** The supported proxy versions. The field is omitted while the agent cannot serve any proxy. */
  readonly xDS?: { readonly SupportedProxies: Readonly<Record<string, readonly string[]>> };
}

/** The response of `/v1/agent/metrics`. */
export interface MetricsSnapshot {
  readonly Timestamp: string;
  readonly Gauges: readonly {
    readonly Name: string;
    readonly Value: number;
    readonly Labels: Readonly<Record<string, string>>;
  }[];
  readonly Points: readonly never[];
  readonly Counters: readonly MetricAggregate[];
  readonly Samples: readonly MetricAggregate[];
}

interface MetricAggregate {
  readonly Name: string;
  readonly Count: number;
  readonly Rate: number;
  readonly Sum: number;
  readonly Min: number;
  readonly Max: number;
  readonly Mean: number;
  readonly Stddev: number;
  readonly Labels: Readonly<Record<string, string>>;
}

/** User events of this agent. */
export interface EventApi {
  /** The most recent events that matched this agent, newest last. */
  readonly events: readonly UserEvent[];
  /** Calls `callback` after each new event. Returns a function that unsubscribes. */
  onEvent(callback: () => void): () => void;
  /**
   * Sends an event to every agent of the datacenter. Resolves once the event is queued for sending.
   * @throws CallError if a filter is not a regular expression or the event is too large.
   */
  fire(event: Omit<UserEvent, 'ID' | 'Version' | 'LTime'>, target: WriteRequest): Promise<UserEvent>;
}

export const agentTokenNames = [
  'default',
  'agent',
  'agent_master',
  'replication',
  'dns',
  'config_file_service_registration',
] as const;
export type AgentTokenName = (typeof agentTokenNames)[number];

/** The agent's ACL settings and token resolver. */
export interface AgentAcl {
  readonly enabled: boolean;
  /** Whether access is allowed when no rule matches (`acl.default_policy`). */
  readonly defaultAllows: boolean;
  /** The token for requests that carry none. "" means the anonymous token. */
  readonly defaultToken: () => string;
  /**
   * Resolves a token's permissions. It also handles the agent master token, which is not stored on the servers.
   * @param isRead whether the request only reads. Such a request can use a cluster secret's tokens before they exist.
   * @throws CallError `ACL not found`.
   */
  readonly resolve: (token: string, isRead?: boolean) => Promise<Authorizer | null>;
  /** Replaces one of the agent's own tokens. */
  readonly setToken: (name: AgentTokenName, secret: string) => Promise<void>;
}

/** Access to the agent's container registrators. */
export interface RegistratorApi {
  /** The `registrator` block of the current configuration. */
  readonly settings: RegistratorConfig;
  readonly hostAddress: () => HostAddress;
  /** One registrator per engine. Empty if this agent does not register containers. */
  readonly engines: readonly Registrator[];
  /** The list of each engine, in the same order. */
  readonly lists?: readonly SharedContainerList[];
  readonly exits?: Indexed & { readonly current: readonly ContainerExit[] };
  readonly deployed?: Indexed & {
    update(containers: readonly ContainerExplanation[]): Promise<readonly DeployedContainer[]>;
    withVerdicts(containers: readonly ContainerExplanation[]): readonly ContainerExplanation[];
  };
  readonly checks?: { readonly detailChanges: Indexed; reportedChecks(): readonly ReportedCheck[] };
  /** Undefined unless `registrator.expose_logs` is set. */
  readonly logs?: ContainerLogsApi | undefined;
}

/** A request renews the list that the agent's other readers use, so that none of them goes back to an older one. */
export interface SharedContainerList {
  renew(): Promise<readonly ContainerExplanation[]>;
}

export interface ContainerLogsApi {
  /** @throws AgentRequestError (404) unless the name or ID belongs to a container that the registrator handles. */
  read(container: string, lines: number, signal: AbortSignal): Promise<ContainerLogs>;
}

/** The event history of this host. */
export interface TimelineApi extends Indexed {
  read(filter: {
    readonly since: number;
    readonly container: string;
    readonly withChecks: boolean;
    readonly withPauses: boolean;
  }): readonly TimelineEvent[];
}

/** An immutable map of records, sorted by ID. Each change produces a new object. */
export interface LocalRecords<T> extends Iterable<readonly [id: string, record: T]> {
  readonly size: number;
  get(id: string): T | undefined;
  values(): Iterable<T>;
}

/** The client that requests a change to a service or check. */
export interface Requester {
  readonly origin: 'api';
  /**
   * The token that the request carried. If it is "", the agent syncs the change to the catalog with the default token
   * that is current at each sync.
   */
  readonly token: string;
  /** The permissions of the token, or null if ACLs are disabled. */
  readonly authorizer: Authorizer | null;
}

/** Changes the local services and checks. Every method throws AgentRequestError for errors that the user can fix. */
interface RegistryApi {
  /** Registers a service. The definition fully replaces an existing one with the same ID. */
  registerService(
    definition: ServiceDefinition,
    options: Requester & { readonly replaceExistingChecks: boolean },
  ): Promise<void>;
  /** Removes the service, its checks and its sidecar, and returns whether it existed. */
  deregisterService(id: string, origin: 'api', authorizer: Authorizer | null): Promise<boolean>;
  registerCheck(definition: CheckDefinition, requester: Requester): Promise<void>;
  deregisterCheck(id: string, authorizer: Authorizer | null): Promise<boolean>;
  updateTtlCheck(
    id: string,
    status: CheckStatus,
    output: string,
    origin: 'api',
    authorizer: Authorizer | null,
  ): Promise<void>;
  setServiceMaintenance(
    id: string,
    enable: boolean,
    reason: string,
    token: string,
    authorizer: Authorizer | null,
  ): Promise<void>;
  setNodeMaintenance(enable: boolean, reason: string, token: string, authorizer: Authorizer | null): Promise<void>;
}

interface MetricsApi {
  snapshot(): MetricsSnapshot;
  /** Calls `callback` with the metrics of each completed interval. Returns a function that unsubscribes. */
  onInterval(callback: (interval: MetricsSnapshot) => void): () => void;
  /** Returns the metrics in Prometheus text format 0.0.4, or null if the retention time is not positive. */
  prometheus(): string | null;
}

export interface AgentApi {
  readonly nodeName: string;
  readonly datacenter: string;
  readonly events: EventApi;
  readonly registry: RegistryApi;
  readonly metrics: MetricsApi;
  /** Undefined means that ACLs are disabled. */
  readonly acl?: AgentAcl | undefined;
  readonly registrator?: RegistratorApi | undefined;
  readonly timeline?: TimelineApi | undefined;
  readonly isServer: boolean;
  self(): Promise<AgentSelf>;
  problems(): readonly AgentProblem[];
  /** Returns the problems that explain a missing leader, even if they are too recent for {@link problems}. */
  connectivityProblems(): readonly AgentProblem[];
  /** Undefined unless virtual addresses are enabled. */
  readonly virtualAddresses?:
    | { readonly hasPrivatePorts: boolean; status(): Promise<readonly VirtualAddress[]> }
    | undefined;
  /** Asks the agent of a node what the container of one of its services listens on. */
  readonly listeners?: { ask(node: string, serviceId: string): Promise<ListeningSockets> } | undefined;
  /** Asks the agent of a node how far the test connection `SOURCE_PORT:PORT` has come there. */
  readonly probes?: { ask(node: string, ports: string): Promise<ProbeRecord> } | undefined;
  members(options: { readonly wan: boolean }): readonly Member[];
  /** Services of this agent by ID (the server's own `consul` service is not among them). */
  services(): LocalRecords<NodeService>;
  /** Checks of this agent by ID. */
  checks(): LocalRecords<HealthCheck>;
  /** Returns the checks of one local service, or the node's checks if `serviceId` is "". */
  checksOf(serviceId: string): readonly HealthCheck[];
  /** Calls `callback` after each change to a local service or check. Returns a function that unsubscribes. */
  onLocalChange(callback: () => void): () => void;
  join(address: string, wan: boolean): Promise<void>;
  /**
   * With `wan`, only the WAN pool is changed, and `node` may be a server of another datacenter. A node that is not a
   * member is looked up in the catalog with `token`.
   */
  forceLeave(
    node: string,
    options: { readonly prune: boolean; readonly wan: boolean; readonly token: string },
  ): Promise<void>;
  /** Resolves once the other members have been notified. The process exits afterwards. */
  leave(): Promise<void>;
  /**
   * Reloads the configuration.
   * @returns the keys of the changed settings that take effect only after a restart.
   */
  reload(): Promise<readonly string[]>;
  /** Streams log lines (text or JSON, without line feed) at `level` and above until the returned function is called. */
  monitor(options: { readonly level: LogLevel; readonly json: boolean }, onLine: (line: string) => void): () => void;
  /** If it is omitted, all responses are built in memory. */
  readonly responseMemory?: ResponseMemory;
}

/** A request the agent refused, with the HTTP status and text that Consul gives. */
export class AgentRequestError extends Error {
  readonly statusCode: number;

  constructor(statusCode: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'AgentRequestError';
    this.statusCode = statusCode;
  }
}
