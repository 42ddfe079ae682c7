/** Connects the registrator, which knows this host's containers, with the nftables table that translates to them. */

/** With `iptables-without-connlabel`, the host's program fails on a chain that has a rule with that match. */
export type DockerFirewall = 'iptables' | 'iptables-without-connlabel' | 'nftables';

/** A TCP port of a running container on a bridge network, which the kernel may reach without Docker's proxy. */
export interface ContainerPort {
  /** The ID of the service that is registered for the port. */
  readonly serviceId: string;
  /** The container's IPv4 address, and its port there. */
  readonly address: string;
  readonly port: number;
  /** The hardware address of the container's interface, such as `02:42:ac:11:00:02`. */
  readonly hardwareAddress: string;
  /** It differs between two runs of a container, even if they have the same addresses. */
  readonly run: string;
  readonly engine: 'docker' | 'podman';
  /** The firewall that Docker uses, if it is known. */
  readonly firewall?: DockerFirewall | undefined;
  /** The host port that is translated to the container. A port that is published on a fixed host port has none. */
  readonly clusterPort: number | undefined;
  /** The service's address on this host if the container publishes the port, and otherwise undefined. */
  readonly publishedOn: string | undefined;
  /** The networks whose containers may connect, if the port is private. */
  readonly privateTo?: readonly string[] | undefined;
  /** Whether the container has only internal networks. Only a private port can be there. */
  readonly isOnInternalNetwork?: boolean | undefined;
}

export interface ClusterPortTable {
  /** Whether this host translates cluster ports. No service gets one otherwise. */
  readonly hasClusterPorts: boolean;
  /** Calls the listener when {@link hasClusterPorts} has changed. */
  onSupportChange(listener: () => void): void;
  /**
   * Resolves when the kernel has the changes of the ports so far.
   * @throws Error if they cannot be written, or if one of these services has no port in the table.
   */
  applied(serviceIds: readonly string[]): Promise<void>;
}
