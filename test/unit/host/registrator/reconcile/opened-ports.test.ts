// Tests which of the ports that have listened a later process of the agent knows.
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { OpenedPorts } from '../../../../../src/host/registrator/index.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { MemoryFiles } from '../../../../helpers/sim/memory-files.ts';

const run = { startedAt: 'noon', ports: [80] };

function filesWith(document: unknown): MemoryFiles {
  const files = new MemoryFiles();
  files.files.set('opened-ports.json', JSON.stringify(document));
  return files;
}

test('the file keeps the running containers of an earlier process, and loses those that have ended', async () => {
  const files = filesWith({ running: run, exits: run, ended: run });
  const opened = new OpenedPorts(files, silentLogger);
  for (const id of ['running', 'exits']) expect(await opened.of(id, 'noon')).toEqual([80]);
  opened.forget('exits');
  opened.forgetUnclaimed();
  opened.record('new', run);
  await setImmediate();
  expect(JSON.parse(files.files.get('opened-ports.json')!)).toEqual({ running: run, new: run });
});

test.each([[80], [[80, '81']]])('the damaged ports %j do not affect another container', async (ports) => {
  const opened = new OpenedPorts(filesWith({ damaged: { ...run, ports }, intact: run }), silentLogger);
  expect([await opened.of('damaged', 'noon'), await opened.of('intact', 'noon')]).toEqual([[], [80]]);
});
