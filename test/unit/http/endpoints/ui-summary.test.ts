// Tests `/v1/internal/ui/summary`, both with the Internal.Summary RPC and with the fallback that builds the summary
// from the Internal.NodeDump and Internal.ServiceDump RPCs.
import { afterEach, expect, test } from 'vitest';
import { CallError } from '../../../../src/base/model/index.ts';
import { service } from '../../cluster/state/helpers.ts';
import { start, stopAll } from '../harness.ts';

afterEach(stopAll);

const meta = { Index: 7, KnownLeader: true, LastContact: 0 };
const web = service({ Service: 'web', ID: 'web-1', Tags: ['v1'] });
const check = { CheckID: 'c', Status: 'critical' };

test("the endpoint returns the servers' summary as compact JSON with its index", async () => {
  const lists = { Services: [{ Name: 'web', Instances: 2 }], Nodes: [{ Node: 'n1' }] };
  const { get, calls } = await start({ 'Internal.Summary': () => ({ ...meta, ...lists }) });
  const { status, headers, body } = await get('/v1/internal/ui/summary?dc=dc2&index=3&wait=5s');
  expect([status, headers['X-Consul-Index'], JSON.parse(body)]).toEqual([200, '7', lists]);
  expect(body).not.toContain('\n');
  expect(calls[0]?.request).toMatchObject({ Datacenter: 'dc2', MinQueryIndex: 3 });
});

test.each([`rpc: can't find method Internal.Summary`, 'Permission denied'])(
  'the endpoint falls back to node and service dumps after the error %s',
  async (message) => {
    const { get, calls } = await start({
      'Internal.Summary': () => {
        throw new CallError(message);
      },
      'Internal.NodeDump': () => ({
        ...meta,
        Dump: [{ Node: 'n1', Address: '192.0.2.1', Services: [web], Checks: [check] }],
      }),
      'Internal.ServiceDump': () => ({ ...meta, Nodes: [{ Node: { Node: 'n1' }, Service: web, Checks: [check] }] }),
    });
    const { body } = await get('/v1/internal/ui/summary?index=3');
    expect(JSON.parse(body)).toMatchObject({
      Services: [{ Name: 'web', Instances: 1, Nodes: 1, Tags: ['v1'], Critical: 1 }],
      Nodes: [{ Node: 'n1', Address: '192.0.2.1', Services: ['web'], Critical: 1 }],
    });
    // Internal.Summary and the first fallback RPC are blocking queries, but the second fallback RPC is not.
    expect(calls.map(({ request }) => 'MinQueryIndex' in request)).toEqual([true, true, false]);
  },
);

test('an error other than a missing RPC method or an ACL denial is returned to the client without a fallback', async () => {
  const { get } = await start({
    'Internal.Summary': () => {
      throw new CallError('No path to datacenter');
    },
  });
  expect(await get('/v1/internal/ui/summary?dc=dc9')).toMatchObject({ status: 500, body: 'No path to datacenter' });
});
