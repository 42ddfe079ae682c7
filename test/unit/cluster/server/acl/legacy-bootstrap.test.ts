import { expect, test } from 'vitest';
import type { LegacyACLRequest } from '../../../../../src/base/model/index.ts';
import { MemoryLog } from '../../../../../src/cluster/server/index.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { silentMetrics as metrics } from '../../../../helpers/metrics.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { singleServer } from '../../../../helpers/sim/single-server.ts';

test('a bootstrap is rejected after a Consul leader has performed a legacy bootstrap', async () => {
  const store = new StateStore();
  const clock = new VirtualClock();
  const log = new MemoryLog({ store, address: '127.0.0.1:8300', clock, metrics });
  const acl = { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken: '' } as const;
  const { server, call } = singleServer({ store, clock, log, acl });
  await server.start();
  const ACL = { ID: 'secret', Name: 'Bootstrap Token', Type: 'management', Rules: '', CreateIndex: 0, ModifyIndex: 0 };
  // Only Consul proposes this operation, so the request type does not list it.
  const Op = 'bootstrap-now' as string as LegacyACLRequest['Op'];
  await log.propose({ type: 'LegacyACL', request: { Datacenter: 'dc1', Op, ACL } });

  await expect(call('ACL.BootstrapTokens', {})).rejects.toThrow(
    `ACL bootstrap no longer allowed (reset index: ${store.acl.tokenRecord('secret')!.CreateIndex})`,
  );
});
