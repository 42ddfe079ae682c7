// Simulates the lookups of a follower that has lost its link to the leader, in a cluster with ACLs.
import { expect, test } from 'vitest';
import { createServerLookups } from '../../src/agent/cluster/server-lookups.ts';
import { LocalState } from '../../src/agent/local/local-state.ts';
import { ServiceCacheGenerations } from '../../src/agent/cluster/service-cache-generations.ts';
import { CacheGeneration } from '../../src/base/lib/index.ts';
import { emptyService } from '../../src/base/model/index.ts';
import { configOf } from '../helpers/sim/view-cluster.ts';
import { LookupApis } from './support/lookups/lookup-apis.ts';
import { aclTokens, createTokens, serverAcl } from './support/lookups/tokens.ts';
import { electionMs, type Machine, ServerCluster } from './support/server-cluster.ts';

const Token = aclTokens.management;
const instance = (ID: string, Address: string) => ({
  ...emptyService,
  ID,
  Service: 'app',
  Address,
  CreateIndex: 0,
  ModifyIndex: 0,
});

async function setUp() {
  const cluster = await ServerCluster.start({ seed: 1, expect: 3, server: { acl: serverAcl } });
  await createTokens(cluster);
  const leader = cluster.leader!;
  const [follower, third] = cluster.followers as [Machine, Machine];
  for (const { name, address } of cluster.machines) {
    const registration = { Token, Node: name, Address: address, SkipNodeUpdate: true };
    await cluster.call(leader, 'Catalog.Register', { ...registration, Service: instance('app', address) });
  }
  await cluster.waitForConvergence();

  const { server, store, log, clock } = follower.process!;
  const { random } = cluster;
  const config = configOf(true);
  const options = { checkUpdateIntervalMs: 0, discardCheckOutput: false };
  const state = new LocalState({ clock, random, options, onDirty: () => undefined });
  const lookups = createServerLookups({ server, hasLeader: () => log.leaderAddress !== '', config, clock });
  const node = () => store.node(follower.name)!;
  lookups.setLocalHost({ state, node, tokenOf: () => aclTokens.host, dnsToken: () => aclTokens.reader });
  const service = instance('app', follower.address);
  state.setService({ service, token: '', origin: 'registrator' });
  state.markServiceInSync('app', service);
  lookups.start();
  const services = new ServiceCacheGenerations(store);
  const cacheGeneration = new CacheGeneration({
    isEnabled: () => true,
    canServeReads: lookups.servesReadsLocally,
    ofStoredService: (name, usesIndex) => services.of(name, usesIndex),
  });
  const dns = { caller: lookups.dnsCaller(), cacheGeneration };
  const cache = { read: () => Promise.reject(new Error('this test makes no cached read')) };
  const apis = new LookupApis({
    config,
    token: aclTokens.reader,
    clock,
    random,
    http: { caller: server.caller, cache },
    dns,
  });
  /** The time limit is that of one attempt at another server. */
  const resolve = async () => (await cluster.within(apis.dns('app'), 1100))?.addresses;
  return { cluster, leader, follower, third, state, resolve };
}

test('a follower that reaches no server follows its own registrations in DNS', async () => {
  const { cluster, leader, follower, third, state, resolve } = await setUp();
  for (const other of [leader, third]) cluster.cut(follower.address, other.address);
  await cluster.clock.advance(electionMs);
  for (let count = 0; count < 3; count++) expect(await resolve()).toHaveLength(3);
  state.removeService('app');
  state.setService({ service: instance('new', '10.1.0.1'), token: '', origin: 'registrator' });
  const expected = [leader.address, third.address, '10.1.0.1'].sort();
  expect(await resolve()).toEqual(expected);
  // Nothing syncs the changes in this test, so they must outlast the outage.
  cluster.heal();
  await cluster.waitForLeader();
  expect(await resolve()).toEqual(expected);
});

test('a follower that has lost only the leader reads from the third server, until that fails too', async () => {
  const { cluster, leader, follower, third, state, resolve } = await setUp();
  for (let count = 0; count < 3; count++) await resolve();
  cluster.cut(follower.address, leader.address);
  await cluster.clock.advance(electionMs);
  const request = { Datacenter: 'dc1', Token, ServiceName: 'app', AllowStale: true };
  const { Index } = await cluster.call(follower, 'Health.ServiceNodes', request);
  const watch = follower.process!.server.caller.call('Health.ServiceNodes', { ...request, MinQueryIndex: Index });
  await cluster.call(leader, 'Catalog.Deregister', { Token, Node: third.name, ServiceID: 'app' });
  expect((await cluster.within(watch, 1000)).Nodes).toHaveLength(2);
  state.removeService('app');
  expect(await resolve()).toEqual([leader.address]);
  cluster.freeze(third);
  expect(await resolve()).toContain(leader.address);
});
