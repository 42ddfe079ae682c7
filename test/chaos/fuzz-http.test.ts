// Fuzzes every HTTP route with mutated requests. Each must get a timely response without an internal error, and memory
// must be released when the records are deleted.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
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
import { fuzzRequest, routes } from './support/http-requests.ts';
import { RawHttp } from '../helpers/fuzz/raw-http.ts';

const ports = { http: 21_700, dns: 21_701 } as const;
const token = '5ec2e7a0-0000-4000-8000-00000000dead';
/** The number of concurrent requests. */
const parallel = 8;
/** The timeout of a non-blocking request (ms), with a margin for a busy machine. */
const responseTimeoutMs = 20_000;
/** How long the client waits for a request that may block before it disconnects (ms). */
const blockingTimeoutMs = 100;
/** The number of heap measurements in a run. */
const rounds = 10;

const gauge = new HeapGauge();
const agent = new AgentProcess({
  ports,
  env: gauge.env,
  args: [
    '-registrator=false',
    '-log-level=err',
    '-node=fuzzed',
    '-server-port=21702',
    '-serf-lan-port=21703',
    '-serf-wan-port=21704',
    `-hcl=acl { enabled = true, default_policy = "allow", tokens { master = "${token}", agent = "${token}" } }`,
  ],
});
beforeAll(() => agent.start());
afterAll(async () => {
  await agent.close();
  gauge.close();
});

async function call(method: string, path: string, body?: unknown): Promise<unknown> {
  const { status, json, text } = await agent.request(
    method,
    `${path}${path.includes('?') ? '&' : '?'}token=${token}`,
    body,
  );
  expect(status, `${method} ${path}: ${text.slice(0, 300)}`).toBeLessThan(500);
  return json;
}

const list = async <T>(path: string): Promise<readonly T[]> => ((await call('GET', path)) ?? []) as readonly T[];
const part = (name: string): string => encodeURIComponent(name);

/**
 * The time to wait for the agent's catalog node to be restored after the fuzzer has overwritten it (ms). It covers two
 * member reconciliations by the leader, or one full anti-entropy sync by the agent.
 */
const repairLimitMs = 150_000;

/** Deletes every record that the fuzzed requests may have created. */
async function clear(): Promise<void> {
  // The fuzzer may have replaced the agent's tokens, which would prevent it from registering anything.
  for (const name of ['default', 'agent', 'agent_master', 'replication']) {
    await call('PUT', `/v1/agent/token/${name}`, { Token: name === 'agent' ? token : '' });
  }
  await call('PUT', '/v1/agent/maintenance?enable=false');
  for (const id of Object.keys((await call('GET', '/v1/agent/services')) as object)) {
    // The status is not checked, because a sidecar may already have been removed together with its service.
    await agent.request('PUT', `/v1/agent/service/deregister/${part(id)}?token=${token}`);
  }
  for (const id of Object.keys((await call('GET', '/v1/agent/checks')) as object)) {
    await call('PUT', `/v1/agent/check/deregister/${part(id)}`);
  }
  for (const { Node } of await list<{ Node: string }>('/v1/catalog/nodes')) {
    if (Node !== 'fuzzed') await call('PUT', '/v1/catalog/deregister', { Node });
  }
  const own = (await call('GET', '/v1/catalog/node/fuzzed')) as { Services: Record<string, unknown> } | null;
  for (const ServiceID of Object.keys(own?.Services ?? {})) {
    if (ServiceID !== 'consul') await call('PUT', '/v1/catalog/deregister', { Node: 'fuzzed', ServiceID });
  }
  for (const { CheckID } of await list<{ CheckID: string }>('/v1/health/node/fuzzed')) {
    if (CheckID !== 'serfHealth') await call('PUT', '/v1/catalog/deregister', { Node: 'fuzzed', CheckID });
  }
  for (const { ID } of await list<{ ID: string }>('/v1/session/list')) await call('PUT', `/v1/session/destroy/${ID}`);
  await call('DELETE', '/v1/kv/?recurse');
  for (const { ID } of await list<{ ID: string }>('/v1/query')) await call('DELETE', `/v1/query/${ID}`);
  for (const { ID } of await list<{ ID: string }>('/v1/connect/intentions')) {
    await call('DELETE', `/v1/connect/intentions/${ID}`);
  }
  // Config entries that refer to other entries are deleted first, because a referenced entry cannot be deleted.
  for (const kind of [
    'ingress-gateway',
    'terminating-gateway',
    'service-router',
    'service-splitter',
    'service-resolver',
    'service-defaults',
    'proxy-defaults',
  ]) {
    for (const { Name } of await list<{ Name: string }>(`/v1/config/${kind}`)) {
      // The deletion fails if the entry is still referenced. The cleanup after a later round then deletes it.
      await agent.request('DELETE', `/v1/config/${kind}/${part(Name)}?token=${token}`);
    }
  }
  for (const { ID } of await list<{ ID: string }>('/v1/acl/binding-rules'))
    await call('DELETE', `/v1/acl/binding-rule/${ID}`);
  for (const { Name } of await list<{ Name: string }>('/v1/acl/auth-methods')) {
    await call('DELETE', `/v1/acl/auth-method/${part(Name)}`);
  }
  const self = (await call('GET', '/v1/acl/token/self')) as { AccessorID: string };
  for (const { AccessorID } of await list<{ AccessorID: string }>('/v1/acl/tokens')) {
    if (AccessorID === self.AccessorID || AccessorID.startsWith('00000000-')) continue;
    await call('DELETE', `/v1/acl/token/${AccessorID}`);
  }
  for (const { ID } of await list<{ ID: string }>('/v1/acl/roles')) await call('DELETE', `/v1/acl/role/${ID}`);
  for (const { ID } of await list<{ ID: string }>('/v1/acl/policies')) {
    if (!ID.startsWith('00000000-')) await call('DELETE', `/v1/acl/policy/${ID}`);
  }
}

test(
  `the agent survives ${fuzzRequests} requests over ${routes.length} routes`,
  async () => {
    expect(routes.length).toBeGreaterThan(100);
    const heaps: number[] = [];
    const statuses = new Map<number | string, number>();
    const clients = Array.from({ length: parallel }, (_, at) => ({
      http: new RawHttp(ports.http),
      random: new FuzzRandom(fuzzSeed + at),
    }));
    let sent = 0;
    const work = async ({ http, random }: (typeof clients)[number], until: number): Promise<void> => {
      while (sent < until) {
        sent++;
        const { bytes, isHead, mayWait } = fuzzRequest(random, token);
        const outcome = await http.request(bytes, mayWait ? blockingTimeoutMs : responseTimeoutMs, isHead, mayWait);
        const status = typeof outcome === 'string' ? outcome : outcome.status;
        statuses.set(status, (statuses.get(status) ?? 0) + 1);
        const about = (): string => `seed ${fuzzSeed}, request ${sent}: ${bytes.toString('latin1').slice(0, 2_000)}`;
        if (typeof outcome === 'string') {
          if (outcome === 'silent' && !mayWait) throw new Error(`no response in ${responseTimeoutMs} ms: ${about()}`);
          if (outcome === 'closed' && !mayWait) throw new Error(`closed without a response: ${about()}\n${agent.log}`);
        } else if (outcome.status >= 500) {
          const text = outcome.body.toString();
          if (internalErrorPattern.test(text)) throw new Error(`internal error: ${text.slice(0, 500)}\n${about()}`);
        }
      }
    };
    const started = performance.now();
    try {
      for (let round = 1; round <= rounds; round++) {
        const until = Math.floor((fuzzRequests * round) / rounds);
        await Promise.all(clients.map((client) => work(client, until)));
        expectHealthy(agent);
        await clear();
        heaps.push(await gauge.heapBytes(agent));
      }
    } finally {
      for (const { http } of clients) http.close();
      const seconds = (performance.now() - started) / 1000;
      const counts = [...statuses]
        .toSorted(([a], [b]) => (String(a) < String(b) ? -1 : 1))
        .map((pair) => pair.join(': '));
      console.log(
        `fuzz-http: seed ${fuzzSeed}, ${sent} requests in ${seconds.toFixed(0)} s (${counts.join(', ')}); ` +
          `heap after collection (MB): ${heaps.map((bytes) => (bytes / 2 ** 20).toFixed(1)).join(' ')}; ` +
          `resident ${(residentBytes(agent) / 2 ** 20).toFixed(0)} MB`,
      );
    }
    expectStableHeap(heaps);
    await call('PUT', '/v1/agent/service/register', { Name: 'after', Port: 80 });
    let seen: unknown;
    await waitUntil(
      () => `the agent to serve DNS again; without a token: ${JSON.stringify(seen)}; seed ${fuzzSeed}`,
      async () => {
        if ((await agent.dns('after.service.consul', 'SRV')).length === 1) return true;
        const paths = [
          '/v1/health/service/after',
          '/v1/health/node/fuzzed',
          '/v1/acl/token/self',
          '/v1/agent/services',
        ];
        seen = await Promise.all(paths.map(async (path) => [path, (await agent.get(path)).text]));
        return false;
      },
      // The agent and the leader take up to two minutes to repair node records that the fuzzer overwrote.
      repairLimitMs,
    );
  },
  fuzzLimitMs,
);
