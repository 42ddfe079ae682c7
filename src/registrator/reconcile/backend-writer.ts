import { type Clock, type Logger, type Metrics, sleep } from '../../interfaces/index.ts';
/**
 * Writes services to the backend. It registers a service only if it has changed, updates managed checks, deregisters
 * services, and can remove all owned services at shutdown. It maintains the backend cache, while the reconciler decides
 * which container may write.
 */
import type { ServiceDefinition } from '../../model/index.ts';
import type { HeldService, Holders, RegistrationBackend } from '../backend.ts';
import { fedCheckId, fedTtlMs, type FedCheck, isContainerCheckId } from '../mapping/checks.ts';
import type { DesiredService } from '../mapping/service-builder.ts';
import { HeldView } from './backend-cache.ts';
import { checkConflict, conflictOf, type Writer } from './conflicts.ts';
import { ownershipOf, sealed } from './ownership.ts';
import { Limiter, withDeadline } from './retry.ts';

/** The timeout of one backend request, in ms. */
const backendTimeoutMs = 10_000;
/** The number of attempts to deregister all services at shutdown, and the delay between attempts in ms. */
const farewellTries = 3;
const farewellWaitMs = 500;
/** The maximum number of concurrent deregistrations at shutdown. */
const farewellsMax = 16;

/** The backend is unreachable. This affects all services, not only the current one. */
export class BackendLost extends Error {}

/** Identifies the container that a write is made for. */
export interface Writing extends Writer {
  readonly containerName: string;
  /** The wall-clock time of the event that caused the write, in ms. */
  readonly eventMs: number | undefined;
}

export interface BackendWriterParts {
  readonly backend: RegistrationBackend;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly stopping: AbortSignal;
  /** Called for each request that got no response. */
  lost(error: Error): void;
}

export class BackendWriter {
  readonly #parts: BackendWriterParts;
  readonly #view = new HeldView();
  /** The last update of each managed check, by container and check ID. */
  readonly #fed = new Map<string, Map<string, { status: string; output: string; atMs: number }>>();
  /** Maps check IDs to service IDs for writes in progress, which a read may not show yet. */
  readonly #checksInProgress = new Map<string, string>();

  constructor(parts: BackendWriterParts) {
    this.#parts = parts;
  }

  /** The cached state of the backend. */
  get view(): Omit<HeldView, 'refresh'> {
    return this.#view;
  }

  /** Reloads the cache from the backend. */
  async refresh(): Promise<void> {
    await this.#view.refresh(() => this.#tell('list of services', (signal) => this.#parts.backend.list(signal)));
  }

  /**
   * Registers the service if necessary and updates its managed checks.
   * @param problems Receives a message for each part that could not be applied.
   * @returns A note if another owner holds one of the service's IDs. Nothing is written in that case.
   * @throws BackendUnavailableError, or the error with which the backend rejected a request.
   */
  async write(writing: Writing, service: DesiredService, problems: string[]): Promise<string | undefined> {
    const isDue = (check: FedCheck): boolean => this.#isDue(writing.container, service.id, check);
    if (this.#view.holds(service) && !service.fed.some(isDue)) return undefined;
    const checkIds = (service.definition.checks ?? []).map(({ id }) => id!);
    const taken = checkIds.find((id) => (this.#checksInProgress.get(id) ?? service.id) !== service.id);
    if (taken !== undefined) return checkConflict(taken, this.#checksInProgress.get(taken)!);
    for (const id of checkIds) this.#checksInProgress.set(id, service.id);
    try {
      // The cache may be a minute old, and configuration files and API clients can change services at any time.
      const holders = await this.#holders(service.id, checkIds, writing.container);
      const conflict = conflictOf(service, holders, writing);
      if (conflict === undefined) await this.#write(writing, service, holders.service, problems);
      return conflict;
    } finally {
      for (const id of checkIds) this.#checksInProgress.delete(id);
    }
  }

  async #holders(serviceId: string, checkIds: readonly string[], container: string | undefined): Promise<Holders> {
    const { backend } = this.#parts;
    const holders = await this.#tell('service lookup', (signal) => backend.holders(serviceId, checkIds, signal));
    const { service } = holders;
    if (service !== undefined && ownershipOf(service)?.container !== container) this.#view.foreign(service);
    return holders;
  }

  async #write(
    writing: Writing,
    service: DesiredService,
    held: HeldService | undefined,
    problems: string[],
  ): Promise<void> {
    let { fed } = service;
    if (!this.#view.holds(service)) {
      try {
        await this.#register(writing, service, held);
      } catch (error) {
        const degraded = error instanceof BackendLost ? undefined : withoutChecks(service, (error as Error).message);
        if (degraded === undefined) throw error;
        // A rejected check must not prevent the service from being registered.
        problems.push(`${service.id}: the agent refuses its checks, registered without: ${(error as Error).message}`);
        if (!this.#view.holds(degraded)) {
          // The note check has a separate check ID, which may also be in use.
          const holders = await this.#holders(
            service.id,
            degraded.fed.map(({ checkId }) => checkId),
            writing.container,
          );
          if (conflictOf(degraded, holders, writing) !== undefined) throw error;
          await this.#register(writing, degraded, holders.service);
        }
        fed = degraded.fed;
      }
    }
    for (const check of fed) await this.#feed(writing.container, service.id, check);
  }

  /**
   * Removes a service unless another owner has replaced it.
   * @param container Undefined for a leftover service, which has no ownership metadata.
   * @returns False if the service was not removed.
   */
  async deregister(id: string, container: string | undefined): Promise<boolean> {
    const { service } = await this.#holders(id, [], container);
    if (service !== undefined && (service.isFromFile === true || ownershipOf(service)?.container !== container)) {
      return false;
    }
    this.#view.touch(id);
    try {
      await this.#tell('deregistration', (signal) => this.#parts.backend.deregister(id, signal));
    } catch (error) {
      if (!isUnknownService(error)) throw error;
    }
    this.#view.deregistered(id);
    this.#parts.metrics.count(['registrator', 'deregister']);
    return true;
  }

  /** Drops the update records of managed checks that the container no longer has. */
  keepFed(container: string, services: readonly DesiredService[]): void {
    const told = this.#fed.get(container);
    if (told === undefined) return;
    const kept = new Set(services.flatMap(({ fed }) => fed.map(({ checkId }) => checkId)));
    for (const checkId of told.keys()) if (!kept.has(checkId)) told.delete(checkId);
    if (told.size === 0) this.#fed.delete(container);
  }

  async #register(writing: Writing, service: DesiredService, held: HeldService | undefined): Promise<void> {
    const { definition } = service;
    const defined = new Set((definition.checks ?? []).map(({ id }) => id));
    const existing = [...(held?.checks.keys() ?? [])].filter((id) => !defined.has(id));
    const others = {
      keep: existing.filter((id) => !isContainerCheckId(id, service.id)),
      remove: existing.filter((id) => isContainerCheckId(id, service.id)),
    };
    const { clock, logger, metrics, backend } = this.#parts;
    this.#view.touch(definition.id);
    try {
      await this.#tell('registration', (signal) => backend.register(this.#keepingStatus(service), signal, others));
    } catch (error) {
      if (error instanceof BackendLost) this.#view.unsure(definition);
      throw error;
    }
    this.#view.registered(definition);
    metrics.count(['registrator', 'register']);
    if (writing.eventMs !== undefined) {
      metrics.sample(['registrator', 'latency'], Math.max(0, clock.wallMs() - writing.eventMs));
    }
    logger.info('registered', {
      service: definition.id,
      name: definition.name,
      address: definition.address,
      port: definition.port,
      container: writing.containerName,
    });
  }

  /**
   * Omits the initial status of existing checks, because sending it again would reset their status. Managed checks keep
   * the status field, which contains their current status.
   */
  #keepingStatus({ definition, fed }: DesiredService): ServiceDefinition {
    const held = this.#view.get(definition.id)?.checks;
    if (held === undefined) return definition;
    const checks = (definition.checks ?? []).map((check) => {
      const isFed = fed.some((each) => each.checkId === check.id);
      if (isFed || check.status === undefined || !held.has(check.id!)) return check;
      const { status: _, ...rest } = check;
      return rest;
    });
    return { ...definition, checks };
  }

  /**
   * A managed check is updated if its status or output is outdated, if this process has not updated it yet, or if a
   * quarter of its TTL has passed.
   */
  #isDue(container: string, serviceId: string, { checkId, status, output }: FedCheck): boolean {
    if (status === undefined) return false;
    const last = this.#fed.get(container)?.get(checkId);
    if (last === undefined || this.#parts.clock.monotonicMs() - last.atMs >= fedTtlMs / 4) return true;
    const held = this.#view.get(serviceId)?.checks.get(checkId);
    return last.status !== status || last.output !== output || held?.status !== status;
  }

  async #feed(container: string, serviceId: string, check: FedCheck): Promise<void> {
    const { checkId, status, output } = check;
    if (status === undefined || !this.#isDue(container, serviceId, check)) return;
    const told = this.#fed.get(container) ?? new Map<string, { status: string; output: string; atMs: number }>();
    const nowMs = this.#parts.clock.monotonicMs();
    const { backend } = this.#parts;
    try {
      await this.#tell('check update', (signal) => backend.setCheckStatus(checkId, status, output, signal));
    } catch (error) {
      // The check may be missing, so the next attempt registers the service again.
      this.#view.doubt(serviceId);
      throw error;
    }
    told.set(checkId, { status, output, atMs: nowMs });
    this.#fed.set(container, told);
    this.#view.checkFed(serviceId, checkId, status, output);
  }

  /** Sends a request to the backend. A request that gets no response marks the backend as down. */
  async #tell<T>(what: string, request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { backend, clock, stopping } = this.#parts;
    try {
      return await withDeadline(clock, backendTimeoutMs, `${backend.name} (${what})`, stopping, request);
    } catch (error) {
      if (isRefusal(error)) throw error;
      this.#parts.lost(error as Error);
      throw new BackendLost((error as Error).message, { cause: error });
    }
  }

  /** Deregisters all services of these engines, ignoring the stop signal. Failures are logged. */
  async farewell(engineIds: ReadonlySet<string>): Promise<void> {
    const { backend, clock, logger } = this.#parts;
    const never = new AbortController().signal;
    const call = <T>(what: string, request: (signal: AbortSignal) => Promise<T>): Promise<T> =>
      withDeadline(clock, backendTimeoutMs, what, never, request);
    let left: HeldService[] = [...this.#view.all()];
    let problem: Error | undefined;
    for (let attempt = 0; attempt < farewellTries; attempt++) {
      if (attempt > 0) await sleep(clock, farewellWaitMs);
      try {
        const listed = await call('list of services', (signal) => backend.list(signal));
        left = [...listed.values()].filter((held) => engineIds.has(ownershipOf(held)?.engine ?? ''));
        if (left.length === 0) return;
        const limiter = new Limiter(farewellsMax);
        await Promise.all(
          left.map((held) =>
            limiter.run(true, () => call('deregistration', (signal) => backend.deregister(held.id, signal))),
          ),
        );
        logger.info('deregistered the containers of this host', { services: left.length });
        return;
      } catch (error) {
        problem = error as Error;
      }
    }
    logger.error('services stay registered; remove them with "portolan services deregister"', {
      services: left.length,
      error: problem?.message,
    });
  }
}

/**
 * Returns the service with only its managed checks and a critical note check, or undefined if it has no other checks.
 */
function withoutChecks(service: DesiredService, reason: string): DesiredService | undefined {
  const fedIds = new Set(service.fed.map((each) => each.checkId));
  const kept = (service.definition.checks ?? []).filter((check) => fedIds.has(check.id!));
  if (kept.length === (service.definition.checks ?? []).length) return undefined;
  const note: FedCheck = { checkId: fedCheckId.note(service.id, ''), status: 'critical', output: reason };
  fedIds.add(note.checkId);
  const checks = [
    ...kept.filter((check) => check.id !== note.checkId),
    { id: note.checkId, name: 'Refused checks', ttlMs: fedTtlMs, status: 'critical' },
  ];
  return {
    ...service,
    definition: sealed({ ...service.definition, checks }, fedIds),
    fed: [...service.fed.filter((each) => each.checkId !== note.checkId), note],
  };
}

/** Returns whether the backend responded with an error. See {@link RegistrationBackend}. */
function isRefusal(error: unknown): boolean {
  return error instanceof Error && 'statusCode' in error && typeof error.statusCode === 'number';
}

function isUnknownService(error: unknown): boolean {
  if (!(error instanceof Error) || !isRefusal(error)) return false;
  return (error as Error & { statusCode: number }).statusCode === 404 || /unknown service/i.test(error.message);
}
