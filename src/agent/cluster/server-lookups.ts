/**
 * Assembles what a server adds to the lookups of its own host. Without a leader it cannot sync its registrations, so DNS
 * takes them from the local state, as on a client agent. It opens no socket, so simulations run the same assembly.
 */
import type { Config } from '../../base/config/index.ts';
import type { Clock, Timer } from '../../base/interfaces/index.ts';
import type { CallName, NamedCaller } from '../../base/model/index.ts';
import type { Server } from '../../cluster/server/index.ts';
import { type LocalHost, LocalInstanceOverlay, type OwnInstances } from '../service-view/local-instance-overlay.ts';
import { withTags } from '../service-view/record-comparison.ts';
import { TokenPermissionCache, type TokenPermissions } from '../service-view/token-permission-cache.ts';
import { serviceMethod, type ServiceReply, type ServiceRequest, tagsOf } from '../service-view/view-entry.ts';

/** The interval at which permissions are renewed, in ms. It is short, because a server resolves tokens without an RPC. */
const permissionsIntervalMs = 5000;

interface ServerLookupsOptions {
  readonly server: Server;
  readonly hasLeader: () => boolean;
  readonly config: Config;
  readonly clock: Clock;
}

export interface ServerLookups {
  readonly ownInstances: OwnInstances;
  readonly permissions: TokenPermissions;
  readonly setLocalHost: (host: LocalHost) => void;
  /** Returns the caller for DNS. */
  readonly dnsCaller: (agentCache?: NamedCaller) => NamedCaller;
  /** Whether reads come from the replicated state alone, so that their responses can be cached until it changes. */
  readonly servesReadsLocally: (allowStale: boolean) => boolean;
  start(): void;
  stop(): void;
}

export function createServerLookups({ server, hasLeader, config, clock }: ServerLookupsOptions): ServerLookups {
  // An expired token is rejected at its next renewal.
  const resolve = async (secret: string) => ({ authorizer: await server.resolveToken(secret), expiresAtMs: Infinity });
  const rights = new TokenPermissionCache({ resolve: config.acl.enabled ? resolve : undefined, clock });
  const overlay = new LocalInstanceOverlay(rights, () => true);
  const isCorrecting = (): boolean => (hasLeader() ? overlay.isCorrecting : overlay.hasUnsyncedChanges);

  const corrected = (request: ServiceRequest, reply: ServiceReply): ServiceReply => {
    const { Datacenter, AllowStale, Connect, Ingress, Token = '', ServiceName } = request;
    const isPlainRead = Datacenter === config.datacenter && AllowStale === true && !Connect && !Ingress;
    const authorizer = isPlainRead && isCorrecting() ? rights.of(Token) : undefined;
    if (authorizer === undefined) return reply;
    const rows = overlay.correct(reply.Nodes, ServiceName.toLowerCase(), authorizer);
    return { ...reply, Nodes: withTags(rows, tagsOf(request)) };
  };
  const dnsCaller = (caller = server.caller): NamedCaller => {
    const call = (method: CallName, request: ServiceRequest, signal?: AbortSignal): Promise<unknown> =>
      method === serviceMethod
        ? caller.call(method, request, signal).then((reply) => corrected(request, reply))
        : caller.call(method, request, signal);
    return { call } as NamedCaller;
  };

  let timer: Timer | undefined;
  const loadPermissions = (): void => {
    overlay.loadPermissions();
    timer = clock.after(permissionsIntervalMs, loadPermissions);
  };
  return {
    ownInstances: overlay,
    permissions: rights.asPermissions(),
    setLocalHost: (host) => overlay.setLocalHost(host),
    dnsCaller,
    servesReadsLocally: (allowStale) => server.servesReads(allowStale) && !isCorrecting(),
    start: () => {
      if (config.acl.enabled) loadPermissions();
    },
    stop: () => timer?.cancel(),
  };
}
