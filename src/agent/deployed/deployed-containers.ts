/** Keeps the state of this host's deployed containers for the host report, the HTTP API and the metrics. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Logger, Metrics, Timer } from '../../base/interfaces/index.ts';
import { ChangeIndex, type DeployedContainer, type Indexed, isBroken, isDeliberate } from '../../base/lib/index.ts';
import type { HealthCheck } from '../../base/model/index.ts';
import type { ContainerExplanation } from '../../host/registrator/index.ts';
import { groupBy } from '../../views/index.ts';
import type { ContainerExits } from '../host-report/container-exits.ts';
import { assess, type DeployedExplanation, mayBeReleasing } from './assessment.ts';
import { type Endings, settlingMs } from './endings.ts';
import type { ReleaseLocks } from './release-locks.ts';

/** How often the containers are assessed if nothing else asks for it, in ms. It is the usual interval of a scrape. */
const intervalMs = 15_000;

interface DeployedContainersOptions {
  /** Lists all containers of the host. */
  readonly list: () => Promise<readonly ContainerExplanation[]>;
  /** Returns the running containers without a request. */
  readonly tracked: () => readonly ContainerExplanation[];
  readonly checksOf: (serviceId: string) => readonly HealthCheck[];
  readonly exits: Pick<ContainerExits, 'current' | 'keepsCrashing'>;
  readonly endings: Endings;
  readonly locks: Pick<ReleaseLocks, 'isHeld' | 'refresh'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class DeployedContainers implements Indexed {
  readonly #options: DeployedContainersOptions;
  readonly #changes = new ChangeIndex();
  #current: readonly DeployedContainer[] = [];
  #isStarted = false;
  #timer: Timer | undefined;

  constructor(options: DeployedContainersOptions) {
    this.#options = options;
  }

  get index(): number {
    return this.#changes.index;
  }

  changed(index: number, signal: AbortSignal): Promise<void> {
    return this.#changes.after(index, signal);
  }

  start(): void {
    this.#isStarted = true;
    this.#schedule();
  }

  stop(): void {
    this.#isStarted = false;
    this.#timer?.cancel();
  }

  /** @param containers All containers of the host. One that is missing counts as removed. */
  async update(containers: readonly ContainerExplanation[]): Promise<readonly DeployedContainer[]> {
    const { endings, locks, clock } = this.#options;
    await endings.load();
    const nowMs = clock.wallMs();
    const assessed = this.#assess(containers, nowMs);
    if (assessed.some(({ isExcusable }) => isExcusable)) await locks.refresh();
    const before = this.#current;
    this.#current = assessed.map(({ result, isExcusable }) => {
      const { fault: _, ...withoutFault } = result;
      return isExcusable && locks.isHeld(result.project) ? { ...withoutFault, isReleasing: true } : result;
    });
    if (!isDeepStrictEqual(before, this.#current)) this.#changes.increment();
    this.#setGauges(before);
    this.#schedule();
    return this.#current;
  }

  #assess(
    containers: readonly ContainerExplanation[],
    nowMs: number,
  ): readonly { readonly result: DeployedContainer; readonly isExcusable: boolean }[] {
    const { exits, endings, checksOf } = this.#options;
    // The list can be a few seconds older than the events.
    const removed = new Set(exits.current.filter(({ isRemoved }) => isRemoved).map(({ id }) => id));
    const existing = containers.filter(({ id, state }) => !removed.has(id) && !['removing', 'removed'].includes(state));
    const endingOf = endings.update(existing, exits.current, nowMs);
    const previous = new Map(this.#current.map((each) => [each.id, each]));
    return existing.filter(isDeployed).map((container) => {
      const result = assess({
        container,
        checks: container.services.flatMap(({ id }) => checksOf(id)),
        ending: endingOf.get(container.id),
        keepsCrashing: exits.keepsCrashing(container.id),
        previous: previous.get(container.id),
        nowMs,
      });
      return { result, isExcusable: mayBeReleasing(result, container.deployment.createdMs, nowMs) };
    });
  }

  /** A gauge keeps its last value until it expires, so that of a removed service is set to 0. */
  #setGauges(before: readonly DeployedContainer[]): void {
    const { metrics } = this.#options;
    const keyOf = ({ project, service }: DeployedContainer): string => JSON.stringify([project, service]);
    const current = groupBy(this.#current, keyOf);
    for (const [key, { project, service }] of new Map([...before, ...this.#current].map((it) => [keyOf(it), it]))) {
      const own = current.get(key) ?? [];
      const labels = [
        { name: 'project', value: project },
        { name: 'service', value: service },
      ];
      metrics.gauge(['agent', 'deployed', 'failing'], own.filter(isBroken).length, labels);
      metrics.gauge(['agent', 'deployed', 'stopped'], own.filter(({ fault }) => isDeliberate(fault)).length, labels);
    }
  }

  #schedule(): void {
    const { clock, logger } = this.#options;
    this.#timer?.cancel();
    if (!this.#isStarted) return;
    const isChanging = this.#current.some((each) => each.isReleasing || clock.wallMs() - each.exitedMs < settlingMs);
    this.#timer = clock.after(isChanging ? settlingMs : intervalMs, () => {
      void this.#poll()
        .catch((error: unknown) => logger.debug('Cannot assess the deployed containers', { error }))
        .finally(() => this.#schedule());
    });
  }

  /** A host without a deployed container gets no requests for this. */
  async #poll(): Promise<void> {
    const { endings, tracked, list } = this.#options;
    await endings.load();
    if (!endings.isEmpty || tracked().some(isDeployed)) await this.update(await list());
  }
}

const isDeployed = (container: ContainerExplanation): container is DeployedExplanation =>
  container.deployment !== undefined && container.compose !== undefined;
