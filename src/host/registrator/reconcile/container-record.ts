/**
 * Defines what the reconciler remembers about one container between steps. A step inspects the container once and
 * updates its services.
 *
 * `Reconciler` records the events, the schedule and the failures, `ContainerReconciler` what a step has observed and
 * mapped, and `ContainerServices` what it has written. All other code only reads the record.
 */
import type { ClusterPortGrant } from '../../cluster-ports/index.ts';
import type { RunSeries } from '../../containers/index.ts';
import type { ContainerInspect, Random, Timer } from '../../../base/interfaces/index.ts';
import { Backoff } from '../../../base/lib/index.ts';
import { type ContainerFacts, isRunning, shortId } from '../container/container-facts.ts';
import { asExited } from '../container/inferred-state.ts';
import type { OpenConnections } from '../engine/open-connections.ts';
import type { ContainerExplanation } from '../explain/explain.ts';
import type { DesiredService } from '../mapping/definition/desired-service.ts';
import type { Mapping } from '../mapping/map-container.ts';
import type { ClusterPortNeed } from '../mapping/cluster-port-needs.ts';
import type { DeregisterMode, HostAddress } from '../options/options.ts';
import type { Settings } from '../mapping/option-validation.ts';
import { ContainerLifecycle } from './container-lifecycle.ts';
import type { LastInstances } from './stopping-services.ts';

/** The first and the longest retry delay for one container, in ms. */
const retryFirstMs = 500;
const retryMaxMs = 60_000;
/** The longest delay between two requests for a task's address, in ms. A restart of the ECS agent takes about 10 s. */
const addressRetryMaxMs = 5_000;

export interface ContainerRecord {
  readonly id: string;
  readonly lifecycle: ContainerLifecycle;
  readonly backoff: Backoff;
  /** The delays between requests for the address of the container's awsvpc task. */
  readonly addressBackoff: Backoff;
  worker: Promise<void> | undefined;
  needsAnotherStep: boolean;
  timer: Timer | undefined;
  name: string;
  inspect: ContainerInspect | undefined;
  /** A `die` event that has not been processed yet, with its wall-clock time in ms. */
  pendingExit: { readonly exitCode: number; readonly atMs: number } | undefined;
  /** Whether the next step can reuse the last inspect response, because no event has reported a change of it. */
  reusesInspect: boolean;
  /** The inferred state that the last step has written, and the services that have a check for it. */
  inferred: { readonly kind: 'stop' | 'restart loop'; readonly services: readonly DesiredService[] } | undefined;
  /** While the container is stopping, this records for each service name whether no other instance is available. */
  lastInstances: LastInstances | undefined;
  /** Whether the last step has failed. */
  hasFailed: boolean;
  /** The wall-clock time since which the engine has not answered for this container, in ms. */
  unansweredSinceMs: number | undefined;
  /** The `StartedAt` of the run whose services were last written. */
  writtenRun: string | undefined;
  /** The run of each service that a failed step has written, so that the retry does not restart its checks again. */
  readonly partlyWrittenRuns: Map<string, string>;
  /** The facts from the last inspection in which the container was running. */
  facts: ContainerFacts | undefined;
  /** The last mapping and its inputs. */
  mapped:
    | {
        readonly facts: ContainerFacts;
        readonly settings: Settings;
        readonly hostAddress: HostAddress;
        readonly needs: readonly ClusterPortNeed[];
        readonly grants: ReadonlyMap<string, ClusterPortGrant>;
        readonly mapping: Mapping;
      }
    | undefined;
  /** The `StartedAt` of the last run in which the container was healthy. */
  healthyRun: string | undefined;
  /** The service IDs that the container has claimed or is waiting for. */
  readonly claims: Set<string>;
  /**
   * Whether the engine's endpoint is added to the default service IDs. This happens when a container on another engine
   * already uses the same IDs.
   */
  hasQualifiedIds: boolean;
  /** The skipped ports and problems that were last logged, as JSON. They are logged again only if they change. */
  lastLogged: string;
  /** The last logged reason for which the backend rejected a service as invalid. */
  rejection: string | undefined;
  /** The notes of the last mapping, and the problems that occurred when it was applied. */
  problems: Pick<Mapping, 'notes' | 'warnings'>;
  /** The result of the last step, which `explain` returns. */
  explanation: ContainerExplanation | undefined;
  /** The wall-clock time of the event that is being processed, in ms. */
  eventMs: number | undefined;
  /** The count of open connections that is in progress. */
  counting: Promise<OpenConnections> | undefined;
}

export function createRecord(id: string, random: Random, openSeries?: () => RunSeries): ContainerRecord {
  return {
    id,
    lifecycle: new ContainerLifecycle(openSeries),
    backoff: new Backoff(random, retryFirstMs, retryMaxMs),
    addressBackoff: new Backoff(random, retryFirstMs, addressRetryMaxMs),
    worker: undefined,
    needsAnotherStep: false,
    timer: undefined,
    name: shortId(id),
    inspect: undefined,
    pendingExit: undefined,
    reusesInspect: false,
    inferred: undefined,
    lastInstances: undefined,
    hasFailed: false,
    unansweredSinceMs: undefined,
    writtenRun: undefined,
    partlyWrittenRuns: new Map(),
    facts: undefined,
    mapped: undefined,
    healthyRun: undefined,
    claims: new Set(),
    hasQualifiedIds: false,
    lastLogged: '',
    rejection: undefined,
    problems: { notes: [], warnings: [] },
    explanation: undefined,
    eventMs: undefined,
    counting: undefined,
  };
}

/** Returns whether a `die` event has ended the run that the last inspect response shows. */
export function hasPendingExit({ pendingExit, inspect }: ContainerRecord): boolean {
  if (pendingExit === undefined || inspect?.State?.Running !== true) return false;
  return !(pendingExit.atMs < Date.parse(inspect.State.StartedAt ?? ''));
}

/**
 * Builds an inspect response from a `die` event, so that the services can be removed without waiting for the engine.
 * After that event, the engine blocks inspect requests for about 100 ms while it tears down the container's network.
 * During that wait, clients would still be sent to the dead service. A real inspection always follows.
 *
 * Returns undefined in these cases:
 * - The event belongs to an earlier run of the container. This happens when events are replayed after a reconnect.
 * - The mode is `on-success`, which needs to know whether the engine will restart the container.
 */
export function takeExitInspect(
  record: ContainerRecord,
  deregister: DeregisterMode,
  wallMs: number,
): ContainerInspect | undefined {
  const { pendingExit, inspect } = record;
  const hasExited = hasPendingExit(record);
  record.pendingExit = undefined;
  if (!hasExited || inspect === undefined || deregister.kind === 'on-success') return undefined;
  record.needsAnotherStep = true;
  return asExited(inspect, pendingExit!.exitCode, wallMs);
}

/**
 * Returns the cached inspect response if only a stop signal or a timer triggered this step. The cache avoids a new
 * inspect request, which blocks while the engine tears down an exited container. That wait would delay marking the
 * services critical and deregistering them.
 */
export function takeCachedInspect(record: ContainerRecord): ContainerInspect | undefined {
  const { reusesInspect, inspect } = record;
  record.reusesInspect = false;
  // After a failed step, the last response may be outdated.
  const isCurrent = inspect !== undefined && isRunning(inspect) && !record.hasFailed;
  return reusesInspect && isCurrent ? inspect : undefined;
}

/** Returns whether the container has exited or has received a stop signal. */
export function isEnding({ inspect, pendingExit, lifecycle }: ContainerRecord, nowMs: number): boolean {
  if (inspect === undefined || !isRunning(inspect) || pendingExit !== undefined) return true;
  return lifecycle.signals.stopping(inspect, nowMs) !== undefined;
}
