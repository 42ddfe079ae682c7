// Tests how both roles offer this node's instances from the local state, and which permissions they require for them.
import { describe, expect, test } from 'vitest';
import { createServerLookups } from '../../../../src/agent/cluster/server-lookups.ts';
import { LocalState } from '../../../../src/agent/local/local-state.ts';
import type { OwnInstances } from '../../../../src/agent/service-view/local-instance-overlay.ts';
import { emptyService, type HealthCheck } from '../../../../src/base/model/index.ts';
import { configOf, ownNode, tokenTtlMs, ViewClient, ViewCluster } from '../../../helpers/sim/view-cluster.ts';
import { readAll, resolve, timed } from './support.ts';

interface Host {
  readonly state: LocalState;
  readonly ownInstances: OwnInstances;
}

const roles = {
  client: (cluster: ViewCluster, token: string): Host => new ViewClient(cluster, { token }),
  server: ({ server, clock, random, hasAcls }: ViewCluster, token: string): Host => {
    const options = { checkUpdateIntervalMs: 60_000, discardCheckOutput: false };
    const state = new LocalState({ clock, random, options, onDirty: () => undefined });
    const lookups = createServerLookups({ server, hasLeader: () => true, config: configOf(hasAcls), clock });
    lookups.setLocalHost({ state, node: ownNode, tokenOf: (service) => service.token || token, dnsToken: () => token });
    lookups.start();
    return { state, ownInstances: lookups.ownInstances };
  },
};

function add({ state }: Host, ID: string, Service: string, token = ''): void {
  const service = { ...emptyService, ID, Service, Port: 80, CreateIndex: 0, ModifyIndex: 0 };
  state.setService({ service, token, origin: 'registrator' });
  const check = { Node: 'n0', CheckID: ID, ServiceID: ID, Status: 'passing', Output: 'ok' } as HealthCheck;
  state.setCheck({ check, definition: undefined, token, origin: 'registrator' });
}

function idsOf({ ownInstances }: Host, service: string, token = '', accepted: string[] = []): string[] {
  return ownInstances.of(service, token, new Set(accepted)).map(({ Service }) => Service.ID);
}

describe.each(['client', 'server'] as const)('on a %s', (role) => {
  test('the instances follow registrations, renames, removals and checks', async () => {
    const host = roles[role](await ViewCluster.start(), '');
    let changes = 0;
    host.ownInstances.onChange(() => changes++);
    add(host, 'a', 'Web');
    add(host, 'b', 'web');
    add(host, 'c', 'web');
    add(host, 'b', 'db');
    host.state.removeService('c');
    expect([idsOf(host, 'WEB'), idsOf(host, 'db'), idsOf(host, 'other')]).toEqual([['a'], ['b'], []]);

    changes = 0;
    host.state.updateCheck('a', 'critical', 'refused');
    expect(changes).toBe(1);
    expect(host.ownInstances.of('web', '', new Set())).toMatchObject([
      { Node: { Node: 'n0' }, Checks: [{ CheckID: 'a', Status: 'critical' }] },
    ]);
  });

  test('a withdrawn service is no instance until it is published', async () => {
    const host = roles[role](await ViewCluster.start(), '');
    add(host, 'a', 'web');
    host.state.withdrawService('a');
    expect(idsOf(host, 'web', '', ['a'])).toEqual([]);
    host.state.publishService('a');
    expect(idsOf(host, 'web')).toEqual(['a']);
  });

  test('a new instance needs permission to be registered and read, and an accepted one needs none', async () => {
    const cluster = await ViewCluster.start({ hasAcls: true });
    const { secret } = await cluster.createToken(
      `${readAll} service "web" { policy = "write" } service "secret" { policy = "deny" }`,
    );
    const writer = await cluster.createToken('service "secret" { policy = "write" }');
    const host = roles[role](cluster, secret);
    add(host, 'hidden', 'secret', writer.secret);
    await cluster.clock.advance(5000);
    cluster.kill();
    add(host, 'web', 'web');
    add(host, 'db', 'db');
    expect(['web', 'db', 'secret'].map((name) => idsOf(host, name, secret))).toEqual([['web'], [], []]);
    expect(idsOf(host, 'web', 'unknown')).toEqual([]);
    expect(idsOf(host, 'db', 'unknown', ['db'])).toEqual(['db']);
  });

  test('listeners are called when a permission is granted or withdrawn', async () => {
    const cluster = await ViewCluster.start({ hasAcls: true });
    const token = await cluster.createToken(readAll);
    const host = roles[role](cluster, token.secret);
    add(host, 'web', 'web');
    await cluster.clock.advance(5000);
    const seen: string[][] = [];
    host.ownInstances.onChange(() => seen.push(idsOf(host, 'web', token.secret)));
    await token.setRules(`${readAll} service "web" { policy = "write" }`);
    await cluster.clock.advance(tokenTtlMs + 5000);
    await token.delete();
    await cluster.clock.advance(tokenTtlMs + 5000);
    expect(seen).toEqual([['web'], []]);
  });
});

test('with ACLs, a client that has served no lookup resolves its own service and node during an outage', async () => {
  const cluster = await ViewCluster.start({ hasAcls: true });
  const { secret } = await cluster.createToken(`${readAll} service "web" { policy = "write" }`);
  const client = new ViewClient(cluster, { token: secret });
  await cluster.clock.advance(0);
  cluster.freeze();
  add(client, 'web', 'web');
  for (const name of ['web.service.consul', 'n0.node.consul']) {
    expect((await timed(cluster, resolve(client, name))).value).toEqual(['10.0.0.0']);
  }
});

test('a change of server health wakes only the readers whose result needs a local correction', async () => {
  const cluster = await ViewCluster.start();
  const client = new ViewClient(cluster);
  const woken: string[] = [];
  const names = Array.from({ length: 50 }, (_, at) => `service-${at}`);
  for (const name of names) await cluster.register(name, 1);
  add(client, 'unsynced', 'service-0');
  for (const name of names) {
    const { Index } = await client.read(name);
    void client.read(name, { MinQueryIndex: Index }).then(() => woken.push(name));
  }
  await cluster.clock.advance(40_000);
  cluster.requests = [];
  for (const hasLeader of [false, true]) {
    cluster.hasLeader = hasLeader;
    await cluster.clock.advance(6000);
    expect(client.router.health.isCurrent).toBe(hasLeader);
  }
  const reads = cluster.requests.filter(({ method }) => method === 'Health.ServiceNodes');
  expect([woken, ...new Set(reads.map(({ request }) => (request as { ServiceName?: string }).ServiceName))]).toEqual([
    ['service-0'],
    'service-0',
  ]);
});
