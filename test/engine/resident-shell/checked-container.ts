/** Runs repeated commands in a container of a real engine, and tells the runs of a resident shell from execs. */
import { onTestFinished, vi } from 'vitest';
import type { ExecResult } from '../../../src/base/interfaces/index.ts';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { realEngine, type RealEngine } from '../support/real-engine.ts';

/** No other timer has this delay, so a test can hold it. */
export const timeoutMs = 21_000;
export const shellProcess = '/bin/sh -s';

interface Run extends Omit<ExecResult, 'output'> {
  readonly output: string;
  readonly by: 'shell' | 'exec';
}

export class CheckedContainer {
  readonly client: RealEngine;
  readonly #container: string;
  readonly #owner: string;
  readonly #execCount: () => number;

  constructor(docker: TestEngine, container: string, { remote = true, owner = 'agent' } = {}) {
    this.client = realEngine(docker.host, { remote });
    this.#container = container;
    this.#owner = owner;
    const exec = vi.spyOn(this.client.engine, 'exec');
    this.#execCount = () => exec.mock.calls.length;
  }

  /** Returns a function that runs the command once. Its first run is always an exec. */
  command(...argv: readonly string[]): () => Promise<Run> {
    const command = this.client.engine.repeatedCommand(
      this.#container,
      { argv, timeoutMs, outputBytesMax: 4096 },
      this.#owner,
    );
    onTestFinished(() => command.close());
    return async () => {
      const before = this.#execCount();
      const result = await command.run(new AbortController().signal);
      return {
        ...result,
        output: Buffer.from(result.output).toString('latin1'),
        by: this.#execCount() === before ? 'shell' : 'exec',
      };
    };
  }

  /** Like {@link command}, but repeats the command until the shell has run it. */
  async residentCommand(...argv: readonly string[]): Promise<() => Promise<Run>> {
    const run = this.command(...argv);
    await waitUntil(
      () => `a run in the shell: ${JSON.stringify(this.client.lines)}`,
      async () => (await run()).by === 'shell',
    );
    return run;
  }
}

/** Returns the command lines of the container's processes, including zombies, except for its first process. */
export async function extraProcesses(docker: TestEngine, container: string): Promise<readonly string[]> {
  const lines = (await docker.api.exec(container, ['ps', '-o', 'args'])).split('\n');
  return lines.slice(2).filter((line) => line !== 'ps -o args');
}
