// Loaded into a server: writes its longest turn of the event loop into the file PAUSES, as JSON. SIGUSR2 begins anew:
// the start is no pause of a server that serves.
// On a machine that others use, a turn may be long because its thread waits for a processor. So beside the time on the
// clock stands what the thread worked and how long it waited.
import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { PerformanceObserver } from 'node:perf_hooks';

/** Between two looks (ms). */
const everyMs = 5;
const nsPerMs = 1e6;
/** Collections are told of a turn late: it is written what there was when they are known (ms). */
const toldMs = 50;
/** More do not come in that time. */
const collectionsMax = 50;

/** What this thread has worked, and waited for a processor, so far (ms). Helpers that collect garbage are others. */
function soFar() {
  const [worked, waited] = readFileSync('/proc/self/schedstat', 'utf8').split(' ');
  return { workedMs: Number(worked) / nsPerMs, waitedMs: Number(waited) / nsPerMs };
}

let longest;
let collections = [];
/** One write after the other, and none that holds up what is measured: the disk is busy. */
let written = Promise.resolve();

function begin() {
  longest = { clockMs: 0, workedMs: 0, waitedMs: 0, collectedMs: 0 };
}

function write() {
  const file = process.env.PAUSES;
  written = written.then(async () => {
    await writeFile(`${file}.new`, JSON.stringify(longest));
    await rename(`${file}.new`, file);
  });
}

new PerformanceObserver((list) => {
  collections = [...collections, ...list.getEntries()].slice(-collectionsMax);
}).observe({ entryTypes: ['gc'] });

process.on('SIGUSR2', () => {
  begin();
  write();
});

begin();
let last = performance.now();
let before = soFar();
setInterval(() => {
  const from = last;
  const to = performance.now();
  const { workedMs, waitedMs } = soFar();
  const clockMs = Math.max(0, to - from - everyMs);
  const turn = { clockMs, workedMs: workedMs - before.workedMs, waitedMs: waitedMs - before.waitedMs, collectedMs: 0 };
  if (clockMs > longest.clockMs) {
    longest = turn;
    setTimeout(() => {
      turn.collectedMs = collections
        .filter(({ startTime, duration }) => startTime + duration > from && startTime < to)
        .reduce((sum, { duration }) => sum + duration, 0);
      write();
    }, toldMs).unref();
  }
  last = performance.now();
  before = soFar();
}, everyMs).unref();
