/** The limits and timeouts of a Serf pool. All members should use the same values. */
import type { VersionRange } from '../memberlist/index.ts';

const hourMs = 3_600_000;

export interface SerfSettings {
  /** The advertised Serf protocol versions. */
  readonly delegateVersions: VersionRange;
  /** How long a failed member is kept and retried, in ms. */
  readonly reconnectTimeoutMs: number;
  /** How long a member that left is kept, in ms. */
  readonly tombstoneTimeoutMs: number;
  /** The interval between attempts to reach a failed member, in ms. */
  readonly reconnectIntervalMs: number;
  readonly reapIntervalMs: number;
  /** How long to wait for a broadcast to be transmitted, in ms. */
  readonly broadcastTimeoutMs: number;
  /** How long a leaving member keeps responding while its leave propagates, in ms. */
  readonly leavePropagateDelayMs: number;
  /** The interval between queue depth checks, in ms. */
  readonly queueCheckIntervalMs: number;
  /** The queue depth at which a warning is logged. */
  readonly queueDepthWarning: number;
  /** The depth that a queue is pruned to, unless {@link queueDepthMin} is set. */
  readonly queueDepthMax: number;
  /**
   * A positive value makes the queue limit depend on the pool size. The limit is then twice the number of members or
   * this value, whichever is larger.
   */
  readonly queueDepthMin: number;
  /** The size limit of a user event in bytes. It applies both to the name plus payload and to the encoded message. */
  readonly userEventBytesMax: number;
  readonly queryBytesMax: number;
  readonly queryResponseBytesMax: number;
  /** Whether two nodes with the same name query the pool to decide which one shuts down. */
  readonly resolvesNameConflicts: boolean;
}

/** The defaults of the Serf agent. */
export const serfSettings: SerfSettings = {
  delegateVersions: { min: 2, max: 5, current: 5 },
  reconnectTimeoutMs: 24 * hourMs,
  tombstoneTimeoutMs: 24 * hourMs,
  reconnectIntervalMs: 30_000,
  reapIntervalMs: 15_000,
  broadcastTimeoutMs: 5_000,
  leavePropagateDelayMs: 1_000,
  queueCheckIntervalMs: 30_000,
  queueDepthWarning: 128,
  queueDepthMax: 4096,
  queueDepthMin: 0,
  userEventBytesMax: 512,
  queryBytesMax: 1024,
  queryResponseBytesMax: 1024,
  resolvesNameConflicts: true,
};

/** The defaults of Consul 1.8, for both the LAN and the WAN pool. */
export const consulSettings: SerfSettings = {
  ...serfSettings,
  delegateVersions: { min: 2, max: 5, current: 4 },
  reconnectTimeoutMs: 72 * hourMs,
  leavePropagateDelayMs: 3_000,
  queueDepthWarning: 1_000_000,
  queueDepthMin: 4096,
  resolvesNameConflicts: false,
};
