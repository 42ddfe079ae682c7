/** Counts the runs of checks independently of the agent. Each run appends one byte to a file in memory. */
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export class RunCounter {
  readonly #directory = mkdtempSync('/dev/shm/portolan-bench-');
  /** The bind mount that each container needs. */
  readonly mount = `${this.#directory}:/runs`;

  command(container: string): readonly string[] {
    return ['/bin/sh', '-c', `echo >>/runs/${container}`];
  }

  reset(container: string): void {
    writeFileSync(join(this.#directory, container), '');
  }

  runs(container: string): number {
    return statSync(join(this.#directory, container)).size;
  }

  close(): void {
    rmSync(this.#directory, { recursive: true });
  }
}
