/**
 * Tests a client agent's lookups while servers or the network fail. Three servers and one client are shared, and the
 * tests run in order. PORTOLAN_PEERS=consul runs them with Consul servers.
 * @schedule alone, because a healthy server that gets no CPU time looks like an outage to the client.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordType } from 'dns-packet';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites, wantedKinds } from '../../helpers/agents/cluster-kind.ts';
import { queryDns } from '../../helpers/agents/agent-requests.ts';
import { Cluster, type Member, ports } from '../../helpers/agents/cluster.ts';
import { type Disk, Network } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';

const needs = clusterPrerequisites('e2e: lookups during server faults');

interface Read {
  readonly status: number;
  readonly index: number;
  readonly ageMs: number;
  readonly addresses: readonly string[];
}

describe.skipIf(needs === undefined).each(wantedKinds())('a client of %s servers', (kind) => {
  let cluster: Cluster;
  let client: Member;
  const disks = new Map<Member, Disk>();
  let names = 0;

  beforeAll(async () => {
    // A follower keeps its leader for at least 3 s after the last contact.
    const config = { log_level: 'INFO', performance: { raft_multiplier: 3 } };
    const serverConfig = { bootstrap_expect: 3, autopilot: { cleanup_dead_servers: false } };
    cluster = new Cluster({ network: new Network(), consul: needs!.consul, config, serverConfig });
    for (const name of ['s1', 's2', 's3']) {
      const server = cluster.add({ name, kind, server: true });
      disks.set(server, cluster.network.mountDisk(server.dataDir, 64));
    }
    client = cluster.add({ name: 'c1', kind: 'portolan', server: false, config: { dns_config: { max_stale: '1h' } } });
    await cluster.startAll();
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster?.keepLogs()));
  afterEach(async () => {
    for (const server of cluster.servers) server.resume();
    cluster.network.heal();
    await connectOnlyTo(...cluster.servers);
  });
  afterAll(() => cluster?.close());

  /** Makes the client's connections to the other servers fail at once. Gossip is not affected. */
  function blockRpcExcept(...allowed: readonly Member[]): void {
    const rules = cluster.servers
      .filter((server) => !allowed.includes(server))
      .map(({ address }) => `ip daddr ${address} tcp dport ${ports.server} reject with tcp reset;`);
    const chain = `chain out { type filter hook output priority 0; ${rules.join(' ')} }`;
    client.host.run('nft', `table ip rpc; delete table ip rpc; table ip rpc { ${chain}; }`);
  }

  async function connectOnlyTo(...allowed: readonly Member[]): Promise<void> {
    blockRpcExcept(...allowed);
    const responds = async (): Promise<boolean> =>
      (await client.request('GET', '/v1/catalog/nodes').catch(() => undefined))?.status === 200;
    await waitUntil('the client to reach the leader', responds, 90_000);
  }

  async function followerAndLeader(): Promise<readonly [Member, Member]> {
    const leader = await cluster.leader();
    return [cluster.servers.find((server) => server !== leader)!, leader];
  }

  /** Registers an instance on the node `SERVICE-NUMBER`, and waits until the given servers have it. */
  async function register(service: string, number: number, fields = {}, servers = cluster.servers): Promise<void> {
    const body = {
      Node: `${service}-${number}`,
      Address: `10.0.0.${number}`,
      Service: { Service: service },
      ...fields,
    };
    await servers[0]!.put('/v1/catalog/register', body);
    for (const server of servers) {
      await waitUntil('replication', async () => (await read(service, '', server)).addresses.includes(body.Address));
    }
  }

  /** Registers a service with a new name and one instance. */
  async function newService(): Promise<string> {
    const service = `web${++names}`;
    await register(service, 1);
    return service;
  }

  async function read(service: string, query = '', agent = client): Promise<Read> {
    const path = `/v1/health/service/${service}?stale&passing${query}`;
    const { status, headers, text } = await agent.request('GET', path, { timeoutMs: 60_000 });
    const rows = status === 200 ? (JSON.parse(text) as { Node: { Address: string } }[]) : [];
    const addresses = rows.map(({ Node }) => Node.Address).toSorted();
    return {
      status,
      addresses,
      index: Number(headers['x-consul-index']),
      ageMs: Number(headers['x-consul-lastcontact']),
    };
  }

  /** Returns the sorted addresses of a name, or the name of the response code if it is an error. */
  async function resolve(name: string, type: RecordType = 'A'): Promise<string[] | string> {
    const { answers = [], flags = 0 } = await queryDns(
      { host: client.address, port: ports.dns },
      `${name}.consul`,
      type,
    );
    if ((flags & 0xf) !== 0) return (flags & 0xf) === 3 ? 'NXDOMAIN' : 'SERVFAIL';
    return answers.map((answer) => (answer as { data: string }).data).toSorted();
  }

  async function watch(service: string): Promise<void> {
    for (let count = 0; count < 20; count++) await read(service);
  }

  test('one frozen server does not make the client return old results', async () => {
    const [follower] = await followerAndLeader();
    await connectOnlyTo(follower);
    const web = await newService();
    const db = `${web}db`;
    expect([await resolve(`${web}.service`), await resolve(`${db}.service`)]).toEqual([['10.0.0.1'], 'NXDOMAIN']);
    await register(web, 1, { Address: '10.0.1.1' });
    await register(db, 2);
    blockRpcExcept(...cluster.servers);
    follower.pause();
    const results = await Promise.all([resolve(`${web}.service`), resolve(`${db}.service`), read(db)]);
    expect(results).toMatchObject([['10.0.1.1'], ['10.0.0.2'], { addresses: ['10.0.0.2'] }]);
  });

  test('a server without a leader yields results with their true age, and none that is older than an earlier one', async () => {
    const [follower, leader] = await followerAndLeader();
    const majority = [leader, ...cluster.servers.filter((server) => server !== follower && server !== leader)];
    await connectOnlyTo(follower);
    const web = await newService();
    await watch(web);
    await read(web, '&cached');
    cluster.network.partition(
      [follower.host],
      majority.map(({ host }) => host),
    );
    await register(web, 2, {}, majority);
    const changedMs = performance.now();
    for (let sinceMs = 0; sinceMs < 2500; await sleep(100)) {
      sinceMs = performance.now() - changedMs;
      const { addresses, ageMs } = await read(web);
      expect(addresses).toEqual(['10.0.0.1']);
      // A cached response may understate the age by 1 s.
      expect(ageMs).toBeGreaterThan(sinceMs - 1100);
    }

    blockRpcExcept(...cluster.servers);
    for (const query of ['', '&cached']) {
      await waitUntil(`the change with ?stale${query}`, async () => (await read(web, query)).addresses.length === 2);
    }
    blockRpcExcept(follower);
    await waitUntil('the client to return to the isolated server', async () => {
      const { text } = await client.request('GET', '/v1/catalog/nodes?stale');
      return text.includes(`${web}-1`) && !text.includes(`${web}-2`);
    });
    for (const query of ['', '&cached']) expect((await read(web, query)).addresses).toHaveLength(2);
    expect(await resolve(`${web}.service`)).toHaveLength(2);
    expect((await read(web, '&near=_agent')).status).toBe(500);
  }, 120_000);

  test('during an outage, each local change gets a new index and wakes watchers, and so does the recovery', async () => {
    const web = await newService();
    await client.put('/v1/agent/service/register', { Name: web, Check: { TTL: '1h', Status: 'passing' } });
    const both = ['10.0.0.1', client.address];
    let { index } = await waitUntil('the sync', async () => {
      const result = await read(web);
      return result.addresses.length === 2 && result;
    });
    const setStatus = (verb: string): Promise<unknown> => client.put(`/v1/agent/check/${verb}/service:${web}`);
    const expectWake = async (change: () => Promise<unknown>, addresses: readonly string[]): Promise<void> => {
      const waiting = read(web, `&index=${index}&wait=5m`);
      await change();
      const result = await waiting;
      expect(result).toMatchObject({ status: 200, addresses });
      expect(result.index).toBeGreaterThan(index);
      ({ index } = result);
    };
    blockRpcExcept();
    await expectWake(() => setStatus('fail'), ['10.0.0.1']);
    await expectWake(() => setStatus('pass'), both);
    await expectWake(() => setStatus('fail'), ['10.0.0.1']);
    await setStatus('pass');
    await expectWake(() => connectOnlyTo(...cluster.servers), both);
  });

  test('last known results use the newest value that the agent has', async () => {
    const web = await newService();
    const pg = `${web}pg`;
    const local = { Service: pg, EnableTagOverride: true, Tags: ['replica'] };
    const onClient = { Node: client.name, Address: client.address, SkipNodeUpdate: true };
    await client.put('/v1/agent/service/register', { Name: pg, EnableTagOverride: true, Tags: ['primary'] });
    await register(pg, 1, { Service: { Service: pg, Tags: ['primary'] } });
    await waitUntil('the sync', async () => (await read(pg)).addresses.length === 2);
    await register(pg, 0, { ...onClient, Service: local });
    expect([await resolve(`${web}-1.node`), await resolve(`${web}-2.node`)]).toEqual([['10.0.0.1'], 'NXDOMAIN']);
    // The age of a follower's reply includes the time since the leader's last heartbeat.
    await sleep(1000);
    await register(web, 1, { Address: '10.0.1.1' });
    await register(web, 2);
    await resolve(`${web}.service`);
    const setSerfHealth = (Status: string): Promise<unknown> =>
      cluster.servers[0]!.put('/v1/catalog/register', {
        ...onClient,
        Check: { CheckID: 'serfHealth', Name: 'Serf Health Status', Status },
      });
    await waitUntil('the node to be failed', async () => {
      await setSerfHealth('critical');
      return (await read(pg)).addresses.length === 1;
    });

    blockRpcExcept();
    await setSerfHealth('passing');
    await client.put('/v1/agent/service/register', { Name: `${web}new` });
    await waitUntil('the outage', async () => (await resolve(`${web}new.service`))[0] === client.address);
    const lookups = [`primary.${pg}.service`, `replica.${pg}.service`, `${web}-1.node`, `${web}-2.node`, 'c1.node'];
    const results = await Promise.all(lookups.map((name) => resolve(name)));
    expect(results.flat()).toEqual(['10.0.0.1', client.address, '10.0.1.1', '10.0.0.2', client.address]);
  });

  test('every instance is first in some cached SRV responses', async () => {
    const web = await newService();
    const registrations = Array.from({ length: 19 }, (_, at) => register(web, at + 2));
    await Promise.all(registrations);
    await watch(web);
    const first = new Set<string>();
    for (let count = 0; count < 400; count++) {
      first.add(JSON.stringify((await client.dns(`${web}.service.consul`, 'SRV'))[0]));
    }
    expect(first.size).toBe(20);
  });

  test('a query for a missing node does not download all nodes', async () => {
    const web = await newService();
    const NodeMeta = Object.fromEntries(Array.from({ length: 60 }, (_, at) => [`key${at}`, 'x'.repeat(500)]));
    for (const number of [2, 3]) await register(web, number, { NodeMeta });
    await register(web, 4, { Node: 'n4.example' });
    const chain = `chain in { type filter hook input priority 0; tcp sport ${ports.server} counter; }`;
    client.host.run('nft', `table ip received { ${chain}; }`);
    const codeOf = async (node: string): Promise<number> => {
      const target = { host: client.address, port: ports.dns };
      return (await queryDns(target, `${node}.node.consul`, 'A', { hasEdns: true })).flags! & 0xf;
    };
    expect([await codeOf('missing'), await codeOf('example')]).toEqual([3, 0]);
    const bytes = Number(/bytes (\d+)/.exec(client.host.run('nft', 'list table ip received'))![1]);
    expect(bytes).toBeLessThan(30_000);
  });

  test('a restarted client does not present its own instance as the whole service', async () => {
    const web = await newService();
    await client.kill();
    cluster.network.isolate(client.host);
    client.start({ services: [{ name: web }], dns_config: { use_cache: true } });
    await waitUntil('the HTTP API', async () => (await read(web).catch(() => undefined)) !== undefined);
    const isJoining = (): boolean => !client.log.split('Joining cluster').at(-1)!.includes('Join cluster failed');
    const whileJoining = await resolve(`${web}.service`);
    if (isJoining()) expect(whileJoining).toBe('SERVFAIL');

    client.host.run(
      'nft',
      'table ip gossip { chain out { type filter hook output priority 0; tcp dport 8301 reject with tcp reset; }; }',
    );
    try {
      await waitUntil(
        'the local instance',
        async () => (await resolve(`${web}.service`))[0] === client.address,
        60_000,
      );
      expect((await read(web)).status).toBe(500);
      expect([await resolve(`${web}.service`, 'AAAA'), await resolve(`v1.${web}.service`)]).toEqual([
        'SERVFAIL',
        'SERVFAIL',
      ]);
      await client.put('/v1/agent/maintenance?enable=true');
      expect(await resolve(`${web}.service`)).toBe('SERVFAIL');
    } finally {
      client.host.run('nft', 'delete table ip gossip');
    }
  }, 120_000);

  test('with use_cache, a name that was looked up once is current when an outage begins', async () => {
    const web = await newService();
    expect(await resolve(`${web}.service`)).toEqual(['10.0.0.1']);
    await register(web, 1, { Address: '10.0.1.1' });
    await sleep(1000);
    blockRpcExcept();
    await client.request('GET', '/v1/catalog/nodes');
    expect(await resolve(`${web}.service`)).toEqual(['10.0.1.1']);
  });

  // A Consul follower with a full disk gives no sign that its state is frozen.
  test.runIf(kind === 'portolan')('a watch on a follower with a full disk still reports changes', async () => {
    const [follower, leader] = await followerAndLeader();
    await connectOnlyTo(follower);
    const web = await newService();
    const waiting = read(web, `&index=${(await read(web)).index}&wait=5m`);
    disks.get(follower)!.fill();
    await waitUntil('the disk failure', async () => {
      await leader.put('/v1/kv/filler', 'x'.repeat(100_000));
      return (await follower.request('GET', '/v1/agent/problems')).text.includes('disk_failure');
    });
    await register(web, 2, {}, [leader]);
    expect((await waiting).addresses).toEqual(['10.0.0.1', '10.0.0.2']);
  });
});
