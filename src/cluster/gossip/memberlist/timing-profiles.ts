/**
 * memberlist's timing profiles for LAN, WAN and loopback networks. All members of a pool should use the same profile,
 * because each member's suspicion timeout determines how long the others have to refute a suspicion.
 */
export interface MemberlistProfile {
  /** The timeout of a whole stream exchange including the connect, in ms. */
  readonly streamTimeoutMs: number;
  /** The interval between probes, in ms. Each probe targets one member. */
  readonly probeIntervalMs: number;
  /** The time to wait for a direct ack before indirect probes start, in ms. */
  readonly probeTimeoutMs: number;
  /** The number of members used for an indirect probe. */
  readonly indirectChecks: number;
  /** Whether a probe falls back to a TCP ping if the target supports it. */
  readonly streamPings: boolean;
  readonly suspicionMultiplier: number;
  readonly suspicionMaxMultiplier: number;
  readonly retransmitMultiplier: number;
  readonly gossipIntervalMs: number;
  /** The number of members that receive gossip in each interval. */
  readonly gossipNodes: number;
  /**
   * How long a member that was declared dead is kept and still receives gossip, in ms. If it is in fact alive, the
   * gossip tells it to correct the report.
   */
  readonly gossipToTheDeadMs: number;
  /** The push/pull interval before it is scaled by the pool size, in ms. 0 disables push/pull. */
  readonly pushPullIntervalMs: number;
  /** The exclusive upper bound of the health score. */
  readonly awarenessMax: number;
  /** The time after which a node at another address may take a dead member's name, in ms. 0 means never. */
  readonly deadNodeReclaimMs: number;
  /** The maximum number of queued incoming messages per priority. */
  readonly handoffQueueDepth: number;
  /** The maximum size of an outgoing packet, in bytes. It fits in one Ethernet frame. */
  readonly packetBytesMax: number;
  readonly compress: boolean;
}

export const lanProfile: MemberlistProfile = {
  streamTimeoutMs: 10_000,
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  indirectChecks: 3,
  streamPings: true,
  suspicionMultiplier: 4,
  suspicionMaxMultiplier: 6,
  retransmitMultiplier: 4,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToTheDeadMs: 30_000,
  pushPullIntervalMs: 30_000,
  awarenessMax: 8,
  deadNodeReclaimMs: 0,
  handoffQueueDepth: 1024,
  packetBytesMax: 1400,
  compress: true,
};

export const wanProfile: MemberlistProfile = {
  ...lanProfile,
  streamTimeoutMs: 30_000,
  probeIntervalMs: 5_000,
  probeTimeoutMs: 3_000,
  suspicionMultiplier: 6,
  gossipIntervalMs: 500,
  gossipNodes: 4,
  gossipToTheDeadMs: 60_000,
  pushPullIntervalMs: 60_000,
};
