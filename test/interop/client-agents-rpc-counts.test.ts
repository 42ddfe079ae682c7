// Runs a Portolan and a Consul client against the same servers, with the same services, checks, requests and tokens.
// Both must make about the same number of RPC calls per method. PORTOLAN_SIDE_BY_SIDE_S sets the duration. The
// configurable timers are short, so that a 15-minute run has hundreds of check runs, delayed output updates and token
// cache expirations. See test/interop/support/client-agents.ts for PORTOLAN_SERVERS, PORTOLAN_SERVER_COUNT
// and PORTOLAN_PEERS.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../chaos/support/cluster-kind.ts';
import { Cluster, type Member } from '../helpers/agents/cluster.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { RpcCounter } from '../helpers/rpc-counter.ts';
import { countFrom } from '../helpers/settings.ts';
import {
  aclSettings,
  agentRules,
  agentToken,
  pause,
  serverCount,
  serverNames,
  setupLimitMs,
  sidecarCases,
  startClientsWithTokens,
  startServersWithTokens,
  Watch,
  withToken,
} from './support/client-agents.ts';

const sideBySideS = countFrom('PORTOLAN_SIDE_BY_SIDE_S', 20);
/** The interval between rounds of identical requests to both clients (ms). */
const roundMs = 500;
/** The share by which the two clients' call counts for one method may differ. */
const callToleranceShare = 0.1;
/**
 * The absolute difference in call counts that is always allowed, because the timers of the two clients are not in
 * phase.
 */
const callToleranceMin = 3;

const userToken = '00000000-0000-4000-8000-000000000003';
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
          // This interval delays the sync of a changed check output. It is shorter than the interval of the checks, so
          // every changed output is sent in its own call.
          check_update_interval: '1s',
          // A client resolves an expired token at its next request. Both clients do so equally often only if the TTL
          // is several times as long as a round, which can take over a second on a busy machine.
          acl: { ...aclSettings(false), token_ttl: '3750ms', policy_ttl: '3750ms', role_ttl: '3750ms' },
        },
        serverConfig: { bootstrap_expect: serverCount, acl: aclSettings(true) },
      });
      for (const name of serverNames) cluster.add({ name, kind: kinds.servers, server: true });
      await startServersWithTokens(cluster, [
        { name: 'agents', secret: agentToken, rules: agentRules },
        { name: 'users', secret: userToken, rules: userRules },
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
      await cluster?.close();
      for (const counter of counters) counter.close();
    });

    const register = (client: Member, service: object): Promise<void> =>
      client.put('/v1/agent/service/register', service, asUser);

    const same = { Name: 'same', Port: 1, Check: { CheckID: 'alive', TTL: '1h', Status: 'passing' } };

    /** Sends one round of typical requests. Some are sent only in certain rounds. */
    const sendRequests = async (client: Member, round: number): Promise<void> => {
      await client.put(`/v1/kv/busy/${client.name}`, String(round), asUser);
      await client.request('GET', '/v1/kv/busy/none', asUser);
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
      // The repeated registration is timed so that no check output is waiting to be synced. Consul would send such
      // output a second time, which would add an RPC call.
      if (round % 10 === 5) await register(client, same);
      if (round % 20 === 0) {
        await client.put('/v1/event/fire/busy', 'x', asUser);
        await client.put('/v1/agent/check/fail/alive', undefined, asUser);
        await client.put('/v1/agent/service/deregister/turns', undefined, asUser);
        const { ID } = await client.put<{ ID: string }>('/v1/session/create', {}, asUser);
        await client.put(`/v1/session/renew/${ID}`, undefined, asUser);
        await client.put(`/v1/session/destroy/${ID}`, undefined, asUser);
      }
    };

    test(
      `the client makes as many RPC calls as a Consul client (${sideBySideS} s)`,
      { timeout: (sideBySideS + 120) * 1000 },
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
                { Name: 'output', Args: ['date', '+%s'], Interval: '3s' },
              ],
            });
          }
        }
        const watches = pair.flatMap((client) =>
          ['/v1/health/service/busy-0', '/v1/kv/busy?recurse', '/v1/catalog/services'].map(
            (path) => new Watch(client, path, userToken),
          ),
        );
        // Wait for the first check outputs, which are sent immediately.
        await pause(5_000);
        for (const counter of counters) counter.reset();
        const startMs = performance.now();
        for (let round = 0; performance.now() - startMs < sideBySideS * 1_000; round++) {
          for (const client of pair) await sendRequests(client, round);
          await pause(Math.max(0, startMs + (round + 1) * roundMs - performance.now()));
        }
        const [ours, real] = counters.map(({ counts }) => counts) as [Counts, Counts];
        for (const watch of watches) watch.close();
        // Probes are compared separately, because only Portolan's clients send them. They send one every five seconds,
        // and at most two per second to each server while calls are slow.
        const probe = 'Health.NodeChecks';
        const elapsedMs = performance.now() - startMs;
        const probesMax = Math.ceil(elapsedMs / 5_000 + (cluster.servers.length * elapsedMs) / 500) + callToleranceMin;
        expect((ours[probe] ?? 0) - (real[probe] ?? 0)).toBeLessThanOrEqual(probesMax);
        const methods = [...new Set([...Object.keys(ours), ...Object.keys(real)])]
          .filter((method) => method !== probe)
          .toSorted();
        const lines = methods.map((method) => `${method}: ${ours[method] ?? 0}, a real client: ${real[method] ?? 0}`);
        console.log(`sidecar: calls in ${sideBySideS} s under ${kinds.servers} servers\n  ${lines.join('\n  ')}`);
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
