/** Containers with an endless loop, which runs only during a measurement. */
import { readFileSync } from 'node:fs';
import type { Machine } from '../../engine/production/machine.ts';
import { waitUntil } from '../../helpers/wait.ts';
import type { Cgroups } from './cgroups.ts';

/** The longest wait for the child processes of a loop, in ms. A lookup with the default options takes 10 s at most. */
const childrenMsMax = 30_000;
/** The container's first process and the loop. */
const ownProcesses = 2;

const isSuspended = (pid: number): boolean => /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));

export class Loop {
  readonly #pid: number;
  readonly #processes: () => readonly number[];

  private constructor(pid: number, processes: () => readonly number[]) {
    this.#pid = pid;
    this.#processes = processes;
  }

  /** @param runArgs The arguments of `docker run`, which end with the image. */
  static async create(cgroups: Cgroups, host: Machine, runArgs: readonly string[], script: string): Promise<Loop> {
    // The first process of a container cannot suspend itself, so the loop is its child.
    const command = ['sh', '-c', 'sh -c "$1"; exit', '-', `kill -STOP $$; ${script}`];
    const id = await host.docker('run', '-d', '--label=SERVICE_IGNORE=true', ...runArgs, ...command);
    const processes = (): readonly number[] => cgroups.processesOf(id);
    return new Loop(await waitUntil('a loop to suspend itself', () => processes().find(isSuspended)), processes);
  }

  /** Runs the loops during an event, and suspends them even if it fails. */
  static async runDuring<T>(loops: readonly Loop[], event: () => Promise<T>): Promise<T> {
    for (const loop of loops) process.kill(loop.#pid, 'SIGCONT');
    try {
      return await event();
    } finally {
      await Promise.all(loops.map((loop) => loop.#suspend()));
    }
  }

  /** Suspends the loop, and waits until the processes that it has started have ended. */
  async #suspend(): Promise<void> {
    process.kill(this.#pid, 'SIGSTOP');
    await waitUntil('the children of a loop to end', () => this.#processes().length === ownProcesses, childrenMsMax);
  }
}
