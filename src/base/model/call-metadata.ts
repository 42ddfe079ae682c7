/** The metadata with which a host tells the other hosts how its containers are called by name. */

export { callMetaKeys } from './containers/service-meta.ts';

/** Who may connect to an unpublished port: the datacenter's members, or also the networks that its host allows. */
export type ClusterPortAccess = 'members' | 'networks';

/** Keys in a node's metadata. */
export const memberMetaKeys = {
  /** The other IPv4 addresses from which the host may send, separated by commas. */
  addresses: 'portolan-addresses',
  /** It is `true` after the host's token has been revoked. The host is then no longer a member. */
  revoked: 'portolan-revoked',
} as const;

/**
 * The prefix of the critical check that a returning host gives a restored service until it has compared it with Docker.
 * Like `serfHealth`, that check says nothing about an instance that is called at a fixed port or a cluster port.
 */
export const restoredCheckPrefix = 'portolan-restored:';
