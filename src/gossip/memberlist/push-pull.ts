/**
 * Implements push/pull, in which two members exchange their full state. It repairs lost gossip and is also how a node
 * joins. The receiver replies before it merges, so the initiator is not informed if the merge is rejected.
 */
import type { Logger, Metrics } from '../../interfaces/index.ts';
import { encodedMember } from './member-table.ts';
import type { StateTransitions } from './state-transitions.ts';
import type { MemberlistDelegate } from './types.ts';
import { encodePushPull, type StreamMessage } from './wire/stream-message.ts';
import { validateVersions } from './wire/versions.ts';

export type PushPullMessage = Extract<StreamMessage, { readonly type: 'pushPull' }>;

export class PushPull {
  readonly #transitions: StateTransitions;
  readonly #delegate: Partial<MemberlistDelegate>;
  readonly #logger: Logger;
  readonly #metrics: Metrics;

  constructor(options: {
    readonly transitions: StateTransitions;
    readonly delegate: Partial<MemberlistDelegate>;
    readonly logger: Logger;
    readonly metrics: Metrics;
  }) {
    this.#transitions = options.transitions;
    this.#delegate = options.delegate;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
  }

  /** Encodes all records, including the local member and dead members. */
  localState(isJoin: boolean): Uint8Array {
    const nodes = this.#transitions.table.all().map(({ member }) => encodedMember(member));
    return encodePushPull(isJoin, nodes, this.#delegate.localState?.(isJoin) ?? new Uint8Array());
  }

  /**
   * Merges the state of a peer.
   * @throws Error if the versions are incompatible or the delegate rejects the merge. Nothing is merged in that case.
   */
  merge({ join, nodes, userState }: PushPullMessage): void {
    this.#metrics.sample(['memberlist', 'pushPullNodes'], nodes.length);
    const members = this.#transitions.remoteMembers(nodes);
    const problem =
      validateVersions(members, this.#transitions.table.all()) ??
      (join ? (this.#delegate.notifyMerge?.(members) ?? null) : null);
    if (problem !== null) throw new Error(problem);
    this.#transitions.merge(members);
    if (userState.length > 0) this.#delegate.mergeRemoteState?.(userState, join);
  }

  /** Runs {@link merge} on the receiving side, which has already replied and can only log an error. */
  mergeIncoming(request: PushPullMessage, from: string): void {
    try {
      this.merge(request);
    } catch (error) {
      this.#logger.error('failed push/pull merge', { from, error: (error as Error).message });
    }
  }
}
