// Calls services by name on a secure cluster of three different hosts, while containers, agents, Docker and hosts fail.
// Every service states who it is, and every response is checked.
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { AgentProblem, CheckServiceNode } from '../../../src/base/model/index.ts';
import { runSeed, sizeOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import type { Machine } from '../production/machine.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { buildSkipReason } from '../../helpers/engine/images/base-images.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { failedConnections, serve, wrongAnswers } from './checked-calls.ts';
import { ComposeCluster, hostKinds } from './compose-cluster.ts';
import { currentRelease } from './releases.ts';

const timeout = 600_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());
/** The interval of each host's caller, in ms. Every call starts a process in the web server. */
const callIntervalMs = sizeOf({ quick: 120, soak: 60 });
const published = ['-p', '80'];
const unpublished = ['-l', 'SERVICE_CLUSTER_PORTS=80'];
/** The services with one instance, by the index of their host. */
const singles = [
  [0, 'billing', published],
  [0, 'mail', unpublished],
  [1, 'orders', published],
  [1, 'search', published],
  [1, 'stock', unpublished],
  [2, 'audit', published],
  [2, 'users', published],
  [2, 'vault', unpublished],
] as const;
const postgres = `/usr/lib/postgresql/${skipReason === undefined ? readdirSync('/usr/lib/postgresql')[0] : ''}/bin`;
const programs = [...withPrograms.slice(0, -1), 'busybox'];

describe.skipIf(skipReason !== undefined)('calls by name on three kinds of host', { timeout }, () => {
  let cluster: ComposeCluster;
  let a: Machine, b: Machine, c: Machine;
  let allResponses: string[];

  const shopOn = (...hosts: readonly Machine[]): string[] => hosts.map(({ name }) => `shop on ${name}`);
  const failedShopCalls = async (event: () => Promise<unknown>, callers?: readonly Machine[]): Promise<unknown> => {
    const calls = await cluster.callsDuring(event, callers);
    expect(wrongAnswers(calls)).toEqual([]);
    const shopCalls = calls.filter(({ target }) => target.startsWith('shop.'));
    expect(shopCalls.length).toBeGreaterThan(10);
    return failedConnections(shopCalls);
  };
  const instancesOf = (service: string) => cluster.read<CheckServiceNode[]>(a, `health/service/${service}`);
  const untilFailed = (host: Machine): Promise<void> =>
    cluster.until(`${host.name} to fail`, async () => {
      const instances = await instancesOf('shop').catch(() => []);
      const checks = instances.find(({ Node }) => Node.Node === host.name)?.Checks ?? [];
      return checks.some(({ CheckID, Status }) => CheckID === 'serfHealth' && Status === 'critical');
    });
  const untilRecovered = async (): Promise<void> => {
    await cluster.untilAnswered(allResponses);
    await cluster.untilHealthy();
  };

  beforeAll(async () => {
    const release = await currentRelease();
    cluster = await ComposeCluster.create([
      hostKinds.ufw,
      hostKinds.oldDockerWithLegacyIptables,
      hostKinds.debian13WithoutProxy,
    ]);
    [a, b, c] = cluster.hosts;
    await cluster.start(release);
    const startServices = async (host: Machine, index: number): Promise<void> => {
      // The callers are on the default bridge, so their calls to this service cross Docker's isolation of networks.
      await host.docker('network', 'create', '-o', 'com.docker.network.bridge.name=br-shop', 'shop');
      await serve(host, 'shop', '--network=shop', ...(host === b ? unpublished : published));
      for (const [at, name, options] of singles) if (at === index) await serve(host, name, ...options);
      const targets = singles.flatMap(([, name]) => [name, 'shop']).map((name) => `${name}.virtual.consul:80`);
      await cluster.startCaller(host, release, callIntervalMs, targets);
    };
    await Promise.all(cluster.hosts.map(startServices));
    allResponses = [...shopOn(a, b, c), ...singles.map(([at, name]) => `${name} on ${cluster.hosts[at].name}`)];
    await untilRecovered();
    // A machine that is no member keeps trying the unpublished ports, and records every response.
    const closed = (await Promise.all(['mail', 'stock', 'vault'].map(instancesOf))).map(([each]) => each!.Service);
    const urls = closed.map(({ Address, Port }) => `http://${Address}:${Port}/`).join(' ');
    await cluster.lan.sh(
      `(while :; do curl -s --noproxy '*' -m 1 ${urls} || echo refused; sleep 0.3; done) >${cluster.directory}/stranger.log 2>&1 &`,
    );
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  test('each container reaches itself, and each host its own containers', async () => {
    for (const [at, name] of singles) {
      const host = cluster.hosts[at];
      const url = `http://${name}.virtual.consul/`;
      expect(await host.docker('exec', name, 'timeout', '20', 'wget', '-qO-', url)).toBe(`${name} on ${host.name}`);
      const address = await host.sh(`dig +short @172.17.0.1 ${name}.virtual.consul`);
      expect(await host.sh(`curl -sS -m 20 --noproxy '*' ${address}`)).toBe(`${name} on ${host.name}`);
    }
  });

  test('a killed replica fails no new connection, even while the agent of a caller is down', async () => {
    await a.docker('stop', 'portolan');
    const kill = async (): Promise<void> => {
      await c.docker('kill', 'shop');
      await sleep(3000);
      await cluster.untilAnswered(shopOn(b));
    };
    expect(await failedShopCalls(kill)).toEqual([]);
    await c.docker('start', 'shop');
    await a.docker('start', 'portolan');
    await untilRecovered();
  });

  test('a firewall that blocks one path fails no new connection, and is reported', async () => {
    const { Service } = (await instancesOf('shop')).find(({ Node }) => Node.Node === c.name)!;
    const port = Service.Meta!['portolan-cluster-port']!;
    const rule = `FORWARD -p tcp -d ${c.address} --dport ${port} -j DROP`;
    const block = async (): Promise<void> => {
      await a.sh(`iptables -I ${rule}`);
      await cluster.until('the problem', async () => {
        const { problems } = await cluster.read<{ problems: AgentProblem[] }>(a, 'agent/problems');
        return problems.some(
          ({ code, subject }) => code === 'instance_unreachable' && subject === `${c.address}:${port}`,
        );
      });
      await a.sh(`iptables -D ${rule}`);
    };
    expect(await failedShopCalls(block)).toEqual([]);
    await untilRecovered();
  });

  test("a database outlives its host's agent, and its session gets an error when the host loses power", async () => {
    const start = `${postgres}/initdb -N -A trust --locale=C /data/db && echo 'host all all all trust' >>/data/db/pg_hba.conf && exec ${postgres}/postgres -D /data/db -h '*' -k /data`;
    const user = `--user=${execFileSync('id', ['-u', 'postgres'], { encoding: 'utf8' }).trim()}`;
    const labels = ['-l', 'SERVICE_NAME=db', '-l', 'SERVICE_CLUSTER_PORTS=5432'];
    await c.docker(
      'run',
      '-d',
      '--name=db',
      user,
      ...labels,
      '--tmpfs=/data:mode=1777',
      ...programs,
      'sh',
      '-c',
      start,
    );
    const psql = `${postgres}/psql -h db.virtual.consul -U postgres -tA`;
    const run =
      (...options: readonly string[]) =>
      (script: string) =>
        a.docker('run', '--dns=172.17.0.1', ...options, ...programs, 'sh', '-c', script);
    const query = (): Promise<string> => run('--rm')(`${psql} -c 'select 6 * 7'`);
    await cluster.until('the database', () => query().then(Boolean, () => false));
    await run('-d', '--name=session')(`while echo 'select pg_backend_pid();'; do sleep 0.2; done | ${psql}`);
    const session = async (): Promise<string[]> => (await a.sh('docker logs session 2>&1')).split('\n');

    await c.docker('kill', 'portolan');
    const withoutAgent = await cluster.callsDuring(async () => {
      await untilFailed(c);
      await sleep(sizeOf({ quick: 6000, soak: 120_000 }));
      expect(await query()).toBe('42');
      await c.docker('start', 'portolan');
      await cluster.untilHealthy();
    }, [a, b]);
    expect(withoutAgent.filter(({ error }) => error !== undefined)).toEqual([]);
    expect([...new Set(await session())]).toEqual([expect.stringMatching(/^\d+$/)]);
    await untilRecovered();

    const cutPower = async (): Promise<void> => {
      await c.cutPower();
      const cutMs = Date.now();
      // Without a reset, the session would stay silent for about 15 minutes.
      await cluster.until('the error', async () => (await session()).join().includes('server closed the connection'));
      console.log(`the session got its error ${Math.round((Date.now() - cutMs) / 1000)} s after the power cut`);
    };
    expect(await failedShopCalls(cutPower, [a, b])).toEqual([]);
    await c.boot();
    await untilRecovered();
  });

  // The first round tests the kernel's rules. simulation/host.test.ts covers the other orders of restarts.
  const restarts = sizeOf({ quick: 1, soak: 20 });
  test(
    `no other service answers during ${restarts} restarts of Docker and power cuts (seed ${runSeed})`,
    { timeout: 6 * timeout },
    async () => {
      const random = new SeededRandom(runSeed);
      const shuffled = <T>(values: readonly T[]): T[] =>
        values
          .map((value) => [random.next(), value] as const)
          .sort(([x], [y]) => x - y)
          .map(([, value]) => value);
      const restartDocker = (host: Machine) => host.stopDocker().then(() => host.startDocker());
      const cutPower = (host: Machine) => host.cutPower().then(() => host.boot());
      const gossip = (verb: string) =>
        `iptables ${verb} INPUT -p tcp --dport 8300:8301 -j DROP; iptables ${verb} OUTPUT -p tcp --dport 8300:8301 -j DROP`;
      /** Each obstacle keeps the rules of the restarted host or of a caller outdated, and returns how it ends. */
      const obstacles = [
        async (host: Machine) => (await host.docker('stop', 'portolan'), () => host.docker('start', 'portolan')),
        async (_: Machine, caller: Machine) => (
          await caller.docker('stop', 'portolan'),
          () => caller.docker('start', 'portolan')
        ),
        async (_: Machine, caller: Machine) => (await caller.sh(gossip('-I')), () => caller.sh(gossip('-D'))),
        async () => async () => '',
      ];
      const startMs = Date.now();
      for (let round = 0; round < restarts; round++) {
        // The first round is the worst case: the older Docker reuses hardware addresses, and no agent notices.
        const [host, caller] = round === 0 ? [b, a] : shuffled(cluster.hosts);
        const end = await obstacles[round % obstacles.length]!(host!, caller!);
        await (round === 0 || random.next() < 0.5 ? restartDocker : cutPower)(host!);
        // Docker chooses ports and addresses in the order in which containers start, which it often keeps.
        const names = shuffled(singles.filter(([at]) => cluster.hosts[at] === host).map(([, name]) => name));
        await host!.docker('stop', ...names);
        for (const name of names) await host!.docker('start', name);
        await sleep(3000);
        await end();
        await cluster.untilAnswered(allResponses);
      }
      expect(wrongAnswers(await cluster.callsSince(startMs))).toEqual([]);
      await cluster.untilHealthy();
    },
  );

  test('the machine that is no member has never reached an unpublished port', async () => {
    expect(await cluster.lan.sh(`sort -u ${cluster.directory}/stranger.log`)).toBe('refused');
  });

  test('after the removal, no rule of the agent is left', async () => {
    const options = ['--network=host', '--user=0', '--cap-add=NET_ADMIN', '--entrypoint=portolan'];
    for (const host of cluster.hosts) {
      await host.docker('rm', '-f', 'portolan');
      await host.docker('run', '--rm', ...options, 'portolan', 'virtual-addresses', 'remove');
      const rules = await host.sh(
        'iptables-nft-save 2>&1; iptables-legacy-save; for family in ip bridge; do nft list table $family portolan 2>/dev/null || true; done',
      );
      expect(rules, host.name).not.toMatch(/portolan|connlabel|0x1000000/);
    }
  });
});
