// Tests a client agent's RPC router in virtual time: server selection, retries and timeouts.
import { getEventListeners } from 'node:events';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { CallError } from '../../../../src/base/model/index.ts';
import { isServerFault } from '../../../../src/cluster/router/index.ts';
import { isRead } from '../../../../src/cluster/router/retry-policy.ts';
import { rebalanceDelayMs } from '../../../../src/cluster/router/server-health.ts';
import { RpcError } from '../../../../src/cluster/rpc/index.ts';
import { RateLimit } from '../../../../src/cluster/rpc/rate-limit.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import {
  type Behaviour,
  fails,
  hangs,
  holdMs,
  local,
  probeMethod,
  read,
  responds,
  server,
  settle,
  setUp,
  write,
} from './fake-servers.ts';

describe('server selection', () => {
  test('the first server is used as long as it responds', async () => {
    const { clock, router, calls } = setUp({ s1: responds, s2: responds });
    for (let i = 0; i < 3; i++) await settle(clock, router.caller.call('KVS.Get', read));
    expect(calls).toEqual(['s1 KVS.Get', 's1 KVS.Get', 's1 KVS.Get']);
  });

  test('servers of other datacenters are ignored, and a call fails if there is no server', async () => {
    const { clock, router } = setUp({});
    router.addServer(server('s9', { datacenter: 'dc2' }));
    const call = router.caller.call('KVS.Get', read);
    expect(await settle(clock, call)).toEqual({ value: 'CallError: No known Consul servers', afterMs: 0 });
    expect(router.health.servers).toEqual([]);
  });

  test('a failed server moves to the end of the list once, however many calls fail', async () => {
    const { clock, router, names, behaviour } = setUp({ s1: fails('lost'), s2: responds, s3: responds });
    await Promise.all([1, 2, 3].map(() => settle(clock, router.caller.call('KVS.Get', read))));
    expect(names()).toEqual(['s2', 's3', 's1']);
    behaviour.set('s2', fails('server', 'Permission denied'));
    await settle(clock, router.caller.call('KVS.Get', read));
    expect(names()[0]).toBe('s2');
  });

  test('onServerUp is called for a new server or a changed address, and an address change drops the old connection', async () => {
    let ups = 0;
    const { router, forgotten } = setUp({ s1: responds }, { onServerUp: () => ups++ });
    expect(ups).toBe(1);
    router.addServer(server('s1', { acls: '1' }));
    expect([ups, router.health.servers[0]]).toMatchObject([1, { acls: '1' }]);
    router.addServer(server('s1', { address: '10.0.0.99' }));
    expect([ups, router.health.servers[0]!.address, forgotten]).toEqual([2, '10.0.0.99', ['s1']]);
  });

  test('calls to a removed server are retried on another server', async () => {
    const { clock, router, calls } = setUp({ s1: hangs, s2: responds });
    const call = router.caller.call('KVS.Get', read);
    await clock.advance(0);
    router.removeServer({ name: 's1' });
    expect((await settle(clock, call)).value).toBe('answer');
    expect(calls).toEqual(['s1 KVS.Get', 's2 KVS.Get']);
  });
});

test('the prefix "rpc error making call" is omitted if a Portolan server reports that forwarding the call failed', async () => {
  const rejectsWith = (forwardedKind?: 'lost') => () =>
    Promise.reject(new RpcError('server', 'main did not answer', { forwardedKind }));
  for (const [behaviour, message] of [
    [rejectsWith('lost'), 'main did not answer'],
    [rejectsWith(), 'rpc error making call: main did not answer'],
  ] as const) {
    const { clock, router } = setUp({ s1: behaviour });
    expect((await settle(clock, router.caller.call('KVS.Apply', write))).value).toBe(`CallError: ${message}`);
  }
});

describe('retries', () => {
  const refused = 'dial tcp 10.0.0.1:8300: connect: connection refused';
  test.each([
    { what: 'a read', method: 'KVS.Get', request: read, failure: fails('lost'), tries: 2 },
    { what: 'a read', method: 'KVS.Get', request: read, failure: fails('stream', 'session shutdown'), tries: 2 },
    { what: 'a read', method: 'KVS.Get', request: read, failure: fails('timeout', 'i/o deadline reached'), tries: 1 },
    { what: 'a read', method: 'KVS.Get', request: read, failure: fails('server', 'Permission denied'), tries: 1 },
    { what: 'a write', method: 'KVS.Apply', request: write, failure: fails('connect', refused), tries: 2 },
    { what: 'a write', method: 'KVS.Apply', request: write, failure: fails('lost'), tries: 1 },
    { what: 'a write', method: 'KVS.Apply', request: write, failure: fails('server', 'leadership lost'), tries: 1 },
    {
      what: 'a write that the server could not forward',
      method: 'KVS.Apply',
      request: write,
      failure: fails('server', `rpc error getting client: failed to get conn: ${refused}`),
      tries: 2,
    },
    ...(
      [
        ['connect', 'KVS.Apply', write, 2],
        ['away', 'KVS.Apply', write, 1],
        ['away', 'KVS.Get', read, 1],
        ['lost', 'KVS.Get', read, 2],
        ['lost', 'KVS.Apply', write, 1],
        ['timeout', 'KVS.Get', read, 1],
      ] as const
    ).map(([forwardedKind, method, request, tries]) => ({
      what: `${method}, after the server’s forwarded call failed with "${forwardedKind}"`,
      method,
      request,
      failure: () => Promise.reject(new RpcError('server', 'in words of today', { forwardedKind })),
      tries,
    })),
    {
      what: 'a read whose connection was lost after the server forwarded it',
      method: 'KVS.Get',
      request: read,
      failure: fails('server', 'rpc error making call: EOF'),
      tries: 2,
    },
    {
      what: 'a read that the server could not send to its crashed leader',
      method: 'KVS.Get',
      request: read,
      failure: fails('server', 'rpc error making call: write tcp 10.0.0.1:58803->10.0.0.2:8300: write: broken pipe'),
      tries: 2,
    },
    {
      what: 'a write whose connection was lost after the server forwarded it',
      method: 'KVS.Apply',
      request: write,
      failure: fails('server', 'rpc error making call: EOF'),
      tries: 1,
    },
  ] as const)(
    'after a failure of $what, the total number of attempts is $tries',
    async ({ method, request, failure, tries }) => {
      const { clock, router, calls } = setUp({ s1: failure, s2: responds });
      await settle(clock, router.caller.call(method, request));
      expect(calls.filter((call) => call.includes('KVS'))).toHaveLength(tries);
    },
  );

  test('while there is no leader, calls are retried with delays until the RPC hold timeout expires', async () => {
    const leaderless = fails('server', 'No cluster leader');
    const { clock, router, calls, counts } = setUp({ s1: leaderless, s2: leaderless });
    const { value, afterMs } = await settle(clock, router.caller.call('KVS.Apply', write));
    expect(value).toBe('CallError: rpc error making call: No cluster leader');
    expect(afterMs).toBeGreaterThanOrEqual(holdMs);
    expect(afterMs).toBeLessThan(holdMs + 1_000);
    // The attempts are 0 to 437 ms apart, so more than 16 fit into the hold time of 7 s.
    expect(calls.length).toBeGreaterThan(16);
    expect(counts.get('client.rpc.failed')).toBe(calls.length);
    expect(counts.get('client.rpc')).toBe(calls.length);
  });

  const busy = 'rate limit exceeded, try again later or against a different server';
  const busyLeader = 'rate limit exceeded for operation that can only be performed by the leader, try again later';

  test('a call that a newer server rate-limits is retried on another server', async () => {
    const { clock, router, calls, names } = setUp({ s1: fails('server', busy), s2: responds });
    const { value, afterMs } = await settle(clock, router.caller.call('KVS.Apply', write));
    expect([value, afterMs, calls, names()[0]]).toEqual(['answer', 0, ['s1 KVS.Apply', 's2 KVS.Apply'], 's2']);
  });

  test.each([
    ['all servers rate-limit a call', busy],
    ['the leader rate-limits a call', busyLeader],
  ])('when %s, it is retried with backoff', async (_, text) => {
    const rateLimited = fails('server', text);
    const { clock, router, calls, behaviour } = setUp({ s1: rateLimited, s2: rateLimited });
    const refused = await settle(clock, router.caller.call('KVS.Apply', write));
    expect(refused.value).toContain(text);
    expect(calls.length).toBeGreaterThan(2);
    expect(calls.length).toBeLessThan(16);
    clock.after(1_000, () => behaviour.set('s1', responds).set('s2', responds));
    expect((await settle(clock, router.caller.call('KVS.Apply', write))).value).toBe('answer');
  });

  test('a call that is being retried for lack of a leader succeeds when a leader is elected', async () => {
    const { clock, router, behaviour } = setUp({ s1: fails('server', 'No cluster leader') });
    clock.after(3_000, () => behaviour.set('s1', responds));
    const { value, afterMs } = await settle(clock, router.caller.call('KVS.Apply', write));
    expect(value).toBe('answer');
    expect(afterMs).toBeLessThan(3_600);
  });

  test('a call fails after one attempt per server if none is reachable', async () => {
    const down = fails('connect', refused);
    const { clock, router, calls } = setUp({ s1: down, s2: down, s3: down });
    const { value, afterMs } = await settle(clock, router.caller.call('KVS.Get', read));
    expect(value).toContain('failed to get conn');
    expect([afterMs, calls.length]).toEqual([0, 3]);
  });

  test('a blocking query continues on another server with its remaining wait time', async () => {
    const { clock, router, requests, behaviour } = setUp({ s1: hangs, s2: hangs });
    const call = router.caller.call('KVS.Get', { ...read, MinQueryIndex: 7, MaxQueryTime: 60e9 });
    await clock.advance(40_000);
    behaviour.set('s2', responds);
    router.removeServer({ name: 's1' });
    expect((await settle(clock, call)).value).toBe('answer');
    expect(requests).toMatchObject([{ MaxQueryTime: 60e9 }, { MinQueryIndex: 7, MaxQueryTime: 20e9 }]);
  });
});

describe('an unresponsive server', () => {
  test('an unresponsive server is pinged, and replaced if the ping fails', async () => {
    const { clock, router, calls, names, forgotten } = setUp({ s1: hangs, s2: responds });
    const reads = [1, 2, 3].map(() => router.caller.call('KVS.Get', read));
    const writing = router.caller.call('KVS.Apply', write);
    const { value, afterMs } = await settle(clock, Promise.all(reads));
    expect(value).toEqual(['answer', 'answer', 'answer']);
    expect(afterMs).toBe(200);
    // The write is not retried, because its outcome is unknown.
    expect((await settle(clock, writing)).value).toContain('session shutdown');
    expect([names()[0], forgotten]).toEqual(['s2', ['s1']]);
    expect(calls.filter((call) => call === `s1 ${probeMethod}`)).toHaveLength(1);
  });

  test('the router pings a server when a non-blocking call is slow, and keeps using the server if it responds', async () => {
    const slow: Behaviour = (method, request, signal) =>
      (method === probeMethod ? responds : hangs)(method, request, signal);
    const { clock, router, calls, names } = setUp({ s1: slow, s2: slow });
    const { signal } = new AbortController();
    void router.caller.call('KVS.Get', { ...read, MinQueryIndex: 1 }, signal);
    await clock.advance(60_000);
    expect(calls).toEqual(['s1 KVS.Get']);
    void router.caller.call('KVS.Get', read, signal);
    await clock.advance(60_000);
    expect(calls).toEqual(['s1 KVS.Get', 's1 KVS.Get', `s1 ${probeMethod}`, 's2 KVS.Get']);
    expect(names()[0]).toBe('s1');
  });
});

describe('a cancelled call', () => {
  test('a cancelled call rejects with the abort reason, both in flight and between retries', async () => {
    for (const behaviour of [hangs, fails('server', 'No cluster leader')]) {
      const { clock, router, counts } = setUp({ s1: behaviour });
      const abort = new AbortController();
      const call = router.caller.call('KVS.Get', read, abort.signal);
      await clock.advance(500);
      const failed = counts.get('client.rpc.failed') ?? 0;
      abort.abort(new Error('enough'));
      expect((await settle(clock, call)).value).toBe('Error: enough');
      await clock.advance(10_000);
      expect(counts.get('client.rpc.failed') ?? 0).toBe(failed);
      expect(getEventListeners(abort.signal, 'abort')).toHaveLength(0);
    }
  });

  test('a pending call fails when the agent stops, and so do later calls', async () => {
    const { clock, router } = setUp({ s1: fails('server', 'No cluster leader') });
    const call = router.caller.call('KVS.Get', read);
    await clock.advance(10);
    router.stop();
    expect((await settle(clock, call)).value).toBe('CallError: the agent is shutting down');
    expect((await settle(clock, router.caller.call('KVS.Get', read))).value).toBe(
      'CallError: the agent is shutting down',
    );
  });
});

describe('periodic rebalancing', () => {
  test('periodic rebalancing switches to another server that responds', async () => {
    const { clock, router, calls, names } = setUp({ s1: responds, s2: fails('connect'), s3: responds });
    router.health.start();
    await clock.advance(119_000);
    expect(new Set(calls)).toEqual(new Set([`s1 ${probeMethod}`]));
    const first = new Set<string>();
    for (let round = 0; round < 12; round++) {
      await clock.advance(180_000);
      first.add(names()[0]!);
    }
    expect([...first].toSorted()).toEqual(['s1', 's3']);
    expect(names().toSorted()).toEqual(['s1', 's2', 's3']);
    router.stop();
  });

  test('periodic rebalancing changes nothing if no server responds', { tags: 'ci' }, async () => {
    const { clock, router, names } = setUp({ s1: fails('connect'), s2: fails('connect') });
    router.health.start();
    await clock.advance(10_000);
    const order = names();
    for (let round = 0; round < 6; round++) {
      await clock.advance(180_000);
      expect(names()).toEqual(order);
    }
    router.stop();
  });

  test.each([
    { members: 1, servers: 1, minMs: 120_000, maxMs: 180_000 },
    { members: 10_000, servers: 3, minMs: 120_000, maxMs: 180_000 },
    { members: 100_000, servers: 1, minMs: 1_562_500, maxMs: 1_562_500 },
    { members: 100_000, servers: 5, minMs: 312_500, maxMs: 312_500 },
  ])(
    'with $members members and $servers servers, the rebalancing interval is within the expected bounds',
    ({ members, servers, minMs, maxMs }) => {
      const random = new SeededRandom(5);
      for (let i = 0; i < 20; i++) {
        const delayMs = rebalanceDelayMs(members, servers, random);
        expect(delayMs).toBeGreaterThanOrEqual(minMs);
        expect(delayMs).toBeLessThanOrEqual(maxMs);
      }
    },
  );
});

test('the server list contains each current server once after any sequence of operations', async () => {
  const step = fc.record({
    act: fc.constantFrom('add', 'remove', 'failed', 'shuffle'),
    who: fc.integer({ max: 6, min: 1 }),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const { health } = setUp({}).router;
      const model = new Set<string>();
      for (const { act, who: serverNumber } of steps) {
        const name = `s${serverNumber}`;
        const status = health.next(new Set([...model].filter((other) => other !== name)));
        if (act === 'add') {
          health.add(server(name));
          model.add(name);
        } else if (act === 'remove') {
          expect(health.remove(name) !== undefined).toBe(model.delete(name));
        } else if (status !== undefined && act === 'failed') health.demote(status);
        else if (status !== undefined) {
          health.prefer(status);
          expect(health.next()).toBe(status);
        }
        expect(health.servers.map((known) => known.name).toSorted()).toEqual([...model].toSorted());
      }
    }),
  );
});

describe('the RPC rate limit', () => {
  test('the RPC rate limit allows a burst and then the configured rate', async () => {
    const clock = new VirtualClock();
    const limit = new RateLimit(clock, () => ({ rpcRate: 10, rpcMaxBurst: 5 }));
    const taken = (): number => Array.from({ length: 20 }, () => limit.take()).filter(Boolean).length;
    expect(taken()).toBe(5);
    await clock.advance(300);
    expect(taken()).toBe(3);
    await clock.advance(60_000);
    expect(taken()).toBe(5);
  });

  test.each([3, 7, 0.7])(
    'the RPC rate limit with a burst of 1 allows every call that stays below the rate of %d per second',
    async (rpcRate) => {
      const clock = new VirtualClock();
      const limit = new RateLimit(clock, () => ({ rpcRate, rpcMaxBurst: 1 }));
      for (let call = 0; call < 100; call++) {
        await clock.advance(1500);
        expect([limit.take(), limit.take()]).toEqual([true, false]);
      }
    },
  );

  test.each([-1, 0, Infinity, Number.NaN])('the RPC rate limit is disabled by the rate %d', (rpcRate) => {
    const limit = new RateLimit(new VirtualClock(), () => ({ rpcRate, rpcMaxBurst: 0 }));
    expect(Array.from({ length: 100 }, () => limit.take()).every(Boolean)).toBe(true);
  });

  test('the RPC rate limit rejects with Consul’s message and increments a counter', async () => {
    const { clock, router, counts } = setUp({ s1: responds }, { limits: () => ({ rpcRate: 1, rpcMaxBurst: 1 }) });
    expect((await settle(clock, router.caller.call('KVS.Get', read))).value).toBe('answer');
    const { value } = await settle(clock, router.caller.call('KVS.Get', read));
    expect(value).toBe('CallError: RPC rate limit exceeded');
    expect(counts.get('client.rpc.exceeded')).toBe(1);
  });
});

test.each([
  ['Catalog.Register', { Checks: [null] }],
  ['Coordinate.Update', { Coord: null }],
  ['PreparedQuery.Apply', { Query: null }],
  ['Intention.Match', {}],
  ['Txn.Apply', { Ops: [{}, null] }],
  ['ConnectCA.ConfigurationSet', { Config: null }],
  ['Internal.KeyringOperation', { Operation: 'list' }],
] as const)('a %s request that would crash a Consul server is rejected before it is sent', async (method, request) => {
  const { clock, router, calls } = setUp({ s1: responds });
  expect((await settle(clock, router.caller.call(method, { ...local, ...request }))).value).toMatch(/^CallError/);
  expect(calls).toEqual([]);
});

test('isRead distinguishes reads from writes', () => {
  expect((['KVS.Apply', 'Catalog.Register', 'ACL.Login', 'Internal.EventFire'] as const).map(isRead)).toEqual(
    Array.from({ length: 4 }, () => false),
  );
  expect((['KVS.Get', 'Txn.Read', 'Session.Renew', 'ACL.RoleResolve'] as const).map(isRead)).toEqual(
    Array.from({ length: 4 }, () => true),
  );
});

test.each<[Error, boolean]>([
  [new CallError('No cluster leader'), true],
  [new CallError('No known Consul servers'), true],
  [new CallError('RPC rate limit exceeded'), true],
  [new CallError('node is not the leader'), true],
  [new CallError('Permission denied'), false],
  [new CallError('x', { cause: new RpcError('connect', 'refused') }), true],
  [new CallError('x', { cause: new RpcError('timeout', 'late') }), true],
  [new CallError('x', { cause: new RpcError('server', 'No cluster leader') }), true],
  [new CallError('x', { cause: new RpcError('server', 'Permission denied') }), false],
  [new CallError('x', { cause: new RpcError('aborted', 'enough') }), false],
  [new Error('No cluster leader'), false],
])('for the error %s, isServerFault returns %s', (error, fault) => {
  expect(isServerFault(error)).toBe(fault);
});
