/**
 * Applies SWIM's alive, suspect and dead messages to the member table. Incarnation numbers order the messages about a
 * node. Only the node itself increments its incarnation, which is how it refutes a suspicion.
 */
import type { Clock, Logger, Metrics, Random } from '../../../base/interfaces/index.ts';
import { formatIpBytes } from '../../../base/lib/index.ts';
import type { LocalHealthScore } from './local-health-score.ts';
import { BroadcastQueue } from './broadcast-queue.ts';
import { MemberRecord, MemberTable, versionBytesOf } from './member-table.ts';
import { Suspicion, suspicionTimes } from './suspicion.ts';
import type { MemberlistProfile } from './timing-profiles.ts';
import {
  type MemberlistDelegate,
  type MemberlistMember,
  type MemberState,
  metaBytesMax,
  nameBytesMax,
  recordsMax,
} from './types.ts';
import { isAddress, sameBytes } from './wire/address.ts';
import {
  type Alive,
  alive,
  type Dead,
  dead,
  encodeMessage,
  messageType,
  type PushPullNode,
  type Suspect,
  suspect,
} from './wire/messages.ts';
import { sameVersions, versionBytesLength, versionsOf } from './wire/versions.ts';

/** The highest incarnation number that is plausible at the Unix epoch. A member needs one number per refutation. */
const incarnationMaxAtEpoch = 2 ** 24;
/** The highest incarnation number that the wire format can hold. */
const incarnationMax = 0xffff_ffff;
/**
 * The length limit of the broadcast queue. It equals the record limit because the queue holds at most one message per
 * member.
 */
const broadcastsMax = recordsMax;

/**
 * The maximum number of alive messages per gossip interval that this node sends directly to members that reported it as
 * suspect or dead. Normal operation needs fewer, and the limit prevents traffic amplification.
 */
const directRefutationsMax = 8;

const noBytes: Uint8Array = new Uint8Array();
const states: readonly MemberState[] = ['alive', 'suspect', 'dead', 'left'];

export class StateTransitions {
  readonly table: MemberTable;
  readonly broadcasts: BroadcastQueue;
  readonly #selfName: string;
  readonly #profile: MemberlistProfile;
  readonly #awareness: LocalHealthScore;
  readonly #delegate: Partial<MemberlistDelegate>;
  readonly #isAllowed: (address: string) => boolean;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #sendToAccuser: (accuser: MemberlistMember, message: Uint8Array) => void;
  #self: MemberRecord | undefined;
  #isLeaving = false;
  #isStopped = false;
  /**
   * The number of alive messages that `#refuteDirectly` has sent or suppressed in the current rate limit window, and
   * the start of that window in monotonic ms. A window lasts one gossip interval.
   */
  #directRefutations = { count: 0, sinceMs: 0 };

  constructor(options: {
    readonly name: string;
    readonly profile: MemberlistProfile;
    readonly awareness: LocalHealthScore;
    readonly delegate: Partial<MemberlistDelegate>;
    readonly isAllowed: (address: string) => boolean;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
    readonly metrics: Metrics;
    /** Sends one message directly to one member. */
    readonly sendToAccuser: (accuser: MemberlistMember, message: Uint8Array) => void;
    /** Called for each remote member that is added to the table. */
    readonly onPeerAdded: () => void;
    readonly onBroadcastQueued: () => void;
  }) {
    this.#selfName = options.name;
    this.#sendToAccuser = options.sendToAccuser;
    this.#profile = options.profile;
    this.#awareness = options.awareness;
    this.#delegate = options.delegate;
    this.#isAllowed = options.isAllowed;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
    this.table = new MemberTable(options.random, options.onPeerAdded);
    this.broadcasts = new BroadcastQueue({
      retransmitMultiplier: options.profile.retransmitMultiplier,
      memberCount: () => this.table.size,
      lengthMax: broadcastsMax,
      onQueued: options.onBroadcastQueued,
    });
  }

  /** The record of the local member. @throws Error if it has not been added yet. */
  get self(): MemberRecord {
    if (this.#self === undefined) throw new Error('memberlist: not started');
    return this.#self;
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Cancels all suspicion timers. */
  stop(): void {
    this.#isStopped = true;
    for (const record of this.table.all()) record.suspicion?.cancel();
  }

  /** Adds the local member to the table and broadcasts an alive message for it. */
  addSelf(member: MemberlistMember): void {
    this.#self = new MemberRecord(member, this.#clock.monotonicMs());
    this.table.add(this.#self);
    this.#broadcastAlive(member);
    this.#delegate.notifyJoin?.(member);
  }

  /** Adds members to the table without broadcasting them. */
  addKnown(members: readonly MemberlistMember[]): void {
    for (const member of members) {
      if (this.table.get(member.name) !== undefined) continue;
      this.table.add(new MemberRecord(member, this.#clock.monotonicMs()));
      this.#delegate.notifyJoin?.(member);
    }
  }

  /** Broadcasts new local metadata. @param onSent Called when the broadcast has finished or has been superseded. */
  updateSelf(meta: Uint8Array, onSent: () => void): void {
    const { member } = this.self;
    const updated = { ...member, meta, incarnation: nextIncarnation(member.incarnation) };
    this.table.replace(this.self, updated);
    this.#broadcastAlive(updated, onSent);
    if (!sameBytes(member.meta, meta)) this.#delegate.notifyUpdate?.(updated);
  }

  /** Broadcasts that the local member is leaving. @param onSent See `updateSelf`. */
  leave(onSent: () => void): void {
    this.#isLeaving = true;
    const { name, incarnation } = this.self.member;
    this.#markDead(this.self, { Incarnation: incarnation, Node: name, From: name }, onSent);
  }

  /** @param sender The source address of the message, if it is known. */
  alive(message: Alive, sender?: string): void {
    const name = message.Node;
    if ((name === this.#selfName && this.#isLeaving) || this.#isImplausible(message)) return;
    const known = this.table.get(name);
    if (known !== undefined && known !== this.#self && isRedundant(message, known.member)) return;
    const reported = this.#memberOf(message, known?.member);
    if (reported === undefined) {
      this.#logger.warn('ignoring an alive message with invalid fields', { node: name.slice(0, nameBytesMax) });
      return;
    }
    if (sender !== undefined && !this.#isAllowed(sender)) {
      this.#logger.debug('dropping alive message from a network that is not allowed', { node: name, from: sender });
      return;
    }
    const rejection = name === this.#selfName ? null : (this.#delegate.notifyAlive?.(reported) ?? null);
    if (rejection !== null) {
      this.#logger.warn('ignoring alive message', { node: name, reason: rejection });
      return;
    }
    if (known === undefined) {
      this.#addNew(reported);
      return;
    }
    const moved = !sameAddress(known.member, reported);
    if (moved && (!this.#mayReplace(known) || !this.#addressAllowed(reported))) {
      this.#conflict(known.member, reported);
      return;
    }
    if (known === this.#self) {
      if (reported.incarnation < known.member.incarnation) return;
      this.#endSuspicion(known);
      const isEcho =
        reported.incarnation === known.member.incarnation &&
        sameBytes(reported.meta, known.member.meta) &&
        sameVersions(reported, known.member);
      if (!isEcho) this.#refute(reported.incarnation);
      return;
    }
    if (!moved && reported.incarnation <= known.member.incarnation) return;
    this.#endSuspicion(known);
    const before = known.member;
    this.#metrics.count(['memberlist', 'msg', 'alive']);
    this.#broadcastAlive(reported);
    if (before.state !== 'alive') known.stateChangedMs = this.#clock.monotonicMs();
    this.table.replace(known, reported);
    if (before.state === 'dead' || before.state === 'left') this.#delegate.notifyJoin?.(reported);
    else if (!sameBytes(before.meta, reported.meta)) this.#delegate.notifyUpdate?.(reported);
  }

  suspect(message: Suspect): void {
    const record = this.table.get(message.Node);
    if (record === undefined || this.#isImplausible(message) || this.#isOutdated(message, record)) return;
    if (record.suspicion !== undefined && message.Incarnation === record.member.incarnation) {
      if (record.suspicion.confirm(message.From)) this.#broadcastSuspect(message);
      return;
    }
    if (!record.isPresent) return;
    if (record === this.#self) {
      this.#logger.warn('refuting a suspect message', { from: message.From });
      this.#refute(message.Incarnation);
      this.#refuteDirectly(message.From);
      return;
    }
    // If the member is already suspected at a lower incarnation number, this node missed the alive message that refuted
    // the old suspicion. The old suspicion is cancelled and a new one starts.
    this.#endSuspicion(record);
    this.#metrics.count(['memberlist', 'msg', 'suspect']);
    this.#broadcastSuspect(message);
    const changedMs = this.#clock.monotonicMs();
    record.stateChangedMs = changedMs;
    this.table.replace(record, { ...record.member, state: 'suspect', incarnation: message.Incarnation });
    const times = suspicionTimes(this.#profile, this.table.size);
    record.suspicion = new Suspicion(this.#clock, message.From, times, (confirmations) => {
      if (record.member.state !== 'suspect' || record.stateChangedMs !== changedMs) return;
      if (times.k > 0 && confirmations < times.k) this.#metrics.count(['memberlist', 'degraded', 'timeout']);
      this.#logger.info('marking as failed, suspect timeout reached', { node: record.name, confirmations });
      this.dead({ Incarnation: record.member.incarnation, Node: record.name, From: this.#selfName });
    });
  }

  dead(message: Dead): void {
    const record = this.table.get(message.Node);
    if (record === undefined || this.#isImplausible(message) || this.#isOutdated(message, record)) return;
    this.#endSuspicion(record);
    if (!record.isPresent) return;
    if (record === this.#self) {
      this.#logger.warn('refuting a dead message', { from: message.From });
      this.#refute(message.Incarnation);
      this.#refuteDirectly(message.From);
      return;
    }
    this.#markDead(record, message);
  }

  /**
   * Converts the entries of a push/pull to members. Malformed entries, which could harm this node or its peers, are
   * skipped. It yields after each entry.
   */
  *remoteMembers(nodes: readonly PushPullNode[]): Generator<void, readonly MemberlistMember[]> {
    const members: MemberlistMember[] = [];
    for (const node of nodes) {
      const state = states[node.State];
      const member = this.#memberOf({ ...node, Node: node.Name }, this.table.get(node.Name)?.member);
      if (member !== undefined && state !== undefined) members.push({ ...member, state });
      yield;
    }
    const count = nodes.length - members.length;
    if (count > 0) this.#logger.warn('ignoring members with invalid fields in a push/pull', { count });
    return members;
  }

  /** Merges one entry of a peer's member list. */
  merge(member: MemberlistMember): void {
    // A long list is merged in time slices, between which the node may have been shut down.
    if (this.#isStopped) return;
    const { name: Node, incarnation: Incarnation } = member;
    switch (member.state) {
      case 'alive':
        this.alive(aliveOf(member));
        break;
      case 'left':
        this.dead({ Incarnation, Node, From: Node });
        break;
      // A member that the peer reports as dead is only marked suspect here, so that it has time to announce that it is
      // alive.
      case 'dead':
      case 'suspect':
        this.suspect({ Incarnation, Node, From: this.#selfName });
    }
  }

  /** Adds a member that is not in the table yet. */
  #addNew(reported: MemberlistMember): void {
    // An alive message is accepted only if its incarnation is higher than the stored one. An unknown member counts as
    // having incarnation 0, so a message with incarnation 0 is ignored.
    if (reported.incarnation === 0 || !this.#addressAllowed(reported)) return;
    if (this.table.size >= recordsMax) {
      this.#metrics.count(['memberlist', 'records', 'dropped']);
      return;
    }
    this.#metrics.count(['memberlist', 'msg', 'alive']);
    this.table.add(new MemberRecord(reported, this.#clock.monotonicMs()));
    this.#broadcastAlive(reported);
    this.#delegate.notifyJoin?.(reported);
  }

  /**
   * Returns whether a message has an incarnation number that no member reaches by itself. The highest accepted number
   * rises by one per second, so a member can always refute an accepted message. With a fixed limit, it could not refute
   * a message at that limit.
   */
  #isImplausible({ Node, Incarnation }: Alive | Suspect | Dead): boolean {
    if (Incarnation <= incarnationMaxAtEpoch) return false;
    if (Incarnation <= Math.min(incarnationMaxAtEpoch + this.#clock.wallMs() / 1000, incarnationMax - 1)) return false;
    this.#logger.warn('ignoring a message with an implausible incarnation number', {
      node: Node.slice(0, nameBytesMax),
      incarnation: Incarnation,
    });
    return true;
  }

  /**
   * Returns whether a suspect or dead message has an outdated incarnation number. If such a message is about the local
   * node, its sender missed this node's newer alive message, so that message is sent to it again.
   */
  #isOutdated(message: Suspect | Dead, record: MemberRecord): boolean {
    if (message.Incarnation >= record.member.incarnation) return false;
    if (record === this.#self && !this.#isLeaving) this.#refuteDirectly(message.From);
    return true;
  }

  /**
   * Sends an alive message directly to the member that reported this node as suspect or dead (the accuser). Gossip may
   * not deliver the alive message to that member, and Go's memberlist does not respond to outdated reports. Without
   * this message, the accuser would consider this node failed until the next full state exchange (push/pull).
   */
  #refuteDirectly(name: string): void {
    const accuser = this.table.get(name);
    if (accuser === undefined || accuser === this.#self || !accuser.isPresent) return;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#directRefutations.sinceMs >= this.#profile.gossipIntervalMs)
      this.#directRefutations = { count: 0, sinceMs: nowMs };
    if (this.#directRefutations.count++ >= directRefutationsMax) return;
    this.#sendToAccuser(accuser.member, encodeMessage(messageType.alive, alive, aliveOf(this.self.member)));
  }

  /** Refutes a message that misreports this node's state by broadcasting an alive message with a higher incarnation. */
  #refute(accusedIncarnation: number): void {
    const { member } = this.self;
    this.#awareness.apply(1);
    const refuted: MemberlistMember = {
      ...member,
      incarnation: nextIncarnation(Math.max(member.incarnation, accusedIncarnation)),
    };
    this.table.replace(this.self, refuted);
    this.#broadcastAlive(refuted);
  }

  #markDead(record: MemberRecord, message: Dead, onSent?: () => void): void {
    this.#metrics.count(['memberlist', 'msg', 'dead']);
    this.broadcasts.queue(encodeMessage(messageType.dead, dead, message), {
      name: message.Node,
      ...(onSent === undefined ? {} : { onFinished: onSent }),
    });
    record.stateChangedMs = this.#clock.monotonicMs();
    this.table.replace(record, {
      ...record.member,
      incarnation: message.Incarnation,
      state: message.Node === message.From ? 'left' : 'dead',
    });
    this.#delegate.notifyLeave?.(record.member);
  }

  /** Returns whether a node at another address may take over the name. */
  #mayReplace(record: MemberRecord): boolean {
    const { deadNodeReclaimMs } = this.#profile;
    if (record.member.state === 'left') return true;
    if (record.member.state !== 'dead' || deadNodeReclaimMs === 0) return false;
    return this.#clock.monotonicMs() - record.stateChangedMs > deadNodeReclaimMs;
  }

  #addressAllowed(member: MemberlistMember): boolean {
    if (this.#isAllowed(member.address)) return true;
    this.#logger.warn('rejected a node from a network that is not allowed', {
      node: member.name,
      address: member.address,
    });
    return false;
  }

  #conflict(existing: MemberlistMember, other: MemberlistMember): void {
    this.#logger.error('conflicting address: another node claims the name of a member', {
      node: existing.name,
      existing: `${existing.address}:${existing.port}`,
      conflicting: `${other.address}:${other.port}`,
      state: existing.state,
    });
    this.#delegate.notifyConflict?.(existing, other);
  }

  #endSuspicion(record: MemberRecord): void {
    record.suspicion?.cancel();
    record.suspicion = undefined;
  }

  #broadcastAlive(member: MemberlistMember, onSent?: () => void): void {
    this.broadcasts.queue(encodeMessage(messageType.alive, alive, aliveOf(member)), {
      name: member.name,
      ...(onSent === undefined ? {} : { onFinished: onSent }),
    });
  }

  #broadcastSuspect(message: Suspect): void {
    this.broadcasts.queue(encodeMessage(messageType.suspect, suspect, message), { name: message.Node });
  }

  /**
   * Builds a member from an alive message. Returns undefined if the message is malformed and must not be forwarded: the
   * Go implementation crashes on a short version array.
   */
  #memberOf(message: Alive, known: MemberlistMember | undefined): MemberlistMember | undefined {
    const versionBytes = message.Vsn ?? noBytes;
    const addressBytes = message.Addr ?? noBytes;
    const meta = message.Meta ?? noBytes;
    const isValid =
      message.Node !== '' &&
      message.Node.length <= nameBytesMax &&
      versionBytes.length === versionBytesLength &&
      isAddress(addressBytes) &&
      meta.length <= metaBytesMax;
    const versions = versionsOf(versionBytes);
    const { min, max } = versions.protocol;
    if (!isValid || min === 0 || max === 0 || min > max) {
      this.#metrics.count(['memberlist', 'msg', 'malformed']);
      return undefined;
    }
    const sameAddress = known !== undefined && sameBytes(known.addressBytes, addressBytes);
    return {
      name: message.Node,
      address: sameAddress ? known.address : formatIpBytes(addressBytes),
      addressBytes: sameAddress ? known.addressBytes : addressBytes,
      // If the message has port 0, the member is assumed to use the same port as the local node.
      port: message.Port === 0 ? (this.#self?.member.port ?? 0) : message.Port,
      meta,
      state: 'alive',
      incarnation: message.Incarnation,
      ...versions,
    };
  }
}

function aliveOf(member: MemberlistMember): Alive {
  return {
    Incarnation: member.incarnation,
    Node: member.name,
    Addr: member.addressBytes,
    Port: member.port,
    Meta: member.meta.length === 0 ? null : member.meta,
    Vsn: versionBytesOf(member),
  };
}

/**
 * Detects an alive message that contains nothing new. Most gossip is redundant, so this check precedes all other work.
 */
function isRedundant(message: Alive, known: MemberlistMember): boolean {
  return (
    message.Incarnation <= known.incarnation &&
    message.Port === known.port &&
    message.Addr !== null &&
    sameBytes(message.Addr, known.addressBytes)
  );
}

function sameAddress(a: MemberlistMember, b: MemberlistMember): boolean {
  return a.port === b.port && sameBytes(a.addressBytes, b.addressBytes);
}

function nextIncarnation(incarnation: number): number {
  return Math.min(incarnation + 1, incarnationMax);
}
