/** Remembers which containers have ever passed, so that a repeated deployment does not accept one that it has rejected. */
import {
  type ContainerVerdict,
  type HealthCheck,
  maintenanceOf,
  portWaitOf,
  withoutUnusedPorts,
} from '../../base/model/index.ts';
import type { Inspection } from './inputs.ts';
import { stableRunMs } from './runs.ts';

interface Passes {
  /** Each of these two is undefined until the container has been seen with such a check. */
  checks?: boolean;
  healthcheck?: boolean;
  /** The monotonic time since which it has passed and has not been in a restart loop, in ms. */
  workingSinceMs?: number | undefined;
  hasWorked?: boolean;
}

export class PassHistory {
  readonly #sinceMs: number;
  /** By the container's short ID. */
  readonly #passes = new Map<string, Passes>();

  /** @param sinceMs The wall-clock time of the agent's start. An older container may have passed before it. */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  hasNeverPassed(id: string): boolean {
    const { checks, healthcheck } = this.#passes.get(id) ?? {};
    return checks === false || healthcheck === false;
  }

  /** Returns whether a container has failed its checks or has been in a restart loop ever since its creation. */
  hasNeverWorked(id: string): boolean {
    const passes = this.#passes.get(id);
    return passes !== undefined && passes.hasWorked !== true;
  }

  /** @param nowMs The monotonic time. */
  recordVerdict(id: string, { fault, hasNeverPassed }: ContainerVerdict, nowMs: number): void {
    const passes = this.#passes.get(id);
    if (passes === undefined) return;
    if (fault === 'restart-loop' || hasNeverPassed === true) {
      passes.workingSinceMs = undefined;
      return;
    }
    passes.workingSinceMs ??= nowMs;
    passes.hasWorked ||= nowMs - passes.workingSinceMs >= stableRunMs;
  }

  /** @param checks The checks of its services, without those that report its state. */
  record({ id, state, deployment }: Inspection, checks: readonly HealthCheck[]): void {
    // Only deployed containers are assessed regularly, so the pass of another one could be missed.
    if (state !== 'running' || deployment === undefined || deployment.createdMs < this.#sinceMs) return;
    const passes = this.#passes.get(id) ?? {};
    // The wait for a port disappears instead of passing, and an alias check only repeats the others.
    const tests = withoutUnusedPorts(checks).filter(
      (it) => portWaitOf(it) === undefined && it.Type !== 'alias' && maintenanceOf(it) === undefined,
    );
    if (tests.length > 0) passes.checks ||= tests.every(({ Status }) => Status === 'passing');
    if (deployment.health !== undefined) passes.healthcheck ||= deployment.health === 'healthy';
    this.#passes.set(id, passes);
  }

  /** Forgets all other containers. */
  retain(containers: readonly Inspection[]): void {
    const ids = new Set(containers.map(({ id }) => id));
    for (const id of this.#passes.keys()) if (!ids.has(id)) this.#passes.delete(id);
  }
}
