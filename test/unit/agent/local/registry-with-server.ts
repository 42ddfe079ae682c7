import { createAliasSource } from '../../../../src/agent/local/alias-source.ts';
import { AntiEntropy } from '../../../../src/agent/local/anti-entropy.ts';
import { LocalState } from '../../../../src/agent/local/local-state.ts';
import { Persistence } from '../../../../src/agent/local/persistence.ts';
import { Registry } from '../../../../src/agent/local/registry.ts';
import { CheckManager, type ChecksDeps } from '../../../../src/host/checks/index.ts';
import type { ProcessRunner } from '../../../../src/base/interfaces/index.ts';
import type { NamedCaller } from '../../../../src/base/model/index.ts';
import { createServer, MemoryLog } from '../../../../src/cluster/server/index.ts';
import { StateStore } from '../../../../src/cluster/state/index.ts';
import { recordingLogger, silentLogger } from '../../../helpers/logger.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import { nullProblems } from '../../../helpers/problems.ts';
import type { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import type { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const noProcesses: ProcessRunner = {
  run: async () => ({ exitCode: 0, signal: null, output: new Uint8Array(), outputBytesTotal: 0, timedOut: false }),
};
export const api = { token: '', replaceExistingChecks: false, origin: 'api' } as const;

/** Builds a registry with a real single server on one virtual clock. */
export function build(
  clock: VirtualClock,
  files: MemoryFiles,
  scripts = { fromApi: false, fromFiles: true },
  targets: Partial<Pick<ChecksDeps, 'processRunner' | 'engines'>> = {},
  discardCheckOutput = false,
) {
  const random = new SeededRandom(3);
  const store = new StateStore();
  const log = new MemoryLog({ store, address: '127.0.0.1:8300', clock, metrics: silentMetrics });
  const server = createServer({
    datacenter: 'dc1',
    nodeName: 'n1',
    nodeId: '00000000-0000-4000-8000-000000000001',
    address: '127.0.0.1',
    serverPort: 8300,
    version: '1.8.7',
    clock,
    random,
    logger: silentLogger,
    metrics: silentMetrics,
    store,
    log,
  });
  const holder: { sync?: () => void; registry?: Registry } = {};
  const state = new LocalState({
    clock,
    random,
    options: { checkUpdateIntervalMs: 0, discardCheckOutput },
    onDirty: () => holder.sync?.(),
  });
  const caller: NamedCaller = server.caller;
  const checks = new CheckManager({
    clock,
    random,
    logger: silentLogger,
    metrics: silentMetrics,
    processRunner: noProcesses,
    engines: [],
    ...targets,
    aliasSource: createAliasSource({ state, caller, datacenter: 'dc1', clock }),
    onStatus: (...result) => holder.registry?.onCheckResult(...result),
  });
  const antiEntropy = new AntiEntropy({
    problems: nullProblems,
    state,
    caller,
    node: () => ({
      ID: '00000000-0000-4000-8000-000000000001',
      Node: 'n1',
      Address: '127.0.0.1',
      Datacenter: 'dc1',
      TaggedAddresses: {},
      Meta: {},
    }),
    clock,
    random,
    logger: silentLogger,
    memberCount: () => 1,
  });
  holder.sync = () => antiEntropy.trigger();
  antiEntropy.start();
  const { logger, lines } = recordingLogger();
  const registry = new Registry({
    state,
    checks,
    antiEntropy,
    persistence: new Persistence({ files, logger: silentLogger }),
    clock,
    logger,
    options: {
      nodeName: 'n1',
      scripts,
      sidecarPorts: { min: 21_000, max: 21_001 },
    },
  });
  holder.registry = registry;
  const catalog = async (service: string) =>
    (await caller.call('Health.ServiceNodes', { Datacenter: 'dc1', ServiceName: service })).Nodes;
  return { server, state, registry, catalog, lines };
}
