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
  /**
   * Set for an IPv6 address that is not stable. A `tentative` one is usable after duplicate address detection, a
   * `temporary` one is replaced within days (RFC 8981), and a `deprecated` one is no longer meant for new connections.
   */
  readonly state?: 'tentative' | 'temporary' | 'deprecated';
}
