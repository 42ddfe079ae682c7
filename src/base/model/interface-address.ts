/**
 * One address of a network interface on this host. Address templates (`GetInterfaceIP`) and advertise address detection
 * use the same list, so that configured and detected addresses are comparable.
 */
export interface InterfaceAddress {
  /** The interface's name: `eth0`, `ens5`, `lo`. */
  readonly name: string;
  /** Textual address without prefix length or zone. */
  readonly address: string;
  /** Length of the network part in bits, 0-32 or 0-128. */
  readonly prefixLength: number;
  readonly family: 4 | 6;
  readonly up: boolean;
  readonly loopback: boolean;
}
