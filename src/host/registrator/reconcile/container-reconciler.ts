/** Runs one reconciliation step for one container: it inspects the container, maps it and applies the result. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterPortGrant } from '../../cluster-ports/index.ts';
import type { Clock, ContainerInspect } from '../../../base/interfaces/index.ts';
import { messageOf, runSliced } from '../../../base/lib/index.ts';
import type { RegisteredService } from '../backend-interface.ts';
import { deepEqualSliced } from '../deep-equal.ts';
import { type ContainerFacts, containerName } from '../engine/container-facts.ts';
import { asRestarted } from '../engine/inferred-state.ts';
import type { EngineInspector } from '../engine/inspector.ts';
import { explainMapping, explainRegistered } from '../explain.ts';
import { managedCheckId } from '../mapping/checks/checks.ts';
import { nextHealthOutputMs } from '../mapping/checks/health-mirror.ts';
import { emptyMapping, type Mapping, mapContainerSliced } from '../mapping/map-container.ts';
import { isAwsvpcPause } from '../mapping/ports/unpublished-reasons.ts';
import { clusterPortNeedsOf } from '../mapping/cluster-port-needs.ts';
import type { Settings } from '../option-validation.ts';
import { hasStateCheck } from '../state-check.ts';
import { type ContainerRecord, takeExitInspect, takeCachedInspect } from './container-record.ts';
import type { ContainerServices } from './container-services.ts';
import type { Verdict } from './container-lifecycle.ts';
import { reviewInferredState } from './inferred-state-review.ts';
import type { PortTranslations } from './port-translations.ts';
import type { StoppingServices } from './stopping-services.ts';
import type { TaskStopWatch } from './task-stop-watch.ts';

/**
 * The delay before a registration is retried if another owner already uses the service ID, in ms. Polling is needed
 * because no event reports the removal of the other owner's service.
 */
const conflictRetryMs = 5_000;
/** The delay before a refused cluster port is requested again, in ms. No event reports that a full disk has space again. */
const clusterPortRetryMs = 10_000;

export interface EngineSettings {
  readonly plain: Settings;
  /**
   * Alternative settings that add the engine's endpoint to default service IDs. A container uses them if its service
   * IDs conflict with those of another engine. The agent's first engine has no such settings.
   */
  readonly qualified: Settings | undefined;
}

export interface StepResult {
  readonly kind: Verdict['kind'];
  /**
   * The delay before the next step, in ms. If it is undefined, the next step runs only after an event or during a full
   * reconciliation.
   */
  readonly recheckMs: number | undefined;
  /** Whether that step only reviews the checks and the other instances, so that it needs no inspect request. */
  readonly isReview: boolean;
  /** Whether the services were left as they are, because the container has changed while they waited for the table. */
  readonly isPostponed?: true;
  /** The monotonic time of the inspection, in ms. */
  readonly inspectedMs: number;
}

interface ContainerStepDeps {
  readonly inspector: EngineInspector;
  readonly services: ContainerServices;
  readonly stoppingServices: StoppingServices;
  readonly taskStops: TaskStopWatch;
  readonly translations: PortTranslations | undefined;
  readonly clock: Clock;
  /** Called when a container's explanation has changed. */
  readonly changed: () => void;
}

export class ContainerReconciler {
  readonly #taskStops: TaskStopWatch;
  readonly #inspector: EngineInspector;
  readonly #services: ContainerServices;
  readonly #stoppingServices: StoppingServices;
  readonly #translations: PortTranslations | undefined;
  readonly #clock: Clock;
  readonly #changed: () => void;

  constructor(deps: ContainerStepDeps) {
    this.#inspector = deps.inspector;
    this.#services = deps.services;
    this.#stoppingServices = deps.stoppingServices;
    this.#taskStops = deps.taskStops;
    this.#translations = deps.translations;
    this.#clock = deps.clock;
    this.#changed = deps.changed;
  }

  /**
   * Inspects a container and applies the result.
   * @param tableFailure Why the table did not get the container's cluster ports. It is then registered without them.
   */
  async run(record: ContainerRecord, engineSettings: EngineSettings, tableFailure?: string): Promise<StepResult> {
    const settings = this.#settingsFor(record, engineSettings);
    const inspect =
      takeExitInspect(record, settings.deregister, this.#clock.wallMs()) ??
      takeCachedInspect(record) ??
      (await this.#inspector.inspect(record.id));
    if (await this.#taskStops.observe(record.id, inspect)) record.lifecycle.signals.recordTaskStop();
    const nowMs = this.#clock.monotonicMs();
    record.inspect = inspect;
    if (inspect !== undefined) record.name = containerName(inspect);
    const wallMs = this.#clock.wallMs();
    record.lifecycle.observe(inspect, settings, nowMs, wallMs);
    if (record.facts === undefined) this.#restoreSignals(record, nowMs, wallMs);
    if (this.#translations) await this.#translations.observe(record, settings);
    await reviewInferredState(record, (id) => this.#services.lookUp(record, id));
    const verdict = record.lifecycle.decide(inspect, settings, nowMs, wallMs, record.facts?.serviceLabels);
    let mapping: Mapping | undefined = emptyMapping;
    let { kind, recheckMs } = verdict;
    const running = verdict.kind === 'present' ? verdict : undefined;
    const wasStopping = record.lastInstances.size > 0 && this.#services.idsOf(record).length > 0;
    if (running?.onStop === undefined) record.lastInstances.clear();
    if (verdict.kind === 'present') {
      this.#recordHealth(record, inspect!);
      record.facts = await this.#inspector.factsOf(inspect!, record.healthyRun, verdict.note);
      if (isAwsvpcPause(record.facts.owner) && record.facts.task === undefined) {
        record.facts = await this.#withRegisteredAddress(record, record.facts, settings);
        recheckMs = Math.min(recheckMs ?? Infinity, record.addressBackoff.next());
      }
      mapping = await this.#map(record, record.facts, settings, tableFailure);
      if ([...record.mapped!.grants.values()].some((grant) => 'reason' in grant)) {
        recheckMs = Math.min(recheckMs ?? Infinity, clusterPortRetryMs);
      }
      if (verdict.onStop !== undefined) mapping = await this.#stoppingServices.adjust(record, mapping, verdict.onStop);
      if (verdict.onStop === 'deregister' && mapping.services.length === 0) kind = 'absent';
    } else if (verdict.kind === 'kept') {
      const { facts } = record;
      const note = verdict.note ?? (wasStopping ? 'the container was stopped' : undefined);
      // The services of a stopped container stay registered. They change only if `note` has a message to
      // report. The container is then mapped again from its last known facts, which adds a critical check with that
      // message.
      if (note === undefined) mapping = undefined;
      else if (facts !== undefined) mapping = await this.#map(record, { ...facts, note }, settings);
      else if (this.#haveStateCheck(record)) mapping = undefined;
      else {
        // The registrator has never seen this container running, so its services are mapped from its configured ports.
        const restarted = inspect && asRestarted(inspect);
        if (restarted !== undefined) {
          mapping = await this.#map(record, await this.#inspector.factsOf(restarted, undefined, note), settings);
        }
      }
    }
    if (mapping === undefined) {
      for (const id of this.#services.idsOf(record)) this.#services.claim(record, id, true);
    } else {
      const translations = this.#translations;
      try {
        if (translations) await translations.prepare(record, mapping.services, settings);
      } catch (error) {
        if (tableFailure !== undefined) throw error;
        if (!record.needsAnotherStep) return await this.run(record, engineSettings, messageOf(error));
        return { kind, recheckMs: undefined, isReview: false, isPostponed: true, inspectedMs: nowMs };
      }
      const { hasConflict } = await this.#services.apply(
        record,
        mapping,
        verdict,
        engineSettings.qualified !== undefined,
      );
      translations?.confirm(record, mapping.services, settings);
      if (translations && kind === 'absent') await translations.release(record.id);
      if (hasConflict) recheckMs = Math.min(recheckMs ?? Infinity, conflictRetryMs);
    }
    if (running?.inferred !== undefined && mapping !== undefined) {
      record.inferred = { kind: running.inferred, services: mapping.services.filter(hasStateCheck) };
    }
    this.#storeExplanation(record, kind, mapping);
    const isReview = (running?.inferred ?? running?.onStop) !== undefined;
    if (running !== undefined && !isReview && mapping?.services.some(mirrorsHealth) === true) {
      const outputMs = nextHealthOutputMs(inspect!, wallMs);
      if (outputMs !== undefined) recheckMs = Math.min(recheckMs ?? Infinity, outputMs);
    }
    return { kind, recheckMs, isReview, inspectedMs: nowMs };
  }

  /**
   * Recovers the address of an awsvpc task from its registered services if the ECS agent does not report the address.
   * Otherwise, a registrator that restarts without a data directory would not know the address and would remove those
   * services.
   */
  async #withRegisteredAddress(
    record: ContainerRecord,
    facts: ContainerFacts,
    settings: Settings,
  ): Promise<ContainerFacts> {
    // A service whose address comes from a label does not reveal the task's address, so it is excluded. Mapping the
    // container without a task address returns exactly those services.
    const { services } = await runSliced(this.#clock, mapContainerSliced(facts, settings));
    const labelled = new Set(services.map(({ id }) => id));
    const registered = this.#services.registeredOf(record).find(({ id }) => !labelled.has(id));
    if (registered === undefined) return facts;
    const { address, ipv6Address } = registered;
    if (address.includes(':')) return { ...facts, task: { ipv6: address } };
    return { ...facts, task: { ipv4: address, ...(ipv6Address === undefined ? {} : { ipv6: ipv6Address }) } };
  }

  /**
   * Keeps the services of a stopping container critical after the registrator restarts. The output of the registered
   * state check records the stop signal, so this method restores the signal from that output.
   */
  #restoreSignals(record: ContainerRecord, nowMs: number, wallMs: number): void {
    for (const service of this.#services.registeredOf(record)) {
      const output = stateCheckOutput(service);
      if (output !== undefined) record.lifecycle.signals.restore(output, nowMs, wallMs);
    }
  }

  /**
   * Returns the settings for mapping a container. A container whose service IDs already include the engine's endpoint
   * keeps that ID format, even after the registrator restarts.
   */
  #settingsFor(record: ContainerRecord, { plain, qualified }: EngineSettings): Settings {
    if (qualified === undefined) return plain;
    record.hasQualifiedIds ||= this.#services.idsOf(record).some((id) => id.startsWith(`${qualified.idPrefix}:`));
    return record.hasQualifiedIds ? qualified : plain;
  }

  /**
   * Returns whether the container has services, and each of them already has the check that reports the container's
   * state. This is the case if they were registered with that check before the registrator restarted.
   */
  #haveStateCheck(record: ContainerRecord): boolean {
    const owned = this.#services.registeredOf(record);
    return owned.length > 0 && owned.every((service) => stateCheckOutput(service) !== undefined);
  }

  /**
   * Maps a container, reusing the last mapping if its inputs are equal. A periodic reconciliation then costs only a
   * comparison per unchanged container.
   */
  async #map(
    record: ContainerRecord,
    facts: ContainerFacts,
    settings: Settings,
    tableFailure?: string,
  ): Promise<Mapping> {
    const hostAddress = settings.hostAddress();
    const last = record.mapped;
    const comparing = deepEqualSliced([last?.facts, last?.hostAddress], [facts, hostAddress]);
    const known = last?.settings === settings && (await runSliced(this.#clock, comparing)) ? last : undefined;
    let mapping = known?.mapping ?? (await runSliced(this.#clock, mapContainerSliced(facts, settings)));
    const translations = this.#translations;
    const needs = known?.needs ?? (translations ? clusterPortNeedsOf(mapping.services) : []);
    const grants = translations
      ? await translations.assign(record, needs, tableFailure)
      : new Map<string, ClusterPortGrant>();
    const hasNewGrants = known === undefined ? grants.size > 0 : !isDeepStrictEqual(known.grants, grants);
    if (hasNewGrants)
      mapping = await runSliced(this.#clock, mapContainerSliced({ ...facts, clusterPorts: grants }, settings));
    // The newer facts replace equal older ones, so that only one copy stays in memory.
    record.mapped = { facts, settings, hostAddress, needs, grants, mapping };
    return mapping;
  }

  /**
   * Stores the explanation of the container's services for later `explain` calls. It calls the `changed` callback if
   * the explanation has changed or the container no longer exists.
   */
  #storeExplanation(record: ContainerRecord, kind: Verdict['kind'], mapping: Mapping | undefined): void {
    const { explanation: before, problems } = record;
    // A removed container is described by its last known facts.
    const inspect = record.inspect ?? (kind === 'kept' ? record.facts?.inspect : undefined);
    const after = inspect && explainMapping(inspect, kind === 'absent' ? undefined : mapping, problems);
    if (after === undefined) record.explanation = undefined;
    else if (kind === 'kept') {
      const registered = this.#services.registeredOf(record).map(explainRegistered);
      const services = mapping === undefined ? (before?.services ?? registered) : after.services;
      const isUnexplained = services.length === 0 && record.facts === undefined && inspect?.State?.Restarting === true;
      const skipped = isUnexplained ? explainMapping(inspect, undefined, problems).skipped : (mapping?.skipped ?? []);
      const state = record.inspect === undefined ? 'removed' : after.state;
      record.explanation = { ...after, state, startedAt: '', services, skipped };
    } else record.explanation = after;
    if (record.inspect === undefined || !isDeepStrictEqual(record.explanation, before)) this.#changed();
  }

  #recordHealth(record: ContainerRecord, inspect: ContainerInspect): void {
    const status = inspect.State?.Health?.Status;
    const run = inspect.State?.StartedAt ?? '';
    // Registration can be delayed until a container is healthy. A container that is already registered when the
    // registrator restarts must have been healthy earlier, so it is not delayed again.
    const inherited = status !== 'starting' && this.#services.idsOf(record).length > 0;
    if (status === 'healthy' || (record.facts === undefined && inherited)) record.healthyRun = run;
  }
}

function mirrorsHealth({ id, managed }: Mapping['services'][number]): boolean {
  return managed.some(({ checkId }) => checkId === managedCheckId.health(id));
}

/** Returns the output of the check that reports the container's state, or undefined if there is no such check. */
function stateCheckOutput({ id, checks }: RegisteredService): string | undefined {
  return (checks.get(managedCheckId.state(id)) ?? checks.get(managedCheckId.fallbackState(id)))?.output;
}
