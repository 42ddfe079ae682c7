/**
 * Measures an agent's heap after a garbage collection. The agent's own gauge is unsuitable, because it includes garbage
 * and reports the last complete metrics interval.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../wait.ts';

export class HeapProbe {
  /** The agent's environment must contain this. It preloads a script that reacts to SIGUSR2, which the agent ignores. */
  readonly env: Readonly<Record<string, string>>;
  readonly #result: string;

  constructor(folder: string) {
    const script = join(folder, 'collect-on-signal.cjs');
    this.#result = join(folder, 'heap-after-collection');
    this.env = { NODE_OPTIONS: `--expose-gc --require=${script}` };
    mkdirSync(folder, { recursive: true });
    writeFileSync(
      script,
      `process.on('SIGUSR2', () => {
  globalThis.gc();
  globalThis.gc();
  require('node:fs').writeFileSync(${JSON.stringify(this.#result)}, String(process.memoryUsage().heapUsed));
});
`,
    );
  }

  /** Returns the used heap in bytes. */
  measure(agent: { signal(signal: NodeJS.Signals): void }): Promise<number> {
    rmSync(this.#result, { force: true });
    agent.signal('SIGUSR2');
    const read = (): number | false =>
      existsSync(this.#result) && (Number(readFileSync(this.#result, 'utf8')) || false);
    return waitUntil('a garbage collection', read);
  }
}
