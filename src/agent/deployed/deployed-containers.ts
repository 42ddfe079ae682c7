/** Gives each container of this host its verdict, and keeps the state of the deployed ones for the report and the metrics. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Logger, Metrics, Timer } from '../../base/interfaces/index.ts';
import { ChangeIndex } from '../../base/lib/index.ts';
import {
  type ContainerFailure,
  type ContainerVerdict,
  type DeployedContainer,
  type DetailedCheck,
  failuresIn,
  isBroken,
  isDeliberate,
} from '../../base/model/index.ts';
import { assess, PassHistory, settlingMs } from '../../host/containers/index.ts';
import { type ContainerExplanation, isStateCheckId } from '../../host/registrator/index.ts';
import type { ContainerRecorder } from './container-recorder.ts';
import type { ProcessLimits } from './process-limits.ts';
import type { ReleaseLocks } from './release-locks.ts';

/** How often the containers are assessed at least, in ms. It is the usual interval of a scrape. */
const intervalMs = 15_000;
/** How long a new container may fail its checks or restart while its deployment waits for it, in ms. */
const startupMs = 120_000;

type DeployedExplanation = ContainerExplanation &
  Required<Pick<ContainerExplanation, 'compose' | 'deployment' | 'verdict'>>;

interface DeployedContainersOptions {
  /** Lists all containers of the host. */
  readonly list: () => Promise<readonly ContainerExplanation[]>;
  /** Returns the running containers without a request. */
  readonly tracked: () => readonly ContainerExplanation[];
  readonly checksOf: (serviceId: string) => readonly DetailedCheck[];
  readonly exits: ContainerRecorder;
  readonly processLimits: ProcessLimits;
  readonly locks: Pick<ReleaseLocks, 'isHeld' | 'refresh'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class DeployedContainers extends ChangeIndex {
  readonly #options: DeployedContainersOptions;
  readonly #passes: PassHistory;
  /** The verdicts of the last update, by the container's short ID. */
  #verdicts = new Map<string, ContainerVerdict | undefined>();
  #current: readonly DeployedContainer[] = [];
  /** The containers of the last update. */
  #listed: readonly ContainerExplanation[] = [];
  #isStarted = false;
  #pollTimer: Timer | undefined;
  #recheckTimer: Timer | undefined;

  constructor(options: DeployedContainersOptions) {
    super();
    this.#options = options;
    this.#passes = new PassHistory(options.clock.wallMs());
  }

  start(): void {
    this.#isStarted = true;
    void this.#options.exits.load();
    this.#schedulePoll();
  }

  stop(): void {
    this.#isStarted = false;
    this.#pollTimer?.cancel();
    this.#recheckTimer?.cancel();
  }

  /** @param containers All containers of the host. One that is missing counts as removed. */
  async update(containers: readonly ContainerExplanation[]): Promise<readonly DeployedContainer[]> {
    const { exits, tracked, locks, clock } = this.#options;
    // The list can be a few seconds older than the events.
    const existing = this.#withoutRemoved(containers);
    await exits.observeAll(existing);
    this.#listed = existing;
    const nowMs = clock.wallMs();
    this.#passes.retain([...existing, ...tracked()]);
    const assessed = this.withVerdicts(existing);
    this.#verdicts = new Map(assessed.map(({ id, verdict }) => [id, verdict]));
    const deployed = assessed.filter(isDeployed);
    if (deployed.some((container) => mayBeReleasing(container, nowMs))) await locks.refresh();
    const before = this.#current;
    this.#current = deployed.map((it) => recordOf(it, mayBeReleasing(it, nowMs) && locks.isHeld(it.compose.project)));
    if (!isDeepStrictEqual(before, this.#current)) this.increment();
    this.#setGauges(before);
    this.#scheduleRecheck(nowMs);
    return this.#current;
  }

  /** Returns the containers that are failing now. This method sends no request. */
  failing(): readonly ContainerFailure[] {
    const { exits, tracked, clock } = this.#options;
    // A container that was running and is no longer tracked has exited, which `exits` reports.
    const stopped = this.#listed
      .filter(({ startedAt, services }) => startedAt === '' && services.length === 0)
      // Docker does not record when a start has failed, so it may have been long before the agent's installation.
      .filter((container) => !exits.ledger.isLeftOver(container));
    const byId = new Map([...stopped, ...tracked()].map((container) => [container.id, container]));
    const containers = this.withVerdicts(this.#withoutRemoved([...byId.values()]));
    return failuresIn({ containers, exits: exits.current, deployed: this.#current }, clock.wallMs());
  }

  /** Adds the verdict to each container that still exists. This method sends no request. */
  withVerdicts(containers: readonly ContainerExplanation[]): readonly ContainerExplanation[] {
    const { exits, processLimits, clock } = this.#options;
    this.#recordPasses(new Set(containers.map(({ id }) => id)));
    return containers.map((container) => {
      const { id, state } = container;
      if (state === 'removed') return container;
      const verdict = assess({
        container,
        checks: this.#checksOf(container),
        ...exits.historyOf(container),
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
      if (ids.has(container.id)) this.#passes.record(container, this.#checksOf(container));
  }

  /** The check of a container's state only repeats what its explanation has as a value. */
  #checksOf({ services }: ContainerExplanation): readonly DetailedCheck[] {
    return services.flatMap(({ id }) => this.#options.checksOf(id).filter((it) => !isStateCheckId(it.CheckID, id)));
  }

  #withoutRemoved(containers: readonly ContainerExplanation[]): readonly ContainerExplanation[] {
    const removed = new Set(this.#options.exits.current.filter(({ isRemoved }) => isRemoved).map(({ id }) => id));
    return containers.filter(({ id, state }) => !removed.has(id) && state !== 'removing' && state !== 'removed');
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
    const isChanging =
      this.#options.exits.needsList ||
      this.#current.some(({ isReleasing, exitedMs }) => isReleasing || nowMs - exitedMs < settlingMs);
    if (this.#isStarted && isChanging)
      this.#recheckTimer = this.#options.clock.after(settlingMs, () => void this.#refresh());
  }

  #schedulePoll(): void {
    if (this.#isStarted) this.#pollTimer = this.#options.clock.after(intervalMs, () => void this.#poll());
  }

  /** After the first list, a host gets requests for this only if it has a deployed or a failing container. */
  async #poll(): Promise<void> {
    const { exits, processLimits, tracked } = this.#options;
    await processLimits.sample(tracked());
    const hasDeployed = this.#current.length > 0 || tracked().some(({ deployment }) => deployment !== undefined);
    if (exits.needsList || hasDeployed || this.failing().length > 0) await this.#refresh();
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

function recordOf(container: DeployedExplanation, isReleasing: boolean): DeployedContainer {
  const { id, name, image, compose, deployment, services, verdict } = container;
  const { imageId, startedMs, exitedMs, exitCode, restarts } = deployment;
  const { state, fault } = verdict;
  const registeredAs = [...new Set(services.map((service) => service.name))];
  const run = { state, startedMs, exitedMs, exitCode, restarts, registeredAs };
  return { id, name, ...compose, image, imageId, ...run, ...(isReleasing ? { isReleasing } : fault && { fault }) };
}

/** Returns whether a deployment in progress would explain the container's state. It does not excuse an older failure. */
function mayBeReleasing({ verdict: { fault, state }, deployment }: DeployedExplanation, nowMs: number): boolean {
  if (fault === undefined) return state === 'starting' || state === 'drained';
  return isDeliberate(fault) || nowMs - deployment.createdMs < startupMs;
}
