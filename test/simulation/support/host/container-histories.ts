// Generates the histories of a host's containers, and records what its agent makes of them. A history does not depend on
// the agent, and every delay is fixed, so two builds get the same events at the same times.
import { silentLogger } from '../../../helpers/logger.ts';
import type { FakeContainerSpec } from '../../../helpers/sim/fake-engine.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { AgentProcess, type World } from './agent-process.ts';
import { Catalog } from './catalog.ts';
import { SimulatedDocker } from './docker.ts';
import { Machine } from './machine.ts';

export const containersPerHost = 10;
const stepCount = 20;
/** The time in which the agent reacts to a step and reports it, in ms. No timer of the agent is a multiple of it. */
const settleMs = 2_370;
const pausesMs = [0, 0, 0, 0, 0, 0, 1_100, 5_300, 9_100, 21_700, 64_900];
/** The lengths of the runs of a program that ends by itself, in ms. They lie on both sides of each threshold. */
const runsMs = [60, 450, 2_100, 4_300, 8_700, 12_900, 41_300, 62_100];
const firstPassMs = 730;
const settings = [
  '',
  '',
  '',
  'flap_count = 3 flap_window = "1m"',
  'flap_count = 0',
  'keep_critical = "30s"',
  'deregister = "on-success"',
  'deregister = "never"',
  'deregister_on_stop = true',
  'delay_until_healthy = true',
];

/** What the cluster knows of one container after a step. */
export interface Observation {
  readonly atMs: number;
  readonly container: string;
  /** Its services in the catalog, each with the statuses of its checks. */
  readonly services: string;
  readonly verdict: string;
}

/** Has no jitter, so that an additional request of one build delays no other request. */
class SteadyRandom extends SeededRandom {
  override next(): number {
    return 0.5;
  }

  override fork(): SeededRandom {
    return new SteadyRandom(super.fork().seed);
  }
}

interface Workload {
  readonly spec: FakeContainerSpec;
  id: string;
  /** How each run ends by itself, if it does. */
  ending: { readonly afterMs: number; readonly code: number } | undefined;
  restartDelayMs: number;
  /** Increases at each start and exit, which cancels the pending exit or restart. */
  run: number;
}

export class ContainerHistories implements World {
  readonly clock = new VirtualClock({ drain: drainUntilNextTick });
  readonly random = new SteadyRandom(1);
  readonly logger = silentLogger;
  readonly isServer = true;
  readonly docker = new SimulatedDocker(this.clock, this.random.fork(), false);
  readonly machine = new Machine(this.docker, this.clock, this.random.fork());
  readonly catalog = new Catalog(this.clock, this.random.fork(), false);
  readonly registrator: string;
  /** The settings, the containers and the steps, which explain a difference. */
  readonly steps: string[] = [];
  readonly #choices: SeededRandom;
  readonly #workloads: Workload[] = [];
  #agent: AgentProcess | undefined;
  #isDockerDown = false;

  constructor(seed: number) {
    this.#choices = new SeededRandom(seed);
    this.registrator = `wait_for_port = false ${this.#choices.pick(settings)}`;
    this.steps.push(this.registrator);
  }

  async run(): Promise<readonly Observation[]> {
    const choices = this.#choices;
    const observations: Observation[] = [];
    void this.catalog.start();
    await this.clock.advance(1000);
    for (let index = 0; index < containersPerHost; index++) this.#create(index);
    for (let step = 0; step < stepCount; step++) {
      // In some histories, the containers are older than the first agent.
      if (choices.chance(0.7)) this.#recover();
      else if (choices.chance(0.2)) this.#apply('host', this.#faults, undefined);
      for (const workload of this.#workloads)
        if (choices.chance(0.35)) this.#apply(workload.spec.name, this.#actionsFor(workload), workload);
      for (const ms of [settleMs, choices.pick(pausesMs)].filter(Boolean)) {
        await this.clock.advance(ms);
        observations.push(...(await this.#observe()));
      }
    }
    this.#agent?.kill();
    return observations;
  }

  #apply<T>(subject: string, actions: Readonly<Record<string, (argument: T) => void>>, argument: T): void {
    const [name, action] = this.#choices.pick(Object.entries(actions));
    this.#note(subject, name);
    action(argument);
  }

  #note(subject: string, text: string): void {
    this.steps.push(`${this.clock.monotonicMs()} ${subject} ${text}`);
  }

  readonly #faults = {
    'kills the agent': () => {
      this.#agent?.kill();
      this.#agent = undefined;
    },
    'loses Docker': () => {
      this.#isDockerDown = true;
      this.docker.down();
    },
    'breaks the event stream': () => this.docker.breakStreams(),
  };

  #recover(): void {
    if (this.#isDockerDown || this.#agent === undefined) this.#note('host', 'has its agent and Docker');
    if (this.#isDockerDown) this.docker.up();
    this.#isDockerDown = false;
    this.#agent ??= new AgentProcess(this, 0);
  }

  #create(index: number): void {
    const choices = this.#choices;
    const name = `c${index}`;
    const policy = choices.pick(['no', 'always', 'on-failure']);
    const compose = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': name };
    const spec: FakeContainerSpec = {
      name,
      restartPolicy: { Name: policy },
      labels: {
        ...choices.pick([{}, {}, compose, { ...compose, 'com.docker.compose.project.config_files': '-' }]),
        ...(choices.chance(0.3) && { SERVICE_CHECK_TTL: '45s' }),
        ...(choices.chance(0.2) && { SERVICE_CHECK_DOCKER: 'true' }),
      },
      ...(choices.chance(0.4) && { healthcheck: { Test: ['CMD', 'true'] } }),
    };
    // The others are workers. Containers share their service names, because a stop depends on the other instances.
    const service = choices.chance(0.85) && {
      labels: { ...spec.labels, SERVICE_NAME: choices.pick(['api', 'db', 'web', name, name]) },
      published: { '80/tcp': [{ HostIp: '', HostPort: String(8000 + index) }] },
    };
    const workload = { spec: { ...spec, ...service }, id: '', ending: undefined, restartDelayMs: 0, run: 0 };
    this.#note(name, JSON.stringify(workload.spec));
    this.#workloads.push(workload);
    this.#recreate(workload);
  }

  #actionsFor(workload: Workload): Record<string, (workload: Workload) => void> {
    const { docker } = this;
    const { id, spec } = workload;
    const { Status: status, Health: health } = docker.inspectNow(id).State!;
    const always = {
      'is recreated': () => this.#recreate(workload),
      'is repaired': () => (workload.ending = undefined),
    };
    if (status === 'paused') return { 'is unpaused': () => docker.unpause(id) };
    if (status === 'exited') return { ...always, 'is started': () => this.#start(workload, () => docker.start(id)) };
    if (status !== 'running') return always;
    const end = (action: () => void) => () => (workload.run++, action());
    const report = (result: 'passing' | 'critical') => () => this.#reportTtl(workload, result);
    return {
      ...always,
      'is stopped': end(() => docker.stop(id, this.#choices.pick([0, 137, 143]))),
      'is killed': end(() => (docker.kill(id), docker.die(id, 137))),
      'is restarted': () => this.#start(workload, () => docker.restart(id)),
      'is paused': end(() => docker.pause(id)),
      'gets a signal': () => docker.kill(id, this.#choices.pick([1, 15])),
      'exits once': () => this.#exit(workload, this.#choices.pick([0, 1, 130, 137, 143])),
      'runs out of memory': () => (spec.restartPolicy?.Name === 'no' ? end(() => docker.oom(id))() : undefined),
      'begins to crash': () => this.#setEnding(workload, 1),
      'begins to run batches': () => this.#setEnding(workload, 0),
      ...(health && {
        'turns healthy': () => docker.setHealth(id, 'healthy'),
        'turns unhealthy': () => docker.setHealth(id, 'unhealthy', 'refused'),
      }),
      ...(spec.labels?.['SERVICE_CHECK_TTL'] && { 'reports passing': report('passing'), fails: report('critical') }),
    };
  }

  #reportTtl({ spec }: Workload, status: 'passing' | 'critical'): void {
    const local = this.#agent?.local;
    for (const { check } of local?.state.checks.values() ?? [])
      if (check.ServiceID.includes(`:${spec.name}:`) && /^service:.*:80(:1)?$/.test(check.CheckID))
        // Not every check with such an ID is a TTL check.
        local?.registry.updateTtlCheck(check.CheckID, status, 'note').catch(() => undefined);
  }

  #pass(workload: Workload): void {
    if (workload.spec.healthcheck) this.docker.setHealth(workload.id, 'healthy');
    if (workload.spec.labels?.['SERVICE_CHECK_TTL']) this.#reportTtl(workload, 'passing');
  }

  #recreate(workload: Workload): void {
    if (workload.id !== '') this.docker.remove(workload.id);
    this.#start(workload, () => (workload.id = this.docker.run(workload.spec)));
  }

  #setEnding(workload: Workload, code: number): void {
    workload.ending = { afterMs: this.#choices.pick(runsMs), code };
    this.#note(workload.spec.name, `after ${workload.ending.afterMs} ms of each run`);
    this.#scheduleRun(workload);
  }

  #start(workload: Workload, start: () => void): void {
    start();
    workload.restartDelayMs = 0;
    this.#scheduleRun(workload);
  }

  #scheduleRun(workload: Workload): void {
    const { ending } = workload;
    const run = ++workload.run;
    // Most runs that last long enough pass their checks.
    if (this.#choices.chance(0.8)) this.clock.after(firstPassMs, () => workload.run === run && this.#pass(workload));
    if (ending) this.clock.after(ending.afterMs, () => workload.run === run && this.#exit(workload, ending.code));
  }

  /** Docker doubles its delay from 100 ms to a minute, and resets it after a run of ten seconds. */
  #exit(workload: Workload, code: number): void {
    const { docker, clock } = this;
    const { id, spec } = workload;
    const run = ++workload.run;
    const policy = spec.restartPolicy?.Name;
    if (policy === 'no' || (policy === 'on-failure' && code === 0)) return docker.die(id, code);
    const wasStable = clock.wallMs() - Date.parse(docker.inspectNow(id).State!.StartedAt!) >= 10_000;
    workload.restartDelayMs = Math.min(60_000, Math.max(100, wasStable ? 0 : 2 * workload.restartDelayMs));
    docker.dieRestarting(id, code);
    clock.after(workload.restartDelayMs, () => {
      if (workload.run !== run) return;
      docker.startAgain(id);
      this.#scheduleRun(workload);
    });
  }

  async #observe(): Promise<readonly Observation[]> {
    const [services, checks] = [this.catalog.hostServices(), this.catalog.hostChecks()];
    const report = await this.catalog.hostReport();
    return this.#workloads.map(({ spec: { name } }) => {
      const { state = 'unlisted', fault = 'no fault' } =
        report?.containers.find((it) => it.name === name)?.verdict ?? {};
      const own = services.filter(({ ID }) => ID.includes(`:${name}:`));
      const statusesOf = (id: string): string[] =>
        checks.filter(({ ServiceID }) => ServiceID === id).map(({ CheckID, Status }) => `${CheckID} ${Status}`);
      return {
        atMs: this.clock.monotonicMs(),
        container: name,
        services: own.map(({ ID, Service }) => `${Service} (${statusesOf(ID).join(', ')})`).join(', '),
        verdict: `${state.replace(/ \(\d+\)$/, '')}, ${fault}`,
      };
    });
  }
}
