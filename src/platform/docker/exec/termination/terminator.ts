/**
 * Decides when processes in a container are killed; kill-policy.ts decides how. Only a run that has exceeded its timeout
 * is killed, whether its check still exists, its shell was lost, or an earlier agent process started it.
 */
import {
  type Clock,
  EngineError,
  type ExecResult,
  isUnknownContainer,
  type Logger,
  type Metrics,
  type Random,
  type Timer,
} from '../../../../base/interfaces/index.ts';
import { BoundedMap, messageOf } from '../../../../base/lib/index.ts';
import { cachedContainersMax, type ContainerTraitsCache } from '../container-traits.ts';
import type { ExecApi, StartedExec } from '../exec-api.ts';
import { HostAccess } from './host-access.ts';
import { timeoutMsOf } from './markers.ts';
import { type ContainerProcess, isTopLevel, type ProcessAccess, ProcessTable } from './process-table.ts';
import { ShellAccess } from './shell-access.ts';
import { killThroughTerminal } from './terminal-kill.ts';
import { TreeKill } from './tree-kill.ts';

/** How long a killed command may take to exit, in ms. */
export const exitWaitMs = 3000;
/** An unsupervised run is killed this long after its timeout, in ms. If another agent owns it, that agent acts first. */
const abandonedAfterMs = 5000;
/** With this many surviving runs of a command, its next run is delayed. */
const survivorsBeforeDelay = 2;
/** That delay, in ms. It doubles with each further survivor, so they stay few and a recovery is still noticed. */
const survivorDelayMs = 60_000;
/** The number of surviving runs that are remembered for each container. One command needs weeks to reach it. */
const survivorsMax = 32;

export interface TimedOutRun {
  readonly containerId: string;
  readonly argv: readonly string[];
  readonly mark: string;
  readonly user?: string | undefined;
  readonly exec?: StartedExec;
  /** Whether the engine had not started the command's process when the run was given up. */
  readonly isPending?: boolean;
  /** The marker of the resident shell that runs the command. It must start no other command while this one survives. */
  readonly shellMark?: string;
}

export interface KillOutcome extends NonNullable<ExecResult['ended']> {
  /** False if the command ended by itself, or was not reached. */
  readonly wasSignaled: boolean;
}

interface ContainerState {
  /** Kills in one container do not overlap, because one could resume a process that the other has stopped. */
  queue: Promise<unknown>;
  readonly survivors: Set<{ readonly run: TimedOutRun; readonly sinceMs: number }>;
  needsSweep: boolean;
  sweepTimer?: Timer;
}

interface TerminatorDeps {
  readonly api: ExecApi;
  readonly traits: ContainerTraitsCache;
  readonly procPath: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

const alreadyEnded: KillOutcome = { gone: true, by: 'the command has ended by itself', wasSignaled: false };

export class Terminator {
  /** The markers of the runs and shells that are in use. A sweep leaves them alone. */
  readonly supervised = new Set<string>();
  /** The marker prefixes of this agent's shells, including those of its earlier processes. */
  readonly ownShellPrefixes = new Set<string>();
  readonly #deps: TerminatorDeps;
  readonly #containers = new BoundedMap<ContainerState>({ entriesMax: cachedContainersMax });

  constructor(deps: TerminatorDeps) {
    this.#deps = deps;
  }

  /** Kills a run. One that survives is reported, and is tried again before the container's next run. */
  kill(run: TimedOutRun): Promise<KillOutcome> {
    const { clock, logger, metrics } = this.#deps;
    return this.#enqueue(run.containerId, async ({ survivors }) => {
      const outcome = await this.#attempt(run, exitWaitMs);
      if (outcome.gone) return outcome;
      metrics.count(['docker', 'exec', 'orphan']);
      logger.warn('failed to kill a command that timed out in a container', {
        container: run.containerId,
        exec: run.exec?.execId ?? 'resident shell',
        tried: outcome.by,
      });
      if (survivors.size < survivorsMax) survivors.add({ run, sinceMs: clock.monotonicMs() });
      return outcome;
    });
  }

  /**
   * Does the container's outstanding work before a run.
   * @throws Error if too many earlier runs of the command are still running.
   */
  async admit(containerId: string, argv: readonly string[]): Promise<void> {
    const state = this.#containers.get(containerId);
    if (state?.needsSweep === true) await this.sweep(containerId);
    if (state === undefined || state.survivors.size === 0) return;
    await this.#enqueue(containerId, () => this.#retrySurvivors(state));
    const own = [...state.survivors].filter(({ run }) => run.argv.join('\0') === argv.join('\0'));
    if (own.length < survivorsBeforeDelay) return;
    const delayMs = survivorDelayMs * 2 ** (own.length - survivorsBeforeDelay);
    if (this.#deps.clock.monotonicMs() >= own.at(-1)!.sinceMs + delayMs) return;
    if (own.every(({ run }) => run.isPending === true))
      throw new EngineError(`Docker has not started ${own.length} earlier runs of the command`, undefined);
    throw new Error(`Timed out: ${own.length} earlier runs are still running; the agent's log says why`);
  }

  /** Kills the unsupervised runs, each after its timeout, and this agent's lost shells that are idle. */
  sweep(containerId: string): Promise<void> {
    return this.#enqueue(containerId, async (state) => {
      state.needsSweep = false;
      try {
        await this.#withTable(containerId, undefined, (table) => this.#sweepTable(containerId, table));
      } catch (error) {
        state.needsSweep = true;
        this.#deps.logger.debug('cannot search for abandoned commands', { container: containerId, error });
      }
    });
  }

  sweepBeforeNextRun(containerId: string): void {
    this.#stateOf(containerId).needsSweep = true;
  }

  /**
   * Returns the result of a run, or rejects if `signal` aborts. The run then continues until it ends or times out. A kill
   * in progress is awaited, so that the agent does not exit while processes are stopped.
   */
  detachOnAbort<T>(containerId: string, run: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    if (signal === undefined) return run;
    return new Promise((resolve, reject) => {
      const onAbort = (): void =>
        void Promise.resolve(this.#containers.get(containerId)?.queue).then(() => reject(signal.reason as Error));
      if (signal.aborted) onAbort();
      signal.addEventListener('abort', onAbort);
      void run.then(resolve, reject).then(() => signal.removeEventListener('abort', onAbort));
    });
  }

  async #retrySurvivors({ survivors }: ContainerState): Promise<void> {
    for (const survivor of survivors) {
      const { gone, wasSignaled } = await this.#attempt(survivor.run, 0);
      if (gone) survivors.delete(survivor);
      if (gone && wasSignaled) this.#logLateKill(survivor.run.containerId);
    }
  }

  async #attempt(run: TimedOutRun, waitMs: number): Promise<KillOutcome> {
    const { api } = this.#deps;
    const { exec } = run;
    try {
      const outcome = await this.#signalRun(run, waitMs);
      if (!outcome.gone || exec === undefined) return outcome;
      if (await api.waitForExit(exec, outcome.wasSignaled ? exitWaitMs : waitMs)) return outcome;
      const reason = outcome.wasSignaled ? 'the command is still running' : "the command's process was not found";
      return { ...outcome, gone: false, by: `${outcome.by}, but ${reason}` };
    } catch (error) {
      return { gone: false, by: messageOf(error), wasSignaled: false };
    }
  }

  async #signalRun(run: TimedOutRun, waitMs: number): Promise<KillOutcome> {
    const { api, clock } = this.#deps;
    const { containerId, exec, shellMark } = run;
    const hostPid = exec === undefined ? undefined : await api.runningPid(exec);
    if (exec?.onTerminal === true) {
      if (hostPid === undefined) return alreadyEnded;
      await killThroughTerminal(api, exec, hostPid);
      return { gone: true, by: 'tty: Ctrl-C and Ctrl-\\ on the terminal', wasSignaled: true };
    }
    const outcome = await this.#withTable(containerId, run.user, async (table) => {
      // The last two conditions find a command that has cleared its environment.
      const isRoot = ({ mark, pid, sessionId, parent }: ContainerProcess): boolean =>
        mark === run.mark ||
        (table.access instanceof HostAccess && pid === hostPid) ||
        (shellMark !== undefined && parent?.mark === shellMark && pid === sessionId);
      const kill = new TreeKill(table, clock, isRoot);
      const [survivor] = await kill.run(waitMs);
      const { description } = table.access;
      const by = survivor === undefined ? description : `${description}, but ${describeSurvivor(survivor)}`;
      return { gone: survivor === undefined, by, wasSignaled: kill.hasActed };
    });
    return outcome ?? alreadyEnded;
  }

  async #sweepTable(containerId: string, table: ProcessTable): Promise<void> {
    const { clock } = this.#deps;
    const state = this.#stateOf(containerId);
    const uptimeMs = await table.uptimeMs();
    const expiredMarks = new Set<string | undefined>();
    const idleShells = new Set<string>();
    let nextSweepMs = Infinity;
    // The background children of a command that has exited are not top-level processes, and stay.
    for (const { key, mark, startMs, parent, children } of (await table.list()).filter(isTopLevel)) {
      if (mark === undefined || this.supervised.has(mark)) continue;
      const isOwnShell = [...this.ownShellPrefixes].some((prefix) => mark.startsWith(prefix));
      if (isOwnShell && parent === undefined && children.length === 0) idleShells.add(key);
      const leftMs = startMs + (timeoutMsOf(mark) ?? Infinity) + abandonedAfterMs - uptimeMs;
      if (leftMs <= 0) expiredMarks.add(mark);
      else nextSweepMs = Math.min(nextSweepMs, leftMs);
    }
    state.sweepTimer?.cancel();
    if (nextSweepMs < Infinity) {
      state.sweepTimer = clock.after(Math.max(nextSweepMs, abandonedAfterMs), () => void this.sweep(containerId));
    }
    if (expiredMarks.size + idleShells.size === 0) return;
    const kill = new TreeKill(table, clock, ({ key, mark }) => expiredMarks.has(mark) || idleShells.has(key));
    const survivors = await kill.run(0);
    if (expiredMarks.size > 0 && kill.hasActed && survivors.length === 0) this.#logLateKill(containerId);
  }

  /** Returns undefined if the container has no processes, or if only a terminal reaches them. */
  async #withTable<T>(
    containerId: string,
    user: string | undefined,
    task: (table: ProcessTable) => Promise<T>,
  ): Promise<T | undefined> {
    const { api, traits, procPath } = this.#deps;
    const container = await api.inspectContainer(containerId).catch((error: unknown) => {
      if (isUnknownContainer(error)) return undefined;
      throw error;
    });
    if (container?.State?.Paused === true) throw new Error('the container is paused');
    if (container?.State?.Running !== true) return undefined;
    const { hasShell, needsTerminal } = await traits.of(containerId);
    if (needsTerminal) return undefined;
    const host = new HostAccess(procPath, container);
    const access: ProcessAccess =
      host.isComplete || !hasShell
        ? host
        : new ShellAccess(this.#deps, container.Id, user ?? container.Config?.User ?? '');
    try {
      return await task(new ProcessTable(access));
    } finally {
      await access.close?.();
    }
  }

  #logLateKill(container: string): void {
    this.#deps.logger.info('killed the remaining processes of earlier checks in a container', { container });
  }

  /** @param task It must not reject. */
  #enqueue<T>(containerId: string, task: (state: ContainerState) => Promise<T>): Promise<T> {
    const state = this.#stateOf(containerId);
    const result = state.queue.then(() => task(state));
    state.queue = result;
    return result;
  }

  #stateOf(containerId: string): ContainerState {
    let state = this.#containers.get(containerId);
    if (state === undefined) {
      state = { queue: Promise.resolve(), survivors: new Set(), needsSweep: false };
      this.#containers.set(containerId, state);
    }
    return state;
  }
}

function describeSurvivor({ name, state }: ContainerProcess): string {
  if (state === 'D') return `${name} is in an uninterruptible wait`;
  return `${name} is still running; if PostgreSQL is the container's first process, a safe kill needs init: true`;
}
