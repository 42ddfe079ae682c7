/** The state of a virtual address, as `/v1/agent/virtual-addresses` returns it. */

export interface VirtualAddressesView {
  readonly enabled: boolean;
  /** Whether the kernel has accepted the rules for private ports. */
  readonly hasPrivatePorts?: boolean;
  readonly addresses: readonly VirtualAddress[];
}

export interface VirtualAddress {
  /** The DNS name, such as `db.virtual.consul`, or a short name such as `db`. */
  readonly name: string;
  readonly service: string;
  /** The tag that instances must have, or "". */
  readonly tag: string;
  readonly datacenter: string;
  /** The Compose project whose containers use a short name. Other names omit it. */
  readonly project?: string;
  readonly address: string;
  /** The number of connection attempts since the kernel's table was created. */
  readonly connections: number;
  /** The healthy instances and those in use as a last resort, or null if the agent has not read them since its start. */
  readonly instances: readonly VirtualInstance[] | null;
}

export interface VirtualInstance {
  readonly node: string;
  readonly id: string;
  readonly address: string;
  readonly port: number;
  readonly weight: number;
  /** The address and port that this host connects to, such as a cluster port, or "" for a skipped instance. */
  readonly target: string;
  /** The port in the container, which a caller dials to select it. It is 0 if the instance is no container. */
  readonly containerPort: number;
  /** Whether its node has failed. It is used because the name has no healthy instance. */
  readonly isLastResort: boolean;
  /** Why the instance gets no connections, or "" if it does. */
  readonly excluded: string;
}

/** Returns whether the text is the name of a network interface that needs no escaping in an nftables rule. */
export const isInterfaceName = (text: string): boolean => /^[\w.-]{1,15}$/.test(text);
