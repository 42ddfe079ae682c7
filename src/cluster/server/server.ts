/**
 * Assembles a server, which serves RPC calls from the replicated state and runs the leader's duties. It does not use
 * sockets: the HTTP API, DNS and the RPC port all call it through the same interface.
 */
import type { HttpClient } from '../../base/interfaces/index.ts';
import {
  CallError,
  type Member,
  memberStatus,
  methodNotFound,
  type NamedCaller,
  noClusterLeader,
  type ServerIdentity,
} from '../../base/model/index.ts';
import {
  type CallServer,
  type InsecureCallName,
  type RpcHandler,
  rpcHoldTimeoutMs,
  type SnapshotHandler,
} from '../rpc/index.ts';
import type { StateStore } from '../state/index.ts';
import type { AclEndpoint } from './acl/endpoint-context.ts';
import { AclResolver, aclSettingsOff, type Authorizer } from './acl/index.ts';
import { LeaderTokens } from './acl/leader-tokens.ts';
import { BlockingQueries, defaultQueryTimeMsDefault, maxQueryTimeMsDefault } from './blocking-queries.ts';
import { ConnectCa } from './ca/connect-ca.ts';
import { SecondaryCa } from './ca/secondary-ca.ts';
import type { EndpointDependencies } from './endpoint-context.ts';
import { coordinatePeriodMsDefault, CoordinateUpdates, storedDistances } from './endpoints/coordinate.ts';
import { noDistances } from './endpoints/sort-by-distance.ts';
import { Forwarding } from './forwarding.ts';
import { GracefulLeave } from './graceful-leave.ts';
import { createHandlerTable, type Dispatch, type MethodHandler } from './handler-table.ts';
import { insecureHandlers } from './internal-calls.ts';
import { LanServers, raftAddress } from './lan-servers.ts';
import { LargeKeyLists } from './large-key-lists.ts';
import { Bootstrapper } from './leader/bootstrapper.ts';
import { BackgroundTasks } from './leader/background-tasks.ts';
import { Leadership } from './leader/leadership.ts';
import { clusterCheckTimeoutMs, ForeignServerDetection } from './leader/foreign-server-detection.ts';
import { ServerVerifier } from './leader/server-verifier.ts';
import { LockDelays } from './lock-delays.ts';
import { createPrimary, routeToPrimary, type PrimarySettings, type SecureCallName } from './primary/routing.ts';
import { describePrimaryFailure } from './primary/errors.ts';
import { resolutionFailure, createPrimaryTokenResolver } from './primary/token-resolver.ts';
import { Replication } from './replication/index.ts';
import type { ServerOptions } from './server-options.ts';
import { ServerSnapshots, type Snapshots } from './snapshots.ts';
import { standaloneMembers } from './standalone-members.ts';

export type { ServerOptions };

/** The handlers of the RPC port (8300), which are passed to `createRpcServer` and `serveSnapshot`. */
interface ServerRpc {
  /** Handles the RPC methods on ordinary connections, whether plain (first byte 0) or multiplexed (first byte 4). */
  readonly handler: RpcHandler;
  /** Handles the RPC methods for clients that have no certificate yet (connections whose first byte is 7). */
  readonly insecureHandler: RpcHandler;
  /** Handles snapshot saves and restores (connections whose first byte is 5). */
  readonly snapshotHandler: SnapshotHandler;
}

export interface Server {
  readonly caller: NamedCaller;
  readonly store: StateStore;
  /**
   * Returns the token's authorizer, or null if ACLs are disabled.
   * @throws CallError `ACL not found`.
   */
  resolveToken(secret: string): Promise<Authorizer | null>;
  /** Returns the token's accessor ID for logging, or "" if there is none. */
  accessorOf(secret: string): Promise<string>;
  /**
   * A counter that increases whenever token permissions may have changed. It is undefined while tokens are resolved
   * remotely.
   */
  readonly aclGeneration: number | undefined;
  /** The number of waiting blocking queries. */
  readonly blockingQueries: number;
  /** Returns whether reads are currently served from this server's state without forwarding. */
  servesReads(allowStale: boolean): boolean;
  /** The handlers of the RPC port. */
  readonly rpc: ServerRpc;
  /** Saves and restores snapshot archives. Requests go to the leader unless they are `stale`. */
  readonly snapshots: Snapshots;
  /** Returns the `consul` and `raft` sections of `info`. */
  stats(): {
    readonly consul: Readonly<Record<string, string>>;
    readonly raft: Readonly<Record<string, string>>;
  };
  /**
   * Bootstraps the cluster if configured, and runs the leader's duties whenever this server is the leader. If the
   * server is already the leader, the promise resolves after the duties have started. Otherwise it resolves
   * immediately.
   */
  start(): Promise<void>;
  /**
   * Handles a member event from the LAN pool. Call it for every event, including this server's own.
   * @param kind `reaped` if gossip has removed the member from its list.
   */
  memberChanged(member: Member, kind?: 'changed' | 'reaped'): void;
  /**
   * Gives up leadership and leaves the Raft configuration if other voters remain. Call it before leaving the gossip
   * pool.
   */
  prepareLeave(): Promise<void>;
  /**
   * Rejects further calls and waits a limited time for this server's removal from the Raft configuration. Call it after
   * leaving the gossip pool.
   * @param drainMs how long clients have to switch servers (`performance.leave_drain_time`). The default is 5 s.
   */
  finishLeave(drainMs?: number): Promise<void>;
  /** Stops the leader's duties and rejects all waiting queries and later calls. It does not stop the log. */
  stop(): void;
}

const noHttp: HttpClient = () => Promise.reject(new Error('this server has no HTTP client for outbound requests'));

export function createServer(options: ServerOptions): Server {
  const { datacenter, nodeId, store, log, clock, random, metrics, cluster } = options;
  const logger = options.logger.named('server');
  const hasMesh = options.connectEnabled ?? false;
  const self = { id: nodeId, address: raftAddress({ address: options.address, port: options.serverPort }) };
  const wan = cluster?.wan;
  const otherDatacenters = (): readonly string[] => wan?.datacenters().filter((name) => name !== datacenter) ?? [];
  const members = cluster === undefined ? standaloneMembers(options) : () => cluster.members();
  const callServer: CallServer = (to, method, request, callOptions) =>
    cluster === undefined
      ? Promise.reject(new CallError(noClusterLeader))
      : cluster.callServer(to, method, request, callOptions);
  // `start` fills this table of servers, because the gossip pool may be created after this server.
  const lan = options.lan ?? new LanServers(datacenter);
  const identity = (): ServerIdentity => {
    // The address is taken from this server's own member, because the others know it in that notation.
    const member = lan.named(options.nodeName);
    const address = member === undefined ? self.address : raftAddress(member);
    return { ID: nodeId, Address: address, Leaving: isLeaving };
  };

  let isLeaving = false;
  let stopped: CallError | undefined;
  const dispatch: Dispatch = (method, original, signal) => {
    if (stopped !== undefined) return Promise.reject(stopped);
    if (!Object.hasOwn(handlers, method)) return Promise.reject(new CallError(`${methodNotFound} ${method}`));
    const request = primary.isLocal ? original : routeToPrimary(method, original, { datacenter, primary, hasMesh });
    const handler = handlers[method] as MethodHandler<typeof method>;
    try {
      if (forwarding.isLocal(method, request)) return handler(request, signal);
    } catch (error) {
      return Promise.reject(error);
    }
    if (method === 'KVS.List') return largeKeyLists.read(request as never, signal) as never;
    const forwarded = forwarding.route(method, request, handler, signal);
    if (request === original) return forwarded;
    return forwarded.catch((error: unknown) => {
      const failure = describePrimaryFailure(error, primary.datacenter);
      throw resolver.enabled ? resolutionFailure(method, failure, primary.datacenter) : failure;
    });
  };

  const primary = createPrimary(primarySettings(options), dispatch, (target, method, request, callOptions) =>
    forwarding.callPartial(target, method, request, callOptions),
  );
  const primaryTokens = primary.isLocal ? undefined : createPrimaryTokenResolver(primary, { ...options, logger });
  const leaderTokens = new LeaderTokens({ ...options, logger, call: dispatch, isBehind: () => forwarding.isBehind });
  const resolver = new AclResolver({
    settings: options.acl ?? aclSettingsOff,
    datacenter,
    store,
    clock,
    remoteTokens: () => (primaryTokens?.isActive() === true ? primaryTokens : leaderTokens.whileBehind()),
  });
  const endpoint: AclEndpoint = {
    ...createEndpoint(options),
    resolver,
    random,
    lan,
    identity,
    http: options.http ?? noHttp,
    files: options.files,
    logger,
    primary,
    replicationStatus: () => replication.aclStatus,
  };
  const coordinateUpdates = new CoordinateUpdates({
    log,
    clock,
    logger,
    periodMs: options.coordinatePeriodMs ?? coordinatePeriodMsDefault,
  });
  const connectCa = new ConnectCa(endpoint, {
    random,
    enabled: hasMesh,
    primary: primary.datacenter,
    settings: options.connectSettings ?? {},
    logger,
    lazyRoot: options.lazyConnectRoot ?? false,
    serverNames: () => ({ domain: options.domain ?? 'consul', datacenters: [datacenter, ...otherDatacenters()] }),
  });
  const replication = createReplication(options, endpoint);
  const reconcile = (names: readonly string[]): void => {
    if (!log.isLeader || names.length === 0) return;
    const wanted = new Set(names);
    for (const member of members()) if (wanted.has(member.Name)) leadership.enqueue({ member, isReaped: false });
  };
  const verifier = new ServerVerifier({
    datacenter,
    identity,
    log,
    lan,
    callServer,
    clock,
    logger,
    onChange: (names) => {
      void bootstrapper.attempt();
      reconcile(names);
    },
  });
  const { statusOf } = verifier;
  const foreignServers: ForeignServerDetection = new ForeignServerDetection({
    log,
    lan,
    clock,
    problems: options.problems,
    statusOf,
    onAddable: ({ name }) => reconcile([name]),
    leaderOf: (server) =>
      callServer(server, 'Status.Leader', { Datacenter: datacenter }, { timeoutMs: clusterCheckTimeoutMs }),
    peersOf: (server) =>
      callServer(server, 'Status.Peers', { Datacenter: datacenter }, { timeoutMs: clusterCheckTimeoutMs }),
  });
  const duties = new BackgroundTasks(options, {
    endpoint,
    lan,
    members,
    reconcile,
    callServer,
    connectCa,
    replication,
    foreignServers,
    statusOf,
  });
  const leadership = new Leadership({ log, clock, logger, metrics, duties });
  const bootstrapper = new Bootstrapper({
    expect: options.bootstrapExpect ?? 0,
    self,
    log,
    lan,
    statusOf,
    peersOf: (server) =>
      server.id === nodeId
        ? Promise.resolve(log.peers)
        : callServer(server, 'Status.Peers', { Datacenter: datacenter }),
    clock,
    logger,
  });
  const forwarding: Forwarding = new Forwarding({
    datacenter,
    log,
    lan,
    cluster,
    isReady: () => leadership.isReady,
    isLocalToken: (secret) => resolver.enabled && store.acl.tokenRecord(secret)?.Local === true,
    requestedWaitMs: (query) => endpoint.queries.requestedWaitMs(query),
    holdMs: options.rpcHoldTimeoutMs ?? rpcHoldTimeoutMs,
    clock,
    random,
    logger,
    metrics,
  });
  const handlers = createHandlerTable(options, {
    endpoint,
    lan,
    duties,
    connectCa,
    replication,
    coordinateUpdates,
    otherDatacenters,
    dispatch,
  });
  const largeKeyLists = new LargeKeyLists({ datacenter, store, log, forwarding, handlers });
  const insecure = insecureHandlers(datacenter, { call: dispatch }, options.autoEncrypt);
  const snapshots = new ServerSnapshots({
    log,
    forwarding,
    cluster,
    resolver,
    disk: options.disk,
    memory: options.memory,
    clock,
    logger,
    onRestored: () => leadership.reestablish(),
  });

  const stop = (reason: CallError): void => {
    if (stopped !== undefined) return;
    stopped = reason;
    bootstrapper.stop();
    verifier.stop();
    foreignServers.stop();
    leadership.stop();
    forwarding.stop();
    duties.revoke();
    endpoint.lockDelays.stop();
    coordinateUpdates.stop();
    endpoint.queries.stop(reason);
  };
  const leave = new GracefulLeave({ self, log, forwarding, clock, logger, stop });

  return {
    caller: { call: dispatch },
    store,
    snapshots,
    rpc: {
      handler: (method, request, { signal }) => dispatch(method as SecureCallName, request as never, signal),
      insecureHandler: (method, request, { signal }) => insecure[method as InsecureCallName](request as never, signal),
      snapshotHandler: snapshots.handler,
    },
    get blockingQueries() {
      return endpoint.queries.waiting;
    },
    servesReads: (allowStale) => forwarding.servesReads(allowStale),
    resolveToken: async (secret) => {
      await resolver.prefetch(secret);
      return resolver.resolve(secret);
    },
    accessorOf: (secret) => resolver.accessorOf(secret),
    get aclGeneration() {
      return resolver.generation;
    },
    stats: () => ({
      consul: {
        acl: resolver.enabled ? 'enabled' : 'disabled',
        bootstrap: String(options.bootstrapExpect === 1),
        known_datacenters: String(wan?.datacenters().length ?? 1),
        leader: String(log.isLeader),
        leader_addr: log.leaderAddress,
        server: 'true',
      },
      raft: log.stats(),
    }),
    async start() {
      lan.replace(members());
      if (cluster !== undefined) {
        verifier.start();
        foreignServers.start();
      }
      void bootstrapper.attempt();
      await leadership.start();
    },
    memberChanged(member, kind = 'changed') {
      const isReaped = kind === 'reaped';
      if (lan.named(member.Name) !== undefined || lan.serverOf(member) !== undefined) verifier.serversChanged();
      if (isReaped) lan.remove(member.Name);
      else if (lan.update(member) && member.Status === memberStatus.alive) void bootstrapper.attempt();
      leadership.enqueue({ member, isReaped });
    },
    prepareLeave() {
      isLeaving = true;
      return leave.prepare();
    },
    finishLeave: (drainMs) => leave.finish(drainMs),
    stop: () => stop(new CallError(`${noClusterLeader}: this server has stopped`)),
  };
}

function createEndpoint(options: ServerOptions): EndpointDependencies {
  const { datacenter, store, log, clock, random, metrics } = options;
  const queries = new BlockingQueries({
    store,
    log,
    clock,
    random,
    metrics,
    defaultQueryTimeMs: options.defaultQueryTimeMs ?? defaultQueryTimeMsDefault,
    maxQueryTimeMs: options.maxQueryTimeMs ?? maxQueryTimeMsDefault,
  });
  const lockDelays = new LockDelays({ store, clock });
  const distancesFrom = options.disableCoordinates === true ? noDistances : storedDistances(store);
  return { datacenter, store, log, queries, clock, metrics, distancesFrom, lockDelays };
}

function primarySettings({
  datacenter,
  primaryDatacenter = datacenter,
  replication,
  store,
}: ServerOptions): PrimarySettings {
  return {
    datacenter,
    primaryDatacenter,
    replicatesTokens: replication?.tokens ?? false,
    replicationToken: replication?.token ?? (() => ''),
    hasTokens: () => store.acl.hasTokens,
  };
}

function createReplication(options: ServerOptions, endpoint: AclEndpoint): Replication {
  const { primary, store, log, clock, random, logger, resolver } = endpoint;
  const hasMesh = options.connectEnabled ?? false;
  return new Replication(
    { primary, store, log, clock, random, logger, problems: options.problems },
    {
      hasAcls: resolver.enabled,
      hasMesh,
      tokens: options.replication?.tokens ?? false,
      others: hasMesh ? [new SecondaryCa(endpoint, { primary, random, logger })] : [],
    },
  );
}
