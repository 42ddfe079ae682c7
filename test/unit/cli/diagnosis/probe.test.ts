// Tests the probe of `doctor NAME`, and the container in which it runs.
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { nodeSystem, probeCall, type ProbeRequest } from '../../../../src/cli/diagnosis/index.ts';
import { losesLargePackets } from '../../../../src/cli/diagnosis/probe/packet-size.ts';
import { probeInContainer } from '../../../../src/cli/diagnosis/trace/probe-container.ts';
import type { Connection, Lookup, ProbeSystem } from '../../../../src/cli/diagnosis/probe/system.ts';
import { describeContainer } from '../../../../src/cli/diagnosis/trace/callers.ts';
import type { HelperContainer } from '../../../../src/base/interfaces/index.ts';
import { container, emptySystem, engineOf, resolver } from './scene.ts';

const request: ProbeRequest = {
  name: 'db',
  ports: [80],
  targets: [],
  hosts: [],
  agentResolver: resolver,
  agentName: 'consul.service.consul',
  alternatives: [],
};
const probe = (changes: Partial<ProbeSystem>) => probeCall(emptySystem(changes), request);
const [found, failed]: readonly [Lookup, Lookup] = [
  { addresses: ['10.0.0.9'] },
  { addresses: [], error: 'temporary failure' },
];

/** Returns a function that gives these results in turn, and then repeats the last. */
function inTurn<T>(...results: readonly T[]): () => Promise<T> {
  let calls = 0;
  return async () => results[Math.min(calls++, results.length - 1)]!;
}

describe('the call', () => {
  test.each([
    [
      'the default bridge',
      'search lan\nnameserver 172.17.0.1\nnameserver fd00::53\n# nameserver 10.0.0.9',
      [resolver, 'fd00::53'],
    ],
    ['a Compose network', 'nameserver 127.0.0.11\n# ExtServers: [172.17.0.1 host(10.0.0.53)]', [resolver, '10.0.0.53']],
    ['a Compose network before Docker 26', 'nameserver 127.0.0.11\noptions ndots:0', []],
  ])('reads the resolvers of %s', async (_, text, resolvers) => {
    expect(await probe({ readFile: async () => text })).toMatchObject({ resolvers, isResolvConfDenied: false });
  });

  test.each([
    ['10.0.0.9 other DB', true],
    ['10.0.0.9 db-1 # db', false],
  ])('finds the name in the hosts file %j: %s', async (text, isInHostsFile) => {
    expect(await probe({ readFile: async () => text })).toMatchObject({ isInHostsFile });
  });

  test.each([
    ['nameserver 127.0.0.11\nnameserver 10.0.0.53', { usesDockerResolver: true, isResolvConfDenied: false }],
    ['nameserver 10.0.0.53\nnameserver 127.0.0.11', { usesDockerResolver: false }],
    [undefined, { usesDockerResolver: false, isResolvConfDenied: true, resolvers: [] }],
  ])('reads the resolver settings %j', async (text, expected) => {
    expect(await probe({ readFile: async () => text })).toMatchObject(expected);
  });

  test.each<[Connection, number]>([
    ['connected', 1],
    ['closed', 1],
    ['refused', 3],
    ['timed out', 3],
  ])('tries a connection with the result "%s" %i times', async (result, times) => {
    const connect = vi.fn<ProbeSystem['connect']>(async (endpoint) => ({ ...endpoint, result }));
    await probe({ resolve: inTurn(found), connect });
    // A connection that does not open is then made once from a source port that the hosts record.
    const hasSourcePort = connect.mock.calls.map(([, sourcePort]) => sourcePort !== undefined);
    expect(hasSourcePort).toEqual([...Array.from({ length: times }, () => false), ...(times > 1 ? [true] : [])]);
  });

  test('dials at most eight addresses, and tests the paths to at most eight hosts', async () => {
    const addresses = Array.from({ length: 9 }, (_, at) => `10.0.0.${at + 1}`);
    const system = emptySystem({ resolve: inTurn({ addresses }), isDatagramRefused: async (_, bytes) => bytes === 1 });
    const { attempts, hostsWithoutLargePackets } = await probeCall(system, { ...request, hosts: addresses });
    expect(attempts.map(({ host }) => host)).toEqual(addresses.slice(0, 8));
    expect(hostsWithoutLargePackets).toEqual(addresses.slice(0, 8));
  });

  test.each([
    ['has addresses', found, [80], ['10.0.0.9']],
    ['gives no destination', found, [], ['10.0.0.7']],
    ['does not resolve', failed, [80], []],
  ])('selects the destinations if the name %s', async (_, lookup, ports, hosts) => {
    const targets = [{ host: '10.0.0.7', port: 81 }];
    const { attempts } = await probeCall(emptySystem({ resolve: inTurn(lookup) }), { ...request, ports, targets });
    expect(attempts.map(({ host }) => host)).toEqual(hosts);
  });

  const silent: Lookup = { addresses: [], error: 'no response' };
  test.each([
    ['neither query', [silent, silent], { isAgentSilent: true, isKnownToAgent: false }],
    ['only the query for its own name', [silent, found], { isAgentSilent: false, isKnownToAgent: false }],
    ['both queries', [found, found], { isAgentSilent: false, isKnownToAgent: true, lookup: failed }],
  ])('reports an agent that is not the resolver and responds to %s', async (_, replies, expected) => {
    expect(await probe({ resolve: inTurn(failed, failed, failed, found), query: inTurn(...replies) })).toMatchObject(
      expected,
    );
  });

  test.each<[Connection, string[]]>([
    ['connected', []],
    ['refused', ['good']],
  ])('if one of two ports has the result "%s", recommends %j', async (result, usableNames) => {
    const system = emptySystem({
      resolve: inTurn(found),
      connect: async (endpoint) => ({ ...endpoint, result: endpoint.port === 80 ? 'connected' : result }),
      query: async (name) => (name === 'good' ? found : failed),
    });
    const outcome = await probeCall(system, { ...request, ports: [80, 81], alternatives: ['bad', 'good'] });
    expect(outcome).toMatchObject({ usableNames, isAgentSilent: false, isKnownToAgent: false });
  });

  test('repeats a failed lookup and a failed connection', async () => {
    const results = inTurn<Connection>('timed out', 'refused', 'connected');
    const connect: ProbeSystem['connect'] = async (endpoint) => ({ ...endpoint, result: await results() });
    expect(await probe({ resolve: inTurn(failed, failed, found), connect })).toMatchObject({
      lookup: found,
      attempts: [{ result: 'connected' }],
    });
  });

  test('does not repeat a lookup that the resolver has repeated itself', async () => {
    let nowMs = 0;
    const clock = { ...emptySystem().clock, monotonicMs: () => (nowMs += 10_000) };
    expect(await probe({ clock, resolve: inTurn(failed, found) })).toMatchObject({ lookup: failed });
  });

  test("repeats the lookup once more if the caller's resolver turns out to respond", async () => {
    const readFile = async (): Promise<string> => `nameserver ${resolver}`;
    const result = await probe({ resolve: inTurn(failed, failed, failed, found), query: async () => found, readFile });
    expect(result).toMatchObject({ lookup: found, attempts: [{ host: '10.0.0.9' }] });
  });
});

test.each([
  ['refuses both sizes', [true], true, false],
  ['drops all datagrams', [false], false, false],
  ['loses only the first large datagrams', [false, false, true], true, false],
  ['loses all large datagrams', [false], true, true],
])('the MTU of a path that %s is judged', async (_, large, small, isLost) => {
  const isLargeRefused = inTurn(...large);
  const system = emptySystem({ isDatagramRefused: async (_to, bytes) => (bytes > 1_400 ? isLargeRefused() : small) });
  expect(await losesLargePackets(system, '10.0.0.2')).toBe(isLost);
});

describe("the probe's container", () => {
  const networks = { apps: '172.18.0.2', other: '172.19.0.2' };
  const joined = { hostConfig: { NetworkMode: 'container:app' } };
  const copied = {
    hostConfig: { NetworkMode: 'apps', Dns: [resolver] },
    networks: ['other'],
    labels: { 'com.docker.compose.project': 'shop' },
  };

  /** @param meanwhile runs during each probe. */
  async function helpersFor(Status: string, meanwhile?: (state: { StartedAt: string; Running: boolean }) => void) {
    const app = container('app', { networks, project: 'shop', Status });
    const helpers: HelperContainer[] = [];
    const engine = engineOf([app], emptySystem(), helpers);
    const runHelper = async (helper: HelperContainer) => {
      const lines = await engine.runHelper(helper);
      if (helpers.length === 1) meanwhile?.(app.State);
      return lines;
    };
    const { signal } = new AbortController();
    await probeInContainer(
      { ...engine, runHelper } as never,
      await describeContainer(engine as never, 'app', [], signal),
      request,
      signal,
    );
    return helpers;
  }

  test.each([
    ['running', joined],
    ['paused', joined],
    ['restarting', copied],
    ['exited', copied],
  ])('gets the networks of a caller that is %s', async (state, expected) => {
    expect(await helpersFor(state)).toMatchObject([expected]);
  });

  test('runs again if the caller has restarted meanwhile', async () => {
    expect(await helpersFor('running', (state) => (state.StartedAt = 'later'))).toMatchObject([joined, copied]);
  });

  test('runs again if the caller has entered a restart loop meanwhile', async () => {
    expect(await helpersFor('running', (state) => Object.assign(state, { Restarting: true }))).toMatchObject([
      joined,
      copied,
    ]);
  });

  test('runs again if it could not join a caller that has just exited', async () => {
    const fail = (state: { Running: boolean }): never => {
      state.Running = false;
      throw new Error('cannot join network');
    };
    expect(await helpersFor('running', fail)).toMatchObject([joined, copied]);
  });
});

test.each([
  [
    'an error message and closes',
    (socket: Socket) => socket.end('-DENIED protected mode\r\nmore'),
    { result: 'closed', greeting: '-DENIED protected mode' },
  ],
  ['its response and closes', (socket: Socket) => socket.end('12:00'), { result: 'connected', greeting: '12:00' }],
  [
    'a binary header',
    (socket: Socket) => socket.write('E\0\0\0\u001Bj\u0004Host is blocked'),
    { result: 'connected', greeting: 'Host is blocked' },
  ],
  ['nothing and closes', (socket: Socket) => socket.end(), { result: 'closed' }],
])('a real connection to a server that sends %s', async (_, greet, expected) => {
  const server = createServer((socket) => greet(socket.on('error', () => undefined)));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const attempt = await nodeSystem.connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  expect(attempt).toMatchObject({ ...expected, source: '127.0.0.1' });
});

test('a real connection that the server has closed during a stall of the probe is reported as closed', async () => {
  // Node.js runs the expired timers between an immediate and its next read of the sockets.
  const server = createServer((socket) =>
    setImmediate(() => {
      socket.destroy();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
    }),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const attempt = await nodeSystem.connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  expect(attempt.result).toBe('closed');
});

test('a real connection reports a source port that is in use', async () => {
  const server = createServer();
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  expect(await nodeSystem.connect({ host: '127.0.0.1', port }, port)).toMatchObject({ result: 'no local port' });
});
