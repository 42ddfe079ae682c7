/**
 * `npm run bench -- deploy-time [--quick] [--only portolan,script,compose]`: measures the time and the round trips
 * of deployments over a slow link. `--quick` measures only the first case. With either option, no report is written.
 */
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { currentRelease } from '../../engine/calls-by-name/releases.ts';
import { importApp, skipReason, TwoHosts } from '../../engine/deployment/two-hosts.ts';
import type { Machine } from '../../engine/production/machine.ts';
import {
  checkThresholds,
  describeMachine,
  printSection,
  progress,
  type Section,
  show,
  writeReport,
} from '../support/report.ts';
import { projectName, projectOf, releasedService } from './application.ts';
import type { Measurement } from './delayed-command.ts';

/** The round trip between two continents, in ms. */
const roundTripMs = 80;
/** The numbers of services, and the targets for a deployment without changes. */
const small = { size: 2, roundTripsMax: 80 };
const large = { size: 12, roundTripsMax: 130 };
/** With this many, one round trip for each container would clearly exceed the variation between runs. */
const stoppedContainers = 40;

const titles = {
  portolan: '`portolan deploy`',
  script: '`cluster.sh deploy`',
  compose: '`docker compose up -d` on one host',
};
type Subject = keyof typeof titles;

interface Case {
  readonly title: string;
  readonly method: string;
  readonly size: number;
  readonly roundTripsMax?: number;
  readonly isRelease?: boolean;
}

const { values: options } = parseArgs({
  options: { quick: { type: 'boolean', default: false }, only: { type: 'string' } },
});
const subjects = (options.only?.split(',') ?? Object.keys(titles)) as readonly Subject[];
const reason = subjects.every((each) => each in titles) ? skipReason : `--only takes ${Object.keys(titles).join(', ')}`;
if (reason !== undefined) {
  progress(`cannot run deploy-time: ${reason}`);
  process.exit(1);
}

const loadAtStart = loadavg()[0]!;
const current = await currentRelease();
const cluster = await TwoHosts.create();
const hosts = [...cluster.hosts, cluster.addMachine('third')] as const;
const plainHost = cluster.addMachine('plain');
const machines = [...hosts, plainHost];
const addressesOf = (all: readonly Machine[]): string[] => all.map(({ address }) => address);

function commandOf(subject: Subject, file: string): string {
  return {
    // The copy in PORTOLAN_TEST_BUNDLE lacks the packaged script.
    portolan: `${process.execPath} ${current.directory}/dist/portolan.js deploy ${file}`,
    script: `${current.directory}/deploy/cluster.sh deploy ${file}`,
    compose: `docker -H ssh://${plainHost.address} compose -f ${file} up -d`,
  }[subject];
}

/** Each import has its own ID, and a deployment would copy one of them to the other hosts. */
async function distributeImage(image: string): Promise<void> {
  const archive = join(cluster.createDirectory('images'), 'image.tar');
  await importApp(plainHost, image);
  await plainHost.docker('save', '-o', archive, image);
  await Promise.all(hosts.map((host) => host.docker('load', '-i', archive)));
}

async function deployWithoutDelay(size: number): Promise<void> {
  progress(`starting ${size} services`);
  const file = cluster.write(projectOf(size, addressesOf(hosts)));
  await Promise.all([cluster.run(current, `deploy ${file}`), cluster.workstation.type(commandOf('compose', file))]);
}

async function runningContainers(): Promise<readonly string[]> {
  const args = [
    `--filter=label=com.docker.compose.project=${projectName}`,
    '--format={{.Label "com.docker.compose.service"}} {{.ID}}',
  ];
  return (await Promise.all(machines.map((machine) => machine.docker('ps', ...args)))).join('\n').split('\n');
}

async function measure(subject: Subject, { size, isRelease }: Case): Promise<Measurement> {
  const image = isRelease ? `acme/app:${subject}` : undefined;
  if (image) await distributeImage(image);
  const file = cluster.write(projectOf(size, addressesOf(hosts), image));
  const { workstation } = cluster;
  const delay = [
    process.execPath,
    join(import.meta.dirname, 'delayed-command.ts'),
    roundTripMs,
    addressesOf(machines).join(),
  ];
  const prefix = ['PORTOLAN_DRAIN_WAIT=0', `PORTOLAN_IMAGE=${current.image}`, ...delay].join(' ');
  const before = await runningContainers();
  const output = await workstation.type(`${prefix} ${commandOf(subject, file)} 2>&1`);
  const replaced = (await runningContainers())
    .filter((line) => !before.includes(line))
    .map((line) => line.split(' ')[0]);
  if (replaced.join() !== (isRelease ? releasedService : ''))
    throw new Error(`${titles[subject]} has replaced the wrong services: [${replaced.join()}]\n${output}`);
  return JSON.parse(output.split('\n').at(-1)!) as Measurement;
}

async function compare(measured: Case): Promise<Section> {
  const { title, method, roundTripsMax } = measured;
  progress(title);
  const results = new Map<Subject, Measurement>();
  for (const subject of subjects) results.set(subject, await measure(subject, measured));
  const peer = results.get('compose');
  const rows = [...results].map(([subject, { seconds, roundTrips }]) => {
    const ratios = peer ? `${show(seconds / peer.seconds)} / ${show(roundTrips / peer.roundTrips)}` : '';
    const hasTarget = roundTripsMax !== undefined && subject !== 'compose';
    return {
      cells: [titles[subject], seconds.toFixed(1), String(roundTrips), ratios],
      ...(hasTarget ? { withinThreshold: roundTrips <= roundTripsMax } : {}),
    };
  });
  const columns = ['Command', 'Time (s)', 'Round trips', 'Ratios to Compose'];
  const section = { title, method, columns, rows, data: Object.fromEntries(results) };
  printSection(section);
  return section;
}

async function compareAll(): Promise<readonly Section[]> {
  await distributeImage('acme/app');
  await deployWithoutDelay(small.size);
  const unchanged = await compare({
    ...small,
    title: `No change, ${small.size} services`,
    method: [
      `A proxy adds a round trip of ${roundTripMs} ms to each SSH connection.`,
      'Three hosts in network namespaces run the agents. Compose uses a fourth host.',
      'The file has `x-portolan` and `pull_policy: never`, and every second service depends on one on another host.',
      'The round trips are the longest chain of messages and replies with one host. A lack of CPU time raises that number for parallel requests.',
      'Each command runs once. The ratios are those of the time and of the round trips.',
    ].join(' '),
  });
  if (options.quick) return [unchanged];

  const onEachHost = (script: string) => Promise.all(machines.map((host) => host.sh(script)));
  const label = 'com.docker.compose.project=other';
  await onEachHost(
    `for n in $(seq ${stoppedContainers}); do docker create -l ${label} -l com.docker.compose.service=task$n -l com.docker.compose.config-hash=0 acme/app; done`,
  );
  const besideOthers = await compare({
    ...small,
    title: `No change, ${small.size} services beside another project`,
    method: `Each host has ${stoppedContainers} stopped containers of another project.`,
  });
  await onEachHost(`docker ps -aq -f label=${label} | xargs docker rm`);

  const release = await compare({
    size: small.size,
    isRelease: true,
    title: `A release of one of ${small.size} services`,
    method:
      'The hosts already have the new image, and `PORTOLAN_DRAIN_WAIT` is 0. Compose stops the old container first, and waits for no check. The others replace it without downtime.',
  });

  await deployWithoutDelay(large.size);
  const larger = await compare({
    ...large,
    title: `No change, ${large.size} services`,
    method: 'The services are spread over the same three hosts.',
  });
  return [unchanged, besideOthers, larger, release];
}

try {
  progress('creating the cluster');
  await cluster.setUp(current);
  await cluster.run(current, `add ${hosts[2].address}`);
  const sections = await compareAll();
  if (!options.quick && options.only === undefined) {
    const results = join(process.cwd(), 'test', 'bench', 'results');
    writeReport(results, 'deploy-time', describeMachine(loadAtStart), sections, 'npm run bench -- deploy-time');
  }
  checkThresholds(sections);
} finally {
  await cluster.close();
}
