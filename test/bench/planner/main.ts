/**
 * `npm run bench -- planner [--quick]` measures how the planner's CPU time grows with an application.
 * It needs neither Docker nor root. `--quick` only doubles each size, and publishes nothing.
 */
import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { parse } from 'yaml';
import { loadPrograms, type Programs } from '../../helpers/deployment-model/programs.ts';
import {
  dependenciesMax,
  recordPlanning,
  servicesPerDatabase,
  type Size,
  variableCount,
} from '../../helpers/deployment-model/sized-application.ts';
import { publishSections } from '../support/publish.ts';
import { benchmarkPage, checkThresholds, printSection, progress, type Section, show } from '../support/report.ts';
import { median } from '../support/stats.ts';

const { values: options } = parseArgs({ options: { quick: { type: 'boolean', default: false } } });
const factor = options.quick ? 2 : 10;
/** The CPU time for which a case is repeated, in ms. It lets the compiler finish its work on a small case. */
const sampleMs = options.quick ? 500 : 5000;
/** How much more than the size the time may grow. Figures vary by a fifth between runs. */
const tolerance = 1.2;

const usual: Size = { services: 10, hosts: 5, hostsPerService: 3, replicasPerHost: 1 };
const larger = (...keys: readonly (keyof Size)[]): Size => ({
  ...usual,
  ...Object.fromEntries(keys.map((key) => [key, usual[key] * factor])),
});
const sizes = [
  usual,
  larger('services'),
  larger('services', 'hosts'),
  larger('replicasPerHost'),
  larger('hostsPerService', 'hosts'),
];

const titleOf = ({ services, hosts, hostsPerService, replicasPerHost }: Size): string =>
  `${services} services of ${hostsPerService * replicasPerHost} replicas on ${hosts} hosts`;

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function measure(size: Size, programs: Programs): number {
  const plan = recordPlanning(size, programs);
  const samples: number[] = [];
  for (const endMs = cpuMs() + sampleMs; cpuMs() < endMs;) {
    const startMs = cpuMs();
    plan();
    samples.push(cpuMs() - startMs);
  }
  return median(samples);
}

const loadAtStart = loadavg()[0]!;
const programs = await loadPrograms('checkout', parse);
const results = sizes.map((size) => {
  progress(titleOf(size));
  return { size, medianMs: measure(size, programs) };
});
const section: Section = {
  title: 'Planning a deployment',
  method: [
    'The planner plans a first deployment and then a release of every service, on simulated hosts. The CPU time covers all its rounds, but not the start of Node.js.',
    `Each service has ${variableCount} variables and up to ${dependenciesMax} dependencies. One in ${servicesPerDatabase} is a database with a single container.`,
    `After a run that is not measured, a case is repeated for at least ${sampleMs / 1000} s, and the table shows the median.`,
    `Growth is the ratio to the first row, so ${factor} is linear.`,
  ].join(' '),
  columns: ['Application', 'CPU time (ms)', 'Growth'],
  rows: results.map(({ size, medianMs }) => {
    const growth = medianMs / results[0]!.medianMs;
    return { cells: [titleOf(size), show(medianMs), show(growth)], withinThreshold: growth <= factor * tolerance };
  }),
  data: results,
};
printSection(section);
if (!options.quick) {
  publishSections({ report: 'planner', command: 'npm run bench -- planner', loadAtStart }, [
    { section, page: benchmarkPage, marker: 'planner' },
  ]);
  checkThresholds([section]);
}
