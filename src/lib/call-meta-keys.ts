/** The metadata keys of calls by name. They are not in `model/`, because the web UI can import only its types. */

/** Keys in a service's metadata. An instance without them is called at its registered address and port. */
export const callMetaKeys = {
  /** The host port that the agent's table translates to the container. Unlike Docker's, it identifies the service. */
  clusterPort: 'portolan-cluster-port',
  /** A `ClusterPortAccess`. It is omitted if the container also publishes the port. */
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
