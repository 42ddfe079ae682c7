import { expect, test } from 'vitest';
import { FairQueue } from '../../../../src/dns/transport/fair-queue.ts';
import { waitUntil } from '../../../helpers/wait.ts';

test("a client's task does not wait behind another client's backlog", async () => {
  const queue = new FairQueue(4096);
  const started: string[] = [];
  const add = (client: string): boolean => queue.add(client, () => Promise.resolve(void started.push(client)));
  for (let count = 0; count < 100; count++) add('busy');
  await new Promise(setImmediate);
  add('quiet');
  await waitUntil('all tasks', () => started.length === 101);
  expect(started.indexOf('quiet')).toBe(3);
});

test('each client may use half of the slots that the others have left, and gets them back', async () => {
  const queue = new FairQueue(16);
  const finishers: (() => void)[] = [];
  const fill = (client: string): number => {
    let added = 0;
    while (queue.add(client, () => new Promise((resolve) => void finishers.push(resolve)))) added++;
    return added;
  };
  expect(['a', 'b', 'c'].map(fill)).toEqual([8, 4, 2]);
  await waitUntil('all tasks to start', () => finishers.length === 14);
  for (const finish of finishers) finish();
  await new Promise(setImmediate);
  expect(fill('a')).toBe(8);
});
