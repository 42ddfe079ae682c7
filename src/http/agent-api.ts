/**
 * What the HTTP server needs from the agent it fronts. The agent (a floor above) implements this; the HTTP server never
 * reaches into it. Everything here is local and never waits for the network.
 */
import type { RegistratorConfig } from '../config/index.ts';
import type { LogLevel } from '../interfaces/index.ts';
import type { Indexed } from '../lib/index.ts';
import type {
  CheckDefinition,
  CheckStatus,
  HealthCheck,
  Member,
  NodeService,
  ServiceDefinition,
  TimelineEvent,
  UserEvent,
  WriteRequest,
} from '../model/index.ts';
import type { HostAddress, Registrator } from '../registrator/index.ts';
import type { Authorizer } from '../server/index.ts';

/** Answer of `/v1/agent/self`. */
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
  /** Absent while no proxy can be served. */
  readonly xDS?: { readonly SupportedProxies: Readonly<Record<string, readonly string[]>> };
}

/** A value of `/v1/agent/metrics`. */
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

export interface MetricAggregate {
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
export interface EventDoor {
  /** The last events that are for this agent, newest last. */
  readonly events: readonly UserEvent[];
  /** Calls back after every further one, until the returned function is called. */
  onEvent(callback: () => void): () => void;
  /**
   * Sends an event to every agent of the datacenter; resolves when it is on its way.
   * @throws CallError for filters that are not regular expressions, and for events that are too large.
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

/** What the agent knows about tokens. */
export interface AgentAcl {
  readonly enabled: boolean;
  /** Whether what no rule is about is allowed (`acl.default_policy`). */
  readonly defaultAllows: boolean;
  /** What requests without a token are made with; "" = the anonymous token. */
  readonly defaultToken: () => string;
  /**
   * A token's rights, also those of the agent's own master token, which no server knows.
   * @throws CallError `ACL not found`.
   */
  readonly resolve: (token: string) => Promise<Authorizer | null>;
  /** Exchanges one of the agent's own tokens. */
  readonly setToken: (name: AgentTokenName, secret: string) => Promise<void>;
}

/** Those who register containers here. */
export interface RegistratorDoor {
  /** The block `registrator` of the configuration in force. */
  readonly settings: RegistratorConfig;
  readonly hostAddress: () => HostAddress;
  /** One for each engine; none when this agent registers no containers. */
  readonly engines: readonly Registrator[];
}

/** What happened on this host. */
export interface TimelineDoor extends Indexed {
  read(filter: { readonly since: number; readonly container: string }): readonly TimelineEvent[];
}

/** Records by ID, in the order of their IDs. Never changes: after a change there is another. */
export interface LocalRecords<T> extends Iterable<readonly [id: string, record: T]> {
  readonly size: number;
  get(id: string): T | undefined;
  values(): Iterable<T>;
}

/** The client that requests a change to a service or check. */
export interface Requester {
  /** The token of the request itself; "" means the default token at the time of each sync. */
  readonly token: string;
  /** null while ACLs are off. */
  readonly authorizer: Authorizer | null;
}

export interface AgentDoor {
  readonly nodeName: string;
  readonly datacenter: string;
  readonly events: EventDoor;
  /** Without it ACLs are off. */
  readonly acl?: AgentAcl | undefined;
  readonly registrator?: RegistratorDoor | undefined;
  readonly timeline?: TimelineDoor | undefined;
  readonly isServer: boolean;
  self(): Promise<AgentSelf>;
  members(options: { readonly wan: boolean }): readonly Member[];
  /** Services of this agent by ID (the server's own `consul` service is not among them). */
  services(): LocalRecords<NodeService>;
  /** Checks of this agent by ID. */
  checks(): LocalRecords<HealthCheck>;
  /** Checks of one local service; of "" those of the node itself. */
  checksOf(serviceId: string): readonly HealthCheck[];
  /** Calls back after every change of local services or checks, until the returned function is called. */
  onLocalChange(callback: () => void): () => void;
  /**
   * Registers; the definition is complete in itself and replaces an existing one of the same ID.
   * @throws AgentRequestError for everything the user can mend.
   */
  registerService(
    definition: ServiceDefinition,
    options: Requester & { readonly replaceExistingChecks: boolean },
  ): Promise<void>;
  /** Removes the service, its checks and its sidecar; an unknown ID succeeds. */
  deregisterService(id: string, requester: Requester): Promise<void>;
  registerCheck(definition: CheckDefinition, requester: Requester): Promise<void>;
  deregisterCheck(id: string, requester: Requester): Promise<void>;
  /** @throws AgentRequestError (500) `CheckID "x" does not have associated TTL`. */
  updateTtlCheck(id: string, status: CheckStatus, output: string, requester: Requester): Promise<void>;
  /** @throws AgentRequestError (404) `No service registered with ID "x"`. */
  setServiceMaintenance(id: string, enable: boolean, reason: string, requester: Requester): Promise<void>;
  setNodeMaintenance(enable: boolean, reason: string, requester: Requester): Promise<void>;
  join(address: string, wan: boolean): Promise<void>;
  forceLeave(node: string, prune: boolean): Promise<void>;
  /** Answers when the others know; the process ends afterwards. */
  leave(): Promise<void>;
  reload(): Promise<void>;
  metrics(): MetricsSnapshot;
  /** Calls back with the figures of every interval that ends, until the returned function is called. */
  onMetrics(callback: (interval: MetricsSnapshot) => void): () => void;
  /** Prometheus text format 0.0.4; null when the retention time is not positive. */
  prometheusMetrics(): string | null;
  /** Streams log lines (text or JSON, without line feed) at `level` and above until the returned function is called. */
  monitor(options: { readonly level: LogLevel; readonly json: boolean }, onLine: (line: string) => void): () => void;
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
