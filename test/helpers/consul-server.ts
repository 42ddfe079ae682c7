/** Returns a Consul 1.8.7 server record, as it would be parsed from Serf tags. */
import type { ConsulServer } from '../../src/cluster/gossip/index.ts';
import { memberStatus } from '../../src/base/model/index.ts';

export function consulServer(overrides: Pick<ConsulServer, 'name' | 'address'> & Partial<ConsulServer>): ConsulServer {
  return {
    id: `id of ${overrides.name}`,
    datacenter: 'dc1',
    port: 8300,
    wanJoinPort: 0,
    segment: '',
    bootstrap: false,
    expect: 0,
    nonVoter: false,
    useTls: false,
    build: '1.8.7',
    isPortolan: false,
    version: 2,
    raftVersion: 3,
    acls: '0',
    features: new Map(),
    status: memberStatus.alive,
    ...overrides,
  };
}
