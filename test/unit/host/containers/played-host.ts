/**
 * Plays the history of a host's containers for the ledger. A history is a list of steps:
 * - An event of Docker with its value, such as `start`, `kill 15`, `die 3`, `oom`, `stop`, `pause` or `destroy`.
 *   `crash 3` is an exit after which Docker waits for a restart.
 * - `wait SECONDS`, and `as NAME`, which selects the container for the following steps.
 * - `agent down`, `agent up`, `disconnect`, `connect` and `replay`, which delivers the events of the disconnected time.
 * - `reboot`, at which Docker creates its default network, and `overflow`. After either, Docker has no past events.
 * - `list`, which shows all containers to the ledger.
 */
import type { ContainerRecorder } from '../../../../src/agent/deployed/container-recorder.ts';
import { Timeline } from '../../../../src/agent/local/timeline.ts';
import type { EngineEvent } from '../../../../src/base/interfaces/index.ts';
import type { ContainerExit, TimelineEvent } from '../../../../src/base/model/index.ts';
import { assess, type RunFacts } from '../../../../src/host/containers/index.ts';
import { type ContainerExplanation, requestedNames, workloadOf } from '../../../../src/host/registrator/index.ts';
import { createRecorder } from '../../../helpers/components/container-recorder.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

export interface Setup {
  /** The services that a container has while it runs. The default is `orders`. */
  readonly services?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  /** The further labels of each container, by its name. */
  readonly labelsOf?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly restartsAlways?: boolean;
  readonly restartsOnFailure?: true;
  readonly deployed?: 'server' | 'job';
  readonly isIgnored?: boolean;
  /** The content of the ledger's file, in which `ID` and `START` stand for those of the first container. */
  readonly stored?: string;
}

interface Container {
  readonly id: string;
  readonly name: string;
  state: string;
  run: RunFacts;
}

const file = 'deployed-containers.json';

export class PlayedHost {
  readonly clock = new VirtualClock();
  files = new MemoryFiles();
  timeline!: Timeline;
  recorder!: ContainerRecorder;
  inspections = 0;
  readonly #setup: Setup;
  readonly #containers = new Map<string, Container>();
  /** The containers whose services are registered. They stay so while the agent receives no events. */
  readonly #registered = new Set<string>();
  #selected = 'a';
  #engineStart = '';
  #held: EngineEvent[] | undefined;
  #past: EngineEvent[] = [];

  static async play(history: string, setup: Setup = {}): Promise<PlayedHost> {
    const host = new PlayedHost(setup);
    await host.#startAgent();
    return host.play(history);
  }

  private constructor(setup: Setup) {
    this.#setup = setup;
  }

  async play(history: string): Promise<this> {
    for (const step of history.split(', ')) {
      await this.#step(...(step.split(' ') as [string, string?]));
      await this.clock.advance(10);
    }
    return this;
  }

  get exits(): readonly ContainerExit[] {
    return this.recorder.current;
  }

  get events(): readonly TimelineEvent[] {
    return this.timeline.read({ since: 0, container: '', withPauses: true });
  }

  get lastExit(): TimelineEvent | undefined {
    return this.events.findLast(({ kind }) => kind === 'ended');
  }

  /** The verdict on the selected container, which has no checks. */
  get verdict(): ReturnType<typeof assess> {
    const container = this.#explain(this.#containers.get(this.#selected)!, false);
    return assess({
      container,
      checks: [],
      ...this.recorder.historyOf(container),
      isAtProcessLimit: false,
      hasNeverPassed: false,
      hasNeverWorked: false,
      previous: undefined,
      nowMs: this.clock.wallMs(),
    });
  }

  async #step(action: string, value = ''): Promise<void> {
    if (action === 'reboot' || action === 'overflow') this.#past = [];
    if (action === 'overflow') return;
    if (action === 'wait') await this.clock.advance(Number(value) * 1000);
    else if (action === 'as') this.#selected = value;
    else if (action === 'reboot') this.#engineStart = new Date(this.clock.wallMs()).toISOString();
    else if (action === 'list') await this.#list();
    else if (action === 'agent' && value === 'up') await this.#startAgent();
    else if (action === 'agent' || action === 'disconnect') this.#held = [];
    else if (action === 'connect' || action === 'replay') {
      if (action === 'replay') for (const event of this.#held!) this.recorder.record(event);
      this.#held = undefined;
    } else this.#emit(action, value);
  }

  async #startAgent(): Promise<void> {
    // The earlier process keeps its own copy, because its timers cannot be ended.
    const earlier = this.files.files;
    this.files = new MemoryFiles();
    for (const [path, text] of earlier) this.files.files.set(path, text);
    const [first] = this.#containers.values();
    if (first !== undefined && this.#setup.stored !== undefined)
      this.files.files.set(file, this.#setup.stored.replace('ID', first.id).replace('START', `${first.run.startedMs}`));
    const timeline = (this.timeline = new Timeline(this.clock));
    const { services = ['orders'], isIgnored = false } = this.#setup;
    const registrator = {
      trackedContainers: () => [...this.#containers.values()].map((each) => this.#explain(each, true)),
      explain: async (id?: string) => {
        this.inspections++;
        const found = this.#containers.values().find((each) => each.id === id)!;
        return { engine: '', containers: [this.#explain(found, true)] };
      },
      excludes: async () => isIgnored,
    };
    const meta = (id: string) => ({ 'portolan-engine': 'E', 'portolan-container': id, 'portolan-port': '80/tcp' });
    this.recorder = createRecorder(this.clock, {
      files: this.files,
      registrators: () => [registrator],
      engines: [
        {
          inspectNetwork: async () => ({ Created: this.#engineStart }),
          pastEvents: async (id, { sinceMs, untilMs }) =>
            this.#past.filter(({ Actor, time }) => Actor.ID === id && sinceMs <= time * 1000 && time * 1000 <= untilMs),
        },
      ],
      services: () => [...this.#registered].flatMap((id) => services.map((Service) => ({ Service, Meta: meta(id) }))),
      onChange: (change) => timeline.recordLedgerChange(change),
    });
    this.#held = undefined;
    await this.recorder.load();
    await this.#list();
  }

  async #list(): Promise<void> {
    const containers = [...this.#containers.values()];
    this.#registered.clear();
    for (const { id, state } of containers) if (state === 'running') this.#registered.add(id);
    await this.recorder.observeAll(containers.map((each) => this.#explain(each, false)));
  }

  /** A name such as `a'` stands for another container with the name `a`. */
  #emit(action: string, value: string): void {
    const nowMs = this.clock.wallMs();
    const container = this.#containers.getOrInsertComputed(this.#selected, (key) => ({
      id: key.replace("'", '2').padEnd(12, '0'),
      name: key.replace("'", ''),
      state: 'running',
      run: {
        ...{ createdMs: nowMs, startedMs: nowMs, exitedMs: 0, exitCode: 0, wasOutOfMemory: false, restarts: 0 },
        // nginx has the stop signal SIGQUIT.
        ...{ restartsAlways: this.#setup.restartsAlways ?? false, stopSignal: 3 },
        ...(this.#setup.restartsOnFailure && { restartsOnFailure: true }),
      },
    }));
    const { id, name, state, run } = container;
    const isExit = ['die', 'died', 'crash'].includes(action);
    if (action === 'start') {
      const restarts = state === 'restarting' ? run.restarts + 1 : 0;
      container.state = 'running';
      container.run = { ...run, startedMs: nowMs, exitCode: 0, wasOutOfMemory: false, restarts };
    } else if (isExit) {
      container.state = action === 'crash' ? 'restarting' : 'exited';
      container.run = { ...run, exitedMs: nowMs, exitCode: Number(value) };
    } else if (action === 'oom') container.run = { ...run, wasOutOfMemory: true };
    else if (action === 'stop' && state === 'restarting') container.state = 'exited';
    else if (action === 'destroy') this.#containers.delete(this.#selected);

    const attribute = { kill: 'signal', died: 'containerExitCode' }[action] ?? 'exitCode';
    const Attributes = { ...this.#labelsOf(name), name, image: 'orders:2', [attribute]: value };
    const Action = action === 'crash' ? 'die' : action;
    const event = {
      Type: 'container',
      Action,
      Actor: { ID: id, Attributes },
      time: nowMs / 1000,
      timeNano: `${nowMs}000000`,
    };
    this.#past.push(event);
    if (this.#held !== undefined) return void this.#held.push(event);
    if (action === 'start' || isExit) this.#registered.add(id);
    this.recorder.record(event);
    if (isExit) this.#registered.delete(id);
    if (action === 'start') this.recorder.servicesChanged();
  }

  #labelsOf(name: string): Readonly<Record<string, string>> {
    return { ...this.#setup.labels, ...this.#setup.labelsOf?.[name] };
  }

  /** As in the registrator's list, a stopped container has only its exit code, unless it is deployed. */
  #explain({ id, name, state, run }: Container, isInspected: boolean): ContainerExplanation {
    const { deployed, services = ['orders'] } = this.#setup;
    const isRunning = state === 'running';
    const service = { address: '', port: 80, tags: [], containerPort: '80/tcp', decisions: [] };
    return {
      id,
      name,
      image: 'orders:2',
      state,
      startedAt: state === 'exited' ? '' : new Date(run.startedMs).toISOString(),
      ...workloadOf(this.#labelsOf(name)),
      ...(state !== 'exited' || isInspected || deployed ? { run } : { exitCode: run.exitCode }),
      ...(deployed && {
        compose: { project: 'shop', service: 'app' },
        deployment: { ...run, imageId: '', mayComplete: deployed === 'job' },
      }),
      services: isRunning ? services.map((each) => ({ ...service, id: each, name: each })) : [],
      skipped: [],
      notes: [],
      requestedNames: requestedNames(this.#labelsOf(name)),
    };
  }
}
