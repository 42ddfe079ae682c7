/**
 * Prevents a cloned agent from replacing the original agent. A copy of a data directory has the same node ID, and the
 * catalog treats a known ID under a new name as a rename. The LAN pool therefore rejects a new member whose ID belongs
 * to a live member. The ID of a member that has failed or left may be reused, so that a renamed agent can rejoin.
 */
import type { MemberEvent } from '../../cluster/gossip/index.ts';
import type { Clock, ProblemReporter, Timer } from '../../base/interfaces/index.ts';
import { hostPort } from '../../base/lib/index.ts';
import { type Member, memberStatus } from '../../base/model/index.ts';

/**
 * How long a duplicate node ID is reported after the last conflict, in ms. The agent with the duplicate ID retries its
 * join every 30 s, so this period covers several attempts.
 */
const problemLifetimeMs = 90_000;

export interface DuplicateNodeIdGuardOptions {
  readonly nodeName: string;
  readonly nodeId: string;
  readonly clock: Clock;
  readonly problems: ProblemReporter;
  /** Whether this agent is part of a working cluster. */
  readonly hasLeader: () => boolean;
}

export class DuplicateNodeIdGuard {
  readonly #options: DuplicateNodeIdGuardOptions;
  /** Maps the node ID of each live member, including this agent, to its name. The next field is the reverse map. */
  readonly #owners = new Map<string, string>();
  readonly #ids = new Map<string, string>();
  #expiry: Timer | undefined;

  constructor(options: DuplicateNodeIdGuardOptions) {
    this.#options = options;
  }

  membersChanged({ type, members }: MemberEvent): void {
    for (const { Name, Status, Tags } of members) {
      const previousId = this.#ids.get(Name);
      if (previousId !== undefined && this.#owners.get(previousId) === Name) this.#owners.delete(previousId);
      this.#ids.delete(Name);
      const id = Tags['id'] ?? '';
      if (id === '' || type === 'member-reap' || Status !== memberStatus.alive) continue;
      this.#owners.set(id, Name);
      this.#ids.set(Name, id);
    }
  }

  /** Returns the name of the live member that has this node ID. */
  ownerOf(id: string): string | undefined {
    return this.#owners.get(id);
  }

  /**
   * Reports a problem if another live member has this agent's node ID.
   * @param members The members of a cluster that is about to merge with this agent's gossip pool.
   */
  inspect(members: readonly Member[]): void {
    const { nodeName, nodeId, problems } = this.#options;
    const other = members.find(
      ({ Name, Status, Tags }) =>
        Tags['id'] === nodeId && Name !== nodeName && Status !== memberStatus.left && Status !== memberStatus.failed,
    );
    if (other === undefined) return;
    problems.raise({
      code: 'duplicate_node_id',
      cause:
        `Node ${other.Name} (${hostPort(other.Addr, other.Port)}) has the same node ID as this agent, ${nodeId}. ` +
        'The cluster admits only the agent that joined first.',
      remedy:
        'Stop the agent whose data directory was copied, delete that directory or at least its node-id file, remove ' +
        'any node_id setting, and start the agent again. An agent that was only renamed can join as soon as its old ' +
        'name is marked as failed.',
    });
    this.#scheduleExpiry();
  }

  /** Clears the duplicate ID problem after a successful join, which proves that no live member has this agent's ID. */
  joined(): void {
    if (this.#ids.size > 1) this.#options.problems.clear('duplicate_node_id');
  }

  /**
   * Starts a timer that clears the reported duplicate node ID problem. While this agent has no leader, the timer
   * restarts instead, because the cluster may still be rejecting the agent. If the problem were cleared, only another
   * join attempt would report it again.
   */
  #scheduleExpiry(): void {
    const { clock, problems, hasLeader } = this.#options;
    this.#expiry?.cancel();
    this.#expiry = clock.after(problemLifetimeMs, () => {
      if (hasLeader()) problems.clear('duplicate_node_id');
      else this.#scheduleExpiry();
    });
  }
}
