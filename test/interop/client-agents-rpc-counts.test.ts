// Runs a Portolan and a Consul client against the same servers, with the same services, checks, requests and tokens.
// Both must make about the same number of RPC calls per method. No call that is compared depends on a timer:
// unit/cluster/server/acl/remote-resolver and unit/agent/local/anti-entropy test expiry and delayed output on the virtual clock.
// See test/interop/support/client-agents.ts for PORTOLAN_SERVERS, PORTOLAN_SERVER_COUNT and PORTOLAN_PEERS.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../helpers/agents/cluster-kind.ts';
import { Cluster, type Member } from '../helpers/agents/cluster.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { RpcCounter } from '../helpers/rpc-counter.ts';
import { sizeOf } from '../helpers/settings.ts';
import { waitUntil } from '../helpers/wait.ts';
import {
  aclSettings,
  agentRules,
  agentToken,
  serverCount,
  serverNames,
  setupLimitMs,
  sidecarCases,
  startClientsWithTokens,
  startServersWithTokens,
  Watch,
  withToken,
} from './support/client-agents.ts';

/** The number of times that the same requests are sent to both clients. */
const rounds = sizeOf({ quick: 40, soak: 400 });
/** The share by which the two clients' call counts for one method may differ. */
const callToleranceShare = 0.1;
/** The difference in call counts that is always allowed, for the periodic full sync and coordinate update. */
const callToleranceMin = 3;
/** The shortest interval between two reports of a host's state (ms). */
const reportIntervalMsMin = 1_000;

const userToken = '00000000-0000-4000-8000-000000000003';
/** The clients see this token only after the counting has begun. */
const readerToken = '00000000-0000-4000-8000-000000000004';
const asUser = withToken(userToken);
const userRules = ['key', 'service', 'node', 'agent', 'session', 'event', 'query']
  .map((resource) => `${resource}_prefix "" { policy = "write" }`)
  .join(' ');

type Counts = Readonly<Record<string, number>>;

const needs = clusterPrerequisites('interop: sidecar-calls');

describe.skipIf(needs === undefined).each(sidecarCases)(
  '$clients client next to a Consul client, with $servers servers',
  (kinds) => {
    const counters: RpcCounter[] = [];
    let cluster: Cluster;
    let watches: Watch[] = [];

    beforeEach(({ onTestFailed }) => onTestFailed(() => cluster?.keepLogs()));

    beforeAll(async () => {
      cluster = new Cluster({
        network: new Network(),
        consul: needs!.consul,
        config: {
          enable_script_checks: true,
          // Slower Raft timing avoids elections on a busy machine. An election would make one client retry its calls
          // and so distort the counts.
          performance: { raft_multiplier: 5 },
          // A changed check output is synced at once.
          check_update_interval: '0s',
          acl: { ...aclSettings(false), token_ttl: '1h', policy_ttl: '1h', role_ttl: '1h' },
        },
        serverConfig: { bootstrap_expect: serverCount, acl: aclSettings(true) },
      });
      for (const name of serverNames) cluster.add({ name, kind: kinds.servers, server: true });
      await startServersWithTokens(cluster, [
        { name: 'agents', secret: agentToken, rules: agentRules },
        { name: 'users', secret: userToken, rules: userRules },
        { name: 'readers', secret: readerToken, rules: 'key_prefix "" { policy = "read" }' },
      ]);
      for (const { name, kind } of [
        { name: 'p1', kind: kinds.clients },
        { name: 'r1', kind: 'consul' },
      ] as const) {
        const counter = new RpcCounter();
        counters.push(counter);
        // The service view is the client's local copy of looked-up services. It is disabled here, because it makes
        // different calls than Consul: blocking queries and token checks instead of lookups. The tests of the service
        // view count those calls.
        const config = kind === 'portolan' ? { performance: { raft_multiplier: 5, service_view: false } } : {};
        await counter.watch(cluster, cluster.add({ name, kind, server: false, config }));
      }
      await startClientsWithTokens(cluster);
    }, setupLimitMs);

    afterAll(async () => {
      for (const watch of watches) watch.close();
      await cluster?.close();
      for (const counter of counters) counter.close();
    });

    /** Waits until all watches are current, so that no watch sees two changes in one response on a slow machine. */
    const untilWatched = async (): Promise<void> => {
      const leader = await cluster.leader();
      for (const watch of watches) {
        const isCurrent = async (): Promise<boolean> =>
          (await leader.request('GET', watch.path, asUser)).text === watch.last;
        await waitUntil(`the watch of ${watch.path}`, isCurrent);
      }
    };

    const register = async (client: Member, service: object): Promise<void> => {
      await client.put('/v1/agent/service/register', service, asUser);
      await untilWatched();
    };

    const same = { Name: 'same', Port: 1, Check: { CheckID: 'alive', TTL: '1h', Status: 'passing' } };

    /** Sends one round of typical requests. Some are sent only in certain rounds. */
    const sendRequests = async (client: Member, round: number): Promise<void> => {
      await client.put(`/v1/kv/busy/${client.name}`, String(round), asUser);
      await untilWatched();
      await client.request('GET', '/v1/kv/busy/none', asUser);
      await client.request('GET', '/v1/agent/services', withToken(readerToken));
      await client.get('/v1/health/service/busy-1?passing', asUser);
      await client.get('/v1/health/service/busy-1?cached', asUser);
      await client.get('/v1/catalog/nodes?stale', asUser);
      await client.get('/v1/agent/services', asUser);
      await client.get('/v1/agent/checks', asUser);
      await client.get('/v1/agent/self', asUser);
      await client.get('/v1/event/list', asUser);
      await client.dns('busy-2.service.consul', 'SRV');
      await client.put(`/v1/agent/check/pass/alive?note=${Math.floor(round / 10)}`, undefined, asUser);
      if (round % 10 === 0) await register(client, { Name: 'turns', Tags: [String(round)] });
      if (round % 10 === 5) await register(client, same);
      if (round % 20 === 0) {
        await client.put('/v1/event/fire/busy', 'x', asUser);
        await client.put('/v1/agent/check/fail/alive', undefined, asUser);
        await client.put('/v1/agent/service/deregister/turns', undefined, asUser);
        await untilWatched();
        const { ID } = await client.put<{ ID: string }>('/v1/session/create', {}, asUser);
        await client.put(`/v1/session/renew/${ID}`, undefined, asUser);
        await client.put(`/v1/session/destroy/${ID}`, undefined, asUser);
      }
    };

    test(
      `the client makes as many RPC calls as a Consul client in ${rounds} rounds`,
      { timeout: 120_000 + rounds * 5_000 },
      async () => {
        const pair = cluster.clients;
        for (const client of pair) {
          await register(client, same);
          await register(client, { Name: 'override', EnableTagOverride: true });
          for (let number = 0; number < 5; number++) {
            await register(client, {
              Name: `busy-${number}`,
              ID: `busy-${client.name}-${number}`,
              Port: 80 + number,
              Checks: [
                { Name: 'tcp', TCP: '127.0.0.1:8500', Interval: '1s' },
                { Name: 'output', Args: ['echo', 'constant'], Interval: '3s' },
              ],
            });
          }
        }
        watches = pair.flatMap((client) =>
          ['/v1/health/service/busy-0', '/v1/kv/busy?recurse', '/v1/catalog/services'].map(
            (path) => new Watch(client, path, userToken),
          ),
        );
        await waitUntil('the first result of every check', async () => {
          const checks = await cluster.servers[0]!.get<{ ServiceName: string }[]>('/v1/health/state/passing', asUser);
          return checks.filter(({ ServiceName }) => ServiceName.startsWith('busy-')).length === pair.length * 5 * 2;
        });
        await untilWatched();
        for (const counter of counters) counter.reset();
        const startMs = performance.now();
        for (let round = 0; round < rounds; round++) {
          for (const client of pair) await sendRequests(client, round);
        }
        const [ours, real] = counters.map(({ counts }) => counts) as [Counts, Counts];
        // Probes are compared separately, because only Portolan's clients send them. They send one every five seconds,
        // and at most two per second to each server while calls are slow.
        const probe = 'Health.NodeChecks';
        const elapsedMs = performance.now() - startMs;
        const probesMax = Math.ceil(elapsedMs / 5_000 + (cluster.servers.length * elapsedMs) / 500) + callToleranceMin;
        expect((ours[probe] ?? 0) - (real[probe] ?? 0)).toBeLessThanOrEqual(probesMax);
        // Only Portolan's clients report the state of their host.
        const report = 'Internal.ReportHost';
        expect(ours[report] ?? 0).toBeLessThanOrEqual(Math.ceil(elapsedMs / reportIntervalMsMin) + callToleranceMin);
        const methods = [...new Set([...Object.keys(ours), ...Object.keys(real)])]
          .filter((method) => method !== probe && method !== report)
          .toSorted();
        const lines = methods.map((method) => `${method}: ${ours[method] ?? 0}, a real client: ${real[method] ?? 0}`);
        console.log(`sidecar: calls in ${rounds} rounds under ${kinds.servers} servers\n  ${lines.join('\n  ')}`);
        const mismatches = lines.filter((_, at) => {
          const [our = 0, their = 0] = [ours[methods[at]!], real[methods[at]!]];
          return Math.abs(our - their) > Math.max(callToleranceMin, their * callToleranceShare);
        });
        expect(mismatches).toEqual([]);
        // Verify that the counter works: it must have recorded each of these methods for the Consul client.
        for (const method of [
          'Catalog.Register',
          'Catalog.Deregister',
          'Health.ServiceNodes',
          'KVS.Apply',
          'ACL.TokenRead',
        ]) {
          expect(real[method], method).toBeGreaterThan(0);
        }
      },
    );
  },
);
