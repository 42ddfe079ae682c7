// Runs one host through random changes of its containers and networks, and through a random selection of faults.
import type { LogFields, Logger } from '../../../../src/base/interfaces/index.ts';
import { memberStatus } from '../../../../src/base/model/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { AgentProcess, type World } from './agent-process.ts';
import { Catalog, serverAddress } from './catalog.ts';
import { type Bridge, type Container, type Run, SimulatedDocker } from './docker.ts';
import { Expectations } from './expectations.ts';
import { hostAddress, Machine } from './machine.ts';
import { type Caller, type Lookup, Properties } from './properties.ts';

const stepCount = 24;
const containersMax = 7;
const projects = ['shop', 'blog'] as const;
const remoteService = 'shop-remote';
/** Docker needs at least this long to start a container, in ms. */
const startMsMin = 150;
/** The longest interval between two full reconciliations, which find the changes whose events were lost, in ms. */
const resyncMsMax = 66_000;
/** The time in which lookups follow a change of permissions, in ms. It exceeds the lifetime of a cached token. */
const permissionsMs = 45_000;
/** The interval at which the agent detects the host's address again, in ms. */
const addressRefreshMs = 30_000;

export class HostSimulation implements World {
  readonly clock = new VirtualClock({ drain: () => this.#drain() });
  readonly random: SeededRandom;
  readonly logger: Logger;
  readonly docker: SimulatedDocker;
  readonly machine: Machine;
  readonly catalog: Catalog;
  readonly isServer: boolean;
  readonly properties: Properties;
  /** The steps, the responses and the agent's log. */
  readonly history: string[] = [];
  readonly #expectations = new Expectations(this.clock);
  readonly #containers: Container[] = [];
  /** Whether each service that has ever existed has a short name. */
  readonly #usedServices = new Map<string, boolean>();
  #agent!: AgentProcess;
  #isAgentRestarting = false;
  #isDockerDown = false;
  #mayMissRename = false;
  #remotePort = 3000;
  #lastNumber = 0;

  constructor(seed: number) {
    const { clock } = this;
    const random = (this.random = new SeededRandom(seed));
    const record = (message: string, fields: LogFields = {}): void => {
      const values = Object.values(fields).map((each) => (each instanceof Error ? each.message : JSON.stringify(each)));
      this.history.push([Math.round(clock.monotonicMs()), message, ...values].join(' '));
    };
    const levels = { trace: record, debug: () => undefined, info: record, warn: record, error: record };
    this.logger = { ...levels, wants: (level) => level !== 'debug', named: () => this.logger };
    this.isServer = random.next() < 0.25;
    this.docker = new SimulatedDocker(clock, random.fork(), random.next() < 0.5);
    this.machine = new Machine(this.docker, clock, random.fork());
    this.catalog = new Catalog(clock, random.fork(), random.next() < 0.35);
    this.properties = new Properties(this, this.#expectations);
  }

  /** @param onlyFault The name of a fault that replaces the random selection. */
  async run(onlyFault?: string): Promise<void> {
    const { clock, random, docker, machine, catalog, properties } = this;
    docker.requestMs = this.#pick([4, 4, 30, 250]);
    docker.eventDelayMsMax = this.#pick([0, 0, 50, 1000]);
    machine.programMs = this.#pick([5, 5, 20, 60]);
    const { requestMs, eventDelayMsMax } = docker;
    this.logger.trace('setup', {
      values: { isServer: this.isServer, hasAcls: catalog.hasAcls, requestMs, eventDelayMsMax },
    });
    void catalog.start().then(() => this.#moveRemoteService());
    await clock.advance(1000);
    for (let count = 0; count < 3; count++) this.#createContainer(docker.bridges[0]!);
    this.#startAgentAfter(0);
    // Each seed has few kinds of faults, because many at once would excuse almost everything.
    const faults = Object.entries(this.#faults).filter(([name]) =>
      onlyFault === undefined ? random.next() < 0.25 : name === onlyFault,
    );
    const changes = Object.entries(this.#changes);
    this.#mayMissRename = faults.some(([name]) => /agent|reboots|writes/.test(name));
    for (let step = 0; step < stepCount && properties.violations.length === 0; step++) {
      await clock.advance(startMsMin + random.next() * this.#pick([100, 1000, 5000]));
      const [name, apply] = this.#pick(faults.length > 0 && random.next() < 0.25 ? faults : changes);
      this.logger.trace(`== ${name}`);
      if (!this.#isDockerDown) apply();
      for (let count = random.integer(3); count > 0; count--) this.#later(500, () => this.#lookUpAtRandom());
    }
    if (properties.violations.length === 0) await this.#checkRecovery();
    this.#agent.kill();
  }

  readonly #changes: Readonly<Record<string, () => void>> = {
    'a container is created': () => this.#createContainer(this.#pick(this.#listedBridges())),
    'a container stops': () => this.#withContainer((container) => this.#end(container)),
    'a container starts': () => this.#withContainer((container) => this.#launch(container)),
    'a container restarts': () =>
      this.#withContainer((container) => this.#replace(container, container.bridge, container)),
    'another container takes an address': () => this.#withContainer((each) => this.#replace(each, each.bridge)),
    'a container is renamed': () =>
      this.#withContainer(({ id, service }) => {
        this.docker.rename(id, `box${++this.#lastNumber}`);
        // An agent that starts after the rename, or cannot write its table, gives the service a new cluster port.
        if (this.#mayMissRename) this.#expectations.excuse(service, 0, 'interrupts');
      }),
    'a network is created': () => this.#createNetwork(),
    'a network is replaced': () => {
      const bridge = this.#listedBridges().at(-1)!;
      if (bridge.network === 'bridge') return;
      for (const container of this.#containers.filter((each) => each.bridge === bridge)) this.#remove(container);
      this.docker.bridges.splice(this.docker.bridges.indexOf(bridge), 1);
      this.#createNetwork();
    },
    'an instance on another host moves': () => this.#moveRemoteService(),
  };

  readonly #faults: Readonly<Record<string, () => void>> = {
    'events are lost': () => {
      const ms = this.#duration(4000);
      this.docker.losesEventsUntilMs = this.clock.monotonicMs() + ms;
      this.#expectations.delayChanges(ms + resyncMsMax);
    },
    'Docker hangs': () => {
      this.docker.hangsUntilMs = this.clock.monotonicMs() + this.#outage(8000);
    },
    'an inspection hangs': () =>
      this.#withContainer((container) => {
        const ms = this.#duration(30_000);
        container.hangsUntilMs = this.clock.monotonicMs() + ms;
        this.#expectations.excuse(container.service, ms + 2000, 'delays');
      }),
    'Docker restarts': () => this.#restartDocker(this.#outage(3000, 8000)),
    'writes of the table fail': () => {
      this.machine.writesFailUntilMs = this.clock.monotonicMs() + this.#outage(6000, 13_000);
      // An agent that starts without a table withdraws all cluster ports.
      if (this.#isAgentRestarting || this.#agent.readyAtMs === undefined) this.#expectations.interruptAll();
    },
    'the firewall is flushed': () => {
      this.#outage(0, 3000);
      this.machine.flushFirewall();
      this.#expectations.tableFlushed(3000);
    },
    'the agent is killed': () => this.#restartAgent(() => this.#agent.kill()),
    'the agent is stopped': () => this.#restartAgent(() => this.#agent.stop()),
    'the host reboots': () => {
      // An agent recognizes a reboot only after its very first scan.
      if (!this.machine.hasComparedEngine) return;
      this.#restartAgent(() => {
        this.#agent.kill();
        this.machine.cutPower();
        this.#restartDocker(this.#outage(3000, 8000));
        this.properties.stopped.clear();
        this.#expectations.interruptAll();
      });
    },
    'the host gets another address': () => {
      this.machine.address = `10.0.1.${++this.#lastNumber}`;
      this.#expectations.delayChanges(addressRefreshMs);
      this.#expectations.interruptAll();
    },
    'the servers are unreachable': () => {
      if (this.isServer) return;
      this.catalog.network.cut(hostAddress, serverAddress);
      this.clock.after(this.#outage(12_000, 20_000), () => this.catalog.network.heal());
    },
    'a permission is withdrawn and restored': () => {
      if (!this.catalog.hasAcls || this.properties.hiddenService !== undefined) return;
      const service = this.#pick(this.#services());
      const ms = this.#duration(40_000);
      const hide = (hidden: string | undefined): void => {
        this.properties.hiddenService = hidden;
        void this.catalog.hideService(hidden);
      };
      this.#expectations.excuse(service, ms + permissionsMs, 'interrupts');
      hide(service);
      this.clock.after(ms, () => hide(undefined));
    },
  };

  /** Waits for the end of all faults, after which every container must reach every service. */
  async #checkRecovery(): Promise<void> {
    const { clock, docker, properties } = this;
    // This lets the containers and networks that are still starting appear.
    await clock.advance(4000);
    await clock.advance(Math.max(0, this.#expectations.allDueAtMs - clock.monotonicMs()));
    this.logger.trace('== all faults have ended');
    properties.checkCalls();
    properties.checkRegistrations();
    for (const service of this.#services()) {
      const run = this.#pick([...docker.runs.values()]);
      if (run !== undefined) this.#lookUp(callerOf(run), service);
    }
    await clock.advance(4000);
  }

  #createNetwork(): void {
    const number = ++this.#lastNumber;
    const delayMs = this.#pick([20, 300, 3000]) * this.random.next();
    const bridge = this.docker.addBridge(
      `n${number}-net`,
      delayMs,
      this.#pick([undefined, undefined, `br-own${number}`]),
    );
    this.clock.after(delayMs + startMsMin, () => this.#createContainer(bridge));
  }

  #createContainer(bridge: Bridge): void {
    if (this.#isDockerDown || !this.docker.bridges.includes(bridge)) return;
    if (this.#containers.length === containersMax) this.#remove(this.#pick(this.#containers));
    const number = ++this.#lastNumber;
    const project = this.#pick(projects);
    // Both projects may have a service with this name, but no project has it twice.
    const sibling = this.#containers.at(-1)?.service.split('-')[1];
    const isFree = sibling !== undefined && !this.#usedServices.has(`${project}-${sibling}`);
    const name = isFree ? sibling : `app${number}`;
    const service = `${project}-${name}`;
    const kind = this.#pick(['unpublished', 'unpublished', 'dynamic', 'dynamic', 'fixed'] as const);
    const fixedPort = kind === 'fixed' ? 8000 + number : undefined;
    const id = this.docker.create({
      name: `box${number}`,
      networkMode: bridge.network,
      published: kind === 'unpublished' ? {} : { '80/tcp': [{ HostIp: '', HostPort: String(fixedPort ?? '') }] },
      labels: {
        'com.docker.compose.project': project,
        'com.docker.compose.service': name,
        'com.docker.compose.oneoff': 'False',
        ...(kind === 'unpublished' ? { SERVICE_CLUSTER_PORTS: '80' } : { SERVICE_NAME: service }),
      },
    });
    const container = { id, service, project, bridge, fixedPort, hangsUntilMs: 0 };
    this.#usedServices.set(service, kind === 'unpublished');
    this.#containers.push(container);
    this.docker.add(container);
    this.#launch(container);
  }

  #launch(container: Container): void {
    const { docker, random } = this;
    if (this.#isDockerDown || docker.runs.has(container.id) || !this.#containers.includes(container)) return;
    const run = docker.launch(container, this.#pick([30, 30, 300, 2000]) * random.next());
    this.logger.trace('started', { service: container.service, address: run.address, bridge: container.bridge.device });
    this.#expectations.instanceStarted(container.service, run.visibleAtMs);
    this.properties.checkCalls();
    // A program often makes its first lookup before the engine has announced its container, and its peers poll for it.
    this.#later(50, () => this.#lookUp(callerOf(run), this.#pick(this.#services())));
    const registeredInMs = run.visibleAtMs - this.clock.monotonicMs() + 2 * docker.requestMs;
    this.clock.after(registeredInMs + random.next() * 30, () => this.#lookUpAtRandom(container.service));
  }

  #end(container: Container): void {
    const run = this.docker.runs.get(container.id);
    if (run === undefined) return;
    if (this.docker.inspected.has(run) && !this.machine.identifies(run) && !this.#expectations.isDue(container.service))
      this.properties.unidentified.add(`${container.service} ${run.address}`);
    this.logger.trace('stopped', { service: container.service });
    this.docker.end(container);
    this.#expectations.instanceEnded(container.service);
    this.properties.stopped.add(container.id);
  }

  #remove(container: Container): void {
    this.#end(container);
    this.docker.remove(container.id);
    this.#containers.splice(this.#containers.indexOf(container), 1);
  }

  /** Stops a container, and starts its successor as soon as Docker can. The default is a new container. */
  #replace(container: Container, bridge: Bridge, successor?: Container): void {
    this.#end(container);
    this.clock.after(startMsMin, () =>
      successor === undefined ? this.#createContainer(bridge) : this.#launch(successor),
    );
  }

  /** Docker starts the containers in another order, and hands out its addresses and ports from the beginning. */
  #restartDocker(downMs: number): void {
    const { docker, random } = this;
    const running = [...docker.runs.values()].map(({ container }) => ({ container, order: random.next() }));
    docker.down();
    this.#isDockerDown = true;
    for (const { container } of running) this.#end(container);
    this.clock.after(startMsMin + downMs, () => {
      this.#isDockerDown = false;
      docker.nextHostPort = 32_768;
      docker.socketCreatedMs++;
      for (const { container } of running.sort((a, b) => a.order - b.order)) this.#launch(container);
      docker.up();
    });
  }

  #restartAgent(end: () => void): void {
    if (this.#isAgentRestarting) return;
    const downMs = this.#outage(5000);
    end();
    if (downMs > 2500 && !this.isServer)
      this.clock.after(downMs / 2, () => this.catalog.announceHost(memberStatus.failed));
    this.#startAgentAfter(downMs);
  }

  #startAgentAfter(downMs: number): void {
    const firstWriteMs = this.isServer ? this.#pick([0, 0, 1000, 6000]) : 0;
    this.#isAgentRestarting = true;
    this.#outage(0, firstWriteMs + 3000);
    if (this.machine.writesFailUntilMs > this.clock.monotonicMs()) this.#expectations.interruptAll();
    const start = (): void => {
      this.#agent?.kill();
      this.#isAgentRestarting = false;
      this.logger.trace('the agent starts');
      this.#agent = new AgentProcess(this, firstWriteMs);
    };
    if (downMs === 0) start();
    else this.clock.after(downMs, start);
  }

  #moveRemoteService(): void {
    const address = '10.0.0.7';
    this.properties.remoteServices.clear();
    this.properties.remoteServices.set(`${address}:${++this.#remotePort}`, remoteService);
    this.#expectations.instanceStarted(remoteService, this.clock.monotonicMs());
    void this.catalog.registerRemote(remoteService, address, this.#remotePort);
  }

  #lookUpAtRandom(service = this.#pick(this.#services())): void {
    const run = this.#pick([...this.docker.runs.values()]);
    const stranger = { address: '172.17.9.9', bridge: this.docker.bridges[0]! };
    this.#lookUp(run === undefined || this.random.next() < 0.1 ? stranger : callerOf(run), service);
  }

  #lookUp(caller: Caller, service: string): void {
    if (this.#agent === undefined) return;
    const project = caller.run?.container.project ?? service.split('-')[0]!;
    const hasShortName = this.#usedServices.get(service) === true && service.startsWith(project);
    const forms: Lookup['form'][] = hasShortName ? ['short', 'short', 'virtual'] : ['virtual', 'virtual', 'srv'];
    const form = this.#pick(forms);
    this.logger.trace('query', { caller: caller.address, service, form });
    this.properties.lookUp(this.#agent, { caller, service, form });
  }

  /** Records a fault that delays changes and fails lookups. @returns its random duration, without the recovery. */
  #outage(msMax: number, recoveryMs = 0): number {
    const ms = this.#duration(msMax);
    this.#expectations.delayChanges(ms + recoveryMs);
    this.#expectations.failLookups(ms + recoveryMs);
    return ms;
  }

  #services(): readonly string[] {
    return [remoteService, ...this.#containers.map(({ service }) => service)];
  }

  #listedBridges(): readonly Bridge[] {
    return this.docker.bridges.filter(({ listedAtMs }) => listedAtMs + startMsMin <= this.clock.monotonicMs());
  }

  #withContainer(use: (container: Container) => void): void {
    if (this.#containers.length > 0) use(this.#pick(this.#containers));
  }

  #later(msMax: number, callback: () => void): void {
    this.clock.after(this.random.next() * msMax, callback);
  }

  #duration(msMax: number): number {
    return msMax * (0.1 + 0.9 * this.random.next());
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.random.integer(items.length)]!;
  }

  /** The DNS listener sends cached responses with `setImmediate`, which is too slow to wait for after every timer. */
  async #drain(): Promise<void> {
    await drainUntilNextTick();
    if (this.properties.pendingQueries > 0) await new Promise(setImmediate);
  }
}

const callerOf = (run: Run): Caller => ({ address: run.address, bridge: run.container.bridge, run });
