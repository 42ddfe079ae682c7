/**
 * Remembers across restarts of the agent which deployed containers were running, and why the others have ended. Docker
 * does not tell: a finished job, `docker stop` and a reboot can all leave the exit code 0.
 */
import type { FileStore, Logger } from '../../base/interfaces/index.ts';
import { fieldsOf, StateFile } from '../../base/lib/index.ts';
import type { ContainerExit } from '../../base/model/index.ts';
import type { ContainerExplanation, DeploymentFacts } from '../../host/registrator/index.ts';

/** An exit is saved once the agent has outlived it by this time, in ms. A shutdown sends the events of `docker stop` too. */
export const settlingMs = 5_000;
/** The exit code that Docker gives a container that it finds dead after a power cut. */
const lostExitCode = 255;
/** The exit codes after SIGINT, SIGKILL and SIGTERM. */
const signalExitCodes: ReadonlySet<number> = new Set([130, 137, 143]);

const endings = ['crashed', 'out-of-memory', 'killed', 'stopped', 'finished', 'interrupted'] as const;
export type Ending = (typeof endings)[number];

interface Run {
  /** Both are omitted while the container runs, so that a restart loop causes no writes. */
  readonly startedMs?: number;
  readonly ending?: Ending;
}

export class Endings {
  readonly #file: StateFile<Map<string, Run>>;
  /** The last run of each container, by its short ID. */
  #runs = new Map<string, Run>();
  #loading: Promise<void> | undefined;

  constructor(files: FileStore | undefined, logger: Logger) {
    const consequence = 'stopped containers are judged by their exit codes';
    this.#file = new StateFile({ files, logger, path: 'deployed-containers.json', decode, consequence });
  }

  get isEmpty(): boolean {
    return this.#runs.size === 0;
  }

  load(): Promise<void> {
    return (this.#loading ??= this.#file.read().then(({ value }) => void (this.#runs = value ?? this.#runs)));
  }

  /**
   * Returns why each deployed container that has exited did so, by its short ID.
   * @param containers All containers of the host.
   */
  update(
    containers: readonly ContainerExplanation[],
    exits: readonly ContainerExit[],
    nowMs: number,
  ): ReadonlyMap<string, Ending> {
    const observed = new Map(exits.filter(({ hasRestarted }) => !hasRestarted).map(({ id, cause }) => [id, cause]));
    const oldestStartMs = containers.reduce((ms, { startedAt }) => Math.min(ms, Date.parse(startedAt) || ms), nowMs);
    const result = new Map<string, Ending>();
    const runs = new Map<string, Run>();
    for (const { id, state, deployment } of containers) {
      if (deployment === undefined) continue;
      runs.set(id, {});
      if (state !== 'exited' && state !== 'dead') continue;
      const { startedMs, exitedMs } = deployment;
      const ending = observed.get(id) ?? inferEnding(deployment, this.#runs.get(id), oldestStartMs);
      result.set(id, ending);
      if (!observed.has(id) || nowMs - exitedMs >= settlingMs) runs.set(id, { startedMs, ending });
    }
    const needsFile = runs.size > 0 || !this.isEmpty;
    this.#runs = runs;
    if (needsFile) void this.#file.tryWrite(() => Object.fromEntries(this.#runs));
    return result;
  }
}

/** @param oldestStartMs If no container has run since before the exit, Docker or the host has restarted. */
function inferEnding(facts: DeploymentFacts, saved: Run | undefined, oldestStartMs: number): Ending {
  const { startedMs, exitedMs, exitCode, wasOutOfMemory, restartsAlways, mayComplete } = facts;
  if (saved?.ending !== undefined && saved.startedMs === startedMs) return saved.ending;
  if (wasOutOfMemory && exitCode !== 0) return 'out-of-memory';
  if (oldestStartMs >= exitedMs && (saved !== undefined || exitCode === lostExitCode)) return 'interrupted';
  if (exitCode === 0) return mayComplete ? 'finished' : 'stopped';
  return restartsAlways || signalExitCodes.has(exitCode) ? 'stopped' : 'crashed';
}

function decode(document: unknown): Map<string, Run> | undefined {
  const fields = fieldsOf(document);
  if (fields === undefined) return undefined;
  const runOf = (value: unknown): Run => {
    const { startedMs, ending: name } = fieldsOf(value) ?? {};
    const ending = endings.find((each) => each === name);
    return ending !== undefined && typeof startedMs === 'number' ? { startedMs, ending } : {};
  };
  return new Map(Object.entries(fields).map(([id, value]) => [id, runOf(value)]));
}
