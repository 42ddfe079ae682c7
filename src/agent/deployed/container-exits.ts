/**
 * Remembers the last exit of each container that was deployed or had services, and tells a crash from an intended stop.
 * Only the order of the engine's events shows the difference: `docker stop`, `docker kill` and the kernel can all end
 * with code 137. For the other containers, it tells a finished job from a stopped server, and recognizes a restart loop.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Clock, EngineEvent, Timer } from '../../base/interfaces/index.ts';
import {
  areDifferentWorkloads,
  BoundedMap,
  ChangeIndex,
  type ContainerVerdict,
  deployedNameOf,
  type Indexed,
  memoryKillsMs,
  nsPerMs,
} from '../../base/lib/index.ts';
import type { ContainerExit } from '../../base/model/index.ts';
import {
  areFilesOfDeployment,
  composeLabels,
  type EndedRun,
  isDeployed,
  isExcluded,
  isStopSignal,
  requestedNames,
  shortId,
  signalNumber,
  signalOfExit,
  wasTerminated,
  workloadOf,
} from '../../host/registrator/index.ts';

/** The maximum number of exits. The oldest is dropped first. */
const exitsMax = 100;
/** The maximum number of service names per exit. */
const servicesMax = 8;
/** The maximum number of running containers whose start and last signal are remembered. */
const signalsMax = 1_000;
/** How long an exit is kept after its container was restarted or removed, in ms. */
const retentionMs = 3_600_000;
/** How long before an exit a signal counts as its cause, in ms. It covers a long `stop_grace_period`. */
const signalCauseMs = 120_000;
/** How long before or after an exit a lack of memory counts as its cause, in ms. */
const memoryCauseMs = 5_000;
/** The time within which the engine removes a container after `docker rm -f` or with `--rm`, in ms. */
const removalMs = 3_000;
/** The maximum number of crashes, and of kills for lack of memory, that are counted for one container. */
const crashesMax = 1_000;
/** The number of crashes that make a loop. */
export const loopCrashesMin = 3;
/** A loop has ended after twice the time between its last crashes, within these limits, in ms. */
const loopEndMsMin = 10_000;
const loopEndMsMax = 600_000;
/** It has also ended after a run of twice the last one's length, and of at least this time, in ms. */
const recoveryMsMin = 30_000;
/** A container without services may end with a nonzero code by design after a run of this length, in ms. */
export const workerRunMsMin = 60_000;

const sigkill = 9;

interface KnownContainers {
  /** Returns the names of a container's registered services. */
  readonly servicesOf: (containerId: string) => readonly string[];
  readonly stopSignalOf: (containerId: string) => number | undefined;
  readonly labelNamespace: string;
}

export interface ExitHistory {
  /** The last run that has ended, if the agent has also seen its start. */
  readonly lastRun: EndedRun | undefined;
  /** Whether the container has crashed repeatedly, and is likely to crash again. */
  readonly keepsCrashing: boolean;
  readonly memoryKills?: ContainerVerdict['memoryKills'];
  /** Why the last run has ended, if the agent has seen it. */
  readonly lastCause?: ContainerExit['cause'] | undefined;
}

/** The events that can explain a container's next exit. Times are monotonic, in ms. */
interface Signals {
  startMs?: number;
  /** The start on the engine's clock, which a delay of the events does not affect. */
  engineStartMs?: number;
  stopMs?: number;
  killMs?: number;
  memoryMs?: number;
  /** The services that it had when it last left a network. */
  services?: readonly string[];
}

interface Entry {
  exit: ContainerExit;
  readonly exitedMs: number;
  readonly durationMs: number | undefined;
  restartedMs?: number;
  /** Whether the container may use `--rm`. One that was deployed or had exited before does not. */
  readonly mayRemoveItself: boolean;
  /** The monotonic times of the workload's crashes in the hour up to this exit, in ms. Their number is reported. */
  crashesMs: readonly number[];
  /** The same for all workloads with its image and services. Verdicts, and thus exit codes and alerts, depend on them. */
  loopCrashesMs: readonly number[];
  /** A killed container is listed only after this timer, because `docker rm -f` also begins with SIGKILL. */
  grace?: Timer | undefined;
  expiry?: Timer;
}

const crashLists = ['crashesMs', 'loopCrashesMs'] as const;
type CrashList = (typeof crashLists)[number];

type OtherRun = Pick<Entry, 'loopCrashesMs' | 'durationMs' | 'restartedMs'> & Pick<ContainerExit, 'cause'>;

export class ContainerExits implements Indexed {
  readonly #clock: Clock;
  readonly #containers: KnownContainers;
  readonly #changes = new ChangeIndex();
  /** The exits by container ID, oldest first. */
  readonly #entries = new Map<string, Entry>();
  readonly #signals = new BoundedMap<Signals>({ entriesMax: signalsMax });
  /** The wall-clock times of the kills for lack of memory in the current run, in ms, by the container's short ID. */
  readonly #memoryKills = new BoundedMap<readonly number[]>({ entriesMax: signalsMax });
  /** The last runs of the containers without an entry, by their short ID. They affect only the verdicts. */
  readonly #otherRuns = new BoundedMap<OtherRun>({ entriesMax: signalsMax });

  constructor(clock: Clock, containers: KnownContainers) {
    this.#clock = clock;
    this.#containers = containers;
  }

  get index(): number {
    return this.#changes.index;
  }

  changed(index: number, signal: AbortSignal): Promise<void> {
    return this.#changes.after(index, signal);
  }

  /** The exits, oldest first. */
  get current(): readonly ContainerExit[] {
    return [...this.#entries.values()]
      .filter(({ grace }) => grace === undefined)
      .map(({ exit, crashesMs: { length } }) => (length > 1 ? { ...exit, crashes: length } : exit));
  }

  /** Returns what the events tell about a container's earlier runs. @param id Its short ID. */
  historyOf(id: string): ExitHistory {
    const kills = this.#recentMemoryKills(id);
    const ofMemory = kills.length > 0 && { memoryKills: { count: kills.length, at: kills.at(-1)! } };
    for (const entry of this.#entries.values()) {
      if (entry.exit.id !== id) continue;
      const { exit, durationMs } = entry;
      const lastRun = durationMs === undefined ? undefined : { exitCode: exit.exitCode, durationMs };
      return {
        lastRun,
        keepsCrashing: this.#clock.monotonicMs() < loopEndMsOf(entry),
        lastCause: exit.cause,
        ...ofMemory,
      };
    }
    const other = this.#otherRuns.get(id);
    const keepsCrashing = other !== undefined && this.#clock.monotonicMs() < loopEndMsOf(other);
    return { lastRun: undefined, keepsCrashing, lastCause: other?.cause, ...ofMemory };
  }

  #recentMemoryKills(id: string): readonly number[] {
    const sinceMs = this.#clock.wallMs() - memoryKillsMs;
    return (this.#memoryKills.get(id) ?? []).filter((atMs) => atMs > sinceMs);
  }

  /** The kernel may have killed only a worker, so that no exit follows. */
  #ranOutOfMemory(id: string): void {
    this.#note(id, { memoryMs: this.#clock.monotonicMs() });
    const kills = [...this.#recentMemoryKills(shortId(id)), this.#clock.wallMs()];
    this.#memoryKills.set(shortId(id), kills.slice(-crashesMax));
    this.#changes.increment();
  }

  /** Records an event. It must be called before the registrator reacts, while the services are still registered. */
  record({ Type: type, Action: action, Actor: { ID: id, Attributes: attributes }, timeNano }: EngineEvent): void {
    if (type === 'network' && action === 'disconnect') this.#disconnected(attributes['container'] ?? '');
    if (type !== 'container') return;
    const nowMs = this.#clock.monotonicMs();
    const engineMs = Number(timeNano) / nsPerMs;
    const entry = this.#entries.get(id);
    const isDown = entry !== undefined && !entry.exit.hasRestarted;
    switch (action) {
      case 'kill': {
        const signal = signalNumber(attributes['signal'] ?? '');
        if (signal === undefined || isStopSignal(signal, this.#containers.stopSignalOf(id)))
          this.#note(id, signal === sigkill ? { killMs: nowMs } : { stopMs: nowMs });
        return;
      }
      case 'oom':
        if (isDown && nowMs - entry.exitedMs < memoryCauseMs) this.#update(entry, { cause: 'out-of-memory' });
        else this.#ranOutOfMemory(id);
        return;
      case 'die':
      case 'died':
        return this.#exited(id, attributes, engineMs);
      case 'stop':
        // Docker can report the stop before the exit, and without SIGTERM if the program has just ended by itself.
        if (this.#signals.has(id)) this.#note(id, { stopMs: nowMs });
        if (entry === undefined) return this.#otherEnded(id, 'stopped', undefined);
        resetCrashes(entry);
        return this.#update(entry, { cause: 'stopped' });
      case 'start':
        return this.#started(id, attributes['name'], engineMs);
      case 'destroy':
      case 'remove':
        this.#otherRuns.delete(shortId(id));
        if (entry !== undefined) this.#removed(entry);
    }
  }

  /** An exiting container leaves its networks first, so the registrator can remove its services before the exit's event. */
  #disconnected(id: string): void {
    const services = this.#containers.servicesOf(id);
    if (services.length > 0) this.#note(id, { services: [...new Set(services)].slice(0, servicesMax) });
  }

  #note(id: string, signals: Signals): void {
    this.#signals.set(id, { ...this.#signals.get(id), ...signals });
  }

  /** @param attributes The event's attributes, which include the container's labels. */
  #exited(id: string, attributes: Readonly<Record<string, string>>, engineMs: number): void {
    const exitedMs = this.#clock.monotonicMs();
    const exitCode = Number.parseInt(attributes['exitCode'] ?? attributes['containerExitCode'] ?? '', 10) || 0;
    const signals = this.#signals.get(id) ?? {};
    const observed = causeOf(exitCode, signals, exitedMs);
    // Ctrl-C in a terminal and `kill` on the host cause no event of the engine. SIGKILL may be from the kernel.
    const isRequested = wasTerminated(exitCode) && signalOfExit(exitCode) !== sigkill;
    const cause = observed === 'crashed' && isRequested ? 'stopped' : observed;
    const previous = this.#entries.get(id);
    this.#signals.delete(id);
    this.#memoryKills.delete(shortId(id));
    this.#forget(id);
    const known = [
      this.#containers.servicesOf(id),
      signals.services ?? [],
      previous?.exit.services ?? [],
      labelledServices(attributes, this.#containers.labelNamespace),
      deployedServices(attributes),
    ];
    const services = [...new Set(known.find(({ length }) => length > 0))].slice(0, servicesMax);
    const durationMs = signals.engineStartMs === undefined ? undefined : engineMs - signals.engineStartMs;
    if (services.length === 0) return this.#otherEnded(id, cause, durationMs);
    const { name: container = shortId(id), image = '' } = attributes;
    const at = this.#clock.wallMs();
    const entry: Entry = {
      exit: {
        id: shortId(id),
        container,
        image,
        services,
        at,
        exitCode,
        cause,
        hasRestarted: false,
        isRemoved: false,
        ...workloadOf(attributes),
      },
      exitedMs,
      durationMs,
      mayRemoveItself: previous === undefined && !areFilesOfDeployment(attributes[composeLabels.configFiles]),
      crashesMs: [],
      loopCrashesMs: [],
    };
    // A stop signal from outside the engine counts too, because a restart policy can answer it again and again.
    if (observed === 'crashed' || observed === 'out-of-memory') {
      for (const list of crashLists) {
        const earlier =
          previous?.[list] ??
          (cause === 'stopped' ? [] : this.#takeCrashesOfReplaced(list, entry.exit, signals.startMs));
        entry[list] = [...earlier.filter((ms) => exitedMs - ms < retentionMs), exitedMs].slice(-crashesMax);
      }
    }
    if (cause === 'killed') entry.grace = this.#clock.after(removalMs, () => this.#update(entry, {}));
    this.#entries.set(id, entry);
    if (this.#entries.size > exitsMax) this.#forget(this.#entries.keys().next().value!);
    this.#changes.increment();
  }

  #otherEnded(id: string, cause: ContainerExit['cause'], durationMs: number | undefined): void {
    const isEarlyCrash =
      (cause === 'crashed' || cause === 'out-of-memory') && (durationMs ?? Infinity) < workerRunMsMin;
    const earlier = this.#otherRuns.get(shortId(id))?.loopCrashesMs ?? [];
    const loopCrashesMs = isEarlyCrash ? [...earlier, this.#clock.monotonicMs()].slice(-loopCrashesMin) : [];
    this.#otherRuns.set(shortId(id), { cause, durationMs, loopCrashesMs });
  }

  /** ECS and Swarm replace a crashed container instead of restarting it, so its successor continues the count. */
  #takeCrashesOfReplaced(list: CrashList, own: ContainerExit, startedMs = -Infinity): readonly number[] {
    const replaced = [...this.#entries.values()].findLast(
      ({ exit, exitedMs }) =>
        !exit.hasRestarted &&
        exitedMs <= startedMs &&
        exit.image === own.image &&
        isDeepStrictEqual(exit.services, own.services) &&
        (list === 'loopCrashesMs' || !areDifferentWorkloads(exit, own)),
    );
    if (replaced === undefined) return [];
    const crashesMs = replaced[list];
    replaced[list] = [];
    return crashesMs;
  }

  #started(id: string, name: string | undefined, engineStartMs: number): void {
    const startMs = this.#clock.monotonicMs();
    this.#signals.set(id, { startMs, engineStartMs });
    const other = this.#otherRuns.get(shortId(id));
    if (other !== undefined) other.restartedMs = startMs;
    this.#memoryKills.delete(shortId(id));
    for (const [exitedId, entry] of this.#entries) {
      if (exitedId === id || (entry.exit.container === name && !entry.exit.hasRestarted)) {
        // A container is recreated under its name when its user has changed something.
        if (exitedId !== id) resetCrashes(entry);
        entry.restartedMs = startMs;
        this.#update(entry, { hasRestarted: true });
        this.#expire(entry);
      }
    }
  }

  /** A user who removes a failed container has seen the failure, but a removal by `--rm` must not hide it. */
  #removed(entry: Entry): void {
    const { exit, exitedMs, mayRemoveItself } = entry;
    const isAutomatic = exit.cause !== 'killed' && mayRemoveItself && this.#clock.monotonicMs() - exitedMs < removalMs;
    this.#update(entry, { isRemoved: true, cause: isAutomatic ? exit.cause : 'stopped' });
    this.#expire(entry);
  }

  #update(entry: Entry, fields: Partial<ContainerExit>): void {
    entry.grace?.cancel();
    entry.grace = undefined;
    entry.exit = { ...entry.exit, ...fields };
    this.#changes.increment();
  }

  #expire(entry: Entry): void {
    entry.expiry ??= this.#clock.after(retentionMs, () => {
      for (const [id, each] of this.#entries) if (each === entry) this.#forget(id);
      this.#changes.increment();
    });
  }

  #forget(id: string): void {
    const entry = this.#entries.get(id);
    entry?.grace?.cancel();
    entry?.expiry?.cancel();
    this.#entries.delete(id);
  }
}

function resetCrashes(entry: Entry): void {
  for (const list of crashLists) entry[list] = [];
}

/** Returns the monotonic time until which a container counts as being in a restart loop. */
function loopEndMsOf(run: Omit<OtherRun, 'cause'>): number {
  const { loopCrashesMs: crashesMs, restartedMs = Infinity, durationMs = Infinity } = run;
  if (crashesMs.length < loopCrashesMin) return -Infinity;
  const intervalMs = crashesMs.at(-1)! - crashesMs.at(-2)!;
  const overdueMs = crashesMs.at(-1)! + Math.min(Math.max(2 * intervalMs, loopEndMsMin), loopEndMsMax);
  // The interval includes Docker's delay of up to a minute, for which a deployment should not have to wait again.
  return Math.min(overdueMs, restartedMs + Math.max(2 * durationMs, recoveryMsMin));
}

function causeOf(exitCode: number, signals: Signals, nowMs: number): ContainerExit['cause'] {
  const { stopMs = -Infinity, killMs = -Infinity, memoryMs = -Infinity } = signals;
  if (nowMs - stopMs < signalCauseMs) return 'stopped';
  if (nowMs - killMs < signalCauseMs) return 'killed';
  if (exitCode === 0) return 'finished';
  return nowMs - memoryMs < memoryCauseMs ? 'out-of-memory' : 'crashed';
}

/** Names the services of a container that exited before it was registered. A one-off job has a service's labels too. */
function labelledServices(labels: Readonly<Record<string, string>>, labelNamespace: string): readonly string[] {
  const names = requestedNames(labels);
  return names.length === 0 || isExcluded({ Id: '', Config: { Labels: labels } }, labelNamespace) ? [] : names;
}

function deployedServices(labels: Readonly<Record<string, string>>): readonly string[] {
  const { [composeLabels.project]: project = '', [composeLabels.service]: service = '' } = labels;
  return isDeployed(labels) ? [deployedNameOf({ project, service })] : [];
}
