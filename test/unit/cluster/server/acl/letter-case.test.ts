// The state store ignores letter case in these names, so another spelling must not bypass an ACL rule.
import { expect, test } from 'vitest';
import { type PreparedQuery, unmeasuredCoordinate } from '../../../../../src/base/model/index.ts';
import { masterToken, serverWithRules } from './server-with-rules.ts';

const denied = 'Permission denied';
const allExceptDb = 'service_prefix "" { policy = "write" } service "db" { policy = "deny" }';
const defaultsOf = (Name: string) => ({ Kind: 'service-defaults', Name, Protocol: 'http' }) as const;

test.each([
  ['denies db', allExceptDb],
  ['allows only upper-case names', 'service "DB" { policy = "write" } service "API" { policy = "write" }'],
])('a token that %s cannot read or change the config entry of db as DB', async (_, rules) => {
  const { call, Token } = await serverWithRules(rules);
  await call('ConfigEntry.Apply', { Token: masterToken, Op: 'upsert', Entry: defaultsOf('db') });
  const Entry = defaultsOf('DB');

  await expect(call('ConfigEntry.Get', { Token, Kind: Entry.Kind, Name: 'DB' })).rejects.toThrow(denied);
  await expect(call('ConfigEntry.Apply', { Token, Op: 'upsert', Entry })).rejects.toThrow(denied);
  await expect(call('ConfigEntry.Delete', { Token, Op: 'delete', Entry })).rejects.toThrow(denied);
  await expect(call('ConfigEntry.Apply', { Token, Op: 'upsert', Entry: defaultsOf('API') })).resolves.toBe(true);
});

test('a rule that denies db also denies the proxy configuration and the gateway links of DB', async () => {
  const { call, Token } = await serverWithRules(allExceptDb);

  await expect(
    call('ConfigEntry.ResolveServiceConfig', { Token, Name: 'DB', Upstreams: null, UpstreamIDs: null }),
  ).rejects.toThrow(denied);
  await expect(call('DiscoveryChain.Get', { Token, Name: 'DB' })).rejects.toThrow(denied);
  await expect(call('Catalog.GatewayServices', { Token, ServiceName: 'DB' })).rejects.toThrow(denied);
  await expect(call('Internal.GatewayServiceDump', { Token, ServiceName: 'DB' })).rejects.toThrow(denied);
});

test('a rule that denies the prepared query db also denies creating DB', async () => {
  const { call, Token } = await serverWithRules('query_prefix "" { policy = "write" } query "db" { policy = "deny" }');
  const queryOf = (Name: string): PreparedQuery => ({
    ID: '',
    Name,
    Session: '',
    Token: '',
    DNS: { TTL: '' },
    CreateIndex: 0,
    ModifyIndex: 0,
    Template: { Type: '', Regexp: '', RemoveEmptyTags: false },
    Service: {
      Service: 'web',
      Failover: { NearestN: 0, Datacenters: null },
      OnlyPassing: false,
      IgnoreCheckIDs: null,
      Near: '',
      Tags: null,
      NodeMeta: null,
      ServiceMeta: null,
      Connect: false,
    },
  });

  await expect(call('PreparedQuery.Apply', { Token, Op: 'create', Query: queryOf('DB') })).rejects.toThrow(denied);
  await expect(call('PreparedQuery.Apply', { Token, Op: 'create', Query: queryOf('API') })).resolves.toHaveLength(36);
});

test('a rule that denies the node n1 also denies a request for the coordinate of N1', async () => {
  const { call, clock, Token } = await serverWithRules(
    'node_prefix "" { policy = "read" } node "n1" { policy = "deny" }',
  );
  await call('Catalog.Register', { Token: masterToken, Node: 'n1', Address: '192.0.2.1' });
  await call('Coordinate.Update', { Token: masterToken, Node: 'n1', Coord: unmeasuredCoordinate });
  await clock.advance(5000);

  expect((await call('Coordinate.Node', { Token: masterToken, Node: 'N1' })).Coordinates).toHaveLength(1);
  await expect(call('Coordinate.Node', { Token, Node: 'N1' })).rejects.toThrow(denied);
});
