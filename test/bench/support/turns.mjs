// Loaded into an agent: what its thread computed in the longest turn of the event loop, and in the longest collection of
// garbage. SIGUSR2 writes both into the file TURNS and begins anew.
// Time on the clock would tell of others on the machine, so the processor's time of the thread is taken.
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { PerformanceObserver } from 'node:perf_hooks';

/** Between two looks (ms); a turn that is shorter may be counted with the next. */
const everyMs = 1;
const nsPerMs = 1e6;
/** Turns that may become the longest one: garbage collected in them is told of later, and taken off. */
const keptTurns = 20;

/** Threads that collect garbage beside this one hold nobody up. */
function workedMs() {
  // The kernel brings the figure up to date when it is asked this; otherwise only with its tick, every 4 ms.
  process.cpuUsage();
  return Number(readFileSync('/proc/self/schedstat', 'utf8').split(' ')[0]) / nsPerMs;
}

let turns = [];
let collections = [];
let last = performance.now();
let lastWorkedMs = workedMs();

new PerformanceObserver((list) => {
  for (const { startTime, duration } of list.getEntries()) collections.push({ startTime, duration });
}).observe({ entryTypes: ['gc'] });

setInterval(() => {
  const now = performance.now();
  const worked = workedMs();
  turns.push({ from: last, to: now, workedMs: worked - lastWorkedMs });
  if (turns.length > keptTurns * 2) turns = longest().slice(0, keptTurns);
  last = performance.now();
  lastWorkedMs = workedMs();
}, everyMs).unref();

function longest() {
  return turns.toSorted((a, b) => b.workedMs - a.workedMs);
}

function collectedIn({ from, to }) {
  return collections
    .filter(({ startTime, duration }) => startTime < to && startTime + duration > from)
    .reduce((sum, { duration }) => sum + duration, 0);
}

process.on('SIGUSR2', () => {
  // Collections are told of a turn late.
  setTimeout(() => {
    const turnMs = Math.max(0, ...turns.map((turn) => turn.workedMs - collectedIn(turn)));
    const collectionMs = Math.max(0, ...collections.map(({ duration }) => duration));
    turns = [];
    collections = [];
    const file = process.env.TURNS;
    writeFileSync(`${file}.new`, JSON.stringify({ turnMs, collectionMs }));
    renameSync(`${file}.new`, file);
  }, everyMs * 5);
});
