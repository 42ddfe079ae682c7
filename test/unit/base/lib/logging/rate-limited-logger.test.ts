import { expect, test } from 'vitest';
import { rateLimitedLogger } from '../../../../../src/base/lib/index.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('excess warnings are omitted, and the next period reports their number', async () => {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  const limited = rateLimitedLogger(logger, clock);
  for (let count = 0; count < 1_000; count++) limited.warn('bad input');
  expect(lines).toHaveLength(20);
  limited.warn('another problem');
  expect(lines).toHaveLength(21);
  await clock.advance(10_000);
  limited.error('bad input');
  expect(lines.at(-1)).toContain('omitted_lines=980');
});
