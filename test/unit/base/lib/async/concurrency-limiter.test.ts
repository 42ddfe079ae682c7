import { expect, test } from 'vitest';
import { sleep } from '../../../../../src/base/interfaces/index.ts';
import { ConcurrencyLimiter } from '../../../../../src/base/lib/index.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('all tasks run in FIFO order within the concurrency limit', async () => {
  const clock = new VirtualClock();
  const limiter = new ConcurrencyLimiter(3);
  const started: number[] = [];
  let running = 0;
  let most = 0;
  for (let index = 0; index < 20; index++) {
    const task = async (): Promise<void> => {
      started.push(index);
      most = Math.max(most, ++running);
      await sleep(clock, 10 + (index % 4));
      running--;
      if (index === 5) throw new Error('one fails');
    };
    limiter.run(task).catch(() => undefined);
  }
  await clock.advance(1000);
  expect(started).toEqual(Array.from({ length: 20 }, (_, index) => index));
  expect([most, running]).toEqual([3, 0]);
});

test('the limiter runs urgent tasks first and releases the slot of a failed task', async () => {
  const limiter = new ConcurrencyLimiter(1);
  const order: string[] = [];
  let release = (): void => undefined;
  const first = limiter.run(() => new Promise<void>((resolve) => (release = resolve)));
  const rest = [
    limiter.run(async () => void order.push('background')),
    limiter.run(async () => void order.push('urgent'), { urgent: true }),
    limiter
      .run(
        async () => {
          order.push('failed');
          throw new Error('x');
        },
        { urgent: true },
      )
      .catch(() => undefined),
  ];
  release();
  await Promise.all([first, ...rest]);
  expect(order).toEqual(['urgent', 'failed', 'background']);
  await limiter.run(async () => void order.push('again'));
  expect(order.at(-1)).toBe('again');
});
