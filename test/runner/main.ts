/**
 * Runs tests: `node test/run.mjs [SELECTION...] [--shard=N/M]`. A selection is a tier (`fast`, which is the default, `ci`,
 * `release` or `nightly`), a part of a tier such as `release:calls`, `ci:early`, `ci:late`, `check`, `system`, `soak`,
 * `manual`, or the start of a path below `test/`. `--shard` runs the Nth of M shares of about equal duration, and
 * `--suites` only prints the selected suites. The working directory is the root of the repository.
 */
import { spawn } from 'node:child_process';
import { delimiter, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { parseArgs } from 'node:util';
import { Report } from './report.ts';
import type { TestEvent } from './reporter.ts';
import { runAll } from './scheduler.ts';
import { stepsFor } from './selections.ts';
import { shardOf } from './shards.ts';
import type { Step } from './steps.ts';

function parseCommand(): { readonly steps: readonly Step[]; readonly listsSuites: boolean } {
  try {
    const options = { shard: { type: 'string', default: '1/1' }, suites: { type: 'boolean', default: false } } as const;
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    const steps = stepsFor(positionals.length > 0 ? positionals : ['fast']);
    return { steps: shardOf(steps, values.shard), listsSuites: values.suites };
  } catch (error) {
    console.error((error as Error).message);
    process.exit(2);
  }
}

async function run(step: Step, report: Report): Promise<void> {
  const [program, ...args] = step.command;
  const PATH = [resolve('node_modules/.bin'), process.env['PATH']].join(delimiter);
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

const { steps, listsSuites } = parseCommand();
if (listsSuites) {
  console.log([...new Set(steps.map(({ suite }) => suite))].join(' '));
} else {
  const report = new Report();
  await runAll(steps, (step) => run(step, report));
  if (!report.close()) process.exitCode = 1;
}
