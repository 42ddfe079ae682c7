/**
 * An in-memory server and client agents on a virtual clock. Each client has the real router, token resolver, service
 * view and DNS responder. The network between them is a function call that a test can kill or freeze.
 */
import type { AgentCache } from '../../../src/agent/agent-cache.ts';
import { createClientLookups } from '../../../src/agent/cluster/client-lookups.ts';
import { ServiceCacheGenerations } from '../../../src/agent/cluster/service-cache-generations.ts';
import { LocalState } from '../../../src/agent/local/local-state.ts';
import type { OwnInstances } from '../../../src/agent/service-view/local-instance-overlay.ts';
import type { ServiceView } from '../../../src/agent/service-view/service-view.ts';
import type { TokenPermissions } from '../../../src/agent/service-view/token-permission-cache.ts';
import { type Config, loadConfig } from '../../../src/base/config/index.ts';
import { defaultDnsOptions, type DnsOptions } from '../../../src/dns/index.ts';
import { RecursorClient } from '../../../src/dns/recursion/recursor-client.ts';
import { Responder, type ResponderDependencies } from '../../../src/dns/responder.ts';
import { type Logger, sleep } from '../../../src/base/interfaces/index.ts';
import { CacheGeneration } from '../../../src/base/lib/index.ts';
import {
  type CallName,
  type CallReply,
  type CallRequest,
  emptyPolicy,
  emptyToken,
  type QueryOptions,
} from '../../../src/base/model/index.ts';
import type { Router } from '../../../src/cluster/router/index.ts';
import { type CallServer, type CallServerOptions, RpcError } from '../../../src/cluster/rpc/index.ts';
import { createServer, MemoryLog, type Server } from '../../../src/cluster/server/index.ts';
import { StateStore } from '../../../src/cluster/state/index.ts';
import { consulServer } from '../consul-server.ts';
import { silentLogger } from '../logger.ts';
import { silentMetrics } from '../metrics.ts';
import { RecordingProblems } from '../problems.ts';
import { SeededRandom } from './seeded-random.ts';
import { VirtualClock } from './virtual-clock.ts';

export const masterToken = '5ec2e7a0-0000-4000-8000-00000000dead';
export const tokenTtlMs = 30_000;

/** This logger reports the debug level as off, because debug logging disables the response caches. */
const logger: Logger = { ...silentLogger, wants: (level) => level !== 'debug', named: () => logger };

interface ClusterOptions {
  readonly seed?: number;
  readonly hasAcls?: boolean;
  /** The time that a response takes to reach a client, in ms. The default is none. */
  readonly latencyMs?: number;
}

export class ViewCluster {
  readonly clock = new VirtualClock();
  readonly random: SeededRandom;
  readonly hasAcls: boolean;
  /** Counts the requests that the server has received and the service instances that it has returned. */
  readonly work = { requests: 0, instances: 0 };
  /** The requests that the server has received, oldest first. A test can set this to undefined to save memory. */
  requests: { readonly method: string; readonly request: QueryOptions }[] | undefined = [];
  /** Whether the server claims to have a leader. */
  hasLeader = true;
  server!: Server;
  /** The counters that invalidate the server's cached responses. */
  generations!: CacheGeneration;
  readonly #latencyMs: number;
  #state: 'up' | 'killed' | 'frozen' = 'up';
  /** One function for each call in flight, which makes that call fail. */
  readonly #open = new Set<(error: Error) => void>();

  private constructor({ seed = 1, hasAcls = false, latencyMs = 0 }: ClusterOptions) {
    this.random = new SeededRandom(seed);
    this.hasAcls = hasAcls;
    this.#latencyMs = latencyMs;
  }

  static async start(options: ClusterOptions = {}): Promise<ViewCluster> {
    const cluster = new ViewCluster(options);
    await cluster.rebuild();
    return cluster;
  }

  /** Replaces the server with an empty one, whose indexes start again. Open calls fail. */
  async rebuild(): Promise<void> {
    this.kill();
    this.server?.stop();
    const { clock } = this;
    const generations = new CacheGeneration({
      isEnabled: () => true,
      canServeReads: (allowStale) => server.servesReads(allowStale),
      ...(this.hasAcls ? { aclGeneration: () => server.aclGeneration } : {}),
      ofStoredService: (service, usesIndex) => services.of(service, usesIndex),
    });
    const store = new StateStore(generations.clusterChanged);
    const services = new ServiceCacheGenerations(store);
    const common = { clock, store, metrics: silentMetrics };
    const server: Server = createServer({
      ...common,
      datacenter: 'dc1',
      nodeName: 'server',
      nodeId: '01000000-0000-4000-8000-000000000001',
      address: '127.0.0.1',
      serverPort: 8300,
      version: '1.8.7',
      random: this.random.fork(),
      logger,
      log: new MemoryLog({ ...common, address: '127.0.0.1:8300' }),
      acl: { enabled: this.hasAcls, defaultPolicy: 'deny', keyListPolicy: false, masterToken },
    });
    await server.start();
    this.server = server;
    this.generations = generations;
    this.recover();
  }

  /** Closes all connections and refuses new ones. */
  kill(): void {
    this.#state = 'killed';
    this.#closeConnections();
  }

  /** Stops responding without closing a connection, as a suspended process or a firewall that drops packets does. */
  freeze(): void {
    this.#state = 'frozen';
  }

  recover(): void {
    this.#closeConnections();
    this.#state = 'up';
  }

  /** Calls the server directly with the management token, as another host would. */
  call<M extends CallName>(method: M, request: Omit<CallRequest<M>, 'Datacenter'>): Promise<CallReply<M>> {
    return this.server.caller.call(method, { Datacenter: 'dc1', Token: masterToken, ...request });
  }

  register(service: string, node: number, options?: RegistrationOptions): Promise<unknown> {
    return this.call('Catalog.Register', registration(service, node, options));
  }

  /** Creates a policy from `rules`, and a token that has this policy. */
  async createToken(rules: string, lifetimeMs = 0): Promise<TestToken> {
    const Policy = { ...emptyPolicy, Name: `policy-${Math.floor(this.random.next() * 1e9)}`, Rules: rules };
    const { ID } = await this.call('ACL.PolicySet', { Policy });
    const ACLToken = { ...emptyToken, Policies: [{ ID, Name: '' }], ExpirationTTL: lifetimeMs * 1e6 };
    const { SecretID, AccessorID } = await this.call('ACL.TokenSet', { Create: true, ACLToken });
    return {
      secret: SecretID,
      accessor: AccessorID,
      setRules: (Rules) => this.call('ACL.PolicySet', { Policy: { ...Policy, ID, Rules } }),
      delete: () => this.call('ACL.TokenDelete', { TokenID: AccessorID }),
    };
  }

  /** Creates a DNS responder. Without `cacheGeneration` it caches nothing. */
  responder(
    dependencies: Pick<ResponderDependencies, 'caller' | 'cachedCaller' | 'token' | 'cacheGeneration'>,
    options = {},
  ): Responder {
    const { clock } = this;
    const common = { clock, logger, random: this.random.fork(), metrics: silentMetrics };
    return new Responder(
      { ...common, recursorClient: new RecursorClient(clock, logger), ...dependencies },
      { ...defaultDnsOptions, nodeName: 'n0', datacenter: 'dc1', ...options },
      [],
    );
  }

  /** Sends a client's call to the server. */
  readonly callServer = ((_: unknown, method: CallName, request: QueryOptions, options: CallServerOptions = {}) =>
    new Promise((resolve, reject) => {
      if (this.#state === 'killed') return reject(new RpcError('connect', 'connection refused'));
      const { signal, timeoutMs } = options;
      const onServer = (request.MinQueryIndex ?? 0) > 0 ? new AbortController() : undefined;
      const settle = (): void => {
        timer?.cancel();
        signal?.removeEventListener('abort', onAbort);
        this.#open.delete(fail);
      };
      const fail = (error: Error): void => {
        settle();
        onServer?.abort(error);
        reject(error);
      };
      const onAbort = (): void => fail(signal!.reason as Error);
      const onTimeout = (): void => fail(new RpcError('timeout', 'i/o deadline reached'));
      const timer = timeoutMs === undefined ? undefined : this.clock.after(timeoutMs, onTimeout);
      signal?.addEventListener('abort', onAbort);
      this.#open.add(fail);
      if (this.#state === 'frozen') return;
      this.#handle(method, request, onServer?.signal).then(
        (reply) => {
          if (this.#state === 'frozen') return;
          settle();
          resolve(reply as never);
        },
        (error: Error) => this.#state === 'frozen' || fail(new RpcError('server', error.message)),
      );
    })) as CallServer;

  async #handle(method: CallName, request: QueryOptions, signal: AbortSignal | undefined): Promise<unknown> {
    this.work.requests++;
    this.requests?.push({ method, request });
    if (!this.hasLeader && method === 'Status.Leader') return '';
    if (!this.hasLeader && request.AllowStale !== true) throw new Error('No cluster leader');
    const context = { signal: signal ?? neverAborted, remote: { address: '127.0.0.2', port: 1 } };
    const reply = await this.server.rpc.handler(method, request, context);
    if (method === 'Health.ServiceNodes') this.work.instances += (reply as CallReply<typeof method>).Nodes.length;
    if (this.#latencyMs > 0) await sleep(this.clock, this.#latencyMs);
    return this.hasLeader ? reply : { ...(reply as object), KnownLeader: false };
  }

  #closeConnections(): void {
    for (const fail of this.#open) fail(new RpcError('lost', 'EOF'));
  }
}

const neverAborted = new AbortController().signal;

interface TestToken {
  readonly secret: string;
  readonly accessor: string;
  setRules(rules: string): Promise<unknown>;
  delete(): Promise<unknown>;
}

interface RegistrationOptions {
  readonly status?: string;
  readonly tags?: readonly string[];
  /** The instance's ID. The default is the service name. */
  readonly id?: string;
  readonly output?: string;
}

/** Returns the registration of an instance on the node `n<node>`, whose address is 10.0.0.<node>. */
export function registration(
  service: string,
  node: number,
  { status = 'passing', tags = [], id = service, output = '' }: RegistrationOptions = {},
): CallRequest<'Catalog.Register'> {
  const Node = `n${node}`;
  return {
    Datacenter: 'dc1',
    Token: masterToken,
    Node,
    Address: `10.0.0.${node}`,
    Service: { ID: id, Service: service, Port: 80, Tags: tags },
    Check: { CheckID: id, Name: id, Node, Status: status, ServiceID: id, Output: output },
  } as never;
}

interface ClientOptions {
  /** The token for DNS, and for local registrations without their own. */
  readonly token?: string;
  readonly dns?: Partial<DnsOptions>;
  readonly downPolicy?: 'extend-cache' | 'deny';
  /** Whether the client probes the server periodically. The default is true. */
  readonly isMonitoring?: boolean;
}

const configs = new Map<string, Config>();

/** Loads each configuration once, because a simulation creates many clients. */
export function configOf(hasAcls: boolean, downPolicy = 'extend-cache', hasView = true): Config {
  const acl = { enabled: hasAcls, default_policy: 'deny', down_policy: downPolicy, token_ttl: `${tokenTtlMs}ms` };
  const text = JSON.stringify({ node_name: 'n0', acl, performance: { service_view: hasView } });
  if (!configs.has(text)) {
    const files = [{ path: 'client.json', text, format: 'json' }] as const;
    configs.set(text, loadConfig({ flags: { dev: true }, files, host: { hostname: 'n0', interfaces: [] } }).config);
  }
  return configs.get(text)!;
}

export const ownNode = () => ({
  ID: '',
  Node: 'n0',
  Address: '10.0.0.0',
  Datacenter: 'dc1',
  TaggedAddresses: null,
  Meta: null,
});

/** A client agent on the node `n0`. */
export class ViewClient {
  readonly view: ServiceView;
  readonly ownInstances: OwnInstances;
  readonly permissions: TokenPermissions;
  readonly router: Router;
  readonly cache: AgentCache;
  readonly generations: CacheGeneration;
  readonly state: LocalState;
  readonly problems = new RecordingProblems();
  /** The latest value of each gauge and the sum of each counter. */
  readonly metrics: Record<string, number> = {};
  isEnabled = true;
  isJoining = false;
  readonly #cluster: ViewCluster;
  readonly #options: ClientOptions;
  #responder: Responder | undefined;

  constructor(cluster: ViewCluster, options: ClientOptions = {}) {
    const { clock, hasAcls } = cluster;
    const { token = '', downPolicy = 'extend-cache', isMonitoring = true } = options;
    const random = cluster.random.fork();
    this.#cluster = cluster;
    this.#options = options;
    const add = (name: readonly string[], value = 1): void => {
      if (name[0] === 'service_view') this.metrics[name[1]!] = (this.metrics[name[1]!] ?? 0) + value;
    };
    const [withView, withoutView] = [configOf(hasAcls, downPolicy, true), configOf(hasAcls, downPolicy, false)];
    const lookups = createClientLookups({
      config: () => (this.isEnabled ? withView : withoutView),
      clock,
      random,
      logger,
      metrics: { count: add, gauge: (name, value) => void (this.metrics[name.at(-1)!] = value), sample() {} },
      problems: this.problems,
      callServer: cluster.callServer,
      pool: { forget: () => undefined },
      dial: () => Promise.reject(new Error('snapshots are not simulated')),
      memberCount: () => 2,
      isJoining: () => this.isJoining,
    });
    this.view = lookups.view;
    this.router = lookups.router;
    this.cache = lookups.cache;
    this.router.addServer(consulServer({ name: 'server', address: '127.0.0.1' }));
    if (isMonitoring) lookups.start();
    const stateOptions = { checkUpdateIntervalMs: 0, discardCheckOutput: false };
    this.state = new LocalState({ clock, random, options: stateOptions, onDirty: () => undefined });
    this.ownInstances = lookups.ownInstances;
    this.permissions = lookups.permissions;
    lookups.setLocalHost({
      state: this.state,
      node: ownNode,
      tokenOf: (service) => service.token || token,
      dnsToken: () => options.token ?? '',
    });
    this.generations = new CacheGeneration({
      isEnabled: () => true,
      canServeReads: () => false,
      ofViewedService: (read) => this.view.generationOf(read),
    });
  }

  get responder(): Responder {
    const { token = '', dns } = this.#options;
    const callers = { caller: this.view.dnsCaller(), cachedCaller: this.view.dnsCaller(this.cache.asCaller(() => 0)) };
    const dependencies = { ...callers, token: () => token, cacheGeneration: this.generations };
    return (this.#responder ??= this.#cluster.responder(dependencies, dns));
  }

  /**
   * Reads a service's instances through the service view. The read allows stale data unless `request` overrides
   * `AllowStale`.
   */
  read(
    ServiceName: string,
    request: Partial<CallRequest<'Health.ServiceNodes'>> = {},
  ): Promise<CallReply<'Health.ServiceNodes'>> {
    const Token = this.#options.token ?? '';
    return this.view.call('Health.ServiceNodes', {
      Datacenter: 'dc1',
      Token,
      ServiceName,
      AllowStale: true,
      ...request,
    });
  }
}
