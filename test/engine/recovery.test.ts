// Verifies that the catalog matches the engine after a crash, with no missing or stale services. Every test ends by
// comparing the two in both directions.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { seedOr, sizeOf } from '../helpers/settings.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { waitUntil } from '../helpers/wait.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';

const skip = engineSkipReason({ own: true }) !== undefined;
/** The timeout for the catalog to match the engine's containers, in ms. It allows for a busy machine. */
const settleLimitMs = 25_000;
/**
 * The test sizes: the containers that change while the agent is killed, the containers that start concurrently, and the
 * container restarts. Each start costs the engine about a second of CPU time.
 */
const churning = sizeOf({ quick: 8, soak: 50 });
const concurrent = sizeOf({ quick: 12, soak: 200 });
const restarts = sizeOf({ quick: 20, soak: 500 });
/** The timeout of the tests that start or restart many containers, in ms. */
const churnLimitMs = sizeOf({ quick: 300_000, soak: 1_800_000 });
/** The containers ignore SIGTERM, so a restarting daemon would otherwise wait 10 s before it kills them. */
const quickStop = '--stop-timeout=1';

describe.skipIf(skip)('recovery', () => {
  let engine: TestEngine;
  let agent: AgentProcess;

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    agent = new AgentProcess({
      ports: { http: 21_520, dns: 21_620 },
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [`-advertise=${engine.hostAddress}`],
    });
    await agent.start();
  });

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });

  /** Returns the expected ID for each running container, from its SERVICE_ID or its name. */
  async function expected(): Promise<readonly string[]> {
    const names = await engine.docker('ps', '--format', '{{.Names}}|{{.Label "SERVICE_ID"}}');
    return names
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => {
        const [name, id] = line.split('|');
        return id || `${name}:80`;
      })
      .sort();
  }

  /** Returns the registered IDs without the host name prefix. */
  async function actual(path: string): Promise<readonly string[]> {
    const { json } = await agent.get(path);
    // The catalog returns null until a restarted agent has registered its node, which happens after the election.
    const services = (
      path.includes('catalog') ? ((json as { Services: object } | null)?.Services ?? {}) : json
    ) as object;
    return Object.keys(services)
      .filter((id) => id !== 'consul')
      .map((id) => id.split(':').slice(-2).join(':'))
      .sort();
  }

  async function expectCatalogMatches(): Promise<void> {
    const { json } = await agent.get('/v1/agent/self');
    const node = (json as { Config: { NodeName: string } }).Config.NodeName;
    const want = await expected();
    let got: readonly string[] = [];
    await waitUntil(
      () =>
        `the catalog to equal the engine\nengine:  ${want.join(' ')}\ncatalog: ${got.join(' ')}\n${agent.log.slice(-4000)}`,
      async () => {
        got = await actual('/v1/agent/services');
        const catalog = await actual(`/v1/catalog/node/${node}`);
        return got.join() === want.join() && catalog.join() === want.join();
      },
      settleLimitMs,
    );
    expect(got).toEqual(want);
  }

  const names = (count: number, prefix: string): readonly string[] =>
    Array.from({ length: count }, (_, i) => `${prefix}${i}`);

  async function startAll(list: readonly string[], ...args: readonly string[]): Promise<void> {
    // Start four at a time, because the engine is no faster with more.
    const queue = [...list];
    const worker = async (): Promise<void> => {
      for (let name = queue.shift(); name !== undefined; name = queue.shift()) {
        const idLabel = Number(name.replaceAll(/\D/g, '')) % 3 === 0 ? ['-l', `SERVICE_ID=own-${name}:80`] : [];
        await engine.run('--name', name, '-p', '80', ...idLabel, ...args, 'acme/one');
      }
    };
    await Promise.all([worker(), worker(), worker(), worker()]);
  }

  async function removeAll(): Promise<void> {
    const ids = (await engine.docker('ps', '-aq')).split('\n').filter((id) => id !== '');
    if (ids.length > 0) await engine.docker('rm', '-f', ...ids);
    await expectCatalogMatches();
  }

  test(
    `the catalog matches the engine after kill -9 of the agent at random moments while ${churning} containers start, stop and restart`,
    async () => {
      const random = new SeededRandom(seedOr(11));
      const list = names(churning, 'churn');
      await startAll(list);
      await expectCatalogMatches();
      for (let round = 0; round < sizeOf({ quick: 3, soak: 5 }); round++) {
        const churn = (async () => {
          for (let step = 0; step < 10; step++) {
            const name = list[Math.floor(random.next() * list.length)]!;
            const verb = ['stop', 'start', 'restart', 'kill'][Math.floor(random.next() * 4)]!;
            await engine
              .docker(...(verb === 'stop' || verb === 'restart' ? [verb, '-t', '0', name] : [verb, name]))
              .catch(() => '');
          }
        })();
        await new Promise((resolve) => setTimeout(resolve, random.next() * 1_500));
        await agent.kill();
        await churn;
        await agent.start();
        await expectCatalogMatches();
      }
      await removeAll();
    },
    churnLimitMs,
  );

  test(
    `the catalog matches the engine after ${concurrent} containers start concurrently`,
    async () => {
      await startAll(names(concurrent, 'many'));
      await expectCatalogMatches();
    },
    churnLimitMs,
  );

  test(
    `the catalog matches the engine after ${restarts} random container restarts`,
    async () => {
      const random = new SeededRandom(seedOr(12));
      const worker = async (): Promise<void> => {
        for (let done = 0; done < restarts / 4; done += 5) {
          const chosen = Array.from({ length: 5 }, () => `many${Math.floor(random.next() * concurrent)}`);
          // Two workers may pick the same container, in which case the engine rejects one request.
          await engine.docker('restart', '-t', '0', ...chosen).catch(() => '');
        }
      };
      await Promise.all([worker(), worker(), worker(), worker()]);
      await expectCatalogMatches();
      await removeAll();
    },
    churnLimitMs,
  );

  test('the catalog matches the engine after kill -9 of dockerd', async () => {
    await startAll(names(6, 'victim'), quickStop);
    await expectCatalogMatches();
    await engine.killDaemon();
    await new Promise((resolve) => setTimeout(resolve, 500));
    await engine.startDaemon();
    await expectCatalogMatches();
    await removeAll();
  }, 120_000);

  test('the catalog matches the engine after a graceful restart of dockerd, with and without a restart policy', async () => {
    await startAll(names(3, 'plain'), quickStop);
    await startAll(names(3, 'always'), '--restart=always', quickStop);
    await expectCatalogMatches();
    await engine.stopDaemon();
    await engine.startDaemon();
    await expectCatalogMatches();
    await removeAll();
  }, 120_000);
});

describe.skipIf(skip)('recovery with live-restore', () => {
  test('the catalog matches the engine after containers die while the daemon is down', async () => {
    const engine = await startEngine({ own: true, liveRestore: true });
    const agent = new AgentProcess({
      ports: { http: 21_530, dns: 21_630 },
      address: engine.hostAddress,
      netns: engine.netns,
      env: { DOCKER_HOST: engine.host },
      args: [`-advertise=${engine.hostAddress}`],
    });
    try {
      await agent.start();
      const ids = await Promise.all(
        ['a1', 'b1', 'c1'].map((name) => engine.run('--name', name, '-p', '80', 'acme/one')),
      );
      const registered = async (): Promise<number> =>
        Object.keys((await agent.get('/v1/agent/services')).json as object).length;
      await waitUntil('three services', async () => (await registered()) === 3);
      const pid = Number(await engine.docker('inspect', '-f', '{{.State.Pid}}', ids[0]!));
      await engine.stopDaemon();
      // The containers keep running, and the agent keeps their services while the engine is unreachable.
      expect(await registered()).toBe(3);
      process.kill(pid, 'SIGKILL');
      await new Promise((resolve) => setTimeout(resolve, 500));
      await engine.startDaemon();
      await waitUntil(
        () => `two services\n${agent.log.slice(-3000)}`,
        async () => (await registered()) === 2,
        settleLimitMs,
      );
      expect((await engine.docker('ps', '-q')).split('\n')).toHaveLength(2);
    } finally {
      await agent.close();
      await engine.close();
    }
  }, 120_000);
});
