/**
 * `npm run bench -- lookups` compares the cost of varied lookups in a changing catalog with that of the previous release
 * and of Consul. It fails if a row is a fifth worse than in the previous release.
 * - `--against release` runs only the first comparison. It takes about six minutes and updates no file.
 * - `--against consul` runs only the second. It takes about ten minutes and updates the benchmark page.
 * - `--quick` runs one short round of each row and updates no file.
 * - `--only ROW,ROW` selects rows by their names in rows.ts and updates no file.
 * - `--node PATH` runs the agent with another Node.js binary.
 */
import { execFileSync } from 'node:child_process';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { bundle } from '../../helpers/agents/bundle.ts';
import { earlierCheckout, previousVersion } from '../../helpers/releases.ts';
import {
  checkThresholds,
  describeMachine,
  type Machine,
  originText,
  printSection,
  progress,
  writeReport,
} from '../support/report.ts';
import { consulOrReason, portolan, warmCodeCache } from '../support/subject.ts';
import { measureChecks } from './checks.ts';
import { measureClients, measureLeaders } from './lookups.ts';
import { publishLookups, sectionOf } from './publish.ts';
import { regressionSection } from './regression.ts';
import { Results, rowNames } from './rows.ts';
import { complete, type Program, quick, regression, type Settings } from './settings.ts';

const command = 'npm run bench -- lookups --against consul';
/** The published figures apply to the image's version of Node.js. */
const publishedNodeMajor = 26;

function fail(message: string): never {
  progress(message);
  process.exit(2);
}

const { values } = parseArgs({
  options: {
    against: { type: 'string' },
    quick: { type: 'boolean', default: false },
    only: { type: 'string', multiple: true },
    node: { type: 'string', default: process.execPath },
  },
});
if (![undefined, 'release', 'consul'].includes(values.against)) {
  fail(`unknown comparison "${values.against}"; expected release or consul`);
}
const wanted = values.only?.flatMap((names) => names.split(',')) ?? rowNames;
const unknown = wanted.find((name) => !rowNames.some((row) => row === name));
if (unknown !== undefined) fail(`unknown row "${unknown}"; expected one of ${rowNames.join(', ')}`);
const node = execFileSync(values.node, ['--version'], { encoding: 'utf8' }).trim();
const isPublished = values.only === undefined && !values.quick && values.against !== 'release';
if (isPublished && !node.startsWith(`v${publishedNodeMajor}.`)) {
  fail(`the published figures need Node.js ${publishedNodeMajor}, not ${node}; use --node PATH, --quick or --only ROW`);
}
const root = process.cwd();
const consul = consulOrReason(root);
if (typeof consul === 'string') fail(`Consul is not available: ${consul}`);

const current: Program = { contestant: 'Portolan', subject: portolan(bundle, values.node) };
const reports = join(root, 'test', 'bench', 'results');

async function measure(settings: Settings): Promise<{ readonly results: Results; readonly machine: Machine }> {
  const results = new Results(rowNames.filter((row) => wanted.includes(row)));
  const loadAtStart = loadavg()[0]!;
  for (const { subject } of settings.programs) if (!subject.isConsul) await warmCodeCache(subject);
  for (const part of [measureClients, measureLeaders, measureChecks]) await part(settings, results);
  return { results, machine: { ...describeMachine(loadAtStart), node } };
}

if (values.against !== 'consul') {
  const previous = portolan(join(await earlierCheckout(previousVersion), 'dist/portolan.js'), values.node);
  const programs: Program[] = [current, { contestant: 'Previous release', subject: previous }];
  const scale = values.quick ? quick : regression;
  const { results } = await measure({ programs, consul, scale, isSimultaneous: true, excludesChanges: false });
  const section = regressionSection(results, previousVersion, scale);
  printSection(section);
  // The regression threshold is not checked in a quick run, because it ends before the agents have warmed up.
  if (!values.quick) checkThresholds([section]);
}

if (values.against !== 'release') {
  const programs: Program[] = [
    current,
    { contestant: 'Consul', subject: consul },
    { contestant: 'Consul with cache', subject: consul },
  ];
  const scale = values.quick ? quick : complete;
  const { results, machine } = await measure({ programs, consul, scale, isSimultaneous: false, excludesChanges: true });
  const section = sectionOf(results, scale);
  printSection(section);
  if (isPublished) {
    writeReport(reports, 'lookups', machine, [section], command);
    publishLookups(results, section.method, originText(machine, command));
  }
}
