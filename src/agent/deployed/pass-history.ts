/** Remembers which containers have ever passed, so that a repeated deployment does not accept one that it has rejected. */
import type { HealthCheck } from '../../base/model/index.ts';
import type { ContainerExplanation } from '../../host/registrator/index.ts';

/** A field is undefined until the container has been seen with such a check. */
interface Passes {
  checks?: boolean;
  healthcheck?: boolean;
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

  /** @param checks The checks of its services, without those for maintenance and for the container's state. */
  record({ id, state, deployment }: ContainerExplanation, checks: readonly HealthCheck[]): void {
    // Only deployed containers are assessed regularly, so the pass of another one could be missed.
    if (state !== 'running' || deployment === undefined || deployment.createdMs < this.#sinceMs) return;
    const passes = this.#passes.get(id) ?? {};
    if (checks.length > 0) passes.checks ||= checks.every(({ Status }) => Status === 'passing');
    if (deployment.health !== undefined) passes.healthcheck ||= deployment.health === 'healthy';
    this.#passes.set(id, passes);
  }

  /** Forgets all other containers. */
  retain(containers: readonly ContainerExplanation[]): void {
    const ids = new Set(containers.map(({ id }) => id));
    for (const id of this.#passes.keys()) if (!ids.has(id)) this.#passes.delete(id);
  }
}
