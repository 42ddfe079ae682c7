/**
 * Implements push/pull, in which two members exchange their full state. It repairs lost gossip and is also how a node
 * joins. The receiver replies before it merges, so the initiator is not informed if the merge is rejected.
 */
import type { Clock, Logger, Metrics } from '../../../base/interfaces/index.ts';
import { forEachSliced, messageOf, runSliced } from '../../../base/lib/index.ts';
import { encodedMember } from './member-table.ts';
import type { StateTransitions } from './state-transitions.ts';
import type { MemberlistDelegate } from './types.ts';
import { encodePushPull, type StreamMessage } from './wire/stream-message.ts';
import { validateVersions } from './wire/versions.ts';

/**
 * The maximum size of the incoming push/pulls that are being merged at one time, in bytes. Further ones get a reply
 * but are not merged. The limit holds several member lists of a pool with 10,000 members.
 */
const mergingBytesMax = 32 * 1024 * 1024;
/** The estimated memory for one decoded member record, in bytes. */
const recordBytes = 1024;

export type PushPullMessage = Extract<StreamMessage, { readonly type: 'pushPull' }>;

export class PushPull {
  readonly #transitions: StateTransitions;
  readonly #delegate: Partial<MemberlistDelegate>;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #clock: Clock;
  #mergingBytes = 0;

  constructor(options: {
    readonly transitions: StateTransitions;
    readonly delegate: Partial<MemberlistDelegate>;
    readonly logger: Logger;
    readonly metrics: Metrics;
    readonly clock: Clock;
  }) {
    this.#transitions = options.transitions;
    this.#delegate = options.delegate;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
    this.#clock = options.clock;
  }

  /** Encodes all records, including the local member and dead members. */
  localState(isJoin: boolean): Uint8Array {
    const nodes = this.#transitions.table.all().map(({ member }) => encodedMember(member));
    return encodePushPull(isJoin, nodes, this.#delegate.localState?.(isJoin) ?? new Uint8Array());
  }

  /**
   * Merges the state of a peer, in time slices.
   * @throws Error if the versions are incompatible or the delegate rejects the merge. Nothing is merged in that case.
   */
  async merge({ join, nodes, userState }: PushPullMessage): Promise<void> {
    this.#metrics.sample(['memberlist', 'pushPullNodes'], nodes.length);
    const members = await runSliced(this.#clock, this.#transitions.remoteMembers(nodes));
    const problem =
      validateVersions(members, this.#transitions.table.all()) ??
      (join ? ((await this.#delegate.notifyMerge?.(members)) ?? null) : null);
    if (problem !== null) throw new Error(problem);
    await forEachSliced(this.#clock, members, (member) => this.#transitions.merge(member));
    if (userState.length > 0) await this.#delegate.mergeRemoteState?.(userState, join);
  }

  /** Runs {@link merge} on the receiving side, which has already replied and can only log an error. */
  async mergeIncoming(request: PushPullMessage, from: string): Promise<void> {
    if (this.#mergingBytes >= mergingBytesMax) {
      this.#logger.warn('skipping a push/pull merge, because too many are in progress', { from });
      return;
    }
    // The user state keeps the buffer of the whole message in memory.
    const bytes = request.nodes.length * recordBytes + request.userState.buffer.byteLength;
    this.#mergingBytes += bytes;
    try {
      await this.merge(request);
    } catch (error) {
      this.#logger.error('failed push/pull merge', { from, error: messageOf(error) });
    } finally {
      this.#mergingBytes -= bytes;
    }
  }
}
