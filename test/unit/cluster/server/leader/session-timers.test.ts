import { expect, test } from 'vitest';
import type { Session } from '../../../../../src/base/model/index.ts';
import { SessionTimers } from '../../../../../src/cluster/server/leader/session-timers.ts';
import { MemoryLog } from '../../../../../src/cluster/server/log/memory-log.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('a former leader reports no active sessions', () => {
  const [store, clock] = [new StateStore(), new VirtualClock()];
  const values: number[] = [];
  const timers = new SessionTimers({
    store,
    clock,
    log: new MemoryLog({ store, address: 'x', clock, metrics: silentMetrics }),
    logger: silentLogger,
    metrics: { ...silentMetrics, gauge: (_, value) => void values.push(value) },
    datacenter: 'dc1',
  });
  timers.start();
  timers.renew({ ID: 'a', TTL: '10s' } as Session);
  timers.stop();
  expect(values).toEqual([1, 0]);
});
