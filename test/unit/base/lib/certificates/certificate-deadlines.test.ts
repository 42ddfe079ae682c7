import { expect, test } from 'vitest';
import { CertificateDeadlines } from '../../../../../src/base/lib/index.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('a connection ends within 5 s after its certificate has expired, and at once if it was resumed later', async () => {
  const clock = new VirtualClock();
  const deadlines = new CertificateDeadlines(clock);
  const ended: string[] = [];
  const watch = (name: string, inMs: number) =>
    deadlines.watch({ validTo: new Date(clock.wallMs() + inMs).toISOString() }, () => ended.push(name));
  watch('resumed', -1);
  watch('open', 60_000);
  watch('closed', 60_000)();
  expect(ended).toEqual(['resumed']);
  await clock.advance(60_000);
  expect(ended).toEqual(['resumed']);
  await clock.advance(5_000);
  expect(ended).toEqual(['resumed', 'open']);
  await clock.advance(60_000);
  expect(ended).toHaveLength(2);
});
