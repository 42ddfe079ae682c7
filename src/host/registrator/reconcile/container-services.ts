/** Applies a container's mapping to the backend. It decides which container may write each service ID. */
import type { Clock, Logger } from '../../../base/interfaces/index.ts';
import { messageOf, pacer } from '../../../base/lib/index.ts';
import { parseContainerPort, readServiceMeta } from '../../../base/model/index.ts';
import type { RegisteredService } from '../backend-interface.ts';
import { shortId } from '../container/container-facts.ts';
import type { DesiredService } from '../mapping/definition/desired-service.ts';
import type { Mapping } from '../mapping/map-container.ts';
import { ContainerNotes } from '../container/container-notes.ts';
import type { RegistratorOptions } from '../options/options.ts';
import { BackendUnavailableError, type BackendWriter } from './backend-writer.ts';
import { DefaultIdPriority, usesAnyId } from './default-id-priority.ts';
import { ownershipOf } from '../mapping/ownership-metadata.ts';
import { needsEndMark, stateCheckOutput, stoppedNote } from './state-check.ts';
import { ServiceIdClaims } from './service-id-claims.ts';
import type { ContainerRecord } from './container-record.ts';
import type { Verdict } from './container-lifecycle.ts';

interface ContainerServicesDeps {
  readonly writer: BackendWriter;
  /** The current and earlier IDs of the engine. The reconciler adds to this set when the ID changes. */
  readonly engineIds: ReadonlySet<string>;
  readonly options: RegistratorOptions;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Schedules a reconciliation step for another container, such as one that waits for a released service ID. */
  readonly enqueue: (id: string, urgent: boolean) => void;
  readonly nameOf: (id: string) => string | undefined;
}

export class ContainerServices {
  readonly #deps: ContainerServicesDeps;
  readonly #writer: BackendWriter;
  readonly #claims = new ServiceIdClaims();
  readonly #defaultIds = new DefaultIdPriority();

  constructor(deps: ContainerServicesDeps) {
    this.#deps = deps;
    this.#writer = deps.writer;
  }

  /** Returns the IDs of the container's registered services. */
  idsOf(record: ContainerRecord): readonly string[] {
    return this.#writer.cache.ownedBy(record.id, this.#deps.engineIds);
  }

  registeredOf(record: ContainerRecord): readonly RegisteredService[] {
    return this.idsOf(record).map((id) => this.#writer.cache.get(id)!);
  }

  /** Reads one of the container's services from the backend instead of the cache. */
  async lookUp(record: ContainerRecord, serviceId: string): Promise<RegisteredService | undefined> {
    const service = await this.#writer.lookUp(serviceId);
    return service !== undefined && ownershipOf(service)?.container === record.id ? service : undefined;
  }

  isClaimed(serviceId: string): boolean {
    return this.#claims.holder(serviceId) !== undefined;
  }

  /** Claims a service ID. Returns undefined on success, or the container that holds the claim. */
  claim(record: ContainerRecord, id: string, weak: boolean): string | undefined {
    record.claims.add(id);
    return this.#claims.take(id, record.id, weak);
  }

  /** Confirms the claims that the container keeps, so that the waiting containers report a conflict. */
  confirmClaims(record: ContainerRecord, isKept: (id: string) => boolean = () => true): void {
    for (const id of record.claims) {
      for (const waiting of this.#claims.setConfirmed(id, record.id, isKept(id))) this.#deps.enqueue(waiting, false);
    }
  }

  /** Keeps the services of a container that has ended. Those that have a check become critical. */
  async keep(record: ContainerRecord, note: string): Promise<void> {
    const ids = this.idsOf(record);
    // An ID that it has only requested must not stay reserved, because the container may never run again.
    this.#releaseClaims(record, (id) => ids.includes(id));
    this.#defaultIds.update(record.id, []);
    for (const id of ids) this.claim(record, id, true);
    this.confirmClaims(record);
    for (const id of ids) {
      const service = this.#writer.cache.get(id);
      // Only the step that saw the stop can tell it from a crash.
      const wasStopped = service !== undefined && stateCheckOutput(service) === stoppedNote;
      await this.#writer.markEnded(record.id, id, wasStopped ? stoppedNote : note);
    }
  }

  /**
   * Does the same for a container without a record, which has ended before the registrator started.
   * @returns Whether a service has been changed.
   */
  async keepUntracked(container: string): Promise<boolean> {
    const { cache } = this.#writer;
    const unmarked = cache.ownedBy(container, this.#deps.engineIds).filter((id) => needsEndMark(cache.get(id)!));
    try {
      for (const id of unmarked) await this.#writer.markEnded(container, id, 'the container is not running');
    } catch (error) {
      // The next full reconciliation tries again.
      const fields = { container: shortId(container), error: messageOf(error) };
      this.#deps.logger.warn('failed to mark the services of an exited container as critical', fields);
      return false;
    }
    return unmarked.length > 0;
  }

  /** Releases the container's service ID claims and other state when its record is dropped. */
  release(record: ContainerRecord): void {
    this.#releaseClaims(record, () => false);
    this.#writer.pruneCheckUpdates(record.id, []);
  }

  #releaseClaims(record: ContainerRecord, isKept: (id: string) => boolean): void {
    for (const id of record.claims) {
      if (isKept(id)) continue;
      record.claims.delete(id);
      for (const waiting of this.#claims.release(id, record.id)) this.#deps.enqueue(waiting, true);
    }
  }

  /**
   * Registers the mapped services and removes the container's other services.
   * @param canQualifyIds Whether the engine's endpoint may be added to the container's default service IDs if one of
   * them is already in use. The method then returns at that conflict, and the container must be mapped again.
   */
  async apply(
    record: ContainerRecord,
    mapping: Mapping,
    verdict: Verdict,
    canQualifyIds: boolean,
  ): Promise<{ hasConflict: boolean; needsQualifiedIds: boolean }> {
    const weak = verdict.kind === 'kept';
    const startedAt = record.inspect?.State?.StartedAt ?? '';
    const found: string[] = [];
    const wanted = new Map<string, DesiredService>();
    const awaited = new Set<string>();
    let hasConflict = false;
    for (const service of mapping.services) {
      const owner = this.#isDefaultId(record, service) ? undefined : this.#defaultIds.waitingFor(service, record.id);
      if (owner !== undefined) {
        hasConflict = true;
        found.push(
          `service ID ${service.id} conflicts with a default ID of container ${this.#nameOf(owner)}; set a different SERVICE_ID on the container`,
        );
        continue;
      }
      const holder = this.claim(record, service.id, weak);
      if (holder === undefined) {
        wanted.set(service.id, service);
        continue;
      }
      awaited.add(service.id);
      if (!this.#claims.isConfirmed(service.id)) continue;
      found.push(
        `service ID ${service.id} is already used by container ${this.#nameOf(holder)}; set a different SERVICE_ID on one of them`,
      );
    }
    this.confirmClaims(record, (id) => wanted.has(id) || record.hasFailed);
    const writeContext = {
      container: record.id,
      containerName: record.name,
      eventMs: record.eventMs,
      startedAt,
      isStopping: verdict.kind === 'present' && verdict.onStop !== undefined,
      engines: this.#deps.engineIds,
      isCleanupEnabled: this.#deps.options.cleanup,
      yieldsToOtherEngines: this.#deps.options.isAdditionalEngine,
      obsoleteIds: this.idsOf(record).filter((id) => !wanted.has(id)),
    };
    // Yield to the event loop between writes. A write to the in-process agent may complete without yielding, so many
    // writes in a row could block the event loop.
    const yieldIfDue = pacer(this.#deps.clock);
    let failure: Error | undefined;
    for (const service of sortTcpFirst([...wanted.values()])) {
      await yieldIfDue();
      try {
        const hasRestarted = (record.partlyWrittenRuns.get(service.id) ?? record.writtenRun ?? startedAt) !== startedAt;
        const conflict = await this.#writer.write({ ...writeContext, hasRestarted }, service, found);
        record.partlyWrittenRuns.set(service.id, startedAt);
        if (conflict === undefined) continue;
        if (service.hasDefaultId && canQualifyIds) return { hasConflict, needsQualifiedIds: true };
        hasConflict = true;
        found.push(conflict);
        wanted.delete(service.id);
      } catch (error) {
        if (error instanceof BackendUnavailableError) throw error;
        const { name, meta } = service.definition;
        if (readServiceMeta(meta).isOptionalAlias && /permission denied/i.test(messageOf(error))) {
          found.push(`the alias ${name} is not registered; to use it, grant service:write on "${name}" to the token`);
        } else failure ??= error as Error;
      }
    }
    const blocked = mapping.services.filter((each) => !wanted.has(each.id) && this.#isDefaultId(record, each));
    this.#requestDefaultIds(record, weak ? [] : blocked);
    // Old services are removed last, so that after an ID change the new service exists before the old one is removed.
    for (const id of this.idsOf(record)) {
      if (wanted.has(id) || awaited.has(id)) continue;
      if (this.claim(record, id, false) !== undefined) continue;
      await yieldIfDue();
      if (!(await this.#writer.deregister(id, record.id))) continue;
      this.#deps.logger.info('deregistered', { service: id, container: record.name });
    }
    this.#releaseClaims(record, (id) => wanted.has(id) || awaited.has(id));
    this.#writer.pruneCheckUpdates(record.id, mapping.services);
    const notes = new ContainerNotes();
    notes.addAll(found);
    const problems = [...mapping.notes, ...notes.list()];
    record.problems = { notes: problems, warnings: [...mapping.warnings, ...notes.warnings()] };
    this.#report(record, mapping, problems);
    if (failure !== undefined) throw failure;
    record.writtenRun = startedAt;
    record.partlyWrittenRuns.clear();
    return { hasConflict, needsQualifiedIds: false };
  }

  /** Returns whether the service has a default ID of the container, including those of aliases and further bindings. */
  #isDefaultId(record: ContainerRecord, service: DesiredService): boolean {
    return service.hasDefaultId || service.id.startsWith(`${this.#deps.options.hostname}:${record.name}:`);
  }

  /** Schedules a step for each container that uses an ID of the blocked services. That step releases the ID. */
  #requestDefaultIds(record: ContainerRecord, blocked: readonly DesiredService[]): void {
    const ids = this.#defaultIds.update(record.id, blocked);
    if (ids.size === 0) return;
    // A container can hold a claim before its service is in the cache.
    const holders = new Set(blocked.map(({ id }) => this.#claims.holder(id)));
    for (const service of this.#writer.cache.all()) {
      const owner = usesAnyId(service, ids) ? ownershipOf(service) : undefined;
      if (owner !== undefined && this.#deps.engineIds.has(owner.engine)) holders.add(owner.container);
    }
    for (const holder of holders) if (holder !== undefined && holder !== record.id) this.#deps.enqueue(holder, true);
  }

  #nameOf(container: string): string {
    return this.#deps.nameOf(container) ?? shortId(container);
  }

  /** Logs skipped ports and problems once, and again only if they change. */
  #report(record: ContainerRecord, mapping: Mapping, problems: readonly string[]): void {
    const text = JSON.stringify([mapping.skipped, problems]);
    if (text === record.lastLogged) return;
    record.lastLogged = text;
    const image = record.inspect?.Config?.Image;
    for (const problem of problems) {
      const level = record.problems.warnings.includes(problem) ? 'warn' : 'info';
      this.#deps.logger[level](problem, { container: record.name, image });
    }
    for (const skipped of mapping.skipped) {
      const { port, reason, hint } = skipped;
      const fields = { container: record.name, ...(port === '' ? {} : { port }), hint };
      const level = mapping.notableSkips.includes(skipped) ? 'info' : 'debug';
      this.#deps.logger[level](`not registered: ${reason}`, fields);
    }
  }
}

/** A command that several services share starts with the first of them, and only a TCP port delays its first run. */
function sortTcpFirst(services: readonly DesiredService[]): readonly DesiredService[] {
  const isTcp = ({ port }: DesiredService): boolean => parseContainerPort(port).protocol === 'tcp';
  return [...services.filter(isTcp), ...services.filter((service) => !isTcp(service))];
}
