// Connects a fake engine to DNS through the real registrator, local state, anti-entropy and server, on a virtual clock.
import { AntiEntropy } from '../../../src/agent/local/anti-entropy.ts';
import { LocalState, type LocalStateEvent } from '../../../src/agent/local/local-state.ts';
import { createAliasSource } from '../../../src/agent/local/alias-source.ts';
import { PersistedDefaultTokens } from '../../../src/agent/local/persisted-default-tokens.ts';
import { createInstanceLookup, createLocalBackend } from '../../../src/agent/local/registrator-backend.ts';
import { Registry } from '../../../src/agent/local/registry.ts';
import { EngineError, type EngineEvent } from '../../../src/base/interfaces/index.ts';
import { CheckManager } from '../../../src/host/checks/index.ts';
import { recordType } from '../../../src/dns/wire/message.ts';
import {
  createRegistrator,
  ListenerWatches,
  OpenedPorts,
  type Registrator,
  type RegistratorOptions,
} from '../../../src/host/registrator/index.ts';
import { RecordingProblems } from '../problems.ts';
import { type FakeContainerSpec, FakeEngine } from '../sim/fake-engine.ts';
import { MemoryFiles } from '../sim/memory-files.ts';
import { socketTable } from '../sim/proc-net.ts';
import { SeededRandom } from '../sim/seeded-random.ts';
import { clientOf } from './responder-client.ts';
import { singleServer } from '../sim/single-server.ts';
import { hostAddress, optionsOf, silentLogger as logger } from './registrator.ts';
import { silentMetrics as metrics } from '../metrics.ts';

/** The time in which a change must reach DNS, in ms. The engine takes 1 ms for a request, and no step uses a timer. */
export const propagationMs = 10;

const node = { ID: '', Node: 'reghost', Address: hostAddress, Datacenter: 'dc1', TaggedAddresses: {}, Meta: {} };

const slowExec = new EngineError('the command has timed out', undefined);

function unused(): never {
  throw new Error('these tests have no script checks');
}

export async function agentOnHost(
  options: Partial<RegistratorOptions> = {},
  onEngineEvent: (event: EngineEvent) => void = () => {},
  onLocalEvent: (event: LocalStateEvent) => void = () => {},
) {
  const { server, clock } = singleServer();
  const { caller } = server;
  const common = { clock, random: new SeededRandom(1), logger, metrics };
  const engine = new FakeEngine({ clock, latencyMs: 1 });
  const files = new MemoryFiles();
  const listeners = new Map<string, readonly string[]>();
  // Other containers have no readable table, so their services do not wait.
  const exec = engine.exec.bind(engine);
  engine.exec = async (id, command, signal) => {
    if (command.argv[0] !== 'grep') return await exec(id, command, signal);
    const hasTable = listeners.has(id);
    if (hasTable) await exec(id, command, signal).then(({ timedOut }) => timedOut && Promise.reject(slowExec));
    const output = Buffer.from(hasTable ? socketTable(listeners.get(id)!) : '');
    return { exitCode: hasTable ? 0 : 127, output, outputBytesTotal: output.length, timedOut: false };
  };
  const watches = new ListenerWatches(clock);
  const state = new LocalState({
    ...common,
    options: { checkUpdateIntervalMs: 300_000, discardCheckOutput: false },
    onDirty: () => antiEntropy.trigger(),
    onEvent: onLocalEvent,
  });
  const antiEntropy = new AntiEntropy({
    ...common,
    state,
    caller,
    node: () => node,
    problems: new RecordingProblems(),
    acl: { user: () => '', files: () => '', agent: () => '', accessorOf: async () => '' },
    memberCount: () => 1,
    isLimited: () => false,
  });
  const checks = new CheckManager({
    ...common,
    processRunner: { run: unused },
    engines: [engine],
    watches,
    aliasSource: createAliasSource({ state, caller, datacenter: 'dc1', clock }),
    onStatus: (...result) => registry.onCheckResult(...result),
  });
  const registry: Registry = new Registry({
    ...common,
    state,
    checks,
    antiEntropy,
    persistedTokens: new PersistedDefaultTokens(() => ''),
    persistence: undefined,
    options: { nodeName: node.Node, scripts: { fromApi: false, fromFiles: false }, sidecarPorts: { min: 0, max: 0 } },
  });
  const backend = {
    ...createLocalBackend(state, registry),
    instancesOf: createInstanceLookup(caller, 'dc1', () => ['']),
  };
  const startRegistrator = (changes: Partial<RegistratorOptions> = {}, ownWatches = watches): Registrator => {
    const portWaits = { watches: ownWatches, opened: new OpenedPorts(files, logger) };
    const registrator = createRegistrator({
      ...common,
      engine,
      backend,
      onEngineEvent,
      portWaits,
      options: optionsOf({ ...options, ...changes }),
    });
    registrator.start();
    return registrator;
  };
  await server.start();
  antiEntropy.start();
  registry.start();
  const ask = clientOf(caller);
  const host = {
    clock,
    engine,
    server,
    state,
    registry,
    files,
    /** The listeners of containers by ID, such as `0.0.0.0:80`. */
    listeners,
    registrator: startRegistrator(),

    /** Starts an instance of the service `web` that is published on `port`. @returns The container's ID. */
    run(port: number, { labels, ...spec }: Partial<FakeContainerSpec> = {}): string {
      const published = { '80/tcp': [{ HostIp: '', HostPort: String(port) }] };
      const allLabels = { SERVICE_NAME: 'web', SERVICE_ID: `web-${port}`, ...labels };
      return engine.run({ name: `web-${port}`, published, labels: allLabels, ...spec });
    },

    /** Lets time pass and returns the ports of `web` in DNS, in ascending order. */
    async portsAfter(ms = propagationMs): Promise<number[]> {
      await clock.advance(ms);
      const { answer } = await ask('web.service.consul', recordType.SRV);
      return answer.map(({ data }) => (data as { port: number }).port).toSorted((a, b) => a - b);
    },

    /** Replaces the registrator by one that knows only the files. `meanwhile` runs while there is none. */
    async restartRegistrator(meanwhile = (): void => {}, changes: Partial<RegistratorOptions> = {}): Promise<void> {
      await host.registrator.stop('leave-services');
      meanwhile();
      host.registrator = startRegistrator(changes, new ListenerWatches(clock));
    },
  };
  await clock.advance(propagationMs);
  return host;
}

export type AgentOnHost = Awaited<ReturnType<typeof agentOnHost>>;
