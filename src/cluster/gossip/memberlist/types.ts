/**
 * The interfaces between memberlist and the layer above it, Serf. memberlist tracks membership and transports opaque
 * bytes. The delegate interprets user messages and member metadata.
 */
import type {
  Clock,
  DatagramNetwork,
  SocketAddress,
  Logger,
  Metrics,
  Random,
  StreamNetwork,
} from '../../../base/interfaces/index.ts';
import type { Keyring } from './keyring.ts';
import type { MemberlistProfile } from './timing-profiles.ts';

/** The states used in push/pull. Suspect members still count as present. */
export type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

/** The range of protocol versions that a member supports, and the version that it uses. */
export interface VersionRange {
  readonly min: number;
  readonly max: number;
  readonly current: number;
}

/** An immutable snapshot of a member. Each change creates a new object. */
export interface MemberlistMember {
  readonly name: string;
  /** The IP address as text. An IPv4-mapped IPv6 address is shown as IPv4. */
  readonly address: string;
  /** The wire form of the address, 4 or 16 bytes. Peers compare these bytes, so they must never be normalised. */
  readonly addressBytes: Uint8Array;
  readonly port: number;
  /** The delegate's metadata, at most {@link metaBytesMax} bytes. memberlist does not interpret it. */
  readonly meta: Uint8Array;
  readonly state: MemberState;
  readonly protocol: VersionRange;
  readonly delegate: VersionRange;
  readonly incarnation: number;
}

/** The maximum size of a member's metadata on the wire, in bytes. */
export const metaBytesMax = 512;
/** The maximum length of a node name, in bytes. Host names have at most 253. */
export const nameBytesMax = 512;
/** The maximum number of member records. The largest known pools have fewer than half as many members. */
export const recordsMax = 65_536;

/**
 * Hooks for the layer above. All methods are optional, are called synchronously and must not block. They may call back
 * into {@link Memberlist}, except from `notifyMerge` and `notifyAlive`.
 */
export interface MemberlistDelegate {
  /** Returns the local member's metadata, at most `limit` bytes. It is called by `start` and `updateNode`. */
  nodeMeta(limit: number): Uint8Array;
  /** Receives a user message from a packet or stream, without its type byte. The delegate may keep the buffer. */
  notifyMessage(message: Uint8Array): void;
  /**
   * Returns non-empty user messages for an outgoing packet. Their total size, with `overhead` bytes per message, must
   * be at most `limit`. The delegate calls {@link Memberlist.wakeGossip} whenever it has a new message.
   */
  broadcasts(overhead: number, limit: number): readonly Uint8Array[];
  /** Returns the delegate's state for a push/pull exchange, or no bytes if it has none. */
  localState(isJoin: boolean): Uint8Array;
  /** Merges the state that a peer sent in a push/pull exchange. It is not called if the peer sent none. */
  mergeRemoteState(state: Uint8Array, isJoin: boolean): void | Promise<void>;
  /** Called when a member joins or rejoins, including the local member. */
  notifyJoin(member: MemberlistMember): void;
  /** Called when a member has died or left. Its `state` distinguishes the two. */
  notifyLeave(member: MemberlistMember): void;
  /** Called when a member's metadata changes. */
  notifyUpdate(member: MemberlistMember): void;
  /** Called when a node at a different address claims the name of a member. `existing` keeps the name. */
  notifyConflict(existing: MemberlistMember, other: MemberlistMember): void;
  /** Validates the member list of a joining peer before it is merged. @returns The reason for rejecting it, or null. */
  notifyMerge(peers: readonly MemberlistMember[]): string | null | Promise<string | null>;
  /** Validates a member before it is marked alive. @returns The reason for ignoring the message, or null. */
  notifyAlive(peer: MemberlistMember): string | null;
  /** Returns the payload that is attached to every ack, at most a few hundred bytes. */
  ackPayload(): Uint8Array;
  /**
   * Called when a direct probe is acknowledged.
   * @param rttMs The round-trip time.
   * @param payload The peer's `ackPayload`.
   */
  notifyPingComplete(other: MemberlistMember, rttMs: number, payload: Uint8Array): void;
  /** Called for each ping that this node answers. The sender's name is "" if the ping does not state it. */
  notifyPinged(sender: string): void;
}

export interface MemberlistOptions {
  /** The node name. It must be unique in the pool and not empty. */
  readonly name: string;
  /** The UDP and TCP listen address. Port 0 selects a free port. */
  readonly bind: SocketAddress;
  /** The address advertised to peers. It defaults to the bind address and is required if that is a wildcard. */
  readonly advertise?: SocketAddress;
  /** The timing settings, usually based on `lanProfile` or `wanProfile`. */
  readonly profile: MemberlistProfile;
  /**
   * The delegate's protocol versions (min, max, current). The default is 0, 0, 0. Serf agents use 2, 5, 5 and Consul
   * uses 2, 5, 4.
   */
  readonly delegateVersions?: VersionRange;
  readonly delegate?: Partial<MemberlistDelegate>;
  /** Turns encryption on. */
  readonly keyring?: Keyring;
  /** Whether to reject unencrypted messages. The default is true. It has no effect without a keyring. */
  readonly verifyIncoming?: boolean;
  /** Whether to encrypt outgoing messages. The default is true. It has no effect without a keyring. */
  readonly verifyOutgoing?: boolean;
  /**
   * The pool label that memberlist 0.3 and later support, at most 255 bytes. By default there is none, as in Consul
   * 1.8.
   */
  readonly label?: string;
  /** The CIDR ranges that members must be in, such as `10.0.0.0/8`. An empty or missing list allows all addresses. */
  readonly allowedNetworks?: readonly string[];
  /** Looks up a host name for `join`; without it only IP addresses can be joined. */
  readonly resolve?: (host: string) => Promise<readonly string[]>;
  /**
   * Members that start in the table as alive, without a broadcast. Simulations of large pools use this option so that
   * thousands of nodes share the same member objects and skip the initial gossip.
   */
  readonly knownMembers?: readonly MemberlistMember[];
  readonly clock: Clock;
  readonly random: Random;
  readonly datagrams: DatagramNetwork;
  readonly streams: StreamNetwork;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export interface JoinResult {
  /** The number of addresses that responded. */
  readonly joined: number;
  /** One error message for each address that failed. */
  readonly errors: readonly string[];
}

export interface Memberlist {
  readonly name: string;
  /** The bound UDP and TCP address. It is valid after `start`. */
  readonly local: SocketAddress;
  /** The local member; valid after `start`. */
  readonly localMember: MemberlistMember;
  /** Keys in use; undefined without encryption. Changes take effect at once. */
  readonly keyring: Keyring | undefined;
  /** The local health score, from 0 (healthy) to `awarenessMax` − 1. */
  readonly healthScore: number;
  /** The number of alive or suspect members, including the local member. */
  readonly numAlive: number;
  /** The number of records, including dead and left members. This is `n` in the scaling formulas. */
  readonly numRecords: number;
  /** The number of membership messages in the broadcast queue, which indicates how busy the pool is. */
  readonly queuedBroadcasts: number;

  /** Resumes the gossip ticker, which sleeps from the first tick that has nothing to send. */
  wakeGossip(): void;
  /** Binds the sockets and starts the node. @throws Error if binding fails or the options are invalid. */
  start(): Promise<void>;
  /**
   * Exchanges state with each address in order (`host`, `host:port`, `[v6]:port` or `name/host:port`). Success does not
   * prove that this node was admitted, because a peer that rejects the merge does not report it.
   */
  join(addresses: readonly string[]): Promise<JoinResult>;
  /**
   * Pings `ip:port` over TCP, and resolves to whether a node with this name responded in time. Unlike a join, a ping
   * changes the member list of neither side.
   */
  ping(name: string, address: string, timeoutMs: number): Promise<boolean>;
  /**
   * Broadcasts that this member is leaving. The node keeps responding until `shutdown`.
   * @param timeoutMs How long to wait for the broadcast to be transmitted.
   * @throws Error on timeout. The member still counts as leaving.
   */
  leave(timeoutMs: number): Promise<void>;
  /** Stops immediately without notifying peers. They detect a failure unless `leave` was called first. */
  shutdown(): Promise<void>;
  /** Every record, the local one included, in no particular order. */
  members(): readonly MemberlistMember[];
  member(name: string): MemberlistMember | undefined;
  /** Returns up to `count` distinct members that satisfy `accept`, in random order. */
  randomMembers(count: number, accept: (member: MemberlistMember) => boolean): readonly MemberlistMember[];
  /**
   * Reads the delegate's metadata again and broadcasts it with a new incarnation.
   * @throws Error if the metadata is too long, or if the broadcast takes longer than `timeoutMs`. The broadcast
   * continues after a timeout.
   */
  updateNode(timeoutMs: number): Promise<void>;
  /** Sends a user message over UDP. It may be lost. */
  sendBestEffort(to: SocketAddress, message: Uint8Array): void;
  /** Sends a user message over TCP. @throws Error if the peer is unreachable. */
  sendReliable(to: SocketAddress, message: Uint8Array): Promise<void>;
}
