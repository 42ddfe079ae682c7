import { expect, test } from 'vitest';
import { RestoredContainers } from '../../../../src/agent/local/restored-containers.ts';
import { WithdrawnServices } from '../../../../src/agent/local/withdrawn-services.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

test.each([
  { servers: 1, waitMs: 12_000 },
  { servers: 3, waitMs: 2_000 },
])('after a reboot, one of $servers servers waits $waitMs ms for its first sync', async ({ servers, waitMs }) => {
  const [clock, files] = [new VirtualClock(), new MemoryFiles()];
  const runs = { engine: { endpoint: 'unix:///docker.sock', bootId: 'before' } };
  await files.write('compared-engines.json', JSON.stringify(runs));
  const unused = { state: undefined as never, sync: undefined as never, deregister: undefined as never };
  const restored = new RestoredContainers({
    ...{ clock, files, logger: silentLogger, nodeName: 'here', state: undefined as never, host: undefined as never },
    withdrawn: new WithdrawnServices({ ...unused, clock, files, logger: silentLogger }),
    sync: { syncChanges: () => new Promise<never>(() => undefined) },
    countServers: async () => servers,
    currentRun: async (endpoint) => ({ endpoint, bootId: 'after' }),
    runsOnThisKernel: async () => false,
    setRestoring: () => undefined,
  });
  await restored.prepare();
  let isReady = false;
  void restored.readyForLookups().then(() => (isReady = true));
  await clock.advance(waitMs - 1);
  expect(isReady).toBe(false);
  await clock.advance(2);
  expect(isReady).toBe(true);
});
