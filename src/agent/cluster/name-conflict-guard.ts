/**
 * Prevents an agent from overwriting the catalog entry of a live node with the same name, for example after a machine
 * was cloned. Gossip reports the conflict to both agents. The catalog shows which of them the cluster has admitted.
 *
 * A conflict also occurs when an agent changes its address, because gossip still lists the old address. That agent
 * delays its catalog writes until gossip marks the old address as failed.
 */
import type { Clock, ProblemReporter } from '../../base/interfaces/index.ts';
import { isAclDenial, type NamedCaller, serfHealthCheckId } from '../../base/model/index.ts';
import { duplicateNodeNameProblem } from '../problems/duplicate-node-name.ts';

/** The interval between catalog lookups during a conflict, in ms. */
const lookupIntervalMs = 3_000;

export interface NameConflictGuardOptions {
  readonly caller: NamedCaller;
  readonly datacenter: string;
  readonly nodeName: string;
  readonly nodeAddress: string;
  readonly token: () => string;
  readonly clock: Clock;
  readonly problems: ProblemReporter;
  /** Suspends and resumes this agent's writes to the catalog. */
  readonly sync: { pause(): void; resume(): void };
}

export class NameConflictGuard {
  readonly #options: NameConflictGuardOptions;
  /** The address of the other agent, while the conflict lasts. */
  #otherAddress: string | undefined;

  constructor(options: NameConflictGuardOptions) {
    this.#options = options;
  }

  /** Called when gossip finds this agent's name at another address. */
  conflict(address: string): void {
    // A conflict with an agent on the same host is ignored, because both have the same address in the catalog.
    if (address === this.#options.nodeAddress) return;
    const isNew = this.#otherAddress === undefined;
    this.#otherAddress = address;
    if (!isNew) return;
    this.#options.sync.pause();
    void this.#check();
  }

  async #check(): Promise<void> {
    const { nodeName, clock, problems, sync } = this.#options;
    const status = await this.#lookUpName();
    if (status === 'available') {
      this.#otherAddress = undefined;
      problems.clear('duplicate_node_name');
      sync.resume();
      return;
    }
    if (status === 'taken') problems.raise(duplicateNodeNameProblem(nodeName, this.#otherAddress!));
    clock.after(lookupIntervalMs, () => void this.#check());
  }

  async #lookUpName(): Promise<'taken' | 'available' | 'unknown'> {
    const { caller, datacenter, nodeName, token } = this.#options;
    const request = { Datacenter: datacenter, Node: nodeName, Token: token() };
    try {
      const { NodeServices } = await caller.call('Catalog.NodeServiceList', request);
      if (NodeServices.Node?.Address !== this.#otherAddress) return 'available';
      const { HealthChecks } = await caller.call('Health.NodeChecks', request);
      const isAlive = HealthChecks.some(({ CheckID, Status }) => CheckID === serfHealthCheckId && Status === 'passing');
      return isAlive ? 'taken' : 'available';
    } catch (error) {
      // If ACLs deny the lookup, the name is treated as available. Anti-entropy then resumes and reports the denial.
      // This is safe, because a rejected token cannot overwrite the other node's catalog entry.
      return isAclDenial(error) ? 'available' : 'unknown';
    }
  }
}
