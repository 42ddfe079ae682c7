import { beforeEach, describe, expect, test } from 'vitest';
import type { Metrics } from '../../../../../src/base/interfaces/index.ts';
import { autopilotDefaults, memberStatus, type ServerStats } from '../../../../../src/base/model/index.ts';
import { createMetrics } from '../../../../../src/platform/metrics/interval-aggregation.ts';
import { suffrage } from '../../../../../src/cluster/raft/index.ts';
import type { Consensus } from '../../../../../src/cluster/server/index.ts';
import { LanServers } from '../../../../../src/cluster/server/lan-servers.ts';
import { Autopilot } from '../../../../../src/cluster/server/leader/autopilot.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { idOf, serverMember, statusFromGossip } from '../members.ts';

const healthIntervalMs = 2000;
let clock: VirtualClock;
let store: StateStore;
let lan: LanServers;
let servers: { Suffrage: 0 | 1; ID: string; Address: string }[];
let stats: Map<string, ServerStats | Error>;
/** Returns a server's Raft statistics. */
let fetchStats: (name: string) => Promise<ServerStats>;
/** The IDs of the servers that respond over RPC regardless of gossip. */
let responding: Set<string>;
let actions: string[];
let autopilot: Autopilot;
let createAutopilot: (healthIntervalMs: number, awaitsReplacements?: boolean, metrics?: Metrics) => Autopilot;

const healthyStats: ServerStats = { LastContact: '12.5ms', LastTerm: 3, LastIndex: 1000 };

beforeEach(() => {
  clock = new VirtualClock();
  store = new StateStore();
  lan = new LanServers('dc1');
  servers = [];
  stats = new Map();
  actions = [];
  responding = new Set();
  fetchStats = async (name) => {
    const result = stats.get(name)!;
    if (result instanceof Error) throw result;
    return result;
  };
  for (const number of [1, 2, 3]) add(number);
  const log = {
    get configuration() {
      return { Servers: servers };
    },
    lastTerm: 3,
    lastIndex: 1000,
    leaderAddress: '10.0.0.1:8300',
    addVoter: async (id: string) => {
      actions.push(`promote ${id}`);
      servers = servers.map((server) => (server.ID === id ? { ...server, Suffrage: suffrage.voter } : server));
    },
    removeServer: async (id: string) => {
      actions.push(`remove ${id}`);
      servers = servers.filter(({ ID }) => ID !== id);
    },
  } as unknown as Consensus;
  createAutopilot = (healthIntervalMs, awaitsReplacements = false, metrics = silentMetrics) =>
    new Autopilot({
      store,
      log,
      lan,
      clock,
      logger: silentLogger,
      metrics,
      healthIntervalMs,
      awaitsReplacements,
      statusOf: (id, address) => (responding.has(id) ? 'running' : statusFromGossip(lan)(id, address)),
      statsOf: ({ name }) => fetchStats(name),
      forceLeave: async (name) => void actions.push(`force-leave ${name}`),
    });
  autopilot = createAutopilot(healthIntervalMs);
});

function add(number: number, Suffrage: 0 | 1 = suffrage.voter): void {
  servers.push({ Suffrage, ID: idOf(number), Address: `10.0.0.${number}:8300` });
  lan.update(serverMember(number));
  stats.set(`s${number}`, healthyStats);
}

function settings(more: Partial<typeof autopilotDefaults>): void {
  store.apply(store.lastIndex + 2, {
    type: 'Autopilot',
    request: {
      Datacenter: 'dc1',
      CAS: false,
      Config: { ...autopilotDefaults, ...more, CreateIndex: 0, ModifyIndex: 0 },
    },
  });
}

async function healthOf(number: number) {
  autopilot.start();
  await clock.advance(1);
  return autopilot.health.Servers.find(({ ID }) => ID === idOf(number));
}

describe('health', () => {
  test('a former leader stops reporting the gauges', async () => {
    const { metrics, prometheus, stop } = createMetrics({ clock, hostName: null, prometheusRetentionMs: 60_000 });
    const leader = createAutopilot(healthIntervalMs, false, metrics);
    leader.start();
    await clock.advance(120_000);
    expect(prometheus()!.match(/^consul.*/gm)).toEqual([
      'consul_autopilot_failure_tolerance 1',
      'consul_autopilot_healthy 1',
    ]);
    leader.stop();
    await clock.advance(60_001);
    expect(prometheus()).toBe('');
    stop();
  });

  test('server health is reported for all servers', async () => {
    expect(autopilot.health).toEqual({ Healthy: false, FailureTolerance: 0, Servers: [] });
    expect(await healthOf(1)).toEqual({
      ID: idOf(1),
      Name: 's1',
      Address: '10.0.0.1:8300',
      SerfStatus: 'alive',
      Version: '1.8.7',
      Leader: true,
      LastContact: 12.5e6,
      LastTerm: 3,
      LastIndex: 1000,
      Healthy: true,
      Voter: true,
      StableSince: clock.wallMs() - 1,
    });
    expect(autopilot.health).toMatchObject({ Healthy: true, FailureTolerance: 1 });
    autopilot.stop();
    expect(autopilot.health.Servers).toEqual([]);
    expect(clock.pendingTimers).toBe(0);
  });

  test.each<[string, Partial<ServerStats>, boolean]>([
    ['is good for the leader itself', { LastContact: '0' }, true],
    ['is good at the last-contact threshold', { LastContact: '200ms' }, true],
    ['is bad beyond the last-contact threshold', { LastContact: '200.1ms' }, false],
    ['is bad for a server that never had a leader', { LastContact: 'never' }, false],
    ['is bad if the last contact cannot be parsed', { LastContact: 'recently' }, false],
    ['is bad for a server in another term', { LastTerm: 2 }, false],
    ['is good for a server that lags by exactly MaxTrailingLogs entries', { LastIndex: 750 }, true],
    ['is bad for a server that lags by more than MaxTrailingLogs entries', { LastIndex: 749 }, false],
  ])('server health %s', async (_, more, expected) => {
    stats.set('s2', { ...healthyStats, ...more });
    expect((await healthOf(2))?.Healthy).toBe(expected);
    expect(autopilot.health).toMatchObject({ Healthy: expected, FailureTolerance: expected ? 1 : 0 });
  });

  test('server health uses the configured thresholds', async () => {
    settings({ LastContactThreshold: 1e9, MaxTrailingLogs: 900 });
    stats.set('s2', { ...healthyStats, LastContact: '900ms', LastIndex: 100 });
    expect((await healthOf(2))?.Healthy).toBe(true);
  });

  test('server health is bad for unresponsive, failed and unknown servers', async () => {
    stats.set('s2', new Error('connection refused'));
    lan.update(serverMember(3, { Status: memberStatus.failed }));
    servers.push({ Suffrage: suffrage.voter, ID: idOf(9), Address: '10.0.0.9:8300' });
    expect(await healthOf(2)).toMatchObject({ Healthy: false, SerfStatus: 'alive', LastIndex: 0 });
    expect(await healthOf(3)).toMatchObject({ Healthy: false, SerfStatus: 'failed' });
    expect(await healthOf(9)).toMatchObject({ Healthy: false, SerfStatus: 'none', Name: '' });
  });

  test('server health is polled every two seconds, and StableSince records the last change', async () => {
    const since = (await healthOf(2))!.StableSince;
    await clock.advance(healthIntervalMs);
    expect(await healthOf(2)).toMatchObject({ StableSince: since });
    stats.set('s2', new Error('connection refused'));
    await clock.advance(healthIntervalMs);
    expect(await healthOf(2)).toMatchObject({ Healthy: false, StableSince: since + 2 * healthIntervalMs });
  });

  test('with a very short configured interval, server health is polled less often while it stays the same', async () => {
    let polls = 0;
    const usual = fetchStats;
    fetchStats = (name) => {
      if (name === 's1') polls++;
      return usual(name);
    };
    autopilot = createAutopilot(10);
    autopilot.start();
    await clock.advance(60_000);
    expect(polls).toBeLessThan(60);
    stats.set('s2', new Error('connection refused'));
    await clock.advance(2_000);
    const before = polls;
    await clock.advance(100);
    expect(polls - before).toBeLessThanOrEqual(4);
    expect(autopilot.health.Healthy).toBe(false);
  });

  test('server health is not polled again while a request is pending', async () => {
    let polls = 0;
    fetchStats = (name) => {
      if (name === 's2') polls++;
      return name === 's2' ? new Promise(() => undefined) : Promise.resolve(healthyStats);
    };
    autopilot.start();
    await clock.advance(10 * healthIntervalMs);
    expect(polls).toBe(1);
  });
});

describe('promotion', () => {
  test('a non-voter is promoted only after it has been healthy for the stabilization time', async () => {
    add(4, suffrage.nonvoter);
    stats.set('s4', new Error('starting'));
    autopilot.start();
    await clock.advance(5_000);
    stats.set('s4', healthyStats);
    await clock.advance(14_999);
    expect(actions).toEqual([]);
    await clock.advance(1);
    expect(actions).toEqual([`promote ${idOf(4)}`]);
    await clock.advance(60_000);
    expect(actions).toEqual([`promote ${idOf(4)}`]);
  });

  test.each([-3_600_000, 3_600_000])(
    'the time until a non-voter is promoted is not affected by a wall clock step of %i ms',
    async (stepMs) => {
      settings({ ServerStabilizationTime: 15e9 });
      add(4, suffrage.nonvoter);
      autopilot.start();
      await clock.advance(1_000);
      clock.jumpWall(stepMs);
      await clock.advance(18_000);
      expect(actions).toEqual([]);
      await clock.advance(1_000);
      expect(actions).toEqual([`promote ${idOf(4)}`]);
    },
  );

  test('promotion uses the configured stabilization time', async () => {
    settings({ ServerStabilizationTime: 60e9 });
    add(4, suffrage.nonvoter);
    autopilot.start();
    await clock.advance(59_999);
    expect(actions).toEqual([]);
    await clock.advance(10_000);
    expect(actions).toEqual([`promote ${idOf(4)}`]);
  });
});

describe('dead servers', () => {
  const fail = (number: number) => lan.update(serverMember(number, { Status: memberStatus.failed }));
  const removal = (number: number) => [`remove ${idOf(number)}`, `force-leave s${number}`];
  const runCleanup = async (): Promise<string[]> => {
    autopilot.start();
    await autopilot.removeDeadServers();
    return actions;
  };

  test('dead servers are removed if the others keep a quorum', async () => {
    fail(2);
    expect(await runCleanup()).toEqual(removal(2));
  });

  test('dead servers are removed from Raft if they are not in the gossip pool', async () => {
    lan.remove('s2');
    expect(await runCleanup()).toEqual([`remove ${idOf(2)}`]);
  });

  test.each([() => fail(2), () => lan.remove('s2')])('a server that responds over RPC is not dead', async (forge) => {
    responding.add(idOf(2));
    forge();
    expect(await runCleanup()).toEqual([]);
  });

  test('dead servers are kept if too many are dead', async () => {
    fail(2);
    lan.remove('s3');
    expect(await runCleanup()).toEqual([]);
  });

  test('dead servers are kept if fewer than MinQuorum would remain', async () => {
    settings({ MinQuorum: 3 });
    fail(2);
    expect(await runCleanup()).toEqual([]);
  });

  test.each([
    ['is kept while it has no replacement', () => undefined, []],
    ['is removed once its replacement votes', () => add(4), removal(2)],
    ['is removed if the stored MinQuorum allows it', () => settings({ MinQuorum: 1 }), removal(2)],
  ])('if replacements are awaited, a dead voter %s', async (_, prepare, expected) => {
    autopilot = createAutopilot(healthIntervalMs, true);
    prepare();
    fail(2);
    expect(await runCleanup()).toEqual(expected);
  });

  test.each([
    ['replacements are awaited', () => (autopilot = createAutopilot(healthIntervalMs, true))],
    ['MinQuorum is 5', () => settings({ MinQuorum: 5 })],
  ])('if %s, each replacement removes one of two dead voters', async (_, prepare) => {
    prepare();
    for (const number of [4, 5]) add(number);
    for (const number of [6, 7]) add(number, suffrage.nonvoter);
    fail(2);
    fail(3);
    autopilot.start();
    await clock.advance(20_000);
    expect(actions).toEqual([`promote ${idOf(6)}`, ...removal(2), `promote ${idOf(7)}`, ...removal(3)]);
  });

  test.each([
    ['is declared dead', () => fail(2), [...removal(2), `promote ${idOf(5)}`]],
    ['has been unhealthy for a minute', () => clock.advance(40_000), [`promote ${idOf(5)}`]],
  ])('a second promotion waits until an unhealthy voter %s', async (_, proceed, expected) => {
    autopilot = createAutopilot(healthIntervalMs, true);
    for (const number of [4, 5]) add(number, suffrage.nonvoter);
    stats.set('s2', new Error('connection refused'));
    autopilot.start();
    await clock.advance(25_000);
    expect(actions.splice(0)).toEqual([`promote ${idOf(4)}`]);
    await proceed();
    await clock.advance(10_000);
    expect(actions).toEqual(expected);
  });

  test('dead servers are always removed if they are non-voters', async () => {
    add(4, suffrage.nonvoter);
    fail(4);
    fail(2);
    fail(3);
    expect(await runCleanup()).toEqual(removal(4));
  });

  test('dead servers are ignored if they are not in the Raft configuration', async () => {
    lan.update(serverMember(8, { Status: memberStatus.failed }));
    expect(await runCleanup()).toEqual([]);
  });

  test('dead servers are kept if cleanup is disabled', async () => {
    settings({ CleanupDeadServers: false });
    fail(2);
    expect(await runCleanup()).toEqual([]);
  });

  test('autopilot checks for dead servers every ten seconds', async () => {
    autopilot.start();
    fail(2);
    await clock.advance(9_999);
    expect(actions).toEqual([]);
    await clock.advance(1);
    expect(actions).toEqual(removal(2));
  });
});
