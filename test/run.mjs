// Runs the test suites: `node test/run.mjs [fast|system|soak]`, or single suites and files, such as `unit/cli golden`.
// A passing step prints one line. A failing step prints its whole output, and its tests are listed again at the end.
// A suite whose requirements are missing says so and counts as skipped; with CI=true it fails.
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import { stepsFor } from './suites.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
/** The interval of the progress line, in ms. */
const progressIntervalMs = 60_000;
/** How much of an error the final list of failures shows, in characters. */
const reasonLengthMax = 300;

const { steps, concurrency } = stepsFor(process.argv.slice(2));
const startedMs = Date.now();
const reports = mkdtempSync(join(tmpdir(), 'portolan-tests-'));
/** Maps the name of each running step to its start time. */
const running = new Map();
const failures = [];
const skipReasons = new Set();
const totals = { passed: 0, failed: 0, skipped: 0 };
/** Maps each test file to its duration in ms. */
const durations = {};

const elapsed = (sinceMs) => `${Math.round((Date.now() - sinceMs) / 1000)} s`;

function capture([command, ...args], env) {
  const PATH = `${join(root, 'node_modules', '.bin')}${delimiter}${process.env.PATH}`;
  const child = spawn(command, args, {
    cwd: root,
    env: { ...process.env, ...env, PATH },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const chunks = [];
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => chunks.push(chunk));
  return new Promise((resolve) => {
    child.on('error', (error) => resolve({ status: 1, output: error.message }));
    child.on('close', (code) => resolve({ status: code ?? 1, output: Buffer.concat(chunks).toString() }));
  });
}

/** Adds a JSON report of vitest to the totals. Returns a summary and the names of the failed tests. */
function readReport(path) {
  if (!existsSync(path)) return { summary: '', failed: [] };
  const { numPassedTests, numFailedTests, numPendingTests, testResults } = JSON.parse(readFileSync(path, 'utf8'));
  totals.passed += numPassedTests;
  totals.failed += numFailedTests;
  totals.skipped += numPendingTests;
  const failed = testResults.flatMap(({ name, status, assertionResults, startTime, endTime }) => {
    const file = relative(root, name);
    durations[file] = Math.round(endTime - startTime);
    const tests = assertionResults.filter((test) => test.status === 'failed');
    if (tests.length === 0) return status === 'failed' ? [file] : [];
    return tests.map(({ ancestorTitles, title, failureMessages: [message = ''] }) => {
      const reason = stripVTControlCharacters(message).split('\n')[0].slice(0, reasonLengthMax);
      return `${file}: ${[...ancestorTitles, title].join(' > ')}\n        ${reason}`;
    });
  });
  const skipped = numPendingTests > 0 ? `, ${numPendingTests} skipped` : '';
  return { summary: `, ${numPassedTests} tests passed${skipped}`, failed };
}

async function runStep({ name, command, env }) {
  const sinceMs = Date.now();
  running.set(name, sinceMs);
  const report = join(reports, `${name.replaceAll(/\W/g, '-')}.json`);
  const reporters =
    command[0] === 'vitest' ? ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`] : [];
  const { status, output } = await capture([...command, ...reporters], env);
  running.delete(name);
  for (const [line] of stripVTControlCharacters(output).matchAll(/^[\w/: -]+ skipped[:,] .*$/gm)) skipReasons.add(line);
  const { summary, failed } = readReport(report);
  if (status !== 0) {
    process.stdout.write(`\n${output}\n`);
    failures.push(...(failed.length > 0 ? failed : [name]));
  }
  console.log(`==> ${name}: ${status === 0 ? 'ok' : 'FAILED'}${summary} (${elapsed(sinceMs)})`);
}

const progress = setInterval(() => {
  console.log(`    running: ${[...running].map(([name, sinceMs]) => `${name} (${elapsed(sinceMs)})`).join(', ')}`);
}, progressIntervalMs);
// The workers share one iterator, so each takes the next step when it is free.
const queue = steps.values();
await Promise.all(
  Array.from({ length: concurrency }, async () => {
    for (const step of queue) await runStep(step);
  }),
);
clearInterval(progress);
rmSync(reports, { recursive: true, force: true });

const durationsFile = process.env.PORTOLAN_TEST_DURATIONS;
if (durationsFile) writeFileSync(durationsFile, JSON.stringify(durations, null, 2));
for (const line of skipReasons) console.log(`    ${line}`);
console.log(`==> ${failures.length > 0 ? 'failed' : 'passed'} in ${elapsed(startedMs)}`);
for (const name of failures) console.log(`    ${name}`);
console.log(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`);
process.exitCode = failures.length > 0 ? 1 : 0;
