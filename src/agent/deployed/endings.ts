/**
 * Remembers across restarts of the agent which deployed containers were running, and why the others have ended. Docker
 * does not tell: a finished job, `docker stop` and a reboot can all leave the exit code 0.
 */
import type { FileStore, Logger } from '../../base/interfaces/index.ts';
import { fieldsOf, StateFile } from '../../base/lib/index.ts';
import type { ContainerExit } from '../../base/model/index.ts';
import { type ContainerExplanation, type DeploymentFacts, wasTerminated } from '../../host/registrator/index.ts';

/** An exit is saved once the agent has outlived it by this time, in ms. A shutdown sends the events of `docker stop` too. */
export const settlingMs = 5_000;
/** The exit code that Docker gives a container that it finds dead after a power cut. */
const lostExitCode = 255;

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
  #oldestStartMs = 0;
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
   * Returns why a container has exited. For one that was not deployed, only an exit that the agent has seen counts.
   * @param exit Its last exit. A slow engine may have started it again since it was inspected.
   */
  of({ id, state, deployment }: ContainerExplanation, exit: ContainerExit | undefined): Ending | undefined {
    if (state !== 'exited' && state !== 'dead') return undefined;
    if (exit !== undefined && (!exit.hasRestarted || exit.at >= (deployment?.startedMs ?? 0))) return exit.cause;
    return deployment && inferEnding(deployment, this.#runs.get(id), this.#oldestStartMs);
  }

  /** @param containers All containers of the host. */
  update(containers: readonly ContainerExplanation[], exits: readonly ContainerExit[], nowMs: number): void {
    const observed = new Map(exits.map((exit) => [exit.id, exit]));
    this.#oldestStartMs = containers.reduce((ms, { startedAt }) => Math.min(ms, Date.parse(startedAt) || ms), nowMs);
    const runs = new Map<string, Run>();
    for (const container of containers) {
      const { id, deployment } = container;
      if (deployment === undefined) continue;
      const ending = this.of(container, observed.get(id));
      const isSettled = !observed.has(id) || nowMs - deployment.exitedMs >= settlingMs;
      runs.set(id, ending !== undefined && isSettled ? { startedMs: deployment.startedMs, ending } : {});
    }
    const needsFile = runs.size > 0 || !this.isEmpty;
    this.#runs = runs;
    if (needsFile) void this.#file.tryWrite(() => Object.fromEntries(this.#runs));
  }
}

/** @param oldestStartMs If no container has run since before the exit, Docker or the host has restarted. */
function inferEnding(facts: DeploymentFacts, saved: Run | undefined, oldestStartMs: number): Ending {
  const { startedMs, exitedMs, exitCode, wasOutOfMemory, restartsAlways, mayComplete } = facts;
  if (saved?.ending !== undefined && saved.startedMs === startedMs) return saved.ending;
  if (wasOutOfMemory && exitCode !== 0) return 'out-of-memory';
  if (oldestStartMs >= exitedMs && (saved !== undefined || exitCode === lostExitCode)) return 'interrupted';
  if (exitCode === 0) return mayComplete ? 'finished' : 'stopped';
  return restartsAlways || wasTerminated(exitCode) ? 'stopped' : 'crashed';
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
