/**
 * Implements the agent endpoints of the HTTP API. It reports the agent's own state and passes registrations to the
 * registry, and it works without a server.
 */
import os from 'node:os';
import {
  type AgentAcl,
  type AgentApi,
  AgentRequestError,
  type AgentSelf,
  type EventApi,
  type LocalRecords,
  type MetricsSnapshot,
  type RegistratorApi,
  type Requester,
  type TimelineApi,
} from '../http/index.ts';
import { type Clock, runSliced, type LogLevel } from '../interfaces/index.ts';
import { compatibleVersion, messageOf, multiErrorText } from '../lib/index.ts';
import {
  type AgentProblem,
  type CheckDefinition,
  type CheckStatus,
  type HealthCheck,
  type Member,
  type NodeService,
  type ServiceDefinition,
} from '../model/index.ts';
import type { Membership } from './cluster/membership.ts';
import type { LocalState } from './local/local-state.ts';
import type { Registry } from './local/registry.ts';

export interface AgentInfo {
  readonly nodeName: string;
  readonly nodeId: string;
  readonly datacenter: string;
  readonly isServer: boolean;
  readonly revision: string;
  /** Whether a gRPC port for proxies is configured. */
  readonly grpcEnabled: boolean;
}

export interface AgentHooks {
  /** Omitted if ACLs are disabled. */
  readonly acl?: AgentAcl;
  readonly registrator: RegistratorApi;
  readonly timeline: TimelineApi;
  readonly problems: () => readonly AgentProblem[];
  /** Builds the `DebugConfig` section of `/v1/agent/self`. The generator yields so that the event loop can run. */
  readonly debugConfig: () => Generator<void, Readonly<Record<string, unknown>>>;
  readonly nodeMeta: () => Readonly<Record<string, string>>;
  /** Returns the `consul` section of the `info` command's output, and on a server also the `raft` section. */
  readonly clusterStats: () => AgentSelf['Stats'];
  readonly metrics: () => MetricsSnapshot;
  readonly onMetrics: AgentApi['onMetrics'];
  readonly prometheusMetrics: () => string | null;
  readonly subscribeLog: (
    options: { readonly level: LogLevel; readonly json: boolean },
    onLine: (line: string) => void,
  ) => () => void;
  readonly reload: AgentApi['reload'];
  /** Resolves when the leave has been announced to the cluster. The process exits afterwards. */
  readonly leave: () => Promise<void>;
}

export class Agent implements AgentApi {
  readonly events: EventApi;
  readonly #info: AgentInfo;
  readonly #state: LocalState;
  readonly #registry: Registry;
  readonly #membership: Membership;
  readonly #clock: Clock;
  readonly #hooks: AgentHooks;

  constructor(
    info: AgentInfo,
    deps: {
      readonly state: LocalState;
      readonly registry: Registry;
      readonly events: EventApi;
      readonly membership: Membership;
      readonly clock: Clock;
    },
    hooks: AgentHooks,
  ) {
    this.#info = info;
    this.events = deps.events;
    this.#state = deps.state;
    this.#registry = deps.registry;
    this.#membership = deps.membership;
    this.#clock = deps.clock;
    this.#hooks = hooks;
  }

  get nodeName(): string {
    return this.#info.nodeName;
  }

  get datacenter(): string {
    return this.#info.datacenter;
  }

  get acl(): AgentAcl | undefined {
    return this.#hooks.acl;
  }

  get registrator(): RegistratorApi {
    return this.#hooks.registrator;
  }

  get timeline(): TimelineApi {
    return this.#hooks.timeline;
  }

  get isServer(): boolean {
    return this.#info.isServer;
  }

  problems(): readonly AgentProblem[] {
    return this.#hooks.problems();
  }

  async self(): Promise<AgentSelf> {
    return await runSliced(this.#clock, this.#describeSelf());
  }

  *#describeSelf(): Generator<void, AgentSelf> {
    const { nodeName, nodeId, datacenter, isServer, revision } = this.#info;
    return {
      Config: {
        Datacenter: datacenter,
        NodeName: nodeName,
        NodeID: nodeId,
        Revision: revision,
        Server: isServer,
        Version: compatibleVersion,
      },
      DebugConfig: yield* this.#hooks.debugConfig(),
      Coord: this.#membership.coordinate,
      Member: this.#membership.self,
      Stats: yield* this.#collectStats(),
      Meta: this.#hooks.nodeMeta(),
      // `SupportedProxies` is empty, because this agent cannot configure any proxy even if the gRPC port is set.
      ...(this.#info.grpcEnabled ? { xDS: { SupportedProxies: {} } } : {}),
    };
  }

  *#collectStats(): Generator<void, AgentSelf['Stats']> {
    let ttls = 0;
    let monitors = 0;
    for (const { definition } of this.#state.checks.values()) {
      if (definition?.ttlMs) ttls++;
      if (definition?.scriptArgs && !definition.dockerContainerId) monitors++;
      yield;
    }
    const { lan, wan } = this.#membership;
    return {
      agent: {
        check_monitors: String(monitors),
        check_ttls: String(ttls),
        checks: String(this.#state.checks.size),
        services: String(this.#state.services.size),
      },
      build: { prerelease: '', revision: this.#info.revision, version: compatibleVersion },
      ...this.#hooks.clusterStats(),
      runtime: {
        arch: process.arch === 'x64' ? 'amd64' : process.arch,
        cpu_count: String(os.cpus().length),
        // Node.js has no goroutines, so this field reports the number of the event loop's open handles and requests.
        goroutines: String(process.getActiveResourcesInfo().length),
        max_procs: String(os.availableParallelism()),
        os: process.platform,
        version: `node${process.versions.node}`,
      },
      serf_lan: lan.stats,
      ...(wan === undefined ? {} : { serf_wan: wan.stats }),
    };
  }

  members(options: { readonly wan: boolean }): readonly Member[] {
    return this.#membership.members(options);
  }

  services(): LocalRecords<NodeService> {
    return this.#state.serviceRecords;
  }

  checks(): LocalRecords<HealthCheck> {
    return this.#state.checkRecords;
  }

  checksOf(serviceId: string): readonly HealthCheck[] {
    return [...this.#state.checkIdsOf(serviceId)].map((id) => this.#state.checks.get(id)!.check);
  }

  onLocalChange(callback: () => void): () => void {
    return this.#state.onChange(callback);
  }

  async registerService(
    definition: ServiceDefinition,
    options: Requester & { readonly replaceExistingChecks: boolean },
  ): Promise<void> {
    await this.#registry.registerService(definition, { ...options, origin: 'api' });
  }

  async deregisterService(id: string, { authorizer }: Requester): Promise<void> {
    await this.#registry.deregisterService(id, 'api', authorizer);
  }

  async registerCheck(definition: CheckDefinition, requester: Requester): Promise<void> {
    await this.#registry.registerCheck(definition, { ...requester, origin: 'api' });
  }

  async deregisterCheck(id: string, { authorizer }: Requester): Promise<void> {
    await this.#registry.deregisterCheck(id, authorizer);
  }

  async updateTtlCheck(id: string, status: CheckStatus, output: string, { authorizer }: Requester): Promise<void> {
    await this.#registry.updateTtlCheck(id, status, output, 'api', authorizer);
  }

  async setServiceMaintenance(id: string, enable: boolean, reason: string, requester: Requester): Promise<void> {
    await this.#registry.setServiceMaintenance(id, enable, reason, requester.token, requester.authorizer);
  }

  async setNodeMaintenance(enable: boolean, reason: string, requester: Requester): Promise<void> {
    await this.#registry.setNodeMaintenance(enable, reason, requester.token, requester.authorizer);
  }

  async join(address: string, wan: boolean): Promise<void> {
    let problems: readonly string[];
    try {
      const { joined, errors } = await this.#membership.join([address], { wan });
      if (joined > 0) return;
      problems = errors;
    } catch (error) {
      throw new AgentRequestError(500, messageOf(error));
    }
    throw new AgentRequestError(500, multiErrorText(problems));
  }

  async forceLeave(node: string, options: { readonly prune: boolean; readonly wan: boolean }): Promise<void> {
    if (await this.#membership.forceLeave(node, options)) return;
    throw new AgentRequestError(500, `agent: No node found with name '${node}'`);
  }

  async leave(): Promise<void> {
    await this.#hooks.leave();
  }

  async reload(): Promise<readonly string[]> {
    return await this.#hooks.reload();
  }

  metrics(): MetricsSnapshot {
    return this.#hooks.metrics();
  }

  onMetrics(callback: (interval: MetricsSnapshot) => void): () => void {
    return this.#hooks.onMetrics(callback);
  }

  prometheusMetrics(): string | null {
    return this.#hooks.prometheusMetrics();
  }

  monitor(options: { readonly level: LogLevel; readonly json: boolean }, onLine: (line: string) => void): () => void {
    return this.#hooks.subscribeLog(options, onLine);
  }
}
