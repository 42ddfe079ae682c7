// Replays queries recorded from Consul 1.8.7 against the DNS server over loopback, and compares the responses. Each
// recording runs against both the fake catalog and the real server, after its registrations have been applied.
// test/golden/dns.test.ts runs the same files against a whole agent, and covers the cases that also need ACLs, other
// datacenters, prepared queries or gateways.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseGoDurationMs } from '../../../src/base/codec/index.ts';
import { createDnsServer, defaultDnsOptions, type DnsOptions, type DnsServer } from '../../../src/dns/index.ts';
import type { CallRequest, NamedCaller } from '../../../src/base/model/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { SystemRandom } from '../../../src/platform/system-random.ts';
import { createServer, MemoryLog } from '../../../src/cluster/server/index.ts';
import { StateStore } from '../../../src/cluster/state/index.ts';
import type { DnsCase, DnsRecording, DnsStep } from '../../helpers/golden/dns-recording.ts';
import { freePort } from '../../helpers/free-ports.mjs';
import { silentLogger } from '../../helpers/logger.ts';
import {
  queryTcp,
  queryUdp,
  type ScriptedResponse,
  type ScriptedRecursor,
  startRecursor,
} from '../../helpers/dns-client.ts';
import { FakeCatalog } from './fake-catalog.ts';
import { silentMetrics } from '../../helpers/metrics.ts';

interface Runner {
  buildQuery(query: DnsCase['query'], id: number): Buffer;
  parseMessage(message: Buffer): { answer: string[] };
  expectationOf(each: DnsCase): DnsCase['expect'];
  compare(expected: DnsCase['expect'], actual: { answer: string[] } | null): string[];
}

const fixtures = join(import.meta.dirname, '../../fixtures/golden');
const runner = (await import(join(import.meta.dirname, '../../golden/replay/replay-dns.mjs'))) as Runner;
const docs = readdirSync(join(fixtures, 'dns')).map(
  (file) => JSON.parse(readFileSync(join(fixtures, 'dns', file), 'utf8')) as DnsRecording,
);

const serverPort = 8300;

function optionsOf(doc: DnsRecording, recursorPorts: Readonly<Record<string, number>>): DnsOptions {
  const text = JSON.stringify(doc.agent.config ?? {}).replace(
    /\{\{recursor\.(\w+)\}\}/g,
    (_, name: string) => `127.0.0.1:${recursorPorts[name]}`,
  );
  const config = JSON.parse(text) as Record<string, never>;
  const dns = (config['dns_config'] ?? {}) as Record<string, never>;
  const soa = (dns['soa'] ?? {}) as Record<string, number>;
  const ms = (value: string | undefined, unset: number): number =>
    value === undefined ? unset : parseGoDurationMs(value);
  const d = defaultDnsOptions;
  return {
    ...d,
    nodeName: doc.agent.node,
    datacenter: 'dc1',
    domain: config['domain'] ?? d.domain,
    altDomain: config['alt_domain'] ?? d.altDomain,
    recursors: config['recursors'] ?? [],
    // The default timeout replaces the short one in the recording, because a busy machine can pause this process for
    // longer than the recorded timeout.
    recursorTimeoutMs: d.recursorTimeoutMs,
    nodeTtlMs: ms(dns['node_ttl'], 0),
    serviceTtlMs: Object.fromEntries(
      Object.entries((dns['service_ttl'] ?? {}) as Record<string, string>).map(([k, v]) => [k, parseGoDurationMs(v)]),
    ),
    onlyPassing: dns['only_passing'] ?? false,
    udpAnswerLimit: dns['udp_answer_limit'] ?? d.udpAnswerLimit,
    aRecordLimit: dns['a_record_limit'] ?? 0,
    enableTruncate: dns['enable_truncate'] ?? false,
    disableCompression: dns['disable_compression'] ?? false,
    nodeMetaTxt: dns['enable_additional_node_meta_txt'] ?? true,
    useCache: dns['use_cache'] ?? false,
    soa: {
      refresh: soa['refresh'] ?? d.soa.refresh,
      retry: soa['retry'] ?? d.soa.retry,
      expire: soa['expire'] ?? d.soa.expire,
      minTtl: soa['min_ttl'] ?? d.soa.minTtl,
    },
  };
}

type Register = CallRequest<'Catalog.Register'>;

interface Backend {
  readonly caller: NamedCaller;
  register(body: Omit<Register, 'Datacenter'>): Promise<unknown>;
}

const clock = new SystemClock();
const random = new SystemRandom();

const backends: Readonly<Record<string, () => Backend>> = {
  'a fake catalog': () => {
    const catalog = new FakeCatalog();
    return { caller: catalog, register: (body) => Promise.resolve(catalog.register(body as never)) };
  },
  'the server': () => {
    const store = new StateStore();
    const common = { clock, metrics: silentMetrics, store };
    const server = createServer({
      ...common,
      random,
      logger: silentLogger,
      datacenter: 'dc1',
      nodeName: 'other',
      nodeId: '01000000-0000-4000-8000-000000000009',
      address: '127.0.0.9',
      serverPort,
      version: '1.8.7',
      log: new MemoryLog({ ...common, address: `127.0.0.1:${serverPort}` }),
    });
    const { caller } = server;
    return { caller, register: (body) => caller.call('Catalog.Register', { ...body, Datacenter: 'dc1' }) };
  },
};

/** Returns the reason why a recorded case needs a whole agent, or null if it can run against a catalog alone. */
function skipReason(doc: DnsRecording, each: DnsCase): string | null {
  if (doc.agent.acl !== undefined) return 'tokens need an agent';
  if (doc.peers !== undefined) return 'other datacenters are not available';
  // A case that expects an error response needs no prepared query or gateway, so it can run here.
  if (each.expect.rcode !== 'NOERROR') return null;
  const kind = /\.(query|ingress)\./i.exec(each.query.name ?? '')?.[1];
  return kind === undefined ? null : 'prepared queries and gateways are set up over HTTP';
}

const variants = Object.entries(backends).flatMap(([backend, create]) => docs.map((doc) => ({ doc, backend, create })));
for (const { doc, backend, create } of variants) {
  const cases = doc.cases.filter((each) => skipReason(doc, each) === null);
  if (cases.length === 0) continue;
  describe(`the recording ${doc.name}, served from ${backend}`, () => {
    const catalog = create();
    const recursors: ScriptedRecursor[] = [];
    let server: DnsServer;
    let port = 0;
    const register = async (steps: readonly DnsStep[]): Promise<void> => {
      for (const { path, body } of steps) if (path === '/v1/catalog/register') await catalog.register(body as Register);
    };

    beforeAll(async () => {
      const ports: Record<string, number> = {};
      for (const [name, { answers }] of Object.entries(doc.recursors ?? {})) {
        const recursor = await startRecursor(answers as ScriptedResponse[]);
        recursors.push(recursor);
        ports[name] = recursor.port;
      }
      await catalog.register({
        Node: doc.agent.node,
        Address: '127.0.0.1',
        TaggedAddresses: { lan: '127.0.0.1', lan_ipv4: '127.0.0.1', wan: '127.0.0.1', wan_ipv4: '127.0.0.1' },
        NodeMeta: { 'consul-network-segment': '' },
        Service: { ID: 'consul', Service: 'consul', Port: serverPort } as never,
      });
      await register(doc.setup);
      server = createDnsServer({
        caller: catalog.caller,
        options: optionsOf(doc, ports),
        clock,
        random,
        logger: silentLogger,
        metrics: silentMetrics,
      });
      port = await freePort();
      await server.start([{ host: '127.0.0.1', port }]);
    });
    afterAll(async () => {
      await server.stop();
      for (const recursor of recursors) recursor.stop();
    });

    test.each(cases)('the response matches the recorded case $id', async (each) => {
      await register(each.before ?? []);
      const firsts = new Set<string | undefined>();
      for (let i = 0; i < (each.expect.firstAnswerVaries ? 40 : 1) && firsts.size < 2; i++) {
        const query = runner.buildQuery(each.query, 0x1234 + i);
        const waitMs = each.expect.noResponse ? 150 : 20_000;
        const reply = await (each.query.proto === 'tcp' ? queryTcp : queryUdp)(port, query, waitMs);
        const message = reply === null ? null : runner.parseMessage(reply);
        if (message) {
          message.answer = message.answer.map((line) => line.replace(/( SRV \d+ \d+) 8300 /, '$1 <server-port> '));
        }
        expect(runner.compare(runner.expectationOf(each), message)).toEqual([]);
        firsts.add(message?.answer[0]);
      }
      if (each.expect.firstAnswerVaries) expect(firsts.size).toBe(2);
    });
  });
}

test('the only skipped cases are those that need ACL tokens, other datacenters, prepared queries or gateways', () => {
  const reasons = docs.flatMap((doc) => doc.cases.flatMap((each) => skipReason(doc, each) ?? []));
  const counts = Object.fromEntries(
    [...new Set(reasons)].map((reason) => [reason, reasons.filter((r) => r === reason).length]),
  );
  expect(counts).toEqual({
    'other datacenters are not available': 30,
    'prepared queries and gateways are set up over HTTP': 20,
    'tokens need an agent': 9,
  });
});
