/** Finds the exits that no event has reported, and decides their causes from the facts that the engine still has. */
import { isFailedExit } from '../../base/model/index.ts';
import type { Entry } from './entry.ts';
import type { Inspection, LedgerEvent } from './inputs.ts';
import { causeOfExit, type Ending, type RunFacts } from './runs.ts';
import type { Exit } from './series.ts';

/** The exit code that Docker gives a container that it finds dead after a power cut. */
const lostExitCode = 255;

export interface Evidence {
  /** The container's events around its last exit, oldest first. Docker keeps only the last 256 of all containers. */
  readonly events?: readonly LedgerEvent[];
  /** The time at which the engine has started, if it is known. */
  readonly engineStartMs?: number;
  /** Whether the registrator would ignore the container, whatever its labels name. */
  readonly isIgnored?: boolean;
}

export const isStopped = ({ state }: Inspection): boolean => state === 'exited' || state === 'dead';
export const isUp = ({ state }: Inspection): boolean => state === 'running' || state === 'paused';

/** Returns whether the container has exited, and the last recorded exit is not that one. */
export function hasUnknownExit(container: Inspection, exit: Exit | undefined): boolean {
  const { run, exitCode } = container;
  if (!isStopped(container)) return false;
  if (exit === undefined) return true;
  if (run !== undefined) return run.startedMs > exit.engineMs;
  return exit.restartedMs !== undefined || (exitCode ?? exit.exitCode) !== exit.exitCode;
}

/**
 * Decides why a stopped container has exited.
 * @param oldestRunMs The start of the oldest running container. If it follows the exit, Docker or the host may have restarted.
 */
export function inferEnding(
  { run, deployment }: Inspection,
  { stored, activeMs = -Infinity }: Partial<Entry> = {},
  oldestRunMs: number,
  { events = [], engineStartMs = 0 }: Evidence = {},
): Ending {
  const facts = (deployment ?? run)!;
  if (stored?.ending !== undefined && facts.startedMs <= (stored.exitedMs ?? stored.startedMs ?? -1)) {
    // Docker was about to restart it after that crash, so a user has stopped it since.
    const isHeld = (facts.restartsAlways || facts.restartsOnFailure) && stored.ending !== 'killed';
    return isHeld && isFailedExit(stored.ending) ? 'stopped' : stored.ending;
  }
  const requests = events
    .filter(({ engineMs }) => engineMs >= facts.startedMs)
    .map((event) => (event.kind === 'kill' ? event.request : event.kind));
  const request = (['stop', 'kill'] as const).find((each) => requests.includes(each));
  const cause = causeOfExit({ ...facts, ...(request && { request }) });
  // Docker's shutdown stops every container, and many programs answer SIGTERM with an error code.
  const wasRunning =
    deployment === undefined ? engineStartMs > facts.exitedMs : stored !== undefined || activeMs > -Infinity;
  const mayHaveRebooted = oldestRunMs >= facts.exitedMs;
  if (cause !== 'out-of-memory' && mayHaveRebooted && (wasRunning || facts.exitCode === lostExitCode))
    return 'interrupted';
  return cause === 'finished' && deployment?.mayComplete === false ? 'stopped' : cause;
}

/** Decides why the run before a restart has ended. Docker resets the exit code at each start, so only its event has it. */
export function inferRestart(run: RunFacts, { events = [] }: Evidence): Pick<Exit, 'exitCode' | 'ending'> {
  const exit = events.filter((event) => event.kind === 'die').findLast(({ engineMs }) => engineMs <= run.startedMs);
  if (exit === undefined) return { exitCode: undefined, ending: run.restartsOnFailure ? 'crashed' : 'finished' };
  const { exitCode } = exit;
  const wasOutOfMemory = events[events.indexOf(exit) - 1]?.kind === 'oom';
  return { exitCode, ending: causeOfExit({ exitCode, wasOutOfMemory, request: 'none' }) };
}
