/** Assembles what a server adds to the lookups of its own host. It opens no socket, so simulations run it too. */
import type { Config } from '../../config/index.ts';
import type { Clock, Timer } from '../../interfaces/index.ts';
import type { Server } from '../../server/index.ts';
import { type LocalHost, LocalInstanceOverlay, type OwnInstances } from '../service-view/local-instance-overlay.ts';
import { TokenPermissionCache } from '../service-view/token-permission-cache.ts';

/** The interval at which permissions are renewed, in ms. It is short, because a server resolves tokens without an RPC. */
const permissionsIntervalMs = 5000;

interface ServerLookupsOptions {
  readonly server: Server;
  readonly config: Config;
  readonly clock: Clock;
}

export interface ServerLookups {
  readonly ownInstances: OwnInstances;
  readonly setLocalHost: (host: LocalHost) => void;
  start(): void;
  stop(): void;
}

export function createServerLookups({ server, config, clock }: ServerLookupsOptions): ServerLookups {
  // An expired token is rejected at its next renewal.
  const resolve = async (secret: string) => ({ authorizer: await server.resolveToken(secret), expiresAtMs: Infinity });
  const rights = new TokenPermissionCache({ resolve: config.acl.enabled ? resolve : undefined, ttlMs: 0, clock });
  const overlay = new LocalInstanceOverlay(rights, () => true);
  let timer: Timer | undefined;
  const loadPermissions = (): void => {
    overlay.loadPermissions();
    timer = clock.after(permissionsIntervalMs, loadPermissions);
  };
  return {
    ownInstances: overlay,
    setLocalHost: (host) => overlay.setLocalHost(host),
    start: () => {
      if (config.acl.enabled) loadPermissions();
    },
    stop: () => timer?.cancel(),
  };
}
