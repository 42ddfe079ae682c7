// `npm test`: static checks, then every suite whose needs are there, in the order in which a failure is cheapest to
// find. A suite that cannot run says why in one line and counts as skipped, never as passed; with CI=true it fails.
// Suites that mostly wait for other programs run beside each other. What passes takes one line; what fails shows all it
// wrote, and its tests are named again at the end. `node test/run.mjs unit/cli golden` runs only those.
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const bin = (name) => join(root, 'node_modules', '.bin', name);
const only = process.argv.slice(2).map((name) => name.replace(/^test\/|\/$/g, ''));

/**
 * A user without root has an answer in five minutes. What takes longer mostly needs root as well: network namespaces,
 * disks that fail, real peers.
 */
const isThorough = process.env.CI === 'true' || process.getuid() === 0 || only.length > 0;
const leftOut = isThorough ? [] : ['chaos', 'interop'];
/** Suites by kind: real ports and engines take one file at a time. */
const inTurn = isThorough ? ['unit', 'simulation', 'e2e'] : ['unit', 'e2e'];
/** What takes longest comes first and in parts, so that nobody waits for one long suite at the end. */
const besideEachOther = isThorough
  ? [...inParts('chaos', 'engine', 'interop'), 'browser', 'golden']
  : [...inParts('golden'), 'simulation', 'browser', 'engine'];
/** More than that on two cores, and real programs miss each other's deadlines. */
const atATime = 3;
const oneFileAtATime = ['--no-file-parallelism'];
/** Left to itself, vitest keeps a core free: half of two. */
const onAllCores = ['--maxWorkers=100%'];

/** Said before the first run here, on two cores; afterwards it is what the last one took. */
const usualMinutes = isThorough ? 30 : 5;
/** How often it is said what still runs, ms. */
const newsEveryMs = 60_000;

const started = Date.now();
const reports = mkdtempSync(join(tmpdir(), 'portolan-tests-'));
const lastRun = join(root, '.cache', `test-minutes-${isThorough ? 'thorough' : 'quick'}`);
/** Name → since when. */
const running = new Map();
const failed = [];
const skipped = new Set();

/** Colours. */
// oxlint-disable-next-line no-control-regex
const escapes = /\u001b\[\d*m/g;

const minutes = (ms) => (ms < 60_000 ? `${Math.round(ms / 1000)} s` : `${Math.round(ms / 60_000)} min`);

/** Suite names with the part: by turns, one part of each. */
function inParts(...names) {
  const parts = 3;
  return Array.from({ length: parts }, (_, part) => names.map((name) => `${name} ${part + 1}/${parts}`)).flat();
}

/** Runs a command; its output is shown when it fails. @returns what it wrote, and whether it went well. */
async function step(name, command, args, sum = () => '') {
  const since = Date.now();
  running.set(name, since);
  const output = [];
  const status = await new Promise((resolve) => {
    const child = spawn(command, args, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => output.push(chunk));
    child.on('error', (error) => {
      output.push(Buffer.from(`${error.message}\n`));
      resolve(1);
    });
    child.on('close', (code) => resolve(code ?? 1));
  });
  running.delete(name);
  const text = Buffer.concat(output).toString();
  for (const [line] of text.replaceAll(escapes, '').matchAll(/^[\w/: -]+ skipped[:,] .*$/gm)) skipped.add(line);
  if (status !== 0) process.stdout.write(`\n${text}\n`);
  const { summary = '', failures = [] } = sum() || {};
  console.log(`==> ${name}: ${status === 0 ? 'ok' : 'FAILED'}${summary} (${minutes(Date.now() - since)})`);
  if (status !== 0) failed.push(...(failures.length > 0 ? failures : [name]));
}

/** Counts and names from vitest's own report. */
function summed(report) {
  if (!existsSync(report)) return undefined;
  const { numPassedTests, numPendingTests, testResults } = JSON.parse(readFileSync(report, 'utf8'));
  const failures = testResults.flatMap(({ name, status, assertionResults }) => {
    const file = relative(root, name);
    const tests = assertionResults.filter((test) => test.status === 'failed');
    if (tests.length === 0) return status === 'failed' ? [file] : [];
    return tests.map(
      ({ ancestorTitles, title }) => `${file}: ${[...ancestorTitles, title].filter(Boolean).join(' > ')}`,
    );
  });
  return {
    summary: `, ${numPassedTests} tests passed${numPendingTests > 0 ? `, ${numPendingTests} skipped` : ''}`,
    failures,
  };
}

const wanted = (name) => only.length === 0 || only.some((asked) => asked === name || asked.startsWith(`${name}/`));

/** @param title a suite's name, or `engine 1/3` for a third of its files. */
async function suite(title, flags) {
  const [name, part] = title.split(' ');
  const folder = join(root, 'test', name);
  if (!wanted(name) || !existsSync(folder) || readdirSync(folder).length === 0) return;
  const files = only.filter((asked) => asked.startsWith(`${name}/`));
  // A few files that were asked for are no matter of parts.
  if (files.length > 0 && part !== undefined && !part.startsWith('1/')) return;
  const paths = files.length > 0 ? files.map((file) => `test/${file}`) : [`test/${name}/`];
  const shown = files.length > 0 ? name : title;
  const shard = files.length > 0 || part === undefined ? [] : [`--shard=${part}`];
  const report = join(reports, `${title.replace(/\W/g, '-')}.json`);
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`];
  await step(shown, bin('vitest'), ['run', ...paths, ...shard, ...reporters, ...flags], () => summed(report));
}

if (only.length === 0) {
  const last = existsSync(lastRun) ? `${readFileSync(lastRun, 'utf8')} min the last time` : `about ${usualMinutes} min`;
  console.log(`==> Types, lint, format and all suites: ${last}. One alone: node test/run.mjs unit`);
}
const news = setInterval(() => {
  const list = [...running].map(([name, since]) => `${name} (${minutes(Date.now() - since)})`);
  if (list.length > 0) console.log(`    running: ${list.join(', ')}`);
}, newsEveryMs);

if (wanted('check')) {
  await step('types', bin('tsc'), ['-p', 'tsconfig.json']);
  await step('types of the web interface', bin('tsc'), ['-p', 'src/ui']);
  await step('lint', bin('oxlint'), ['--type-aware', '--deny-warnings', 'src', 'test', '.ci']);
  await step('format', bin('oxfmt'), ['--check', 'src', 'test', '.ci']);
}
for (const name of inTurn) await suite(name, onAllCores);
for (const name of leftOut) {
  skipped.add(`${name}: skipped, needs root for most of it; \`node test/run.mjs ${name}\` runs the rest`);
}
const waiting = besideEachOther.values();
await Promise.all(
  Array.from({ length: atATime }, async () => {
    // Whoever is done takes the next.
    for (const title of waiting) await suite(title, oneFileAtATime);
  }),
);

clearInterval(news);
rmSync(reports, { recursive: true, force: true });
for (const line of skipped) console.log(`    ${line}`);
if (failed.length > 0) {
  console.log(`==> failed after ${minutes(Date.now() - started)}:`);
  for (const name of failed) console.log(`    ${name}`);
  process.exit(1);
}
if (only.length === 0) {
  mkdirSync(join(root, '.cache'), { recursive: true });
  writeFileSync(lastRun, String(Math.max(1, Math.round((Date.now() - started) / 60_000))));
}
console.log(`==> all passed (${minutes(Date.now() - started)})`);
