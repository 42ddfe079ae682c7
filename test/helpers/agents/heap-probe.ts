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

  /** @param spaces the V8 heap spaces that are measured. By default, all are. */
  constructor(folder: string, spaces?: readonly string[]) {
    const script = join(folder, 'collect-on-signal.cjs');
    this.#result = join(folder, 'heap-after-collection');
    this.env = { NODE_OPTIONS: `--expose-gc --require=${script}` };
    mkdirSync(folder, { recursive: true });
    writeFileSync(
      script,
      `process.on('SIGUSR2', () => {
  globalThis.gc();
  globalThis.gc();
  const names = ${JSON.stringify(spaces ?? null)};
  const spaces = require('node:v8').getHeapSpaceStatistics().filter((space) => names?.includes(space.space_name) ?? true);
  const bytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  require('node:fs').writeFileSync(${JSON.stringify(this.#result)}, String(bytes));
});
`,
    );
  }

  /** Returns the used bytes of the measured spaces. */
  measure(agent: { signal(signal: NodeJS.Signals): void }): Promise<number> {
    rmSync(this.#result, { force: true });
    agent.signal('SIGUSR2');
    const read = (): number | false =>
      existsSync(this.#result) && (Number(readFileSync(this.#result, 'utf8')) || false);
    return waitUntil('a garbage collection', read);
  }
}
