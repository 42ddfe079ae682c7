/**
 * Assembles a server, which serves RPC calls from the replicated state and runs the leader's duties. It does not use
 * sockets: the HTTP API, DNS and the RPC port all call it through the same interface.
 */
import { newLeaderEvent } from '../gossip/index.ts';
import {
  type Clock,
  type FileStore,
  type HttpClient,
  type Logger,
  type Metrics,
  type Random,
  sleep,
} from '../interfaces/index.ts';
import {
  type AutopilotConfig,
  CallError,
  type ConfigEntryBody,
  type Member,
  memberStatus,
  type NamedCaller,
  normalConfigEntry,
} from '../model/index.ts';
import { votersOf } from '../raft/index.ts';
import {
  type AnyCallName,
  type AnyCallReply,
  type AnyCallRequest,
  type CallServer,
  type InsecureCallName,
  rpcHoldTimeoutMs,
} from '../rpc/index.ts';
import type { StateStore } from '../state/index.ts';
import { filterAfterAcl } from './acl/enforcement/filter-after-acl.ts';
import {
  aclHandlers,
  AclResolver,
  type AclSettings,
  aclSettingsOff,
  type Authorizer,
  enforced,
  initialiseAcl,
  type RemoteAclSettings,
  TokenReaper,
} from './acl/index.ts';
import { BlockingQueries, defaultQueryTimeMsDefault, maxQueryTimeMsDefault } from './blocking-queries.ts';
import type { CaSettings } from './ca/ca-config.ts';
import { createConnectCa } from './ca/connect-ca.ts';
import { SecondaryCa } from './ca/secondary-ca.ts';
import type { Cluster, Wan } from './cluster.ts';
import { type Endpoint, type Handlers, requireDatacenter } from './endpoint-context.ts';
import type { AutoEncryptSettings } from './endpoints/auto-encrypt.ts';
import { catalogHandlers } from './endpoints/catalog.ts';
import { configEntryHandlers } from './endpoints/config-entry.ts';
import {
  coordinateHandlers,
  coordinatePeriodMsDefault,
  CoordinateUpdates,
  storedDistances,
} from './endpoints/coordinate.ts';
import { discoveryChainHandlers } from './endpoints/discovery-chain.ts';
import { federationStateHandlers, FederationStateUpkeep } from './endpoints/federation-state.ts';
import { gatewayHandlers } from './endpoints/gateways.ts';
import { healthHandlers } from './endpoints/health.ts';
import { intentionHandlers } from './endpoints/intention.ts';
import { internalHandlers } from './endpoints/internal.ts';
import { keyringHandlers, type KeyringOperation, noKeyring } from './endpoints/keyring.ts';
import { kvsHandlers } from './endpoints/kvs.ts';
import { operatorHandlers } from './endpoints/operator.ts';
import { preparedQueryHandlers } from './endpoints/prepared-query.ts';
import type { OtherDatacenters } from './endpoints/query-failover.ts';
import { sessionHandlers, sessionTtlMinMsDefault } from './endpoints/session.ts';
import { noDistances } from './endpoints/sort-by-distance.ts';
import { statusHandlers } from './endpoints/status.ts';
import { txnHandlers } from './endpoints/txn.ts';
import { type BroadcastEvent, userEventHandlers } from './endpoints/user-event.ts';
import { Forwarding } from './forwarding.ts';
import { insecureHandlers, raftStats, serverCallHandlers } from './internal-calls.ts';
import { LanServers, raftAddress } from './lan-servers.ts';
import { Autopilot, healthIntervalMsDefault, statsTimeoutMs } from './leader/autopilot.ts';
import { Bootstrapper } from './leader/bootstrapper.ts';
import { Leadership } from './leader/leadership.ts';
import { MemberReconciler, type MemberNews } from './leader/member-reconciler.ts';
import { SessionTimers } from './leader/session-timers.ts';
import { TombstoneGc } from './leader/tombstone-gc.ts';
import { LockDelays } from './lock-delays.ts';
import type { Consensus } from './log/command-log.ts';
import { noClusterLeader } from './log/raft-log.ts';
import { createPrimary, forPrimary } from './primary-datacenter.ts';
import { failureOfPrimary } from './primary-errors.ts';
import { resolutionFailure, tokensOfPrimary } from './primary-tokens.ts';
import { Replication } from './replication/index.ts';
import type { ServerRpc } from './rpc-handlers.ts';
import { ServerSnapshots, type Snapshots } from './snapshots.ts';
import { aloneMembers } from './standalone.ts';
import { withFieldLimits } from './write-limits.ts';

/** The default of `performance.leave_drain_time`, in ms. */
const leaveDrainMsDefault = 5_000;
/** The timeout and the polling interval of the wait for removal from the Raft configuration, in ms. */
const leaveWaitMs = 5_000;
const leaveLookMs = 50;

export interface ServerOptions {
  readonly datacenter: string;
  /** The datacenter where global data is written (`primary_datacenter`). Defaults to this datacenter. */
  readonly primaryDatacenter?: string;
  /** The replication settings of a secondary datacenter. */
  readonly replication?: {
    /** Whether tokens are replicated too (`acl.enable_token_replication`). */
    readonly tokens: boolean;
    /** Returns the replication token (`acl.tokens.replication`), or "" if there is none. */
    readonly token: () => string;
  };
  readonly nodeName: string;
  /** UUID of this node. */
  readonly nodeId: string;
  /** The advertised address of this server, without a port. */
  readonly address: string;
  /** The RPC port, as registered in the `consul` service. */
  readonly serverPort: number;
  /** The compatible Consul version, as registered in the `consul` service. */
  readonly version: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The state store to which `log` applies commands. */
  readonly store: StateStore;
  readonly log: Consensus;
  /** Access to the other members. It is omitted for a standalone server. */
  readonly cluster?: Cluster;
  /**
   * The number of servers to wait for before the first election (`bootstrap_expect`). 1 creates a single-server cluster
   * (`bootstrap`). The default, 0, waits to be added to an existing cluster.
   */
  readonly bootstrapExpect?: number;
  /** How long calls wait for a leader, in ms (`performance.rpc_hold_timeout`). The default is 7 s. */
  readonly rpcHoldTimeoutMs?: number;
  /**
   * Enables certificate requests from clients that have none yet (`auto_encrypt.allow_tls`). Without it, they are
   * rejected.
   */
  readonly autoEncrypt?: AutoEncryptSettings;
  /** The domain in the certificate name of servers, `server.<dc>.<domain>`. The default is `consul`. */
  readonly domain?: string;
  /**
   * The ACL settings. ACLs are disabled by default. `masterToken` is the secret of the initial management token, or ""
   * for none. `remote` configures the resolution of tokens through the primary datacenter.
   */
  readonly acl?: AclSettings & { readonly masterToken: string; readonly remote?: RemoteAclSettings };
  /** The client for requests to identity providers. Without it, only auth methods that need no network access work. */
  readonly http?: HttpClient;
  /** The data directory, where an operator can put the ACL bootstrap reset file. */
  readonly files?: FileStore;
  /** The wait time of a blocking query that specifies none, in ms. The default is 5 min. */
  readonly defaultQueryTimeMs?: number;
  /** The maximum wait time of a blocking query, in ms. The default is 10 min. */
  readonly maxQueryTimeMs?: number;
  /** Whether the server acts as the Connect certificate authority (`connect.enabled`). */
  readonly connectEnabled?: boolean;
  /** The initial CA settings (`connect.ca_config`), with the field names of the HTTP API. */
  readonly connectSettings?: CaSettings;
  /** Whether the root is created on first use instead of by the first leader. This is for standalone servers. */
  readonly connectRootWhenAsked?: boolean;
  /** The initial autopilot settings. The first leader writes them to the state, where operators can change them. */
  readonly autopilot?: Omit<AutopilotConfig, 'CreateIndex' | 'ModifyIndex'>;
  /** The initial config entries (`config_entries.bootstrap`). The leader writes those that do not exist. */
  readonly configEntries?: readonly ConfigEntryBody[];
  /** The interval of the leader's server health polls, in ms. The default is 2 s. */
  readonly serverHealthIntervalMs?: number;
  /** Runs keyring operations on the gossip pools. Without it, gossip is reported as unencrypted. */
  readonly keyring?: KeyringOperation;
  /** Sends a user event to all members. Without it, events are discarded. */
  readonly broadcastEvent?: BroadcastEvent;
  /** The minimum session TTL, in ms. The default is 10 s. */
  readonly sessionTtlMinMs?: number;
  /** How long coordinate updates are collected before they are written, in ms. The default is 5 s. */
  readonly coordinatePeriodMs?: number;
  /** Discards coordinate updates and disables sorting by distance. */
  readonly disableCoordinates?: boolean;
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
  readonly rightsEdition: number | undefined;
  /** The number of waiting blocking queries. */
  readonly blockingQueries: number;
  /** Returns whether reads are currently served from this server's state without forwarding. */
  answersReads(allowStale: boolean): boolean;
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
   * Bootstraps the cluster if configured, and runs the leader's duties whenever this server is the leader. If it
   * already is, the promise resolves after the duties have started. Otherwise it resolves immediately.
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

/** How long the nodes of a restored snapshot have to rejoin the gossip pool before they are deregistered, in ms. */
const rejoinMs = 60_000;

const noHttp: HttpClient = () => Promise.reject(new Error('this server has no way to other web servers'));

export function createServer(options: ServerOptions): Server {
  const { datacenter, nodeName, nodeId, store, log, clock, random, metrics, cluster } = options;
  const logger = options.logger.named('server');
  const wan = cluster?.wan;
  const members = cluster === undefined ? aloneMembers(options) : () => cluster.members();
  // The index is filled in `start`, because the gossip pool may be created after this server.
  const lan = new LanServers(datacenter);

  const queries = new BlockingQueries({
    store,
    clock,
    random,
    metrics,
    defaultQueryTimeMs: options.defaultQueryTimeMs ?? defaultQueryTimeMsDefault,
    maxQueryTimeMs: options.maxQueryTimeMs ?? maxQueryTimeMsDefault,
  });
  const lockDelays = new LockDelays({ store, clock });
  const disabled = options.disableCoordinates ?? false;
  const distancesFrom = disabled ? noDistances : storedDistances(store);
  const primary = createPrimary(
    {
      datacenter,
      ...(options.primaryDatacenter === undefined ? {} : { primaryDatacenter: options.primaryDatacenter }),
      replicatesTokens: options.replication?.tokens ?? false,
      replicationToken: options.replication?.token ?? (() => ''),
      hasTokens: () => store.acl.hasTokens,
    },
    (method, request, signal) => answer(method, request, signal),
    (where, method, request, asking) => forwarding.some(where, method, request, asking),
  );
  const endpoint: Endpoint = { datacenter, store, log, queries, clock, metrics, distancesFrom, lockDelays };
  const updates = new CoordinateUpdates({
    log,
    clock,
    logger,
    periodMs: options.coordinatePeriodMs ?? coordinatePeriodMsDefault,
  });
  const hasMesh = options.connectEnabled ?? false;
  const connectCa = createConnectCa(endpoint, {
    random,
    enabled: hasMesh,
    primary: primary.datacenter,
    ...(options.connectSettings && { settings: options.connectSettings }),
    logger,
    makesRootWhenAsked: options.connectRootWhenAsked ?? false,
    serverNames: () => ({ domain: options.domain ?? 'consul', datacenters: [datacenter, ...otherDatacenters()] }),
  });
  const timers = new SessionTimers({ store, log, clock, logger, metrics, datacenter });
  const elsewhere = primary.isHere ? undefined : tokensOfPrimary(primary, { ...options, logger });
  const resolver = new AclResolver({
    settings: options.acl ?? aclSettingsOff,
    datacenter,
    store,
    clock,
    ...(elsewhere && { elsewhere }),
  });
  const replication = new Replication(
    { primary, store, log, clock, random, logger },
    {
      hasAcls: resolver.enabled,
      hasMesh,
      tokens: options.replication?.tokens ?? false,
      others: hasMesh ? [new SecondaryCa(endpoint, { primary, random, logger })] : [],
    },
  );
  const aclEndpoint = {
    ...endpoint,
    resolver,
    random,
    http: options.http ?? noHttp,
    files: options.files,
    logger,
    primary,
    replicationStatus: () => replication.aclStatus,
  };
  const reaper = new TokenReaper(aclEndpoint, logger);
  const federation = new FederationStateUpkeep({
    store,
    log,
    clock,
    logger,
    datacenter,
    primary,
    follow: hasMesh,
  });
  const gc = new TombstoneGc({ store, log, clock, logger, datacenter });

  const ask: CallServer = (to, method, request, asking) =>
    cluster === undefined
      ? Promise.reject(new CallError(noClusterLeader))
      : cluster.callServer(to, method, request, asking);
  const autopilot = new Autopilot({
    store,
    log,
    lan,
    clock,
    logger,
    metrics,
    statsOf: (server) =>
      server.id === nodeId
        ? Promise.resolve(raftStats(log))
        : ask(server, 'Status.RaftStats', null, { timeoutMs: statsTimeoutMs }),
    forceLeave: async (name) => await cluster?.forceLeave(name),
    healthIntervalMs: options.serverHealthIntervalMs ?? healthIntervalMsDefault,
  });
  const reconciler = new MemberReconciler({
    datacenter,
    nodeName,
    store,
    log,
    lan,
    clock,
    logger,
    onServerAdded: () => void autopilot.removeDeadServers(),
  });
  const bootstrapper = new Bootstrapper({
    expect: options.bootstrapExpect ?? 0,
    self: { id: nodeId, address: raftAddress({ address: options.address, port: options.serverPort }) },
    log,
    lan,
    peersOf: (server) =>
      server.id === nodeId ? Promise.resolve(log.peers) : ask(server, 'Status.Peers', { Datacenter: datacenter }),
    clock,
    logger,
  });

  const revoke = (): void => {
    replication.stop();
    reaper.stop();
    gc.stop();
    timers.stop();
    autopilot.stop();
    federation.stop();
    connectCa.stop();
  };
  let restoredMs = Number.NEGATIVE_INFINITY;
  const leadership = new Leadership<MemberNews>({
    log,
    clock,
    logger,
    metrics,
    duties: {
      announce: () => {
        if (cluster !== undefined) options.broadcastEvent?.(newLeaderEvent, Buffer.from(nodeName));
      },
      establish: async () => {
        if (options.acl?.enabled === true) {
          // A secondary replicates the built-in policy and tokens from the primary.
          if (primary.isHere) await initialiseAcl(aclEndpoint, options.acl.masterToken, logger);
          reaper.start();
        }
        gc.start();
        timers.start();
        if (options.autopilot !== undefined && store.autopilot.config === undefined) {
          const Config = { ...options.autopilot, CreateIndex: 0, ModifyIndex: 0 };
          await log.propose({ type: 'Autopilot', request: { Datacenter: datacenter, Config, CAS: false } });
        }
        for (const Entry of (primary.isHere && options.configEntries) || []) {
          // With the index 0, the check-and-set writes the entry only if it does not exist.
          const given = { ...normalConfigEntry(Entry), ModifyIndex: 0 };
          await log.propose({
            type: 'ConfigEntry',
            request: { Datacenter: datacenter, Op: 'upsert-cas', Entry: given },
          });
        }
        autopilot.start();
        await connectCa.start();
        await federation.start();
        replication.start();
      },
      revoke,
      reconcileAll: async (signal) => {
        lan.replace(members());
        await reconciler.all(members, signal, clock.monotonicMs() - restoredMs < rejoinMs);
      },
      reconcileOne: (news) => reconciler.one(news),
    },
  });
  const forwarding = new Forwarding({
    datacenter,
    log,
    lan,
    cluster,
    isReady: () => leadership.isReady,
    isLocalToken: (secret) => resolver.enabled && store.acl.tokenRecord(secret)?.Local === true,
    holdMs: options.rpcHoldTimeoutMs ?? rpcHoldTimeoutMs,
    clock,
    random,
    logger,
    metrics,
  });
  const otherDatacenters = (): readonly string[] => wan?.datacenters().filter((name) => name !== datacenter) ?? [];
  const others: OtherDatacenters = {
    clock,
    logger,
    byDistance: otherDatacenters,
    executeRemote: (request, signal) => answer('PreparedQuery.ExecuteRemote', request, signal),
  };

  const unguarded: Handlers = {
    ...aclHandlers(aclEndpoint),
    ...statusHandlers(endpoint),
    ...catalogHandlers(endpoint),
    ...healthHandlers(endpoint),
    ...kvsHandlers(endpoint),
    ...txnHandlers(endpoint),
    ...userEventHandlers(endpoint, options.broadcastEvent ?? (() => undefined)),
    ...sessionHandlers(endpoint, {
      timers,
      random,
      ttlMinMs: options.sessionTtlMinMs ?? sessionTtlMinMsDefault,
    }),
    ...coordinateHandlers(endpoint, { updates, nodeName, disabled }),
    ...preparedQueryHandlers(endpoint, { random, others }),
    ...intentionHandlers(endpoint, { random }),
    ...configEntryHandlers(endpoint),
    ...operatorHandlers(endpoint, { lan, autopilot, consensus: log }),
    ...connectCa.handlers,
    ...discoveryChainHandlers(endpoint, connectCa.trustDomain),
    ...gatewayHandlers(endpoint),
    ...federationStateHandlers(endpoint),
    ...keyringHandlers(endpoint, {
      operate: options.keyring ?? noKeyring({ nodeName, datacenter, wan: true }),
      others: otherDatacenters,
      ask: (request) => answer('Internal.KeyringOperation', request),
    }),
    ...internalHandlers(endpoint),
    // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
    'Internal.Copies': async (request) => {
      requireDatacenter(endpoint, request);
      return { Primary: primary.datacenter, Copies: replication.states };
    },
    ...(wan && wanHandlers(wan)),
  };
  const handlers: AnyHandlers = {
    ...filterAfterAcl(enforced(withFieldLimits(unguarded), { resolver, store }), resolver),
    ...serverCallHandlers(aclEndpoint, connectCa),
  };
  const snapshots = new ServerSnapshots({
    log,
    forwarding,
    cluster,
    resolver,
    clock,
    logger,
    onRestored: () => {
      restoredMs = clock.monotonicMs();
      leadership.reestablish();
    },
  });

  let stopped: CallError | undefined;
  const answer = <M extends keyof AnyHandlers>(
    method: M,
    given: AnyCallRequest<M>,
    signal?: AbortSignal,
  ): Promise<AnyCallReply<M>> => {
    if (stopped !== undefined) return Promise.reject(stopped);
    if (!Object.hasOwn(handlers, method)) return Promise.reject(new CallError(`rpc: can't find method ${method}`));
    const request = primary.isHere ? given : forPrimary(method, given, { datacenter, primary, hasMesh });
    const handler = handlers[method] as AnyHandler<M>;
    try {
      if (forwarding.isHere(method, request)) return handler(request, signal);
    } catch (error) {
      return Promise.reject(error);
    }
    const elsewhere = forwarding.elsewhere(method, request, () => handler(request, signal), signal);
    if (request === given) return elsewhere;
    return elsewhere.catch((error: unknown) => {
      const failure = failureOfPrimary(error, primary.datacenter);
      throw resolver.enabled ? resolutionFailure(method, failure, primary.datacenter) : failure;
    });
  };
  const stop = (reason: CallError): void => {
    if (stopped !== undefined) return;
    stopped = reason;
    bootstrapper.stop();
    leadership.stop();
    forwarding.stop();
    revoke();
    lockDelays.stop();
    updates.stop();
    queries.stop(reason);
  };
  const insecure = insecureHandlers(datacenter, { call: answer }, options.autoEncrypt);
  let led = false;

  return {
    caller: { call: answer },
    store,
    snapshots,
    rpc: {
      handler: (method, request, { signal }) => answer(method as keyof AnyHandlers, request as never, signal),
      insecureHandler: (method, request, { signal }) => insecure[method as InsecureCallName](request as never, signal),
      snapshotHandler: snapshots.handler,
    },
    get blockingQueries() {
      return queries.waiting;
    },
    answersReads: (allowStale) => forwarding.answersReads(allowStale),
    resolveToken: async (secret) => {
      await resolver.learn(secret);
      return resolver.resolve(secret);
    },
    accessorOf: async (secret) =>
      elsewhere?.isAsked() === true
        ? await elsewhere.accessorOf(secret)
        : (store.acl.tokenRecord(secret)?.AccessorID ?? ''),
    get rightsEdition() {
      return resolver.edition;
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
      void bootstrapper.attempt();
      await leadership.start();
    },
    memberChanged(member, kind = 'changed') {
      const isReaped = kind === 'reaped';
      if (isReaped) lan.forget(member.Name);
      else if (lan.update(member) && member.Status === memberStatus.alive) void bootstrapper.attempt();
      leadership.enqueue({ member, isReaped });
    },
    async prepareLeave() {
      led = log.isLeader;
      if (!led || votersOf(log.configuration).length < 2) return;
      forwarding.leave();
      try {
        await log.removeServer(nodeId);
      } catch (error) {
        logger.error('failed to leave the configuration; the others will take this server out', { error });
      }
    },
    async finishLeave(drainMs = leaveDrainMsDefault) {
      stop(new CallError(`${noClusterLeader}: this server is leaving`));
      await sleep(clock, drainMs);
      if (led || log.peers.length < 2) return;
      const address = raftAddress({ address: options.address, port: options.serverPort });
      const deadlineMs = clock.monotonicMs() + leaveWaitMs;
      while (log.peers.includes(address)) {
        if (clock.monotonicMs() >= deadlineMs) {
          logger.warn('the others have not taken this server out of the configuration yet', { address });
          return;
        }
        await sleep(clock, leaveLookMs);
      }
    },
    stop: () => stop(new CallError(`${noClusterLeader}: this server has stopped`)),
  };
}

/** Builds the handlers that list datacenters from the WAN pool. */
function wanHandlers(wan: Wan): Partial<Handlers> {
  return {
    'Catalog.ListDatacenters': () => Promise.resolve(wan.datacenters()),
    'Coordinate.ListDatacenters': () => Promise.resolve(wan.coordinates()),
  };
}

type SecureCallName = Exclude<AnyCallName, InsecureCallName>;
type AnyHandler<M extends SecureCallName> = (
  request: AnyCallRequest<M>,
  signal: AbortSignal | undefined,
) => Promise<AnyCallReply<M>>;
type AnyHandlers = { readonly [M in SecureCallName]: AnyHandler<M> };
