import { expect, test } from 'vitest';
import { MemoryLog } from '../../../../../src/cluster/server/index.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { silentMetrics as metrics } from '../../../../helpers/metrics.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('onFirstUserWrite fires once, for an ACL policy write but not for a node registration', async () => {
  const log = new MemoryLog({ store: new StateStore(), address: '127.0.0.1:8300', clock: new VirtualClock(), metrics });
  let callbacks = 0;
  log.onFirstUserWrite(() => callbacks++);
  const node = { Datacenter: 'dc1', Node: 'n1', Address: '10.0.0.1' };
  await log.propose({ type: 'Register', request: node });
  expect(callbacks).toBe(0);
  const policies = { type: 'ACLPolicySet', request: { Policies: [] } } as const;
  await log.propose(policies);
  await log.propose(policies);
  expect(callbacks).toBe(1);
});
