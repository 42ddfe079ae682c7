/** The base of every test helper that runs an agent, Portolan or Consul, in a child process. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { waitUntil } from '../wait.ts';

/** The timeout of a start or a graceful stop, which allows for a busy machine (ms). */
const transitionLimitMs = 60_000;

interface SpawnOptions {
  /** The path of the network namespace file. The default is the namespace of the test. */
  readonly netns?: string | undefined;
  /** The complete environment. The default is that of the test. */
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
}

export class AgentLauncher {
  readonly #logFile: string | undefined;
  #log = '';
  #child: ChildProcess | undefined;

  /** @param logFile receives the output. Without it, the output is kept in memory. */
  constructor(logFile?: string) {
    this.#logFile = logFile;
  }

  /** The process ID of the latest run. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** The exit code of the latest run. It is null while the process runs, and if a signal ended it. */
  get exitCode(): number | null {
    return this.#child?.exitCode ?? null;
  }

  get isRunning(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Standard output and standard error of all runs so far. */
  get log(): string {
    return this.#logFile !== undefined && existsSync(this.#logFile) ? readFileSync(this.#logFile, 'utf8') : this.#log;
  }

  /** Replaces the output that is kept in memory. */
  set log(text: string) {
    this.#log = text;
  }

  /** Sends a signal and returns immediately. */
  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /**
   * Sends a signal and waits for the exit. A process that outlasts `limitMs` is killed.
   * @returns the exit code, or null if a signal ended the process.
   */
  async end(signal: NodeJS.Signals, limitMs = transitionLimitMs): Promise<number | null> {
    const child = this.#child;
    if (child === undefined || !this.isRunning) return this.exitCode;
    const exited = once(child, 'exit');
    child.kill(signal);
    // A suspended process handles the signal only after it continues.
    child.kill('SIGCONT');
    const timer = setTimeout(() => child.kill('SIGKILL'), limitMs);
    await exited;
    clearTimeout(timer);
    return child.exitCode;
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    await this.end('SIGKILL');
  }

  /** Starts the process and returns immediately. */
  protected spawn(command: readonly string[], { netns, env, cwd }: SpawnOptions = {}): ChildProcess {
    const output = this.#logFile === undefined ? 'pipe' : openSync(this.#logFile, 'a');
    const [program, ...args] = netns ? ['nsenter', `--net=${netns}`, ...command] : command;
    const child = spawn(program!, args, { env, cwd, stdio: ['ignore', output, output] });
    if (output !== 'pipe') closeSync(output);
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk: Buffer) => (this.#log += chunk.toString()));
    }
    this.#child = child;
    return child;
  }

  /** Polls until `isReady` returns true. It fails with the log if the process exits first. */
  protected async waitUntilReady(what: string, isReady: () => Promise<boolean>): Promise<void> {
    await waitUntil(
      () => `${what}\n${this.log}`,
      () => {
        if (!this.isRunning) throw new Error(`the agent exited with code ${this.exitCode}\n${this.log}`);
        return isReady();
      },
      transitionLimitMs,
    );
  }
}
