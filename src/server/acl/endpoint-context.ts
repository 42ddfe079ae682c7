import type { FileStore, HttpClient, Logger, Random } from '../../interfaces/index.ts';
/** What the ACL endpoints have at hand. */
import { type ACLReplicationStatus, CallError } from '../../model/index.ts';
import type { Endpoint } from '../endpoint-context.ts';
import type { Primary } from '../primary-datacenter.ts';
import type { AclResolver } from './resolver.ts';

export interface AclEndpoint extends Endpoint {
  readonly resolver: AclResolver;
  readonly random: Random;
  /** Asks those who vouch for who logs in. */
  readonly http: HttpClient;
  /** The data directory, where an operator may leave a word for the servers; undefined when there is none. */
  readonly files: FileStore | undefined;
  readonly logger: Logger;
  /** Where global tokens are written. */
  readonly primary: Primary;
  readonly replicationStatus: () => ACLReplicationStatus;
}

/** @throws CallError where logins make no tokens: those would be this datacenter's own. */
export function requireLogins({ primary }: AclEndpoint): void {
  if (!primary.allowsLocalTokens) throw new CallError('Token replication is required for auth methods to function');
}

/** @throws CallError outside the primary datacenter, where the first token is made. */
export function requirePrimary({ primary }: AclEndpoint): void {
  if (!primary.isHere) throw new CallError('ACL support disabled');
}
