/** Extends vitest's runner inside each worker. It caches compiled modules, and measures the CPU time of each case. */
import { enableCompileCache, flushCompileCache } from 'node:module';
import { pathToFileURL } from 'node:url';
import { type RunnerTask, type RunnerTestFile, TestRunner } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    /** The CPU time of the worker during a case and its hooks, in ms. Child processes are not included. */
    cpuMs?: number;
  }
}

/** It is enabled by a call and not by NODE_COMPILE_CACHE, which the programs under test would inherit. */
const compileCacheDirectory = '.cache/compile-cache';

function readCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export default class WorkerRunner extends TestRunner {
  /** Whether Node.js loads the TypeScript files itself. steps.ts selects that, but a plain `vitest` does not. */
  readonly #loadsNatively = !this.config.experimental.viteModuleRunner;
  readonly #startCpuMs = new WeakMap<RunnerTask, number>();

  override importFile(path: string, source: 'collect' | 'setup'): unknown {
    if (!this.#loadsNatively) return super.importFile(path, source);
    enableCompileCache(compileCacheDirectory);
    // vitest would append the current time to the URL, which would add an entry to the cache in every run.
    return import(pathToFileURL(path).href);
  }

  override async onBeforeRunTask(test: RunnerTask): Promise<void> {
    this.#startCpuMs.set(test, readCpuMs());
    await super.onBeforeRunTask(test);
  }

  override onAfterRunTask(test: RunnerTask): void {
    test.meta.cpuMs = readCpuMs() - this.#startCpuMs.get(test)!;
    super.onAfterRunTask(test);
  }

  override onAfterRunFiles(files: RunnerTestFile[]): void {
    super.onAfterRunFiles(files);
    // Node.js writes the cache at a normal exit, but vitest ends its workers with a signal.
    if (this.#loadsNatively) flushCompileCache();
  }
}
