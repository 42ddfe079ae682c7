/** Prints the results while the steps run, and the slowest files and all failures at the end. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import type { Counts, TestEvent } from './reporter.ts';
import type { Step } from './steps.ts';

/** The interval of the progress line, in ms. */
const progressIntervalMs = 60_000;
/** How much of an error the final list of failures shows, in characters. A CI service may keep only the end of a log. */
const reasonLengthMax = 1500;
const slowestFilesMax = 20;
/** Shorter files are not listed among the slowest, in seconds. */
const slowSecondsMin = 5;
const durationsFile = '.cache/test-durations.json';

const secondsSince = (startMs: number): number => Math.round((performance.now() - startMs) / 1000);

export class Report {
  readonly #startMs = performance.now();
  readonly #running = new Map<Step, { readonly startMs: number; hasFailedTest: boolean }>();
  readonly #failures: string[] = [];
  readonly #skipReasons = new Set<string>();
  readonly #totals: Counts = { passed: 0, failed: 0, skipped: 0 };
  /** The duration of each test file, in seconds. */
  readonly #durations = new Map<string, number>();
  readonly #progress = setInterval(() => {
    const steps = [...this.#running].map(([{ name }, { startMs }]) => `${name} (${secondsSince(startMs)} s)`);
    console.log(`    running after ${secondsSince(this.#startMs)} s: ${steps.join(', ')}`);
  }, progressIntervalMs);

  started(step: Step): void {
    this.#running.set(step, { startMs: performance.now(), hasFailedTest: false });
  }

  record(step: Step, event: TestEvent): void {
    if (event.type === 'failure') {
      const reason = stripVTControlCharacters(event.error).slice(0, reasonLengthMax);
      this.#failures.push(`${event.name}\n${reason.replaceAll(/^/gm, '        ')}`);
      this.#running.get(step)!.hasFailedTest = true;
      console.log(`\n--- FAILED ${event.name}\n${event.error}\n`);
      return;
    }
    const { file, isOk, counts, seconds } = event;
    for (const state of ['passed', 'failed', 'skipped'] as const) this.#totals[state] += counts[state];
    this.#durations.set(file, seconds);
    if (step.listsFiles) console.log(`==> ${file}: ${isOk ? 'ok' : 'FAILED'}, ${countsText(counts)} (${seconds} s)`);
  }

  finished(step: Step, isOk: boolean, output: string): void {
    const { startMs, hasFailedTest } = this.#running.get(step)!;
    this.#running.delete(step);
    const skipReasons = stripVTControlCharacters(output).match(/^[\w/: -]+ skipped[:,] .*$/gm) ?? [];
    for (const line of skipReasons) this.#skipReasons.add(line);
    if (!isOk) console.log(`\n--- The output of ${step.name}\n${output}\n`);
    // A step also fails without a failed test, for example after an unhandled rejection.
    if (!isOk && !hasFailedTest) this.#failures.push(step.name);
    if (isOk && step.listsFiles) return;
    console.log(`==> ${step.name}: ${isOk ? 'ok' : 'FAILED'} (${secondsSince(startMs)} s)`);
  }

  /** Prints the summary, and returns whether all steps have passed. */
  close(): boolean {
    clearInterval(this.#progress);
    const isOk = this.#failures.length === 0;
    if (this.#durations.size > 0) this.#reportDurations();
    for (const line of this.#skipReasons) console.log(`    ${line}`);
    console.log(`==> ${isOk ? 'passed' : 'failed'} in ${secondsSince(this.#startMs)} s`);
    for (const name of this.#failures) console.log(`    ${name}`);
    if (this.#durations.size > 0) console.log(countsText(this.#totals));
    return isOk;
  }

  #reportDurations(): void {
    const byName = [...this.#durations].toSorted(([a], [b]) => (a < b ? -1 : 1));
    mkdirSync('.cache', { recursive: true });
    writeFileSync(durationsFile, `${JSON.stringify(Object.fromEntries(byName), null, 2)}\n`);
    const slowest = byName.filter(([, seconds]) => seconds >= slowSecondsMin).toSorted(([, a], [, b]) => b - a);
    if (slowest.length > 0) console.log(`==> the slowest files (${durationsFile} lists all)`);
    for (const [file, seconds] of slowest.slice(0, slowestFilesMax)) {
      console.log(`${String(seconds).padStart(7)} s  ${file}`);
    }
  }
}

function countsText({ passed, failed, skipped }: Counts): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`;
}
