/** Measures what each event in a cluster of three hosts costs its callers. */
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { type Call, Deployment } from '../../engine/production/deployment.ts';
import * as events from '../../engine/production/events.ts';
import { Switch } from '../../engine/production/machine.ts';
import { BuildEngine, buildSkipReason, repository } from '../../engine/support/images/base-images.ts';
import { count, describeMachine, fillPage, machineText, markdownTable, progress } from '../support/report.ts';

const measured: Readonly<Record<string, events.Event>> = {
  'Rollout with `drain`': events.rollOut,
  'Replacement of all agents': events.replaceAgents,
  'Power cut and start of the leader': events.cutPower,
  'Shutdown of all hosts, start of two, then the third': events.shutDownAndStartTwo,
  'Restore into a new cluster': events.restoreIntoNewCluster,
};
/** Failures of one caller that are further apart than this belong to separate periods, in ms. */
const periodGapMs = 2000;

/** Returns the number of failures, and the longest period in which one caller had them. */
function summarize(failures: readonly Call[]): string {
  if (failures.length === 0) return '0';
  const periods = new Map<string, { startMs: number; endMs: number }>();
  let longestMs = 0;
  for (const { from, atMs } of failures.toSorted((a, b) => a.atMs - b.atMs)) {
    const last = periods.get(from);
    const startMs = last !== undefined && atMs - last.endMs <= periodGapMs ? last.startMs : atMs;
    periods.set(from, { startMs, endMs: atMs });
    longestMs = Math.max(longestMs, atMs - startMs);
  }
  return `${count(failures.length)} (${(longestMs / 1000).toFixed(1)} s)`;
}

const reason = await buildSkipReason();
if (reason !== undefined) throw new Error(reason);
const loadAtStart = loadavg()[0]!;
const build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
const deployment = new Deployment(await Switch.create(), repository, build.engine.host);
try {
  await deployment.setUp();
  await deployment.startLoad();
  const rows = [];
  for (const [name, event] of Object.entries(measured)) {
    const order = await deployment.leaderFirst();
    const calls = await deployment.callsDuring(() => event(deployment, order));
    const failures = [calls.filter((call) => call.connectionError), calls.filter((call) => call.lookupError)];
    const cells = [name, count(calls.length), ...failures.map(summarize)];
    progress(cells.join(' | '));
    rows.push({ cells });
  }
  const table = markdownTable({ columns: ['Event', 'Calls', 'Failed connections', 'Failed lookups'], rows });
  const machine = machineText(describeMachine(loadAtStart), 'npm run bench -- events');
  fillPage(join(repository, 'docs/reference/benchmarks.md'), { events: `${table}\n\n${machine}` });
} finally {
  await deployment.close();
  await build.engine.close();
}
