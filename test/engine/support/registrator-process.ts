/** Runs `portolan registrator` as a separate process, and locates the Consul binary to test it with. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { bundle } from './registrator-fixture.ts';

/** The time that a process has to exit on a busy machine, in ms. */
const endLimitMs = 20_000;

export class RegistratorProcess {
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  #output = '';

  constructor(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    this.#child = spawn(process.execPath, [bundle, 'registrator', ...args], {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    // Unlike `exit`, the `close` event comes after the last output has been read.
    this.#closed = once(this.#child, 'close');
    this.#child.stdout!.on('data', (chunk: Buffer) => (this.#output += chunk.toString()));
    this.#child.stderr!.on('data', (chunk: Buffer) => (this.#output += chunk.toString()));
  }

  get output(): string {
    return this.#output;
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /**
   * Waits for the process to exit.
   * @returns The exit code, or null if a signal terminated it.
   */
  async ended(): Promise<number | null> {
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), endLimitMs);
    await this.#closed;
    clearTimeout(timer);
    return this.#child.exitCode;
  }

  async end(signal: NodeJS.Signals): Promise<number | null> {
    if (this.running) this.#child.kill(signal);
    return this.ended();
  }
}

/** Returns the path of Consul 1.8.7, or undefined if it is unavailable. */
export function consulPath(): string | undefined {
  const script = resolve(import.meta.dirname, '../../helpers/programs/peer.sh');
  try {
    return execFileSync('sh', [script], { stdio: ['ignore', 'pipe', 'ignore'] })
      .toString()
      .trim();
  } catch (error) {
    if (process.env['CI'] === 'true') throw error;
    console.log('Consul cannot be fetched here: tests beside it are skipped');
    return undefined;
  }
}
