/** The dependencies of the ACL endpoints. */
import type { FileStore, HttpClient, Logger, Random } from '../../../base/interfaces/index.ts';
import { aclDisabled, type ACLReplicationStatus, CallError, type ServerIdentity } from '../../../base/model/index.ts';
import type { EndpointDependencies } from '../endpoint-context.ts';
import type { LanServers } from '../lan-servers.ts';
import type { Primary } from '../primary/routing.ts';
import type { AclResolver } from './resolver.ts';

export interface AclEndpoint extends EndpointDependencies {
  readonly resolver: AclResolver;
  readonly random: Random;
  readonly lan: LanServers;
  readonly identity: () => ServerIdentity;
  /** The client for requests to identity providers during a login. */
  readonly http: HttpClient;
  /**
   * The data directory, where an operator can put the bootstrap reset file. Undefined if there is no data directory.
   */
  readonly files: FileStore | undefined;
  readonly logger: Logger;
  /** The primary datacenter, where global tokens are written. */
  readonly primary: Primary;
  readonly replicationStatus: () => ACLReplicationStatus;
}

/**
 * Checks that logins are possible in this datacenter. A login creates a local token, so local tokens must be supported.
 * @throws CallError if this datacenter does not support local tokens.
 */
export function requireLogins({ primary }: AclEndpoint): void {
  if (!primary.allowsLocalTokens) throw new CallError('Token replication is required for auth methods to function');
}

/** @throws CallError outside the primary datacenter, because only the primary can bootstrap ACLs. */
export function requirePrimary({ primary }: AclEndpoint): void {
  if (!primary.isLocal) throw new CallError(aclDisabled);
}
