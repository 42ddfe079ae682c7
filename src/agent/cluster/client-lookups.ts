/**
 * Assembles everything between a client agent's APIs and its connections to the servers: the router, the token
 * resolver, the service view and the agent cache. It opens no socket, so simulations run the same assembly.
 */
import type { Config } from '../../config/index.ts';
import type { ProblemReporter } from '../../interfaces/index.ts';
import { createRouter, type Router, type RouterOptions, ServerMonitor } from '../../router/index.ts';
import { type Authorizer, createRemoteResolver } from '../../server/index.ts';
import { AgentCache } from '../agent-cache.ts';
import { remoteAclSettings } from '../security/acl-settings.ts';
import { ServiceView } from '../service-view/service-view.ts';

export interface ClientLookupsOptions extends Pick<
  RouterOptions,
  'clock' | 'random' | 'logger' | 'metrics' | 'callServer' | 'pool' | 'dial' | 'memberCount' | 'onServerUp'
> {
  /** Returns the current configuration, which a reload replaces. */
  readonly config: () => Config;
  readonly problems: ProblemReporter;
}

export interface ClientLookups {
  readonly router: Router;
  /** The caller for all APIs. */
  readonly view: ServiceView;
  readonly cache: AgentCache;
  /** @throws CallError `ACL not found`. */
  readonly resolveToken: (secret: string) => Promise<Authorizer | null>;
  readonly accessorOf: (secret: string) => Promise<string>;
  readonly hasLeader: () => boolean;
  start(): void;
  /** Stops the periodic requests that test the servers' health. */
  stopMonitoring(): void;
  stop(): void;
}

export function createClientLookups(options: ClientLookupsOptions): ClientLookups {
  const { clock, random, logger, metrics, problems, callServer, memberCount } = options;
  const config = options.config();
  const { datacenter, defaultQueryTimeMs, maxQueryTimeMs } = config;
  const router = createRouter({
    ...options,
    datacenter,
    limits: () => options.config().limits,
    rpcHoldTimeoutMs: config.performance.rpcHoldTimeoutMs,
    onServerUp: () => {
      view.serversAvailable();
      options.onServerUp?.();
    },
  });
  const monitor = new ServerMonitor({
    clock,
    problems,
    callServer,
    datacenter,
    servers: () => router.servers,
    memberCount,
    onLeader: () => {
      view.serversAvailable();
      tokens.serversAvailable();
    },
    onUnreachable: () => view.serversUnreachable(),
  });
  const tokens = createRemoteResolver({
    caller: router.caller,
    datacenter,
    settings: remoteAclSettings(config),
    clock,
    logger,
  });
  const view: ServiceView = new ServiceView({
    caller: router.caller,
    watchCaller: router.watchCaller,
    pingWatchedServers: () => router.pingWatchedServers(),
    isEnabled: () => options.config().performance.serviceView,
    datacenter,
    nodeName: config.nodeName,
    acl: {
      resolve: config.acl.enabled ? (secret) => tokens.resolveWithExpiry(secret) : undefined,
      tokenTtlMs: config.acl.tokenTtlMs,
      deniesWhenDown: config.acl.downPolicy === 'deny',
    },
    defaultQueryTimeMs,
    maxQueryTimeMs,
    clock,
    random,
    metrics,
    problems,
  });
  const resolveToken = (secret: string): Promise<Authorizer | null> =>
    tokens.resolveToken(secret).catch((error: unknown) => {
      view.dropIfRefused(secret, error);
      throw error;
    });
  const cache = new AgentCache({
    caller: view.agentCacheCaller(),
    ...(config.acl.enabled ? { resolveToken } : {}),
    tokenTtlMs: config.acl.tokenTtlMs,
    clock,
    random,
    metrics,
    limits: () => options.config().cache,
    defaultQueryTimeMs,
    maxQueryTimeMs,
  });
  return {
    router,
    view,
    cache,
    resolveToken,
    accessorOf: (secret) => tokens.accessorOf(secret),
    hasLeader: () => monitor.hasLeader,
    start: () => {
      router.start();
      monitor.start();
    },
    stopMonitoring: () => monitor.stop(),
    stop: () => {
      monitor.stop();
      cache.stop();
      view.clear();
      router.stop();
    },
  };
}
