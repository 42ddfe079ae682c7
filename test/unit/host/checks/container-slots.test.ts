import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ContainerSlots } from '../../../../src/host/checks/container-slots.ts';

test('a container keeps its own slot while it has waiting runs, and leaves none behind', async () => {
  const slots = new ContainerSlots(0);
  await slots.run('finished', async () => undefined);
  void slots.run('hanging', () => new Promise(() => undefined));
  const events: string[] = [];
  const task = async (): Promise<void> => {
    events.push('start');
    await setImmediate();
    events.push('end');
    throw new Error('failed');
  };
  await Promise.allSettled([slots.run('a', task), slots.run('a', task)]);
  expect(events).toEqual(['start', 'end', 'start', 'end']);
});
