/** Runs an external program and captures its output for failure messages. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../wait.ts';
import type { Client } from './clients.ts';

/** The timeout of a graceful shutdown, after which the program is killed (ms). */
const stopLimitMs = 5_000;

export class Program {
  readonly #child: ChildProcess;
  readonly #closed: Promise<number | null>;
  #log = '';

  constructor({ path, env }: Client, args: readonly string[], cwd: string) {
    this.#child = spawn(path, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
    this.#closed = new Promise((resolve) => this.#child.once('close', resolve));
    this.#child.on('error', (error) => (this.#log += `${error}\n`));
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      stream.on('data', (chunk: Buffer) => (this.#log += chunk.toString()));
    }
  }

  /** The output so far. */
  get log(): string {
    return this.#log;
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** Sends SIGSTOP and waits until all threads have stopped, because a running thread could still send a response. */
  async freeze(): Promise<void> {
    this.signal('SIGSTOP');
    const threads = `/proc/${this.#child.pid}/task`;
    const state = (id: string): string =>
      /^State:\s+(\w)/m.exec(readFileSync(join(threads, id, 'status'), 'utf8'))?.[1] ?? '';
    await waitUntil('all threads to stop', () => readdirSync(threads).every((id) => state(id) === 'T'));
  }

  /**
   * Waits until the process has exited and its output is complete.
   * @returns the exit code, or null if a signal ended the process.
   */
  ended(): Promise<number | null> {
    return this.#closed;
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exited;
  }

  /** Sends SIGTERM and waits for the exit. */
  async close(): Promise<void> {
    if (this.#child.pid === undefined || this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = once(this.#child, 'exit');
    this.#child.kill('SIGTERM');
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), stopLimitMs);
    await exited;
    clearTimeout(timer);
  }
}
