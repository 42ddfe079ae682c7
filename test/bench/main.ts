/**
 * `npm run bench` compares Portolan with Consul in about ten minutes, and writes results/consul.md and its chart.
 * - `--node PATH` runs the agent with another Node.js binary, and can be repeated.
 * - `--quick` runs a two-minute smoke test.
 * - `--former PATH` adds the `dist/portolan.js` of an earlier build to the comparison.
 * - `--only registration,memory,churn,start,agent-answers,catalog-answers,acl-answers,peer` selects measurements.
 * - `--record NAME` names the report.
 */
import { existsSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { engineSkipReason } from '../engine/support/dockerd.ts';
import { measureAclResponses, measureAgentResponses, measureCatalogResponses } from './large-responses.ts';
import { measureChurn } from './churn.ts';
import { measureMemory } from './memory.ts';
import { compareWithConsul } from './peer/main.ts';
import { measureRegistration } from './registration.ts';
import { measureStart } from './start.ts';
import type { Context } from './support/context.ts';
import { describeMachine, printSection, progress, type Section, writeReport } from './support/report.ts';

interface Measurement {
  readonly measure: (context: Context) => Promise<Section>;
  readonly needsEngine: boolean;
}

const measurements: Readonly<Record<string, Measurement>> = {
  registration: { measure: measureRegistration, needsEngine: true },
  memory: { measure: measureMemory, needsEngine: true },
  churn: { measure: measureChurn, needsEngine: true },
  start: { measure: measureStart, needsEngine: false },
  'agent-answers': { measure: measureAgentResponses, needsEngine: false },
  'catalog-answers': { measure: measureCatalogResponses, needsEngine: false },
  'acl-answers': { measure: measureAclResponses, needsEngine: false },
  peer: { measure: compareWithConsul, needsEngine: false },
};

const { values } = parseArgs({
  options: {
    only: { type: 'string', multiple: true },
    quick: { type: 'boolean', default: false },
    node: { type: 'string', multiple: true, default: [process.execPath] },
    former: { type: 'string' },
    record: { type: 'string' },
  },
});
const wanted = (values.only ?? ['peer']).flatMap((names) => names.split(','));
const unknown = wanted.find((name) => measurements[name] === undefined);
if (unknown !== undefined) {
  process.stderr.write(`bench: no measurement "${unknown}"; there are ${Object.keys(measurements).join(', ')}\n`);
  process.exit(2);
}
const root = process.cwd();
const bundle = join(root, '.cache', 'bench', 'portolan.js');
if (!existsSync(bundle)) throw new Error('start the bench with: npm run bench');
const former = values.former === undefined ? undefined : resolve(values.former);
const context: Context = { root, bundle, former, quick: values.quick, nodes: values.node };
const loadAtStart = loadavg()[0]!;
const sections: Section[] = [];
for (const name of wanted) {
  const { measure, needsEngine } = measurements[name]!;
  if (needsEngine && engineSkipReason({ own: true }) !== undefined) continue;
  progress(name);
  const section = await measure(context);
  sections.push(section);
  printSection(section);
}
const results = join(root, 'test', 'bench', 'results');
/** Only a complete comparison replaces the report that the README and the docs show. */
const isComparison = values.only === undefined && !values.quick;
writeReport(
  results,
  values.record ?? (isComparison ? 'consul' : 'latest'),
  describeMachine(root, loadAtStart),
  sections,
  values.only === undefined ? undefined : `npm run bench -- --only ${wanted.join(',')}`,
);
const missed = sections.flatMap(({ title, rows }) =>
  rows.filter(({ kept }) => kept === false).map(({ cells }) => `${title}: ${cells[0]}`),
);
for (const text of missed) progress(`limit missed: ${text}`);
process.exitCode = missed.length > 0 ? 1 : 0;
