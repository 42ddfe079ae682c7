/**
 * `npm run bench -- lookups` compares the cost of varied lookups in a changing catalog with Consul's. It takes about ten
 * minutes and updates results/lookups.md, the benchmark page and the README.
 * - `--quick` runs one short round of each row and updates no file.
 * - `--only ROW,ROW` selects rows by their names in rows.ts and updates no file.
 * - `--node PATH` runs the agent with another Node.js binary.
 */
import { execFileSync } from 'node:child_process';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { bundle } from '../../helpers/agents/bundle.ts';
import {
  checkThresholds,
  describeMachine,
  machineText,
  printSection,
  progress,
  writeReport,
} from '../support/report.ts';
import { consulOrReason, portolan } from '../support/subject.ts';
import { measureChecks } from './checks.ts';
import { measureClients, measureLeaders } from './lookups.ts';
import { publishLookups, sectionOf } from './publish.ts';
import { Results, rowNames } from './rows.ts';
import { complete, quick, type Settings } from './settings.ts';

const command = 'npm run bench -- lookups';
/** The published figures and the targets apply to the recommended version of Node.js. */
const publishedNodeMajor = 24;

function fail(message: string): never {
  progress(message);
  process.exit(2);
}

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    only: { type: 'string', multiple: true },
    node: { type: 'string', default: process.execPath },
  },
});
const wanted = values.only?.flatMap((names) => names.split(',')) ?? rowNames;
const unknown = wanted.find((name) => !rowNames.some((row) => row === name));
if (unknown !== undefined) fail(`unknown row "${unknown}"; expected one of ${rowNames.join(', ')}`);
const node = execFileSync(values.node, ['--version'], { encoding: 'utf8' }).trim();
const isPublished = values.only === undefined && !values.quick;
if (isPublished && !node.startsWith(`v${publishedNodeMajor}.`)) {
  fail(`the published figures need Node.js ${publishedNodeMajor}, not ${node}; use --node PATH, --quick or --only ROW`);
}
const root = process.cwd();
const consul = consulOrReason(root);
if (typeof consul === 'string') fail(`Consul is not available: ${consul}`);

const scale = values.quick ? quick : complete;
const settings: Settings = { portolan: portolan(bundle, values.node), consul, scale };
const results = new Results(rowNames.filter((row) => wanted.includes(row)));
const loadAtStart = loadavg()[0]!;
for (const measure of [measureClients, measureLeaders, measureChecks]) await measure(settings, results);

const section = sectionOf(results, scale);
printSection(section);
if (isPublished) {
  const machine = { ...describeMachine(loadAtStart), node };
  writeReport(join(root, 'test', 'bench', 'results'), 'lookups', machine, [section], command);
  publishLookups(root, results, machineText(machine, command));
  progress('updated README.md, docs/reference/benchmarks.md and test/bench/results/lookups.md');
}
// The regression thresholds are not checked in a quick run, because it ends before the agents have warmed up.
if (!values.quick) checkThresholds([section]);
