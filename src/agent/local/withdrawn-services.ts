/**
 * Keeps the services of containers out of the catalog from a leave until the registrator has seen them run again. They
 * stay in the local state and on disk, so that their drains, checks and results survive. A critical check would not be
 * enough, because a client that reads the catalog without checks could use a port that another container has taken.
 */
import type { Clock, FileStore, Logger } from '../../base/interfaces/index.ts';
import { fieldsOf, StateFile, waitAtMost } from '../../base/lib/index.ts';
import { restoredCheckPrefix } from '../../base/model/index.ts';
import { ownershipOf, type Registrator } from '../../host/registrator/index.ts';
import type { AntiEntropy } from './anti-entropy.ts';
import type { LocalState } from './local-state.ts';

/** How long a leave waits for its record on the disk, in ms. A disk that hangs must not prevent the leave. */
const recordWaitMs = 2_000;

interface Withdrawal {
  /** The container's start time at the leave, or "" if it was not running. It is omitted if it is unknown. */
  readonly startedAt?: string | undefined;
}

interface LeaveRecord {
  /** The withdrawn services, by ID. */
  readonly services: ReadonlyMap<string, Withdrawal>;
  /** The engines whose services are all withdrawn. A leave during the start does not know those services yet. */
  readonly engines: readonly string[];
}

interface WithdrawnServicesDeps {
  readonly state: LocalState;
  readonly sync: Pick<AntiEntropy, 'waitForSync'>;
  /** Undefined if the agent has no data directory. */
  readonly files: FileStore | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Removes a service from the local state and from the disk. */
  readonly deregister: (serviceId: string) => Promise<unknown>;
}

export class WithdrawnServices {
  readonly #deps: WithdrawnServicesDeps;
  readonly #file: StateFile<LeaveRecord>;
  #services = new Map<string, Withdrawal>();
  #engines: readonly string[] = [];

  constructor(deps: WithdrawnServicesDeps) {
    this.#deps = deps;
    this.#file = new StateFile({
      files: deps.files,
      logger: deps.logger,
      path: 'withdrawn-services.json',
      consequence: 'this start lists the services of containers as if the agent had not left',
      decode: decodeRecord,
    });
  }

  get ids(): readonly string[] {
    return [...this.#services.keys()];
  }

  has(serviceId: string): boolean {
    return this.#services.has(serviceId);
  }

  /** Returns the run of a container that the restored results of its services describe, if that is known. */
  runOf(serviceIds: readonly string[]): string | undefined {
    return serviceIds.map((id) => this.#services.get(id)?.startedAt).find((run) => run !== undefined);
  }

  async load(): Promise<void> {
    const { value } = await this.#file.read();
    this.#services = new Map(value?.services);
    this.#engines = value?.engines ?? [];
  }

  /** Must be called after the registrations have been restored, and before the first sync. */
  start(): void {
    const { state } = this.#deps;
    const hasRecord = this.#services.size > 0 || this.#engines.length > 0;
    for (const id of this.#servicesOf(this.#engines)) this.#services.getOrInsert(id, {});
    this.#engines = [];
    for (const id of this.#services.keys()) {
      if (this.engineOf(id) === undefined) this.#services.delete(id);
      else state.withdrawService(id);
    }
    // A service that is removed, or that a file or an API client replaces, no longer belongs to its former container.
    state.onChange((id) => {
      if (this.has(id) && this.engineOf(id) === undefined) this.publish(id);
    });
    if (hasRecord) void this.#save();
  }

  /**
   * Records the leave, and removes the services from the catalog. The leave itself would not do that for a sole server,
   * or if gossip fails.
   * @param registrators They must have stopped.
   * @param knownEngines The IDs that their engines had in earlier runs of the agent.
   */
  async withdraw(registrators: readonly Registrator[], knownEngines: readonly string[]): Promise<void> {
    const { state, sync, clock } = this.#deps;
    const reached = registrators.flatMap((registrator) => registrator.status().engineId || []);
    this.#engines = [...new Set([...this.#engines, ...knownEngines, ...reached])];
    if (this.#engines.length === 0) return;
    const containers = registrators.flatMap((registrator) => registrator.trackedContainers());
    const runs = new Map(containers.flatMap(({ services, startedAt }) => services.map(({ id }) => [id, startedAt])));
    const added = this.#servicesOf(this.#engines).filter((id) => !this.has(id));
    for (const id of added) this.#services.set(id, { startedAt: runs.get(id) });
    await waitAtMost(clock, recordWaitMs, this.#save());
    for (const id of added) {
      if (!this.has(id)) continue;
      state.withdrawService(id);
      state.queueServiceRemoval(id);
    }
    if (added.length > 0) await sync.waitForSync();
  }

  /** Lets a service return to the catalog, together with all its checks. */
  publish(serviceId: string): void {
    if (!this.#services.delete(serviceId)) return;
    const { state } = this.#deps;
    state.removeCheck(restoredCheckPrefix + serviceId);
    state.publishService(serviceId);
    void this.#save();
  }

  /** Deregisters a service that no engine of the agent can confirm. */
  discard(serviceId: string): void {
    const { logger, deregister } = this.#deps;
    logger.info('deregistered a service of a Docker daemon that the agent no longer watches', { service: serviceId });
    void deregister(serviceId);
  }

  /** Returns the ID of the engine that has the service's container, or undefined for any other service. */
  engineOf(serviceId: string): string | undefined {
    const entry = this.#deps.state.services.get(serviceId);
    return entry?.origin === 'registrator' ? ownershipOf({ meta: entry.service.Meta ?? {} })?.engine : undefined;
  }

  #servicesOf(engines: readonly string[]): string[] {
    return [...this.#deps.state.services.keys()].filter((id) => engines.includes(this.engineOf(id) ?? ''));
  }

  #save(): Promise<boolean> {
    return this.#file.tryWrite(() => ({ services: Object.fromEntries(this.#services), engines: this.#engines }));
  }
}

function decodeRecord(document: unknown): LeaveRecord | undefined {
  const { services, engines } = fieldsOf(document) ?? {};
  const stored = fieldsOf(services);
  if (stored === undefined || !Array.isArray(engines)) return undefined;
  const decodeWithdrawal = (value: unknown): Withdrawal => {
    const startedAt = fieldsOf(value)?.['startedAt'];
    return typeof startedAt === 'string' ? { startedAt } : {};
  };
  return {
    services: new Map(Object.entries(stored).map(([id, value]) => [id, decodeWithdrawal(value)])),
    engines: engines.filter((id): id is string => typeof id === 'string' && id !== ''),
  };
}
