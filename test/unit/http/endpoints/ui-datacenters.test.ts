// Tests `/v1/internal/ui/datacenters` with Portolan, Consul and unresponsive datacenters.
import { afterEach, expect, test } from 'vitest';
import { CallError } from '../../../../src/base/model/index.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { start, stopAll } from '../harness.ts';

afterEach(stopAll);

const path = '/v1/internal/ui/datacenters';
const server = (Node: string, Status = 'passing') => ({
  Node: { Node, Address: `${Node}.example` },
  Service: { Service: 'consul', Address: '', Port: 8300 },
  Checks: [{ Status }],
});
const copies = [{ What: 'roles', LastSuccess: '2026-03-01T11:58:00Z', Error: '' }];
const acl = { Enabled: true, SourceDatacenter: 'main', ReplicationType: 'policies' };

test('the endpoint reports the leader and replication status of each datacenter', async () => {
  const { get, calls, clock } = await start({
    'Catalog.ListDatacenters': () => ['main', 'branch', 'consul', 'gone', 'silent'],
    'Status.Leader': ({ Datacenter }, signal) => {
      if (Datacenter === 'gone') throw new CallError('Remote DC has no server currently reachable');
      if (Datacenter === 'silent') return new Promise((_, reject) => signal?.addEventListener('abort', reject));
      return 'b.example:8300';
    },
    'Health.ServiceNodes': () => ({
      ...{ Index: 1, KnownLeader: true, LastContact: 0 },
      Nodes: [server('a', 'critical'), server('b')] as never,
    }),
    'Internal.Copies': ({ Datacenter }) => {
      if (Datacenter === 'consul') throw new CallError(`rpc: can't find method Internal.Copies`);
      return { Primary: 'main', Copies: Datacenter === 'main' ? [] : copies };
    },
    'ACL.ReplicationStatus': () => ({ ...acl, LastSuccess: '2026-03-01T11:58:00Z', LastError: '2026-03-01T11:59:00Z' }),
  });
  const response = get(path, { 'x-consul-token': 'secret' });
  await waitUntil('only the unresponsive datacenter to be pending', () => clock.pendingTimers === 1);
  await clock.advance(2_000);
  const { status, body } = await response;
  expect(status).toBe(200);
  const reachable = { Leader: 'b', Servers: 2, Healthy: 1, Error: '' };
  const none = { Primary: false, Leader: '', Servers: 0, Healthy: 0, Copies: null };
  const failed = { What: 'ACL policies', LastSuccess: '2026-03-01T11:58:00Z', Error: 'the last attempt failed' };
  expect(JSON.parse(body)).toEqual([
    { Name: 'main', Primary: true, ...reachable, Copies: [] },
    { Name: 'branch', Primary: false, ...reachable, Copies: copies },
    { Name: 'consul', Primary: false, ...reachable, Copies: [failed] },
    { Name: 'gone', ...none, Error: 'Remote DC has no server currently reachable' },
    { Name: 'silent', ...none, Error: 'no response within 2 s' },
  ]);
  const datacenterCalls = calls.filter(({ method }) => method !== 'Catalog.ListDatacenters');
  expect(datacenterCalls.every(({ request }) => (request as { Token?: string }).Token === 'secret')).toBe(true);
});
