/** The metadata with which a host tells the other hosts how its containers are called by name. */

/** Keys in a service's metadata. An instance without them is called at its registered address and port. */
export const callMetaKeys = {
  /** The host port that the agent's table translates to the container. Unlike Docker's, it identifies the service. */
  clusterPort: 'portolan-cluster-port',
  /** A {@link ClusterPortAccess}. It is omitted if the container also publishes the port. */
  access: 'portolan-cluster-access',
  /** The service's name without its port suffix, such as `queue` for `queue-5672`. It is omitted if there is no suffix. */
  baseName: 'portolan-base-name',
  /** The container's Compose project. */
  project: 'portolan-project',
  /** The name of the container's Compose service, if the project's containers on other hosts may call it by that name. */
  shortName: 'portolan-short-name',
  /** It is `true` if `SERVICE_SHARED_NAME` declares that other projects use the service's name on purpose. */
  sharedName: 'portolan-shared-name',
} as const;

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
