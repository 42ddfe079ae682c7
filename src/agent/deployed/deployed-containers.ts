/** Gives each container of this host its verdict, and keeps the state of the deployed ones for the report and the metrics. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Logger, Metrics, Timer } from '../../base/interfaces/index.ts';
import {
  ChangeIndex,
  type ContainerVerdict,
  type DeployedContainer,
  type Indexed,
  isBroken,
  isDeliberate,
} from '../../base/lib/index.ts';
import type { HealthCheck } from '../../base/model/index.ts';
import { type ContainerExplanation, isStateCheckId } from '../../host/registrator/index.ts';
import { maintenanceOf } from '../../views/index.ts';
import type { ContainerExits } from './container-exits.ts';
import { assess, type DeployedExplanation, deployedRecordOf, mayBeReleasing } from './assessment.ts';
import { type Endings, settlingMs } from './endings.ts';
import { PassHistory } from './pass-history.ts';
import type { ProcessLimits } from './process-limits.ts';
import type { ReleaseLocks } from './release-locks.ts';

/** How often the containers are assessed at least, in ms. It is the usual interval of a scrape. */
const intervalMs = 15_000;

interface DeployedContainersOptions {
  /** Lists all containers of the host. */
  readonly list: () => Promise<readonly ContainerExplanation[]>;
  /** Returns the running containers without a request. */
  readonly tracked: () => readonly ContainerExplanation[];
  readonly checksOf: (serviceId: string) => readonly HealthCheck[];
  readonly exits: Pick<ContainerExits, 'current' | 'historyOf'>;
  readonly endings: Endings;
  readonly processLimits: ProcessLimits;
  readonly locks: Pick<ReleaseLocks, 'isHeld' | 'refresh'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class DeployedContainers implements Indexed {
  readonly #options: DeployedContainersOptions;
  readonly #changes = new ChangeIndex();
  readonly #passes: PassHistory;
  /** The verdicts of the last update, by the container's short ID. */
  #verdicts = new Map<string, ContainerVerdict | undefined>();
  #current: readonly DeployedContainer[] = [];
  #isStarted = false;
  #pollTimer: Timer | undefined;
  #recheckTimer: Timer | undefined;

  constructor(options: DeployedContainersOptions) {
    this.#options = options;
    this.#passes = new PassHistory(options.clock.wallMs());
  }

  get index(): number {
    return this.#changes.index;
  }

  changed(index: number, signal: AbortSignal): Promise<void> {
    return this.#changes.after(index, signal);
  }

  start(): void {
    this.#isStarted = true;
    this.#schedulePoll();
  }

  stop(): void {
    this.#isStarted = false;
    this.#pollTimer?.cancel();
    this.#recheckTimer?.cancel();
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
    this.#scheduleRecheck(nowMs);
    return this.#current;
  }

  /** Adds the verdict to each container that still exists. This method sends no request. */
  withVerdicts(containers: readonly ContainerExplanation[]): readonly ContainerExplanation[] {
    const { exits, endings, processLimits, clock } = this.#options;
    const lastExits = new Map(exits.current.map((exit) => [exit.id, exit]));
    this.#recordPasses(new Set(containers.map(({ id }) => id)));
    return containers.map((container) => {
      const { id, state } = container;
      if (state === 'removed') return container;
      const verdict = assess({
        container,
        checks: this.#checksOf(container),
        ending: endings.of(container, lastExits.get(id)),
        ...exits.historyOf(id),
        isAtProcessLimit: processLimits.isReached(id),
        hasNeverPassed: this.#passes.hasNeverPassed(id),
        hasNeverWorked: this.#passes.hasNeverWorked(id),
        previous: this.#verdicts.get(id),
        nowMs: clock.wallMs(),
      });
      this.#passes.recordVerdict(id, verdict, clock.monotonicMs());
      return { ...container, verdict };
    });
  }

  /** Until the registrator tracks a container, its service IDs may still have the checks of its predecessor. */
  #recordPasses(ids: ReadonlySet<string>): void {
    for (const container of this.#options.tracked())
      if (ids.has(container.id)) this.#passes.record(container, this.#checksOf(container).filter(testsProgram));
  }

  #checksOf({ services }: ContainerExplanation): readonly HealthCheck[] {
    return services.flatMap(({ id }) => this.#options.checksOf(id));
  }

  #assess(
    containers: readonly ContainerExplanation[],
    nowMs: number,
  ): readonly { readonly result: DeployedContainer; readonly isExcusable: boolean }[] {
    const { exits, endings, tracked } = this.#options;
    // The list can be a few seconds older than the events.
    const removed = new Set(exits.current.filter(({ isRemoved }) => isRemoved).map(({ id }) => id));
    const existing = containers.filter(({ id, state }) => !removed.has(id) && !['removing', 'removed'].includes(state));
    endings.update(existing, exits.current, nowMs);
    this.#passes.retain([...existing, ...tracked()]);
    const assessed = this.withVerdicts(existing);
    this.#verdicts = new Map(assessed.map(({ id, verdict }) => [id, verdict]));
    return assessed.filter(isDeployed).map((container) => {
      const result = deployedRecordOf(container);
      return { result, isExcusable: mayBeReleasing(result, container.deployment.createdMs, nowMs) };
    });
  }

  /** A gauge keeps its last value until it expires, so that of a removed service is set to 0. */
  #setGauges(before: readonly DeployedContainer[]): void {
    const { metrics } = this.#options;
    const keyOf = ({ project, service }: DeployedContainer): string => JSON.stringify([project, service]);
    const current = Map.groupBy(this.#current, keyOf);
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

  /** No event tells that a release has ended, or that an exit has settled. */
  #scheduleRecheck(nowMs: number): void {
    this.#recheckTimer?.cancel();
    const isChanging = this.#current.some(({ isReleasing, exitedMs }) => isReleasing || nowMs - exitedMs < settlingMs);
    if (this.#isStarted && isChanging)
      this.#recheckTimer = this.#options.clock.after(settlingMs, () => void this.#refresh());
  }

  #schedulePoll(): void {
    if (this.#isStarted) this.#pollTimer = this.#options.clock.after(intervalMs, () => void this.#poll());
  }

  /** A host without a deployed container gets no requests for this. */
  async #poll(): Promise<void> {
    const { endings, processLimits, tracked } = this.#options;
    await Promise.all([endings.load(), processLimits.sample(tracked())]);
    if (!endings.isEmpty || tracked().some(({ deployment }) => deployment !== undefined)) await this.#refresh();
    this.#schedulePoll();
  }

  async #refresh(): Promise<void> {
    try {
      await this.update(await this.#options.list());
    } catch (error) {
      this.#options.logger.debug('Cannot assess the deployed containers', { error });
    }
  }
}

const isDeployed = (container: ContainerExplanation): container is DeployedExplanation =>
  container.deployment !== undefined && container.compose !== undefined && container.verdict !== undefined;

const testsProgram = (check: HealthCheck): boolean =>
  maintenanceOf(check) === undefined && !isStateCheckId(check.CheckID, check.ServiceID);
