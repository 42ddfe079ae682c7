// Runs a client agent whose only server gossips normally but sends arbitrary responses on the RPC port. Local endpoints
// must keep working, other requests must fail with a message, and memory must not leak.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { consulServerTags, consulSettings, createSerf, lanProfile, type Serf } from '../../src/cluster/gossip/index.ts';
import type { Stream, StreamListener } from '../../src/base/interfaces/index.ts';
import { TcpNetwork } from '../../src/platform/net/tcp-network.ts';
import { UdpNetwork } from '../../src/platform/net/udp-network.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import { SystemRandom } from '../../src/platform/system-random.ts';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { silentLogger } from '../helpers/logger.ts';
import { waitUntil } from '../helpers/wait.ts';
import {
  FuzzRandom,
  expectStableHeap,
  expectHealthy,
  fuzzLimitMs,
  fuzzRequests,
  fuzzSeed,
  HeapGauge,
  residentBytes,
  internalErrorPattern,
} from '../helpers/fuzz/fuzz.ts';
import { silentMetrics } from '../helpers/metrics.ts';
import { HostileServer } from './support/hostile-rpc.ts';
import { type RecordedCall, recordedCalls } from './support/recorded-rpc.ts';

const ports = { http: 21_930, dns: 21_931 } as const;
const clientSerfPort = 21_932;
const serverSerfPort = 21_933;
const serverPort = 21_934;
/** The duration of the test (ms). */
const attackMs = Math.min(60_000, 5_000 + fuzzRequests);
const rounds = 6;
/** The number of concurrent API clients whose requests need a server. Many of them are blocked at any time. */
const remoteClients = 32;
/** The time within which endpoints that need no server must respond (ms), with a margin for a busy machine. */
const localLimitMs = 10_000;
/** The time limit for an RPC (ms): its timeout, one retry and a margin for a busy machine. */
const callLimitMs = 90_000;
/** The limit for resident memory: twice the largest response that the agent reads, plus its normal usage. */
const residentBytesMax = 900 * 2 ** 20;

const random = new FuzzRandom(fuzzSeed);
const gauge = new HeapGauge();
const agent = new AgentProcess({
  ports,
  env: gauge.env,
  args: [
    '-dev=false',
    '-registrator=false',
    '-log-level=warn',
    '-node=prey',
    '-bind=127.0.0.1',
    `-serf-lan-port=${clientSerfPort}`,
    `-retry-join=127.0.0.1:${serverSerfPort}`,
  ],
});
const network = new TcpNetwork();
const open = new Set<Stream>();
let listener: StreamListener;
let serf: Serf;
let connections = 0;

/** Returns a recorded call with the same method as the request. */
function recordedFor(request: Buffer): RecordedCall | undefined {
  const method = /ServiceMethod.([A-Z][A-Za-z]+\.[A-Za-z]+)/.exec(request.toString('latin1'))?.[1];
  const same = recordedCalls.filter((call) => call.method === method);
  return same.length === 0 ? undefined : random.pick(same);
}

beforeAll(async () => {
  listener = await network.listen({ address: '127.0.0.1', port: serverPort }, (stream) => {
    connections++;
    open.add(stream);
    HostileServer.serve(stream, random, { findCall: recordedFor, allowsHugeResponses: true });
  });
  serf = createSerf({
    nodeName: 'hostile',
    tags: consulServerTags(
      {
        datacenter: 'dc1',
        nodeId: '02000000-0000-4000-8000-000000000001',
        version: '1.8.7',
        revision: '1a2b3c4d',
        aclMode: '0',
        port: serverPort,
        wanPort: undefined,
        bootstrap: true,
        bootstrapExpect: 0,
        nonVoter: false,
        useTls: false,
      },
      'lan',
    ),
    bind: { address: '127.0.0.1', port: serverSerfPort },
    profile: lanProfile,
    settings: consulSettings,
    onEvent: () => undefined,
    clock: new SystemClock(),
    random: new SystemRandom(),
    datagrams: new UdpNetwork(),
    streams: network,
    logger: silentLogger,
    metrics: silentMetrics,
  });
  await serf.start();
  await agent.launch();
  await waitUntil(
    () => `the agent to discover its server\n${agent.log}`,
    async () => {
      const members = await agent.get('/v1/agent/members').catch(() => undefined);
      return Array.isArray(members?.json) && members.json.length === 2;
    },
    30_000,
  );
});
afterAll(async () => {
  await agent.close();
  await serf.shutdown();
  await listener.close();
  for (const stream of open) stream.destroy();
  gauge.close();
});

/** @returns the response and its latency (ms). */
async function timed(method: string, path: string, body?: unknown) {
  const startMs = performance.now();
  const response = await agent.request(method, path, body);
  return { ...response, ms: performance.now() - startMs };
}

test(
  `a client agent survives ${attackMs / 1000} s with a hostile server`,
  async () => {
    const untilMs = performance.now() + attackMs;
    const heaps: number[] = [];
    let residentMax = 0;
    let local = 0;
    let localLongestMs = 0;
    const outcomes = { answered: 0, failed: 0 };
    const remote = [
      ['GET', '/v1/catalog/nodes'],
      ['GET', '/v1/catalog/services'],
      ['GET', '/v1/health/service/web?passing'],
      ['GET', '/v1/health/service/web?index=1&wait=2s'],
      ['GET', '/v1/kv/a?recurse'],
      ['PUT', '/v1/kv/a'],
      ['GET', '/v1/status/leader'],
      ['GET', '/v1/session/list'],
      ['GET', '/v1/connect/ca/roots'],
      ['GET', '/v1/catalog/service/web?cached'],
      ['GET', '/v1/internal/ui/nodes'],
      ['GET', '/v1/operator/raft/configuration'],
      ['GET', '/v1/snapshot'],
    ] as const;
    const remoteRequests = Array.from({ length: remoteClients }, async () => {
      while (performance.now() < untilMs) {
        const [method, path] = random.pick(remote);
        const { status, text, ms } = await timed(method, path);
        expect(ms, `${method} ${path}`).toBeLessThan(callLimitMs);
        if (status < 400) outcomes.answered++;
        else {
          outcomes.failed++;
          // Every error must have a message, except the 404 for a missing key, which has no body.
          if (status !== 404) expect(text.trim(), `${method} ${path}`).not.toBe('');
        }
        expect(text.slice(0, 100_000), `${method} ${path}, seed ${fuzzSeed}`).not.toMatch(internalErrorPattern);
      }
    });
    const localRequests = (async () => {
      for (let at = 0; performance.now() < untilMs; at++) {
        const service = { Name: 'web', ID: `web-${at % 5}`, Port: 80, Check: { TTL: '30s' } };
        for (const [method, path, body] of [
          ['PUT', '/v1/agent/service/register', service],
          ['GET', '/v1/agent/services', undefined],
          ['PUT', `/v1/agent/check/pass/service:web-${at % 5}`, undefined],
          ['GET', '/v1/agent/checks', undefined],
          ['GET', '/v1/agent/self', undefined],
          ['GET', '/v1/agent/members', undefined],
          ['PUT', `/v1/agent/service/deregister/web-${(at + 1) % 5}`, undefined],
        ] as const) {
          const { status, text, ms } = await timed(method, path, body);
          // The status of a deregistration is not checked, because it fails if the service has not been registered yet.
          if (!path.includes('deregister')) expect(status, `${method} ${path}: ${text}`).toBe(200);
          localLongestMs = Math.max(localLongestMs, ms);
          local++;
        }
        residentMax = Math.max(residentMax, residentBytes(agent));
        await new Promise((resolve) => setTimeout(resolve, 20));
      }
    })();
    const measuring = (async () => {
      for (let round = 0; round < rounds; round++) {
        await new Promise((resolve) => setTimeout(resolve, attackMs / rounds));
        expectHealthy(agent);
        heaps.push(await gauge.heapBytes(agent));
      }
    })();
    try {
      await Promise.all([...remoteRequests, localRequests, measuring]);
      // The earlier measurements include any large responses that were being decoded. This one has no pending request.
      heaps.push(await gauge.heapBytes(agent));
    } finally {
      console.log(
        `hostile-server: seed ${fuzzSeed}, ${connections} connections, ${local} local calls, longest ` +
          `${localLongestMs.toFixed(0)} ms, others ${JSON.stringify(outcomes)}; heap after collection (MB): ` +
          `${heaps.map((bytes) => (bytes / 2 ** 20).toFixed(1)).join(' ')}; resident up to ` +
          `${(residentMax / 2 ** 20).toFixed(0)} MB; log ${agent.log.length} bytes`,
      );
    }
    expectHealthy(agent);
    expect(localLongestMs).toBeLessThan(localLimitMs);
    expect(outcomes.failed).toBeGreaterThan(0);
    expect(residentMax).toBeLessThan(residentBytesMax);
    expectStableHeap(heaps);
  },
  fuzzLimitMs + attackMs + callLimitMs,
);
