/**
 * Resolves tokens at the leader while this server's state is behind, with the caches and the down policy of a client
 * agent. The local store would accept deleted tokens and reject new ones.
 */
import type { Clock, Logger } from '../../../base/interfaces/index.ts';
import type { ServersCaller } from '../../rpc/index.ts';
import { createRemoteResolver, type RemoteAclSettings } from './remote-resolver.ts';
import type { RemoteTokenSource } from './resolver.ts';

interface LeaderTokensOptions {
  readonly datacenter: string;
  readonly acl?: { readonly remote?: RemoteAclSettings };
  readonly isBehind: () => boolean;
  /** Makes a call through this server, which forwards it while it is behind. */
  readonly call: ServersCaller['call'];
  readonly clock: Clock;
  readonly logger: Logger;
}

export class LeaderTokens {
  readonly #options: LeaderTokensOptions;
  #resolver: RemoteTokenSource | undefined;

  constructor(options: LeaderTokensOptions) {
    this.#options = options;
  }

  /** Returns the resolver, or undefined if tokens are resolved in the local store. */
  whileBehind(): RemoteTokenSource | undefined {
    const { datacenter, acl, isBehind, call, clock, logger } = this.#options;
    // The caches are dropped when the server has caught up, because they are then older than the local store.
    if (acl?.remote === undefined || !isBehind()) this.#resolver = undefined;
    else this.#resolver ??= createRemoteResolver({ caller: { call }, datacenter, settings: acl.remote, clock, logger });
    return this.#resolver;
  }
}
