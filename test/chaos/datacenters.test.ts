// Tests three datacenters of built agents: `main` and `far` have one server each, and `branch` has three. The tests
// share the cluster and run in order. test/simulation/remote-servers.test.ts asserts how long a recovery takes.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { Cluster, type Member, ports } from '../helpers/agents/cluster.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { MockEngine } from '../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../helpers/wait.ts';
import { describeWith } from '../helpers/programs/clients.ts';
import { untilWritten } from './incidents/support/servers.ts';
import { clusterPrerequisites } from '../helpers/agents/cluster-kind.ts';

const needs = { prerequisites: clusterPrerequisites('chaos: datacenters') };
const timeoutMs = 240_000;
const stepMs = 90_000;
/** If each call chose a random server of three, this many good rounds in a row would practically never happen. */
const goodRounds = 20;
const addressInBranch = '192.0.2.1';

describeWith('three datacenters', needs, ({ prerequisites }) => {
  let cluster: Cluster;
  let engine: MockEngine;
  let main: Member;
  let far: Member;
  let branch: readonly Member[];

  const addServer = (name: string, datacenter: string, config: object): Member =>
    cluster.add({ name, kind: 'portolan', server: true, config: { datacenter, ...config } });
  const addresses = async (member: Member, name: string): Promise<string> =>
    (await member.dns(name, 'A')).flatMap((answer) => (answer.type === 'A' ? [answer.data] : [])).join();
  const wanStatuses = async (member: Member): Promise<Record<string, number>> => {
    const members = await member.get<{ Name: string; Status: number }[]>('/v1/agent/members?wan=1').catch(() => []);
    return Object.fromEntries(members.map(({ Name, Status }) => [Name, Status]));
  };

  beforeAll(async () => {
    engine = await MockEngine.start();
    cluster = new Cluster({
      network: new Network(),
      consul: prerequisites.consul,
      config: {
        log_level: 'INFO',
        primary_datacenter: 'main',
        retry_join: [],
        retry_interval_wan: '1s',
        registrator: { enabled: false },
        telemetry: { prometheus_retention_time: '10m' },
      },
      serverConfig: { bootstrap_expect: 1, autopilot: { cleanup_dead_servers: false } },
    });
    main = addServer('m1', 'main', { translate_wan_addrs: true, leave_on_terminate: true });
    const secondary = { retry_join_wan: [main.address] };
    const first = addServer('b1', 'branch', { ...secondary, bootstrap_expect: 3 });
    const others = { ...secondary, bootstrap_expect: 3, retry_join: [first.address] };
    branch = [first, addServer('b2', 'branch', others), addServer('b3', 'branch', others)];
    far = addServer('f1', 'far', secondary);
    for (const member of cluster.members) member.start();
    await cluster.waitUntilFormed(branch);
    const shop = { Node: 'external', Service: { Service: 'shop' } };
    await untilWritten(main, '/v1/catalog/register', { ...shop, Datacenter: 'branch', Address: addressInBranch });
    await untilWritten(main, '/v1/catalog/register', { ...shop, Datacenter: 'far', Address: '192.0.2.2' });
    const Service = { Service: 'shop', Failover: { Datacenters: ['branch', 'far'] } };
    await main.request('POST', '/v1/query', { body: { Name: 'shop', Service } });
    await waitUntil('all servers in WAN gossip', async () => Object.keys(await wanStatuses(main)).length === 5, stepMs);
  }, timeoutMs);

  afterAll(async () => {
    await cluster?.close();
    await engine?.close();
  });

  async function waitForGoodLookups(): Promise<void> {
    const names = ['shop.service.branch.consul', 'shop.query.consul'];
    const areGood = async (): Promise<boolean> => {
      for (let round = 0; round < goodRounds; round++) {
        const found = await Promise.all(names.map((name) => addresses(main, name).catch(String)));
        if (found.some((address) => address !== addressInBranch)) return false;
      }
      return true;
    };
    await waitUntil(() => `lookups in branch to succeed\n${main.logTail}`, areGood, stepMs);
  }

  /** Finds the server of `branch` that receives the lookups of `main`, by the metric of an unknown service. */
  async function serverInUse(): Promise<Member> {
    const service = `marker${Date.now()}`;
    await main.get(`/v1/health/service/${service}?dc=branch&stale`);
    for (const server of branch) {
      if ((await server.request('GET', '/v1/agent/metrics?format=prometheus')).text.includes(service)) return server;
    }
    throw new Error('no server has received the lookup');
  }

  /** Makes the server that `main` uses fail, and waits until the lookups succeed without it. */
  async function recoverFrom(fail: (victim: Member) => void): Promise<Member> {
    onTestFailed(() => cluster.keepLogs());
    await cluster.waitUntilFormed(branch);
    await waitForGoodLookups();
    const victim = await serverInUse();
    fail(victim);
    await waitForGoodLookups();
    return victim;
  }

  test('lookups recover while a remote server is filtered, and the log names it', { timeout: timeoutMs }, async () => {
    const chain = 'chain output { type filter hook output priority 0;';
    const { name } = await recoverFrom(({ address }) =>
      main.host.run('nft', `table ip test { ${chain} ip daddr ${address} tcp dport ${ports.server} drop; }; }`),
    );
    await waitUntil('the warning', () => main.log.includes(`is unreachable: server=${name}.branch`), stepMs);
    main.host.run('nft', 'delete table ip test');
    await waitUntil('the recovery', () => main.log.includes(`responds again: server=${name}.branch`), stepMs);
  });

  test('lookups recover while a remote server is frozen', { timeout: timeoutMs }, async () => {
    const victim = await recoverFrom((server) => server.pause());
    victim.resume();
  });

  test('lookups recover while a remote server is without power', { timeout: timeoutMs }, async () => {
    // A host without power neither responds nor closes its connections.
    await recoverFrom((server) => cluster.network.isolate(server.host));
    cluster.network.heal();
  });

  test('a published port resolves to the WAN address of its host', { timeout: timeoutMs }, async () => {
    onTestFailed(() => cluster.keepLogs());
    const wanAddress = '203.0.113.7';
    const host = cluster.add({
      name: 'host',
      kind: 'portolan',
      server: false,
      config: {
        datacenter: 'far',
        retry_join: [far.address],
        advertise_addr_wan: wanAddress,
      },
      env: { DOCKER_HOST: engine.host },
    });
    engine.run({ name: 'web', ports: { 80: 8080 }, labels: { SERVICE_NAME: 'web' } });
    // `registrator.ip` would also apply to other datacenters, so the agent must detect the address. The bridge tells it
    // that it is on a host's network, even if the tests run in a container.
    host.host.run('ip', 'link', 'add', 'docker0', 'type', 'bridge');
    host.start({ registrator: { enabled: true } });
    await waitUntil(
      'the WAN address',
      async () => (await addresses(main, 'web.service.far.consul')) === wanAddress,
      stepMs,
    );
    expect(await main.get('/v1/health/service/web?dc=far')).toMatchObject([
      { Service: { Address: wanAddress, Port: 8080 } },
    ]);
    expect(await addresses(far, 'web.service.consul')).toBe(host.address);
    await host.kill();
  });

  test(
    'a secondary finds a rebuilt primary after a reload, and force-leave removes the old one',
    { timeout: timeoutMs },
    async () => {
      onTestFailed(() => cluster.keepLogs());
      await main.stop();
      const rebuilt = addServer('m2', 'main', {});
      rebuilt.start();
      const file = join(far.host.directory, 'config.json');
      writeFileSync(
        file,
        JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), retry_join_wan: [rebuilt.address] }),
      );
      await far.put('/v1/agent/reload');
      await waitUntil('far to join the new primary', async () => 'f1.far' in (await wanStatuses(rebuilt)), stepMs);

      expect(await cluster.cli(far, 'portolan', ['force-leave', '-wan', '-prune', 'm1.main'])).toMatchObject({
        code: 0,
      });
      await waitUntil('the old primary to be removed', async () => !('m1.main' in (await wanStatuses(far))), stepMs);
    },
  );
});
