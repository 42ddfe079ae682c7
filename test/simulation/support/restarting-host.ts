// Runs an agent's registrator, local state and anti-entropy against a fake engine and a real server, on a virtual clock.
import { createAliasSource } from '../../../src/agent/local/alias-source.ts';
import { AntiEntropy } from '../../../src/agent/local/anti-entropy.ts';
import { LocalState } from '../../../src/agent/local/local-state.ts';
import { Persistence } from '../../../src/agent/local/persistence.ts';
import { createLocalBackend } from '../../../src/agent/local/registrator-backend.ts';
import { Registry } from '../../../src/agent/local/registry.ts';
import { type EngineRun, RestoredContainers } from '../../../src/agent/local/restored-containers.ts';
import { WithdrawnServices } from '../../../src/agent/local/withdrawn-services.ts';
import { CheckManager } from '../../../src/host/checks/index.ts';
import { EngineError, sleep } from '../../../src/base/interfaces/index.ts';
import { CallError, type NamedCaller, noKnownServers } from '../../../src/base/model/index.ts';
import { createRegistrator, type RegistratorOptions } from '../../../src/host/registrator/index.ts';
import { createServer, MemoryLog } from '../../../src/cluster/server/index.ts';
import { reconcileMember } from '../../../src/cluster/server/leader/member-to-catalog.ts';
import { StateStore } from '../../../src/cluster/state/index.ts';
import { hostModelOf } from '../../helpers/components/host-model.ts';
import { optionsOf } from '../../helpers/components/registrator.ts';
import { silentLogger as logger } from '../../helpers/logger.ts';
import { silentMetrics as metrics } from '../../helpers/metrics.ts';
import { nullProblems as problems } from '../../helpers/problems.ts';
import { FakeEngine } from '../../helpers/sim/fake-engine.ts';
import { MemoryFiles } from '../../helpers/sim/memory-files.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from '../../helpers/sim/virtual-clock.ts';

const ID = '00000000-0000-4000-8000-000000000002';
const node = {
  ID,
  Node: 'host',
  Address: '10.0.0.2',
  Datacenter: 'dc1',
  TaggedAddresses: { lan: '10.0.0.2' },
  Meta: {},
};

interface RunningAgent {
  readonly state: LocalState;
  readonly registry: Registry;
  stop(isLeaving: boolean): Promise<void>;
}

export class RestartingHost {
  readonly clock = new VirtualClock({ drain: drainUntilNextTick });
  readonly random: SeededRandom;
  readonly engine: FakeEngine;
  readonly store = new StateStore();
  /** The containers whose inspection hangs or fails, by ID. */
  readonly faults = new Map<string, 'hangs' | 'fails'>();
  /** The longest delay of a request to the server, in ms. */
  serverLatencyMs = 20;
  isServerReachable = true;
  hasRegistrator = true;
  /** It changes when Docker has restarted in a way that the agent can recognize. */
  socketCreatedMs = 0;
  /** Identifies the agent's kernel and machine. */
  machine: Pick<EngineRun, 'bootId' | 'machineDigest'> = {};
  /** Whether the agent finds evidence that the containers run on its kernel. */
  sharesKernel = false;
  options: Partial<RegistratorOptions> = {};
  /** Called after each change of the catalog. */
  onCatalogChange: () => void = () => undefined;
  readonly #files = new MemoryFiles();
  readonly #log: MemoryLog;
  readonly #caller: NamedCaller;
  #agent: RunningAgent | undefined;

  constructor(seed: number) {
    const { clock, store } = this;
    this.random = new SeededRandom(seed);
    this.engine = new FakeEngine({ clock, random: this.random.fork(), latencyMs: 4, eventLatencyMs: 1 });
    const inspect = this.engine.inspectContainer.bind(this.engine);
    this.engine.inspectContainer = async (id, signal) => {
      if (this.faults.get(id) === 'fails') throw new EngineError('simulated failure', 500);
      while (this.faults.get(id) === 'hangs') await sleep(clock, 1_000, signal);
      return await inspect(id, signal);
    };
    const log = (this.#log = new MemoryLog({ store, address: '10.0.0.1:8300', clock, metrics }));
    const identity = { datacenter: 'dc1', nodeName: 's1', nodeId: this.random.uuid(), address: '10.0.0.1' };
    const common = { clock, random: this.random.fork(), logger, metrics, store, log };
    // The server is not started, because this class stands in for gossip and for the leader's duties.
    const { caller } = createServer({ ...identity, serverPort: 8300, version: '1.8.7', ...common });
    this.#caller = {
      call: async (method, request, signal) => {
        await sleep(clock, this.random.next() * this.serverLatencyMs, signal);
        if (!this.isServerReachable) throw new CallError(noKnownServers);
        const reply = await caller.call(method, request, signal);
        this.onCatalogChange();
        return reply;
      },
    };
  }

  /** Writes what the leader writes after a gossip event. */
  async setMemberStatus(status: 'alive' | 'failed' | 'left'): Promise<void> {
    const command = reconcileMember(this.store, 'dc1', { name: node.Node, address: node.Address, id: ID, status });
    if (command !== undefined) await this.#log.propose(command);
    this.onCatalogChange();
  }

  /** Returns the port of each healthy service in the catalog, by service name. */
  get healthy(): Map<string, number> {
    const checks = this.store.nodeChecks(node.Node).result.filter(({ Status }) => Status !== 'passing');
    const services = this.store.nodeServiceList(node.Node).result?.list ?? [];
    const passing = services.filter(({ ID: id }) => !checks.some(({ ServiceID }) => ['', id].includes(ServiceID)));
    return new Map(passing.map(({ Service, Port }) => [Service, Port]));
  }

  get agent(): Pick<RunningAgent, 'state' | 'registry'> {
    return this.#agent!;
  }

  async stopAgent(): Promise<void> {
    await this.#agent?.stop(false);
    this.#agent = undefined;
  }

  /** Stops the agent as a leave does. The leader learns of the leave only from {@link setMemberStatus}. */
  async leave(): Promise<void> {
    await this.#agent?.stop(true);
    this.#agent = undefined;
  }

  /** Starts the components in the order of the agent's lifecycle. */
  async startAgent(): Promise<void> {
    const { clock, engine } = this;
    const [files, caller] = [this.#files, this.#caller];
    const common = { clock, random: this.random.fork(), logger, metrics, problems };
    const options = { checkUpdateIntervalMs: 0, discardCheckOutput: false };
    const state = new LocalState({ ...common, options, onDirty: () => sync.trigger() });
    const sync: AntiEntropy = new AntiEntropy({ ...common, state, caller, node: () => node, memberCount: () => 2 });
    const checks = new CheckManager({
      ...common,
      processRunner: { run: () => Promise.reject(new Error('no check runs a process')) },
      engines: [],
      aliasSource: createAliasSource({ state, caller, datacenter: 'dc1', clock }),
      onStatus: (...result) => registry.onCheckResult(...result),
    });
    const registry: Registry = new Registry({
      ...{ ...common, state, checks, antiEntropy: sync, persistence: new Persistence({ files, logger }) },
      options: { nodeName: node.Node, scripts: { fromApi: false, fromFiles: false }, sidecarPorts: { min: 0, max: 0 } },
    });
    const host = hostModelOf({ clock, scannedEngines: this.hasRegistrator ? [engine.endpoint] : [] });
    let isRestoring = false;
    const deregister = (id: string) => registry.deregisterService(id, 'registrator');
    const restored = new RestoredContainers({
      withdrawn: new WithdrawnServices({ state, sync, files, clock, logger, deregister }),
      ...{ ...common, state, sync, host, nodeName: node.Node, countServers: undefined },
      files: this.hasRegistrator ? files : undefined,
      currentRun: async (endpoint) => ({ endpoint, socketCreatedMs: this.socketCreatedMs, ...this.machine }),
      runsOnThisKernel: async () => this.sharesKernel,
      setRestoring: (value) => {
        isRestoring = value;
        if (!value) void this.setMemberStatus('alive');
      },
    });
    sync.setObserver(restored);
    const registrators = (this.hasRegistrator ? [engine] : []).map(({ endpoint }) =>
      createRegistrator({
        ...{ ...common, engine, host, backend: createLocalBackend(state, registry) },
        options: optionsOf({ flapCount: 0, ...this.options }),
        ...restored.listenerFor(endpoint),
      }),
    );
    await restored.prepare();
    if (!isRestoring || this.store.node(node.Node) === undefined) await this.setMemberStatus('alive');
    await registry.restore([], []);
    restored.start();
    sync.start();
    for (const registrator of registrators) registrator.start();
    const stop = async (isLeaving: boolean): Promise<void> => {
      if (!isLeaving) sync.stop();
      const stopping = Promise.all(registrators.map((registrator) => registrator.stop('leave-services')));
      await clock.advance(100);
      await stopping;
      if (isLeaving) await Promise.all([restored.prepareLeave(registrators), clock.advance(5_000)]);
      sync.stop();
      await registry.stop();
    };
    this.#agent = { state, registry, stop };
  }
}
