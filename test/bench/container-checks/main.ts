/**
 * `npm run bench -- container-checks [--quick]` compares checks inside containers with Consul's: their CPU time, and the
 * time until a new container is in DNS. It needs an idle machine. `--quick` uses tiny sizes and publishes nothing.
 * `--baseline=BUNDLE` compares only the time until DNS with another build, in alternating rounds, and publishes nothing.
 */
import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { bundle } from '../../helpers/agents/bundle.ts';
import { startEngine } from '../../helpers/engine/dockerd.ts';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { cellsOf, type Comparison } from '../support/page.ts';
import { publishSections } from '../support/publish.ts';
import { benchmarkPage, printSection, progress, type Section, show } from '../support/report.ts';
import { median } from '../support/stats.ts';
import { alternating, consulOrReason, portolan, RunningSubject, type Subject } from '../support/subject.ts';
import { measureCpu, msPerRun, runsPerSecond } from './cpu.ts';
import { checkInterval, measureDiscovery, measureOpening } from './discovery.ts';
import { RunCounter } from './run-counter.ts';

const { values: options } = parseArgs({ options: { quick: { type: 'boolean' }, baseline: { type: 'string' } } });
const isQuick = options.quick === true;
const containerCount = isQuick ? 2 : 100;
const starts = isQuick ? 1 : 11;
const baselineRounds = isQuick ? 1 : 6;
/** The mean times from a container's start until its port opens, in ms. */
const openingMs = isQuick ? { early: 200, late: 400 } : { early: 1_000, late: 10_000 };
const windowMs = isQuick ? 3_000 : 15_000;
/** The first of five consecutive ports in the engine's namespace. */
const port = 21_000;

interface Variant {
  readonly title: string;
  readonly subject: Subject;
  readonly args: readonly string[];
}

const consul = consulOrReason(repository);
if (typeof consul === 'string') throw new Error(`Consul is unavailable: ${consul}`);
const withShell: Variant = {
  title: 'Portolan with the resident shell',
  subject: portolan(bundle),
  args: ['-registrator', '-hcl=performance { resident_check_shell = true }'],
};
const withExecs: Variant = { title: 'Portolan with execs', subject: portolan(bundle), args: ['-registrator'] };
const peer: Variant = { title: 'Consul 1.8.7', subject: consul, args: [] };

const loadAtStart = loadavg()[0]!;
const engine = await startEngine({ own: true });
const counter = new RunCounter();

/** Measures the variants one after another, each with a new server. */
async function measureEach<T>(
  what: string,
  order: readonly Variant[],
  measure: (agent: RunningSubject, subject: Subject) => Promise<T>,
): Promise<readonly T[]> {
  const results: T[] = [];
  for (const { title, subject, args } of order) {
    progress(`${what}: ${title}`);
    const agent = new RunningSubject(subject, {
      address: engine.hostAddress,
      bindAddress: engine.hostAddress,
      netns: engine.netns,
      port,
      servers: 1,
      env: { DOCKER_HOST: engine.host },
      args: ['-enable-script-checks', '-hcl=performance { raft_multiplier = 1 }', ...args],
    });
    try {
      await agent.started();
      results.push(await measure(agent, subject));
    } finally {
      await agent.stop();
    }
  }
  return results;
}

async function compareWithBaseline(baseline: string): Promise<void> {
  const builds: readonly Variant[] = [
    { title: 'This build', subject: portolan(bundle), args: ['-registrator'] },
    { title: 'Baseline', subject: portolan(resolve(baseline)), args: ['-registrator'] },
  ];
  const order = alternating(builds, baselineRounds);
  const series = { starts, registers: false, hasCheck: true };
  const rounds = await measureEach('discovery', order, (agent) => measureDiscovery(engine.api, agent, series));
  const medians = builds.map((build) => median(rounds.filter((_, index) => order[index] === build).flat()));
  printSection({
    title: 'From the start of a container to a DNS answer',
    method: `The times are medians of ${baselineRounds} alternating rounds of ${starts} starts. Each container listens at once, and has a command check as root.`,
    columns: ['Time (ms)', ...builds.map(({ title }) => title), 'Ratio'],
    rows: [{ cells: ['Median', ...medians.map((ms) => show(ms)), (medians[0]! / medians[1]!).toFixed(2)] }],
    data: rounds,
  });
}

async function compareWithConsul(): Promise<void> {
  // The resident shell starts in the second run of a check, so it does not affect the time to the first answer.
  const discovery = await measureEach('discovery', [withExecs, peer], async (agent, { isConsul: registers }) => ({
    unchecked: await measureDiscovery(engine.api, agent, { starts, registers, hasCheck: false }),
    checked: await measureDiscovery(engine.api, agent, { starts, registers, hasCheck: true }),
    earlyPort: await measureOpening(engine.api, agent, { starts, registers }, openingMs.early),
    latePort: await measureOpening(engine.api, agent, { starts, registers }, openingMs.late),
  }));
  const containers: string[] = [];
  while (containers.length < containerCount) {
    const body = { Image: 'acme/plain', HostConfig: { NetworkMode: 'none', Binds: [counter.mount] } };
    const id = await engine.api.createNamed(`checked-${containers.length}`, body);
    await engine.api.start(id);
    containers.push(id);
  }
  const cpu = await measureEach('CPU time', [withShell, withExecs, peer], (agent) =>
    measureCpu(agent, containers, counter, windowMs),
  );
  const [shellMs, execMs, peerMs] = cpu.map(msPerRun) as [number, number, number];
  const compareDiscovery = (name: string, series: 'checked' | 'unchecked'): Comparison => ({
    name: `From a container's start to a DNS answer, ${name} (ms)`,
    portolan: median(discovery[0]![series]),
    consul: median(discovery[1]![series]),
  });
  const compareOpening = (delayMs: number, series: 'earlyPort' | 'latePort'): Comparison => ({
    name: `From a port's opening to a DNS answer, ${delayMs / 1000} s after the start (ms)`,
    portolan: median(discovery[0]![series]),
    consul: median(discovery[1]![series]),
  });
  const headlines: readonly Comparison[] = [
    compareDiscovery('without a check', 'unchecked'),
    compareDiscovery('with a command check', 'checked'),
    compareOpening(openingMs.early, 'earlyPort'),
    compareOpening(openingMs.late, 'latePort'),
    { name: 'Host: CPU time per check inside a container (ms)', portolan: execMs, consul: peerMs },
    { name: 'Host: CPU time per check through the resident shell (ms)', portolan: shellMs, consul: peerMs },
  ];
  const section: Section = {
    title: 'Checks inside containers',
    method: [
      `${containerCount} BusyBox containers each have a check, a shell command that appends one byte to a file. Together, they run about ${runsPerSecond} times per second for ${windowMs / 1000} s. The CPU time is that of the whole machine, minus its idle use. Consul has no resident shell, so both rows compare with its execs.`,
      `The times to a DNS answer are medians of ${starts} starts, measured from Docker's start event. The benchmark registers Consul's service at that event. The command check has an interval of ${checkInterval}, and Consul delays its first run by a random part of that interval. Without a check, Portolan first reads the container's socket table through \`/proc\`, and Consul lists the service at once.`,
      `In the rows about a port's opening, the containers sleep for the stated time, give or take a quarter, and then listen. They have no check for Portolan, which [waits for the port](../../../docs/guides/containers.md#the-wait-for-a-port). Consul needs a TCP check for that, with an interval of ${checkInterval}.`,
    ].join('\n\n'),
    columns: ['Benchmark', 'Portolan', 'Consul', 'Ratio'],
    rows: headlines.map((headline) => ({ cells: cellsOf(headline) })),
    data: { cpu, discovery },
  };
  printSection(section);
  if (!isQuick) {
    const readme = `With the resident shell, a check inside one of ${containerCount} containers costs the host ${show(shellMs)} ms of CPU time. It costs ${show(execMs)} ms without, and ${show(peerMs)} ms with Consul 1.8.7.`;
    publishSections({ report: 'container-checks', command: 'npm run bench -- container-checks', loadAtStart }, [
      { section, page: benchmarkPage, marker: 'container-checks', headlines, readme },
    ]);
  }
}

try {
  await (options.baseline === undefined ? compareWithConsul() : compareWithBaseline(options.baseline));
} finally {
  await engine.close();
  counter.close();
}
