/**
 * Handles Serf's intents, which are messages that announce that a member intends to join or leave the pool. Received
 * intents are applied to the member table and rebroadcast. This node broadcasts intents for itself and for failed
 * members that are removed by force.
 */
import { decodeShape } from '../../../base/codec/index.ts';
import type { Clock, Logger } from '../../../base/interfaces/index.ts';
import { BroadcastQueue, type BroadcastQueueOptions, type Memberlist, nameBytesMax } from '../memberlist/index.ts';
import { SerfError } from './events.ts';
import { LamportClock } from './lamport-clock.ts';
import type { Intent, MemberTable } from './member-table.ts';
import { encodeMessage, joinIntent, leaveIntent, messageType } from './messages.ts';

/**
 * The maximum number of members that a leaving node notifies directly. In a small pool, it notifies every member. In a
 * large pool, this burst is harmless, because a busy node already sends as many packets every second.
 */
const directLeaveRecipientsMax = 64;

export class JoinLeaveIntents {
  readonly lamport: LamportClock;
  readonly queue: BroadcastQueue;
  readonly #self: string;
  readonly #memberlist: Memberlist;
  readonly #table: MemberTable;
  readonly #broadcastTimeoutMs: number;
  readonly #clock: Clock;
  readonly #logger: Logger;

  constructor(options: {
    readonly self: string;
    readonly queue: BroadcastQueueOptions;
    readonly memberlist: Memberlist;
    readonly table: MemberTable;
    /** How long to wait for a broadcast to be transmitted. */
    readonly broadcastTimeoutMs: number;
    /** Called whenever the Lamport clock of the intents advances. */
    readonly onTimeAdvanced: () => void;
    readonly clock: Clock;
    readonly logger: Logger;
  }) {
    this.lamport = new LamportClock(options.clock, options.onTimeAdvanced);
    this.queue = new BroadcastQueue(options.queue);
    this.#self = options.self;
    this.#memberlist = options.memberlist;
    this.#table = options.table;
    this.#broadcastTimeoutMs = options.broadcastTimeoutMs;
    this.#clock = options.clock;
    this.#logger = options.logger;
  }

  /** Handles a join intent. @throws MsgpackError */
  handleJoin(message: Uint8Array): void {
    const { LTime, Node } = decodeShape(joinIntent, message.subarray(1));
    if (this.#apply({ type: 'join', node: Node, lTime: LTime, prune: false })) this.queue.queue(message);
  }

  /** Handles a leave intent. @throws MsgpackError */
  handleLeave(message: Uint8Array): void {
    const { LTime, Node, Prune } = decodeShape(leaveIntent, message.subarray(1));
    if (this.#apply({ type: 'leave', node: Node, lTime: LTime, prune: Prune })) this.queue.queue(message);
  }

  /**
   * Merges the intents from a push/pull, and yields after each. They are not rebroadcast, because the peer gossips them
   * itself.
   */
  *merge(statusTimes: Readonly<Record<string, number>>, leftMembers: readonly string[]): Generator<void, void> {
    const left = new Set(leftMembers);
    for (const node of left) {
      const lTime = Object.hasOwn(statusTimes, node) ? statusTimes[node]! : 0;
      this.#apply({ type: 'leave', node, lTime: lTime + 1, prune: false });
      yield;
    }
    for (const node of Object.keys(statusTimes)) {
      if (!left.has(node)) this.#apply({ type: 'join', node, lTime: statusTimes[node]!, prune: false });
      yield;
    }
  }

  /** Broadcasts a join intent for this node. */
  broadcastJoin(): void {
    const lTime = this.lamport.increment();
    this.#table.intent({ type: 'join', node: this.#self, lTime, prune: false });
    this.queue.queue(encodeMessage(messageType.join, joinIntent, { LTime: lTime, Node: this.#self }));
  }

  /** Broadcasts a leave intent for this or another node. @throws SerfError if the broadcast times out. */
  async broadcastLeave(node: string, prune: boolean): Promise<void> {
    const lTime = this.lamport.increment();
    if (this.#table.intent({ type: 'leave', node, lTime, prune }) === 'refute') {
      this.broadcastJoin();
      return;
    }
    if (!this.#table.hasOthersAlive) return;
    const message = encodeMessage(messageType.leave, leaveIntent, { LTime: lTime, Node: node, Prune: prune });
    if (node === this.#self) this.#sendDirectly(message);
    await new Promise<void>((resolve, reject) => {
      const timer = this.#clock.after(this.#broadcastTimeoutMs, () => {
        reject(new SerfError('timed out broadcasting node removal'));
      });
      this.queue.queue(message, {
        onFinished: () => {
          timer.cancel();
          resolve();
        },
      });
    });
  }

  /** @returns Whether the intent should be rebroadcast. */
  #apply(intent: Intent): boolean {
    if (intent.node.length > nameBytesMax || !this.lamport.witness(intent.lTime)) return false;
    const effect = this.#table.intent(intent);
    if (effect === 'refute') {
      this.#logger.debug('serf: Refuting an older leave intent');
      this.broadcastJoin();
    }
    return effect === 'rebroadcast';
  }

  /**
   * Sends this node's leave intent directly to other members, because gossip alone occasionally misses a member (1 in
   * 70 in a pool of nine).
   */
  #sendDirectly(message: Uint8Array): void {
    const { name } = this.#memberlist.localMember;
    const others = this.#memberlist.randomMembers(
      directLeaveRecipientsMax,
      (other) => other.state === 'alive' && other.name !== name,
    );
    for (const { address, port } of others) this.#memberlist.sendBestEffort({ address, port }, message);
  }
}
