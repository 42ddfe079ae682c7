import { expect, test } from 'vitest';
import { serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { LocalState } from '../../../../src/agent/local/local-state.ts';
import { WithdrawnServices } from '../../../../src/agent/local/withdrawn-services.ts';
import { ownershipMeta } from '../../../../src/host/registrator/mapping/ownership-metadata.ts';
import { silentLogger as logger } from '../../../helpers/logger.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

/** Begins a run of the agent. `restore` adds one service for each engine, whose ID is that of the engine. */
async function startOn(files: MemoryFiles) {
  const clock = new VirtualClock();
  const options = { checkUpdateIntervalMs: 0, discardCheckOutput: false };
  const state = new LocalState({ clock, random: new SeededRandom(1), options, onDirty: () => undefined });
  const done = async (): Promise<void> => undefined;
  const sync = { waitForSync: done };
  const withdrawn = new WithdrawnServices({ state, sync, files, clock, logger, deregister: done });
  await withdrawn.load();
  const restore = (...engines: readonly string[]): string[] => {
    for (const engine of engines) {
      const meta = ownershipMeta({ engine, container: 'c', port: '80/tcp' });
      state.setService({ service: serviceRecord({ id: engine, name: 'web', meta }), token: '', origin: 'registrator' });
    }
    withdrawn.start();
    return engines.filter((id) => state.isWithdrawn(id));
  };
  return { clock, withdrawn, restore };
}

test('a leave before the services are restored withdraws them too, except those of a standalone registrator', async () => {
  const files = new MemoryFiles();
  await (await startOn(files)).withdrawn.withdraw([], ['own']);
  expect((await startOn(files)).restore('own', 'standalone')).toEqual(['own']);
});

test('a disk that hangs does not prevent the leave', async () => {
  const files = new MemoryFiles();
  const { clock, withdrawn, restore } = await startOn(files);
  restore('own');
  files.write = () => new Promise(() => undefined);
  await Promise.all([withdrawn.withdraw([], ['own']), clock.advance(2_001)]);
  expect(withdrawn.ids).toEqual(['own']);
});

test.each(['{', '[]', '{"services":[],"engines":{}}'])('the damaged record %s withdraws nothing', async (text) => {
  const files = new MemoryFiles();
  await files.write('withdrawn-services.json', text);
  expect((await startOn(files)).restore('own')).toEqual([]);
});
