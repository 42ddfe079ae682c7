/** What a host's kernel has recorded about a test connection of `doctor`. */

/**
 * - `routed`: the SYN has entered the forward hook.
 * - `misrouted`: it is for a local container, but its route does not lead to a container network.
 * - `denied`: a private port has not admitted it.
 * - `sent`: it has passed the host's firewall, on its way to a container or another machine.
 * - `accepted`, `reset`: the host has seen a SYN-ACK or a reset in reply.
 */
export const probeEvents = ['routed', 'misrouted', 'denied', 'sent', 'accepted', 'reset'] as const;
export type ProbeEvent = (typeof probeEvents)[number];

export interface ProbeRecord {
  /** The source address of the SYN, or "" if the host has not seen it. */
  readonly source: string;
  readonly events: readonly ProbeEvent[];
  /** The nftables chains that filter forwarded packets, except those of the agent and of Docker. */
  readonly forwardChains: readonly string[];
  readonly isConntrackFull: boolean;
  /** Why the record cannot be read, or "". */
  readonly error: string;
}

export const emptyProbeRecord = (error = ''): ProbeRecord => ({
  source: '',
  events: [],
  forwardChains: [],
  isConntrackFull: false,
  error,
});
