/**
 * Decides what happens to the catalog's nodes that are missing from the leader's gossip pool. A server that has
 * restarted knows no members, and gossip does not probe a member that it has forgotten.
 *
 * If this server remembers the node's gossip address, it probes the node until the node rejoins or is removed. Silence
 * counts against the node only after another node has responded, because this server's own network may be down.
 *
 * Without that address, silence proves nothing, because the catalog has no gossip port, and a restored node may belong
 * to another cluster. Such a node gets time to rejoin by itself.
 */
import { type Clock, type Logger, sleep } from '../../../base/interfaces/index.ts';
import { ConcurrencyLimiter, pacer } from '../../../base/lib/index.ts';
import { type Node, serfHealthCheckId } from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { FormerMembers } from '../cluster-interface.ts';

/** How long a missing node has to rejoin by itself before it is removed, in ms. Agents try to reach a lost server every 30 s. */
export const rejoinMs = 60_000;
/** The shortest time for which a node must be silent before it counts as failed, in ms. It allows for two probes. */
const silenceMsMin = 4_000;
/** The same time after a late first response, in ms. A network that was down may return to the nodes some seconds apart. */
const lateSilenceMsMin = 10_000;
/** The timeout of one probe, in ms. It allows for one lost SYN. */
const probeTimeoutMs = 2_000;
/** The interval between reviews of the missing nodes, and between the probes of one node, in ms. */
const intervalMs = 1_000;
/** The maximum number of nodes that are probed at once. It bounds the sockets and the kernel's unresolved neighbours. */
const probesMax = 256;

interface MissingNode {
  readonly node: Node;
  /** When this leader first missed the node, in monotonic ms. */
  readonly sinceMs: number;
  /** The earliest time at which the node is removed, in monotonic ms. */
  removableAtMs: number;
  /** Since when the node's silence counts against it, in monotonic ms. */
  silentSinceMs: number | undefined;
  isProbing: boolean;
}

interface MissingNodesDeps {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** It is undefined if the server has no gossip pool. */
  readonly formerMembers: FormerMembers | undefined;
  readonly isMember: (node: Node) => boolean;
  /** Returns whether gossip lists a live member other than this server. */
  readonly hasLivePeer: () => boolean;
  /** Returns true during the first {@link rejoinMs} after the server's start or a restore. */
  readonly awaitsRejoins: () => boolean;
  readonly markFailed: (node: Node) => Promise<void>;
  readonly remove: (node: Node, hasLeft: boolean) => Promise<void>;
}

/** An instance lasts for one term of leadership. The catalog keeps its results for the next leader. */
export class MissingNodes {
  readonly #deps: MissingNodesDeps;
  readonly signal: AbortSignal;
  readonly #nodes = new Map<string, MissingNode>();
  readonly #probes = new ConcurrencyLimiter(probesMax);
  #isReviewing = false;
  /** When this leader first heard from another node, in monotonic ms. */
  #firstContactMs: number | undefined;

  /** @param signal Aborts when the leadership ends. */
  constructor(deps: MissingNodesDeps, signal: AbortSignal) {
    this.#deps = deps;
    this.signal = signal;
  }

  /** Follows these nodes in the background until each has rejoined or has been removed. */
  follow(nodes: readonly Node[]): void {
    const sinceMs = this.#deps.clock.monotonicMs();
    for (const node of nodes) {
      if (this.#nodes.has(node.Node)) continue;
      const removableAtMs = sinceMs + this.#removalDelayMs(node);
      this.#nodes.set(node.Node, { node, sinceMs, removableAtMs, silentSinceMs: undefined, isProbing: false });
    }
    if (!this.#isReviewing) void this.#reviewAll();
  }

  #removalDelayMs(node: Node): number {
    // The previous leader may have marked the node as failed only a moment ago.
    if (this.#deps.formerMembers?.hasAddress(node.Node) === true) return rejoinMs;
    // The previous leader may have heard of a new member a moment before this one.
    return this.#healthOf(node) === 'passing' ? silenceMsMin : 0;
  }

  async #reviewAll(): Promise<void> {
    const { clock, logger, hasLivePeer } = this.#deps;
    this.#isReviewing = true;
    while (this.#nodes.size > 0 && !this.signal.aborted) {
      if (hasLivePeer()) this.#firstContactMs ??= clock.monotonicMs();
      const yieldIfDue = pacer(clock);
      for (const missing of this.#nodes.values()) {
        if (this.signal.aborted) break;
        await this.#review(missing).catch((error: unknown) =>
          logger.error('failed to deregister a node that is no longer a member', { node: missing.node.Node, error }),
        );
        await yieldIfDue();
      }
      if (this.#nodes.size > 0) await sleep(clock, intervalMs, this.signal).catch(() => undefined);
    }
    this.#isReviewing = false;
  }

  async #review(missing: MissingNode): Promise<void> {
    const { clock, formerMembers, awaitsRejoins, remove } = this.#deps;
    const { node } = missing;
    if (!this.#isMissing(node)) {
      this.#nodes.delete(node.Node);
      return;
    }
    const hasAddress = formerMembers?.hasAddress(node.Node) === true;
    const hasLeft = formerMembers?.hasLeft(node.Node) === true;
    const mustFailFirst = hasAddress && this.#healthOf(node) === 'passing';
    const isOverdue = !awaitsRejoins() && clock.monotonicMs() >= missing.removableAtMs;
    if (!mustFailFirst && (hasLeft || isOverdue)) {
      // If the removal fails, the next full reconciliation reports the node again.
      this.#nodes.delete(node.Node);
      await remove(node, hasLeft);
    } else if (hasAddress && !missing.isProbing) void this.#probe(missing, formerMembers);
  }

  async #probe(missing: MissingNode, formerMembers: FormerMembers): Promise<void> {
    const { clock, logger, markFailed } = this.#deps;
    const { node } = missing;
    missing.isProbing = true;
    try {
      await this.#probes.run(() => this.#reconnect(missing, formerMembers));
      if (!this.#isMissing(node) || this.#healthOf(node) !== 'passing') return;
      if (clock.monotonicMs() < this.#failsAtMs(missing, formerMembers)) return;
      missing.removableAtMs = clock.monotonicMs() + rejoinMs;
      await markFailed(node);
    } catch (error) {
      if (!this.signal.aborted) logger.error('failed to mark a missing node as failed', { node: node.Node, error });
    } finally {
      missing.isProbing = false;
    }
  }

  /** Tries once to reconnect to the node, and records its response or its silence. */
  async #reconnect(missing: MissingNode, formerMembers: FormerMembers): Promise<void> {
    const { clock } = this.#deps;
    const { node } = missing;
    if (!this.#isMissing(node)) return;
    const startMs = clock.monotonicMs();
    if (await formerMembers.reconnect(node.Node, probeTimeoutMs)) {
      this.#firstContactMs ??= clock.monotonicMs();
      missing.silentSinceMs = undefined;
    } else if (this.#firstContactMs !== undefined) {
      missing.silentSinceMs ??= Math.max(startMs, this.#firstContactMs);
    } else if (formerMembers.hasLeft(node.Node)) {
      // With `force-leave`, the operator has confirmed that the fault is the node's.
      missing.silentSinceMs ??= startMs;
    }
  }

  #failsAtMs({ sinceMs, silentSinceMs }: MissingNode, { suspicionMs }: FormerMembers): number {
    // This also applies to an agent that responds but cannot join, such as one that has moved to another datacenter.
    if (silentSinceMs === undefined) return sinceMs + Math.max(rejoinMs, suspicionMs);
    const wasNetworkLate = this.#firstContactMs !== undefined && this.#firstContactMs > sinceMs + probeTimeoutMs;
    return silentSinceMs + Math.max(wasNetworkLate ? lateSilenceMsMin : silenceMsMin, suspicionMs);
  }

  #isMissing(node: Node): boolean {
    // The catalog ignores case, so the name can now belong to a renamed node or to another one.
    const current = this.#deps.store.node(node.Node);
    if (this.signal.aborted || current?.Node !== node.Node) return false;
    return this.#healthOf(current) !== undefined && !this.#deps.isMember(current);
  }

  #healthOf({ Node }: Node): string | undefined {
    return this.#deps.store.nodeCheck(Node, serfHealthCheckId)?.Status;
  }
}
