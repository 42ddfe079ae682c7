import { expect, test } from 'vitest';
import { TaskCache } from '../../../../../src/host/environment/ecs/task-cache.ts';
import { silentLogger as logger } from '../../../../helpers/logger.ts';
import { MemoryFiles } from '../../../../helpers/sim/memory-files.ts';

test('the addresses of tasks are kept across a restart, and a full disk does not fail a registration', async () => {
  const files = new MemoryFiles();
  const cache = new TaskCache({ files, logger });
  await cache.set('a', { ipv4: '10.0.4.7' });
  files.isFull = true;
  await cache.set('b', { ipv4: '10.0.4.8' });
  expect(await cache.get('b')).toEqual({ ipv4: '10.0.4.8' });
  const restarted = new TaskCache({ files, logger });
  expect([await restarted.get('a'), await restarted.get('b')]).toEqual([{ ipv4: '10.0.4.7' }, undefined]);
});
