/** The state of a virtual address, as `/v1/agent/virtual-addresses` returns it. */

export interface VirtualAddressesView {
  readonly enabled: boolean;
  readonly addresses: readonly VirtualAddress[];
}

export interface VirtualAddress {
  /** The DNS name, such as `db.virtual.consul`. */
  readonly name: string;
  readonly service: string;
  /** The tag that instances must have, or "". */
  readonly tag: string;
  readonly datacenter: string;
  readonly address: string;
  /** The number of connection attempts since the kernel's table was created. */
  readonly connections: number;
  /** The healthy instances, or null if the agent has not read them since its start. */
  readonly instances: readonly VirtualInstance[] | null;
}

export interface VirtualInstance {
  readonly node: string;
  readonly id: string;
  readonly address: string;
  readonly port: number;
  readonly weight: number;
  /** Why the instance gets no connections, or "" if it does. */
  readonly excluded: string;
}

/** Returns whether the text is the name of a network interface that needs no escaping in an nftables rule. */
export const isInterfaceName = (text: string): boolean => /^[\w.-]{1,15}$/.test(text);
