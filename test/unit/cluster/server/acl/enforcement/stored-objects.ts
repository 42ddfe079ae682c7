// The state that the guards read in the tests of this folder.
import type { PreparedQuery } from '../../../../../../src/base/model/index.ts';
import { check } from '../../../state/helpers.ts';
import { singleServer } from '../../../../../helpers/sim/single-server.ts';
import { serviceOf } from './guarded-call.ts';

export const unknownId = '00000000-0000-4000-8000-000000000000';

export function queryOf(Name: string, Token = '', Type = ''): PreparedQuery {
  const filters = { OnlyPassing: false, IgnoreCheckIDs: null, Tags: null, NodeMeta: null, ServiceMeta: null };
  const Service = {
    ...filters,
    Service: 'web',
    Failover: { NearestN: 0, Datacenters: null },
    Near: '',
    Connect: false,
  };
  const Template = { Type, Regexp: '', RemoveEmptyTags: false };
  return { ID: '', Name, Session: '', Token, DNS: { TTL: '' }, Template, Service, CreateIndex: 0, ModifyIndex: 0 };
}

/** The registration of the node `n1`. It has the services `web` and `db`, each with a check, and the check `disk`. */
export const n1 = {
  Datacenter: 'dc1',
  Node: 'n1',
  ID: '11111111-1111-4111-8111-111111111111',
  Address: '192.0.2.1',
  TaggedAddresses: { wan: '198.51.100.1' },
  NodeMeta: { rack: 'a', zone: 'b' },
};

const single = singleServer();
const { call } = single;
await single.server.start();
await call('Catalog.Register', { ...n1, Check: check({ Node: 'n1', CheckID: 'disk' }) });
for (const name of ['web', 'db']) {
  const Check = check({ Node: 'n1', CheckID: `${name}-check`, ServiceID: `${name}-1` });
  await call('Catalog.Register', { ...n1, Service: serviceOf(name, `${name}-1`), Check });
}
await call('ConfigEntry.Apply', { Op: 'upsert', Entry: { Kind: 'service-defaults', Name: 'web' } });

export const { store } = single;
/** The ID of a session on `n1`. */
export const sessionId = await call('Session.Apply', { Op: 'create', Session: { Node: 'n1', Checks: [] } });
/** The ID of the query `stored`, which has the token `query-token`. */
export const queryId = await call('PreparedQuery.Apply', { Op: 'create', Query: queryOf('stored', 'query-token') });
/** The ID of an intention from `web` to `db`. */
export const intentionId = await call('Intention.Apply', {
  Op: 'create',
  Intention: { SourceName: 'web', DestinationName: 'db', Action: 'allow' },
});
single.server.stop();
