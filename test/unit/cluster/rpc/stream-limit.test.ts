import { expect, test } from 'vitest';
import { StreamLimit } from '../../../../src/cluster/rpc/stream-limit.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { streamPair } from '../../../helpers/stream-pair.ts';

test('all connections from one address share one stream limit, and rejections are logged at most once per minute', async () => {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  const limit = new StreamLimit(30, clock, logger);
  const { a: first, b: second } = streamPair();
  const admitsSecond = (): boolean => limit.admits('10.0.0.1', second, { streamCount: 10 });
  expect(limit.admits('10.0.0.1', first, { streamCount: 20 })).toBe(true);
  expect([admitsSecond(), admitsSecond()]).toEqual([false, false]);
  expect(limit.admits('10.0.0.2', streamPair().a, { streamCount: 29 })).toBe(true);
  expect(lines).toHaveLength(1);
  await clock.advance(60_000);
  admitsSecond();
  expect(lines).toHaveLength(2);
  limit.remove('10.0.0.1', first);
  expect(admitsSecond()).toBe(true);
});
