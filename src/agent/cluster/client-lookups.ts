/**
 * Assembles everything between a client agent's APIs and its connections to the servers: the router, the token
 * resolver and the read store with its policies. It opens no socket, so simulations run the same assembly.
 */
import type { Config } from '../../base/config/index.ts';
import type { ProblemReporter } from '../../base/interfaces/index.ts';
import { Router, type RouterOptions } from '../../cluster/router/index.ts';
import { type Authorizer, createRemoteResolver } from '../../cluster/server/index.ts';
import { AgentCache } from '../agent-cache.ts';
import { ReadStore } from '../read-store/read-store.ts';
import { remoteAclSettings } from '../security/acl-settings.ts';
import { type LocalHost, LocalInstanceOverlay, type OwnInstances } from '../service-view/local-instance-overlay.ts';
import { ServiceView } from '../service-view/service-view.ts';
import { TokenPermissionCache, type TokenPermissions } from '../service-view/token-permission-cache.ts';

export interface ClientLookupsOptions extends Pick<
  RouterOptions,
  'clock' | 'random' | 'logger' | 'metrics' | 'callServer' | 'pool' | 'dial' | 'memberCount' | 'onServerUp'
> {
  /** Returns the current configuration, which a reload replaces. */
  readonly config: () => Config;
  readonly problems: ProblemReporter;
  /** Whether the agent's first attempt to join its cluster is still running. */
  readonly isJoining?: () => boolean;
}

export interface ClientLookups {
  readonly router: Router;
  /** The caller for all APIs. */
  readonly view: ServiceView;
  readonly cache: AgentCache;
  readonly ownInstances: OwnInstances;
  readonly permissions: TokenPermissions;
  readonly setLocalHost: (host: LocalHost) => void;
  /** @throws CallError `ACL not found`. */
  readonly resolveToken: (secret: string) => Promise<Authorizer | null>;
  readonly accessorOf: (secret: string) => Promise<string>;
  start(): void;
  stop(): void;
}

export function createClientLookups(options: ClientLookupsOptions): ClientLookups {
  const { clock, random, logger, metrics } = options;
  const config = options.config();
  const { datacenter, defaultQueryTimeMs, maxQueryTimeMs } = config;
  const router = new Router({
    ...options,
    datacenter,
    limits: () => options.config().limits,
    rpcHoldTimeoutMs: config.performance.rpcHoldTimeoutMs,
    onLeader: () => {
      tokens.serversAvailable();
      overlay.loadPermissions();
    },
  });
  const { health } = router;
  const tokens = createRemoteResolver({
    caller: router.caller,
    datacenter,
    settings: remoteAclSettings(config),
    clock,
    logger,
  });
  const rights = new TokenPermissionCache({
    resolve: config.acl.enabled ? (secret) => tokens.resolveWithExpiry(secret) : undefined,
    expire: (secret) => tokens.expire(secret),
    clock,
  });
  const overlay = new LocalInstanceOverlay(rights, () => health.hasLeader);
  const store = new ReadStore({
    source: { caller: router.caller, watch: (...args) => router.watch(...args), isCurrent: () => health.isCurrent },
    clock,
    random,
    defaultQueryTimeMs,
    maxQueryTimeMs,
    onError: (method, request, error) => view.dropIfTokenUnknown(method, request, error),
  });
  const view: ServiceView = new ServiceView({
    ...options,
    store,
    health,
    isJoining: options.isJoining ?? (() => false),
    rights,
    overlay,
  });
  const resolveToken = (secret: string): Promise<Authorizer | null> =>
    tokens.resolveToken(secret).catch((error: unknown) => {
      view.dropIfRefused(secret, error);
      throw error;
    });
  const cache = new AgentCache({
    store,
    ...(config.acl.enabled ? { resolveToken } : {}),
    tokenTtlMs: config.acl.tokenTtlMs,
    clock,
    metrics,
    limits: () => options.config().cache,
  });
  return {
    router,
    view,
    cache,
    ownInstances: overlay,
    permissions: rights.asPermissions((token) => view.permissionsChanged(token)),
    setLocalHost: (host) => {
      overlay.setLocalHost(host);
      view.setLocalState(host.state);
    },
    resolveToken,
    accessorOf: (secret) => tokens.accessorOf(secret),
    start: () => health.start(),
    stop: () => {
      cache.stop();
      view.clear();
      router.stop();
    },
  };
}
