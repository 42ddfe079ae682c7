/**
 * Runs tests: `node test/run.mjs [SELECTION...]`. A selection is `fast` (the default), `check`, `system`, `soak`,
 * `manual`, or the start of a path below `test/`, such as `unit/cli` or `engine/image.test.ts`.
 * The working directory is the root of the repository.
 */
import { spawn } from 'node:child_process';
import { delimiter, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { Report } from './report.ts';
import type { TestEvent } from './reporter.ts';
import { runAll } from './scheduler.ts';
import { type Step, stepsFor } from './steps.ts';

const steps = selectedSteps();
const report = new Report();

function selectedSteps(): Step[] {
  try {
    return stepsFor(process.argv.length > 2 ? process.argv.slice(2) : ['fast']);
  } catch (error) {
    console.error((error as Error).message);
    process.exit(2);
  }
}

async function run(step: Step): Promise<void> {
  const [program, ...args] = step.command;
  const PATH = [resolve('node_modules/.bin'), step.env?.['PATH'] ?? process.env['PATH']].join(delimiter);
  report.started(step);
  const child = spawn(program!, args, {
    env: { ...process.env, ...step.env, PATH },
    // File descriptor 3 carries the events of reporter.ts.
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  const chunks: Buffer[] = [];
  for (const stream of [child.stdout!, child.stderr!]) stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  createInterface(child.stdio[3] as Readable).on('line', (line) => report.record(step, JSON.parse(line) as TestEvent));
  child.on('error', (error) => chunks.push(Buffer.from(error.message)));
  const exitCode = await new Promise((done) => child.on('close', done));
  report.finished(step, exitCode === 0, Buffer.concat(chunks).toString());
}

await runAll(steps, run);
process.exitCode = report.close() ? 0 : 1;
