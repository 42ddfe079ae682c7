// A server whose state or configuration is out of date must not return wrong results or prevent an election. The tests
// of each suite share a cluster and run in order.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { Cluster, type HttpResponse, type Member, ports } from '../helpers/agents/cluster.ts';
import { type Disk, Network } from '../helpers/agents/namespaces.ts';
import { waitUntil } from '../helpers/wait.ts';
import { describeWith } from '../helpers/programs/clients.ts';
import { addServers, untilWritten, votersOf } from './incidents/support/servers.ts';
import { clusterPrerequisites } from '../helpers/agents/cluster-kind.ts';

const needs = { prerequisites: clusterPrerequisites('chaos: outdated servers') };
const timeoutMs = 240_000;
/** How long a test waits for a blocking query, in ms. A query that is not woken would take five minutes. */
const wakeLimitMs = 45_000;

const token = '0f8e4a52-7d1b-4c36-8a0e-5b9d2c7e6f14';
const tokens = { master: token, agent: token, default: token, replication: token };
const acl = { enabled: true, default_policy: 'deny', enable_token_replication: true, tokens };

function createCluster(consul: string, config: object = {}): Cluster {
  return new Cluster({
    network: new Network(),
    consul,
    config: { log_level: 'INFO', disable_coordinates: true, registrator: { enabled: false }, ...config },
    serverConfig: {
      bootstrap_expect: 3,
      autopilot: { cleanup_dead_servers: false, server_stabilization_time: '500ms', last_contact_threshold: '10s' },
    },
  });
}

const registerWeb = (member: Member, Address: string): Promise<void> =>
  untilWritten(member, '/v1/catalog/register', { Node: 'external', Address, Service: { Service: 'web' } });

const addressesOfWeb = async (member: Member): Promise<readonly string[]> =>
  (await member.dns('web.service.consul', 'A')).flatMap((answer) => (answer.type === 'A' ? [answer.data] : []));

async function hasProblem(member: Member, code: string): Promise<boolean> {
  const response = await member.request('GET', '/v1/agent/problems').catch(() => undefined);
  return response?.text.includes(`"${code}"`) === true;
}

/** Starts a blocking query for the next change of `path`. */
async function watch(member: Member, path: string): Promise<{ readonly response: Promise<HttpResponse> }> {
  const { headers } = await member.request('GET', path);
  const query = `${path}&index=${String(headers['x-consul-index'])}&wait=5m`;
  const response = member.request('GET', query, { timeoutMs: wakeLimitMs });
  response.catch(() => undefined);
  return { response };
}

describeWith('a server that does not receive updates', needs, ({ prerequisites }) => {
  let cluster: Cluster;
  let servers: readonly Member[];
  let disks: readonly Disk[];
  let client: Member;
  let secondary: Member;

  beforeAll(async () => {
    // On a busy machine, a write or a restore can outlast the usual tests' lease of 500 ms.
    const performance = { raft_multiplier: 5 };
    cluster = createCluster(prerequisites.consul, { acl, primary_datacenter: 'dc1', performance });
    servers = addServers(cluster, 3);
    disks = servers.map(({ dataDir }) => cluster.network.mountDisk(dataDir, 64));
    client = cluster.add({ name: 'c1', kind: 'portolan', server: false });
    await cluster.startAll();
    await untilWritten(client, '/v1/kv/color', 'blue');
    await registerWeb(client, '192.0.2.1');
    const wan = { retry_join: [], retry_join_wan: servers.map(({ address }) => address), retry_interval_wan: '1s' };
    const config = { datacenter: 'dc2', bootstrap_expect: 1, ...wan };
    secondary = cluster.add({ name: 'dc2', kind: 'portolan', server: true, config });
    secondary.start();
  }, timeoutMs);
  afterAll(() => cluster.close());

  const createToken = (): Promise<{ AccessorID: string; SecretID: string }> =>
    client.put('/v1/acl/token', { Policies: [{ Name: 'global-management' }] });
  const statusWith = async (member: Member, secret: string): Promise<number> =>
    (await member.request('GET', '/v1/agent/self', { headers: { 'X-Consul-Token': secret } })).status;
  const isReplicated = async (list: string, text: string): Promise<boolean> =>
    (await secondary.request('GET', list).catch(() => undefined))?.text.includes(text) === true;

  test(
    'moves its waiting queries and its tokens to the leader when its disk is full',
    { timeout: timeoutMs },
    async () => {
      onTestFailed(() => cluster.keepLogs());
      const revoked = await createToken();
      await waitUntil(
        'the token to be replicated',
        () => isReplicated('/v1/acl/tokens', revoked.AccessorID),
        timeoutMs,
      );
      const full = await cluster.leader();
      const paths = ['/v1/kv/color?raw', '/v1/kv/color?raw&consistent', '/v1/kv/color?raw&stale'];
      const colors = await Promise.all(
        [client, ...servers].flatMap((member) => paths.map((path) => watch(member, path))),
      );
      const cached = await watch(full, '/v1/health/service/web?cached');

      disks[servers.indexOf(full)]!.fill();
      await waitUntil('the disk failure', async () => {
        await client.put('/v1/kv/large', 'x'.repeat(400_000)).catch(() => undefined);
        return await hasProblem(full, 'disk_failure');
      });
      await untilWritten(client, '/v1/kv/color', 'green');
      await registerWeb(client, '192.0.2.2');
      await client.request('DELETE', `/v1/acl/token/${revoked.AccessorID}`);
      const created = await createToken();
      await client.put('/v1/acl/policy', { Name: 'new-policy' });
      await client.put('/v1/acl/role', { Name: 'new-role' });

      await expect.poll(() => statusWith(full, revoked.SecretID)).toBe(403);
      expect(await statusWith(full, created.SecretID)).toBe(200);
      for (const { response } of colors) expect((await response).text).toBe('green');
      expect((await cached.response).text).toContain('192.0.2.2');
      await expect.poll(() => isReplicated('/v1/acl/tokens', created.AccessorID)).toBe(true);
      await expect.poll(() => isReplicated('/v1/acl/policies', 'new-policy')).toBe(true);
      await expect.poll(() => isReplicated('/v1/acl/roles', 'new-role')).toBe(true);
    },
  );

  test('ends its waiting queries and reports its age when it is cut off', { timeout: timeoutMs }, async () => {
    onTestFailed(() => cluster.keepLogs());
    await secondary.kill();
    for (const disk of disks) disk.free();
    for (const server of servers) await expect.poll(() => hasProblem(server, 'disk_failure')).toBe(false);
    const isolated = await cluster.leader();
    const plain = await watch(isolated, '/v1/kv/color?raw');
    const stale = await watch(isolated, '/v1/kv/color?raw&stale');
    cluster.network.isolate(isolated.host);
    try {
      expect(await plain.response).toMatchObject({ status: 500, text: expect.stringContaining('No cluster leader') });
      const { status, headers } = await stale.response;
      expect([status, headers['x-consul-knownleader']]).toEqual([200, 'false']);
      expect(Number(headers['x-consul-lastcontact'])).toBeGreaterThan(5000);
      expect(await addressesOfWeb(isolated)).toHaveLength(1);
    } finally {
      cluster.network.heal();
    }
  });

  test('returns no stopped instance when only its link to the leader fails', { timeout: timeoutMs }, async () => {
    onTestFailed(() => cluster.keepLogs());
    await cluster.waitUntilFormed(servers);
    const leader = await cluster.leader();
    const [follower, third] = servers.filter((server) => server !== leader) as [Member, Member];
    const addresses = async (): Promise<readonly string[]> =>
      (await follower.dns('api.service.consul', 'A')).flatMap((answer) => (answer.type === 'A' ? [answer.data] : []));
    for (const server of servers) await untilWritten(server, '/v1/agent/service/register', { Name: 'api' });
    await expect.poll(addresses, { timeout: wakeLimitMs }).toHaveLength(3);
    cluster.network.partition([follower.host], [leader.host]);
    try {
      for (const server of [follower, third]) await server.request('PUT', '/v1/agent/service/deregister/api');
      await expect.poll(addresses, { timeout: wakeLimitMs }).toEqual([leader.address]);
    } finally {
      cluster.network.heal();
    }
    await cluster.waitUntilFormed(servers);
  });

  test('forwards reads if the snapshot of the leader does not fit on its disk', { timeout: timeoutMs }, async () => {
    onTestFailed(() => cluster.keepLogs());
    await cluster.waitUntilFormed([...servers, client]);
    for (let i = 0; i < 16; i++) await untilWritten(client, `/v1/kv/large/${i}`, randomBytes(200_000).toString('hex'));
    // A restore discards the log, so a new server needs the snapshot.
    const file = join(cluster.network.directory, 'state.snap');
    for (const command of ['save', 'restore']) {
      expect(await cluster.cli(client, 'portolan', ['snapshot', command, file])).toMatchObject({ code: 0 });
    }
    await registerWeb(client, '192.0.2.3');
    const config = { retry_join: [client.address], bootstrap_expect: 0 };
    const small = cluster.add({ name: 's4', kind: 'portolan', server: true, config });
    cluster.network.mountDisk(small.dataDir, 5);
    small.start();
    await waitUntil('the snapshot to fail', () => small.log.includes('cannot write a snapshot'), timeoutMs);

    await expect.poll(() => addressesOfWeb(small)).toEqual(['192.0.2.3']);
    expect(await small.request('GET', '/v1/kv/color?raw&stale')).toMatchObject({ status: 200, text: 'green' });
  });
});

describeWith('a server that has missed a change of the membership', needs, ({ prerequisites }) => {
  let cluster: Cluster;
  /** The three voters after the first test. */
  let voters: readonly [Member, Member, Member];

  beforeAll(async () => {
    cluster = createCluster(prerequisites.consul);
    addServers(cluster, 3);
    await cluster.startAll();
    await registerWeb(cluster.servers[0]!, '192.0.2.1');
  }, timeoutMs);
  afterAll(() => cluster.close());

  test('votes for a server that it does not know', { timeout: timeoutMs }, async () => {
    onTestFailed(() => cluster.keepLogs());
    const leader = await cluster.leader();
    const [absent, leaving] = cluster.servers.filter((server) => server !== leader) as [Member, Member];
    await absent.kill();
    const added = cluster.add({ name: 's4', kind: 'portolan', server: true });
    voters = [leader, absent, added];
    added.start();
    await waitUntil('the new server to vote', async () => added.nodeId in (await votersOf(leader)), timeoutMs);
    await cluster.cli(leaving, 'portolan', ['leave']);
    const expected = voters.map(({ nodeId }) => nodeId).sort();
    await expect.poll(async () => Object.keys(await votersOf(added)).sort()).toEqual(expected);

    await leader.kill();
    absent.start();
    await expect.poll(() => added.put('/v1/kv/elected', 'yes').catch(() => false), { timeout: 60_000 }).toBe(true);
  });

  test('forwards reads if the cluster was recovered without it', { timeout: timeoutMs }, async () => {
    onTestFailed(() => cluster.keepLogs());
    const [recovered, returning, lost] = voters;
    recovered.start();
    await cluster.waitUntilFormed(voters);
    await recovered.kill();
    for (const value of ['one', 'two']) await untilWritten(returning, '/v1/kv/lost', value);
    await expect.poll(async () => (await returning.request('GET', '/v1/kv/lost?raw&stale')).text).toBe('two');
    await lost.kill();
    await returning.stop('SIGINT');
    const peers = [{ id: recovered.nodeId, address: `${recovered.address}:${ports.server}` }];
    writeFileSync(join(recovered.dataDir, 'raft/peers.json'), JSON.stringify(peers));
    recovered.start();
    await registerWeb(recovered, '192.0.2.2');

    returning.start();
    await waitUntil('the conflict', () => hasProblem(returning, 'clusters_joined'), 60_000);
    await expect.poll(() => addressesOfWeb(returning)).toEqual(['192.0.2.2']);
  });
});

describeWith('a follower of a Consul 1.8.7 leader', needs, ({ prerequisites }) => {
  test('is current, also after a restore', { timeout: timeoutMs }, async () => {
    const cluster = new Cluster({ network: new Network(), consul: prerequisites.consul });
    onTestFinished(() => cluster.close());
    const leader = cluster.add({ name: 'consul', kind: 'consul', server: true, config: { bootstrap: true } });
    const config = { registrator: { enabled: false } };
    const follower = cluster.add({ name: 'portolan', kind: 'portolan', server: true, config });
    await cluster.startAll();
    // A forwarded read has the leader's age, which is 0.
    const servesRecentState = async (): Promise<boolean> => {
      const { headers } = await follower.request('GET', '/v1/catalog/nodes?stale');
      const ageMs = Number(headers['x-consul-lastcontact']);
      return ageMs > 0 && ageMs < 1000;
    };
    await expect.poll(servesRecentState).toBe(true);

    const file = join(cluster.network.directory, 'state.snap');
    await cluster.cli(leader, 'portolan', ['snapshot', 'save', file]);
    await untilWritten(leader, '/v1/kv/later', 'value');
    await expect.poll(async () => (await follower.request('GET', '/v1/kv/later?stale')).status).toBe(200);
    const seenIndex = String((await follower.request('GET', '/v1/kv/later?stale')).headers['x-consul-index']);
    expect(await cluster.cli(leader, 'portolan', ['snapshot', 'restore', file])).toMatchObject({ code: 0 });
    await expect.poll(async () => (await follower.request('GET', '/v1/kv/later?stale')).status).toBe(404);
    // A follower that had stopped receiving updates would exceed the age limit in this time.
    await sleep(1500);
    await expect.poll(servesRecentState).toBe(true);
    // This watcher had no open request during the restore.
    const query = `/v1/kv/later?stale&index=${seenIndex}&wait=5m`;
    expect(await follower.request('GET', query, { timeoutMs: wakeLimitMs })).toMatchObject({ status: 404 });
  });
});
