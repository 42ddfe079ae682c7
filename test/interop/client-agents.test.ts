// Compares Portolan and Consul clients of the same servers. Registrations must be visible everywhere, commands must
// give the same output, and both must handle server outages alike. See test/interop/support/client-agents.ts for
// PORTOLAN_SERVERS, PORTOLAN_SERVER_COUNT and PORTOLAN_PEERS.
import type { ChildProcess } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../helpers/agents/cluster-kind.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { Cluster, type CommandResult, type Member } from '../helpers/agents/cluster.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { waitUntil } from '../helpers/wait.ts';
import {
  type CatalogService,
  pause,
  recoveryLimitMs,
  same,
  serverCount,
  serverNames,
  setupLimitMs,
  sidecarCases,
  syncLimitMs,
  waitForNodeMetadata,
  Watch,
} from './support/client-agents.ts';
import { reliableGossip } from './support/reliable-gossip.ts';

/** The time limit for local endpoints (ms). They need no server, so a request that takes this long is hanging. */
const localLimitMs = 5_000;
/**
 * The request options for registrations during an outage. The timeout is long, because a Consul agent responds only
 * after the servers have stored the registration or all retries have failed.
 */
const longTimeout = { timeoutMs: 120_000 };
/**
 * The timeout for coordinates to reach the catalog (ms). They are first sent after up to 30 s, and written 5 s later.
 */
const coordinateLimitMs = 90_000;
/** The timeout for two consecutive commands (ms). */
const commandLimitMs = 120_000;

const needs = clusterPrerequisites('interop: sidecar');
const majority = Math.floor(serverCount / 2) + 1;

interface LocalService {
  readonly ID: string;
  readonly Service: string;
  readonly Tags: readonly string[] | null;
  readonly Port: number;
  readonly Meta: Readonly<Record<string, string>> | null;
  readonly EnableTagOverride: boolean;
  readonly ModifyIndex: number;
}
interface LocalCheck {
  readonly CheckID: string;
  readonly Status: string;
  readonly Output: string;
  readonly Notes: string;
}

describe.skipIf(needs === undefined).each(sidecarCases)(
  '$clients client agents compared with Consul client agents, on $servers servers',
  (kinds) => {
    let cluster: Cluster;
    let engine: TestEngine | undefined;
    let p1: Member, p2: Member, r1: Member, r2: Member;
    let clients: readonly Member[];

    beforeEach(({ onTestFailed }) => onTestFailed(() => cluster?.keepLogs()));

    beforeAll(async () => {
      const config = {
        disable_remote_exec: false,
        enable_script_checks: true,
        check_update_interval: '0s',
        gossip_lan: reliableGossip,
      };
      cluster = new Cluster({
        network: new Network(),
        consul: needs!.consul,
        config,
        serverConfig: {
          bootstrap_expect: serverCount,
          // Autopilot's cleanup of dead servers is disabled. Otherwise a new leader could remove a server that is only
          // restarting, and a Consul agent's member list would stay incomplete.
          autopilot: { cleanup_dead_servers: false },
        },
      });
      for (const name of serverNames) cluster.add({ name, kind: kinds.servers, server: true });
      if (kinds.clients === 'portolan' && engineSkipReason() === undefined) engine = await startEngine();
      // The IP is set, because the address of published ports cannot be detected when the tests themselves run in a
      // container.
      const registrator = { enabled: true, docker_hosts: [engine?.host], ip: '192.0.2.80' };
      const docker = engine === undefined ? {} : { registrator };
      p1 = cluster.add({ name: 'p1', kind: kinds.clients, server: false, config: docker });
      p2 = cluster.add({ name: 'p2', kind: kinds.clients, server: false });
      cluster.add({ name: 'p3', kind: kinds.clients, server: false });
      [r1, r2] = ['r1', 'r2'].map((name) => cluster.add({ name, kind: 'consul', server: false })) as [Member, Member];
      clients = cluster.clients;
      // The clients start after the election. Otherwise the new leader would register them while they sync.
      await cluster.startAll(cluster.servers);
      await cluster.startAll();
      for (const client of clients) await waitForNodeMetadata(cluster, client);
    }, setupLimitMs);

    afterAll(async () => {
      await cluster?.close();
      await engine?.close();
    });

    const serviceNodes = async (target: Member, service: string, query = ''): Promise<readonly string[]> => {
      const found = await target.get<CatalogService[]>(`/v1/catalog/service/${service}${query}`);
      return found.map(({ Node, ServiceID }) => `${Node} ${ServiceID}`).toSorted();
    };

    test('a service and its checks are visible on every agent, wherever they are registered', async () => {
      for (const client of clients) {
        await client.put('/v1/agent/service/register', {
          Name: 'seen',
          ID: `seen-${client.name}`,
          Port: 80,
          Check: { CheckID: `alive-${client.name}`, TTL: '1h', Status: 'passing' },
        });
      }
      const all = clients.map(({ name }) => `${name} seen-${name}`).toSorted();
      const addresses = clients.map(({ address }) => address).toSorted();
      for (const member of cluster.members) {
        await waitUntil(
          () => `${member.name} to list every instance`,
          async () => (await serviceNodes(member, 'seen')).join() === all.join(),
          syncLimitMs,
        );
        // DNS uses stale reads, so it can lag behind the list from the leader.
        const answers = await waitUntil(`${member.name} to resolve the instances`, async () => {
          const found = await member.dns('seen.service.consul', 'A').catch(() => []);
          return found.length >= 3 && found;
        });
        // A DNS response over UDP is limited to three of the five instances.
        expect(answers).toHaveLength(3);
        for (const answer of answers) expect(addresses).toContain('data' in answer ? answer.data : '');
      }
      await p1.put('/v1/agent/check/fail/alive-p1?note=broken');
      await r1.put('/v1/agent/check/fail/alive-r1?note=broken');
      for (const member of cluster.members) {
        await waitUntil(
          () => `${member.name} to list only the healthy instances`,
          async () => {
            const healthy = await member.get<{ Node: { Node: string } }[]>('/v1/health/service/seen?passing');
            return (
              healthy
                .map(({ Node }) => Node.Node)
                .toSorted()
                .join() === 'p2,p3,r2'
            );
          },
          syncLimitMs,
        );
      }
    });

    test('Portolan and Consul clients write equal catalog entries, and repeating a registration does not rewrite them', async () => {
      const shapes: readonly Record<string, unknown>[] = [
        { Name: 'shape-bare' },
        { Name: 'shape-port', Port: 8080, Tags: ['b', 'a'], Meta: { k: 'v' } },
        { Name: 'shape-empty', Tags: [], Meta: {}, TaggedAddresses: {} },
        { Name: 'shape-weights', Weights: { Passing: 5, Warning: 2 }, EnableTagOverride: true },
        {
          Name: 'shape-address',
          Address: '192.0.2.7',
          Port: 1,
          TaggedAddresses: { wan: { Address: '192.0.2.8', Port: 2 } },
        },
        { Name: 'shape-native', Connect: { Native: true } },
        {
          Name: 'shape-checks',
          Checks: [
            { Name: 'ttl', TTL: '30m', Notes: 'some', Status: 'warning' },
            { Name: 'tcp', TCP: '127.0.0.1:8500', Interval: '1s', Timeout: '5s' },
            // These two checks must not run during the test. With an initial status, the first run is at a random time within the interval.
            { Name: 'script', Args: ['true'], Interval: '500h', Status: 'warning', SuccessBeforePassing: 2 },
            {
              Name: 'http',
              HTTP: 'http://127.0.0.1:8500/v1/status/leader',
              Interval: '500h',
              Status: 'passing',
              Header: { A: ['b'] },
            },
          ],
        },
        {
          Name: 'shape-proxy',
          Kind: 'connect-proxy',
          Port: 9,
          Proxy: { DestinationServiceName: 'shape-bare', Upstreams: [{ DestinationName: 'db', LocalBindPort: 1234 }] },
        },
      ];
      for (const client of [p1, r1]) {
        for (const shape of shapes) await client.put('/v1/agent/service/register', shape);
      }
      const entries = async (): Promise<ReadonlyMap<string, readonly unknown[]>> => {
        const found = new Map<string, readonly unknown[]>();
        for (const { Name } of shapes) {
          const list = await cluster.servers[0]!.get<{ Node: { Node: string } }[]>(
            `/v1/health/service/${String(Name)}`,
          );
          found.set(
            String(Name),
            ['p1', 'r1'].map((name) => list.find(({ Node }) => Node.Node === name)),
          );
        }
        return found;
      };
      /** Removes node-specific values and indexes from an entry. */
      const plain = (entry: unknown, client: Member): unknown =>
        JSON.parse(
          JSON.stringify(entry ?? null, (key, value: unknown) =>
            /^(CreateIndex|ModifyIndex|ID)$/.test(key) && (typeof value === 'number' || value === client.nodeId)
              ? 0
              : value,
          )
            .replaceAll(client.address, 'ADDRESS')
            .replaceAll(`"${client.name}"`, '"NAME"'),
        ) as unknown;
      await waitUntil('both to have synced and checked', async () => {
        const all = [...(await entries()).values()];
        return all.every(([ours, real]) => ours !== undefined && real !== undefined) &&
          JSON.stringify(all.at(-2)).match(/TCP connect/g)?.length === 2
          ? true
          : undefined;
      });
      for (const [name, [ours, real]] of await entries()) {
        expect([name, plain(ours, p1)]).toEqual([name, plain(real, r1)]);
      }
      // Repeating a registration changes nothing.
      const before = await entries();
      for (const client of [p1, r1]) {
        for (const shape of shapes.filter(({ Name }) => Name !== 'shape-checks')) {
          await client.put('/v1/agent/service/register', shape);
        }
      }
      await p1.put('/v1/agent/service/register', { Name: 'shape-after' });
      await waitUntil(
        'a later registration',
        async () => (await serviceNodes(p1, 'shape-after')).length === 1,
        syncLimitMs,
      );
      const after = await entries();
      // Find the services whose entry Portolan rewrote but Consul did not. There must be none. Consul itself rewrites a
      // service with EnableTagOverride.
      const moved = [...before.keys()].filter((name) => {
        const [ours, real] = [0, 1].map((at) => !same(before.get(name)![at], after.get(name)![at]));
        return name !== 'shape-checks' && ours && !real;
      });
      expect(moved).toEqual([]);
    });

    describe('CLI commands', () => {
      /** Matches the prefix of an RPC error, which is repeated when a follower forwards the call to the leader. */
      const forwardingPrefix = /(rpc error making call: ){1,2}/g;
      const uuid = /[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g;
      const milliseconds = /\d+\.\d+ ms/g;

      interface Line {
        readonly words: string;
        readonly args: readonly string[];
        readonly input?: string;
        readonly sorted?: boolean;
      }
      const line = (args: string, more: Omit<Line, 'args' | 'words'> = {}): Line => ({
        words: args,
        args: args.split(' '),
        ...more,
      });
      const lines: readonly Line[] = [
        line('members'),
        line('members -detailed'),
        line('members -status=left'),
        line('members -wan'),
        line('catalog datacenters'),
        line('catalog nodes'),
        line('catalog nodes -detailed'),
        line('catalog nodes -service=seen'),
        line('catalog services'),
        line('catalog services -tags'),
        line('catalog services -node=p2'),
        line('kv put cli/a one'),
        line('kv put -flags=42 cli/b two'),
        line('kv put -cas -modify-index=1 cli/a never'),
        line('kv get cli/a'),
        line('kv get -detailed cli/b'),
        line('kv get -base64 cli/b'),
        line('kv get cli/none'),
        line('kv get -recurse cli/'),
        line('kv get -keys cli/'),
        line('kv export cli/'),
        line('kv import -', { input: '[{"key":"cli/in","flags":7,"value":"aW4="}]' }),
        line('kv get -detailed -recurse cli/b'),
        line('kv delete cli/b'),
        line('kv delete -recurse cli/'),
        line('event -name=deploy payload'),
        line('event -name=deploy -node=^s payload'),
        line('event -name=deploy -service=seen -tag=none payload'),
        line('event payload'),
        line('lock locks/cli echo held'),
        line('lock -child-exit-code locks/cli exit 3'),
        line('lock -n=2 locks/two echo held'),
        line('lock -name=named locks/named printenv CONSUL_LOCK_HELD'),
        line('lock -pass-stdin locks/in cat', { input: 'given' }),
        line('watch -type=nodes'),
        line('watch -type=services', { sorted: true }),
        line('watch -type=service -service=shape-bare'),
        line('watch -type=service -service=seen -passingonly=true', { sorted: true }),
        line('watch -type=checks -service=seen'),
        line('watch -type=checks -state=warning'),
        line('watch -type=key -key=cli/watched'),
        line('watch -type=keyprefix -prefix=cli/'),
        line('watch -type=none'),
        line('maint'),
        line('maint -enable -reason=because'),
        line('maint -disable'),
        line('operator raft list-peers'),
        line('operator raft list-peers -stale', { sorted: true }),
        line('operator raft remove-peer -id=unknown'),
        line('operator autopilot get-config'),
        line('keyring -list'),
        line('force-leave unknown'),
        line('intention check one two'),
        line('intention get one none'),
        line('intention delete one none'),
        line('config list -kind=service-defaults'),
        line('services register -name=cli -port=1'),
        line('maint -enable -service=cli -reason=because'),
        line('maint'),
        line('maint -disable -service=cli'),
        line('maint -enable -service=unknown'),
        line('services deregister -id=cli'),
        line('reload'),
      ];
      // `-wait` is raised, because on a busy machine an acknowledgement can take several seconds. The lines are sorted,
      // because the CLI prints the exit code before the output if one poll returns both.
      const execLines: readonly Line[] = [
        line('exec -wait=6s -node=^[pr] echo hello', { sorted: true }),
        line('exec -wait=6s -service=seen -node=p2 false', { sorted: true }),
        line('exec -wait=6s -node=^p2$ -', { input: 'echo from; echo input >&2', sorted: true }),
        line('exec -wait=1s -node=unknown echo hello'),
      ];

      const plain = ({ code, stdout, stderr }: CommandResult, sorted: boolean): unknown => {
        const text = stdout.replaceAll(uuid, 'UUID').replaceAll(milliseconds, 'N ms');
        const summarize = stderr.replaceAll(forwardingPrefix, '$1');
        // The order of a JSON list varies, and only its last element lacks a comma. Trailing commas are therefore
        // removed before the lines are sorted.
        const inOrder = sorted ? text.replaceAll(/,$/gm, '').split('\n').toSorted() : text;
        return { code, stdout: inOrder, stderr: summarize };
      };

      const compare = async ({ args, input = '', sorted = false }: Line): Promise<void> => {
        const run = (client: Member): Promise<CommandResult> => cluster.cli(client, 'consul', args, input);
        // Two runs of `exec` share no state and mostly wait, so they run concurrently.
        const [real, ours] =
          args[0] === 'exec' ? await Promise.all([run(r1), run(p1)]) : [await run(r1), await run(p1)];
        expect(plain(ours, sorted)).toEqual(plain(real, sorted));
      };

      beforeAll(async () => {
        await p1.put('/v1/kv/cli/watched', 'seen');
      });

      test.each(lines)('consul $words gives the same output on both clients', { timeout: commandLimitMs }, compare);

      test.concurrent.each(execLines)(
        'consul $words gives the same output on both clients',
        { timeout: commandLimitMs },
        compare,
      );

      test('maint shows the node and the reason', async () => {
        for (const member of [p1, r1]) {
          await cluster.cli(member, 'consul', ['maint', '-enable', '-reason=because']);
          const { stdout } = await cluster.cli(member, 'consul', ['maint']);
          expect(stdout).toBe(`Node:\n  Name:   ${member.name}\n  Reason: because\n\n`);
          await cluster.cli(member, 'consul', ['maint', '-disable']);
        }
      });

      test('an event fired on one agent is listed on all', async () => {
        for (const from of [p1, r1]) {
          await cluster.cli(from, 'consul', ['event', `-name=from-${from.name}`, 'hello']);
          for (const member of cluster.members) {
            await waitUntil(`${member.name} to list the event`, async () => {
              const events = await member.get<{ Name: string; Payload: string }[]>('/v1/event/list');
              return events.some(({ Name, Payload }) => Name === `from-${from.name}` && atob(Payload) === 'hello');
            });
          }
        }
        const args = ['watch', '-type=event', '-name=from-p1'];
        expect(await cluster.cli(p1, 'consul', args)).toEqual(await cluster.cli(r1, 'consul', args));
      });

      test('a lock held through one client blocks the other until it is released or the attempt times out', async () => {
        const file = join(cluster.network.directory, 'turns');
        const release = join(cluster.network.directory, 'release');
        const child = `echo in >> ${file}; until [ -e ${release} ]; do sleep 0.1; done; echo out >> ${file}`;
        const [first, second] = [p1, r1].map((member) =>
          cluster.cli(member, 'consul', ['lock', '-verbose', 'locks/turns', child]),
        );
        await waitUntil('one client to hold the lock', () => existsSync(file));
        const [ours, real] = await Promise.all(
          [p1, r1].map((member) =>
            cluster.cli(member, 'consul', ['lock', '-try=500ms', 'locks/turns', 'echo', 'never']),
          ),
        );
        writeFileSync(release, '');
        expect(ours).toEqual(real);
        expect(ours).toMatchObject({ code: 1, stdout: '' });
        const results = await Promise.all([first, second]);
        expect(results.map((result) => result?.code)).toEqual([0, 0]);
        expect(readFileSync(file, 'utf8')).toBe('in\nout\nin\nout\n');
      });

      test('a watch runs its handler on every change until it is stopped', async () => {
        // The key is written first, because a watch that starts earlier would also report the missing key.
        await p2.put('/v1/kv/cli/changing', 'one');
        // The handler ignores SIGINT, which the watch forwards to it if it is still running.
        const args = ['watch', '-type=key', '-key=cli/changing', "trap '' INT; cat; echo"];
        const commands = [p1, r1].map((member) => new RunningCommand(cluster, member, args));
        try {
          for (const value of ['one', 'two', 'three']) {
            if (value !== 'one') await p2.put('/v1/kv/cli/changing', value);
            for (const command of commands) {
              await waitUntil(
                () => `${value} in: ${command.output}`,
                () => command.output.includes(btoa(value)) && command.output.endsWith('\n\n'),
              );
            }
          }
          const [ours, real] = await Promise.all(
            commands.map(async (command) => [await command.end(), command.output]),
          );
          expect(ours).toEqual(real);
        } finally {
          for (const command of commands) await command.end();
        }
      });

      describe('once the servers have the coordinates of the clients', () => {
        const distances = [line('rtt p1 r1'), line('rtt p1 unknown'), line('rtt -wan s1.dc1 s2.dc1')];

        beforeAll(async () => {
          await waitUntil(
            'coordinates of the clients',
            async () => {
              const found = await p1.get<{ Node: string }[]>('/v1/coordinate/nodes');
              const known = new Set(found.map(({ Node }) => Node));
              return known.has('p1') && known.has('r1');
            },
            coordinateLimitMs,
          );
        });

        test.each(distances)(
          'consul $words gives the same output on both clients',
          { timeout: commandLimitMs },
          compare,
        );
      });
    });

    test('docker rm -f removes a container from the DNS of another host', async ({ skip }) => {
      if (engine === undefined) return skip('no Docker engine here');
      const id = await engine.run('--name', 'sidecar', '-p', '8081:80', 'acme/one');
      const resolved = async (): Promise<boolean> => (await r1.dns('one.service.consul', 'SRV')).length > 0;
      await waitUntil(() => `the container in the DNS of r1\n${p1.logTail}`, resolved, syncLimitMs);
      await engine.docker('rm', '-f', id);
      await waitUntil('the container to disappear from the DNS of r1', async () => !(await resolved()), syncLimitMs);
    });

    describe('outages of the servers', () => {
      /** The errors of a Consul agent during a server outage. Which one occurs depends on the server that it calls. */
      const outageError =
        /No cluster leader|No known Consul servers|failed to get conn|making call: EOF|session shutdown|connection refused/;
      /** Summarizes a client's response, so that two clients can be compared. */
      const summarize = async (target: Member, method: string, path: string): Promise<unknown> => {
        const body = method === 'PUT' ? { body: 'x' } : {};
        const { status, text, headers } = await target.request(method, path, { ...body, timeoutMs: 30_000 });
        const summary = outageError.test(text) ? 'out of order' : text;
        return { status, text: status === 200 ? 'fine' : summary, leader: headers['x-consul-knownleader'] };
      };

      const register = (client: Member, name: string, tags: readonly string[] = []): Promise<void> => {
        const Check = { CheckID: `${name}-ttl`, TTL: '1h', Status: 'passing' };
        return client.put('/v1/agent/service/register', { Name: name, Port: 80, Tags: tags, Check }, longTimeout);
      };

      /**
       * Reads a node's services and checks from the catalog, in the format in which `localOf` reads them from the
       * agent.
       */
      const catalogOf = async (node: Member, target: Member, consistency = 'default'): Promise<unknown> => {
        const found = await target.get<{ Services: Record<string, LocalService> } | null>(
          `/v1/catalog/node/${node.name}?${consistency}`,
        );
        // The node can be missing, because a newly elected Consul leader may not have applied its log yet.
        if (found === null) return undefined;
        const checks = await target.get<LocalCheck[]>(`/v1/health/node/${node.name}?${consistency}`);
        return { services: formatServices(found.Services), checks: formatChecks(checks) };
      };
      const localOf = async (node: Member): Promise<unknown> => ({
        services: formatServices(await node.get<Record<string, LocalService>>('/v1/agent/services')),
        checks: formatChecks(Object.values(await node.get<Record<string, LocalCheck>>('/v1/agent/checks'))),
      });
      const formatServices = (services: Readonly<Record<string, LocalService>>): readonly string[] =>
        Object.values(services)
          .map(({ ID, Service, Tags, Port, Meta }) => JSON.stringify([ID, Service, Tags ?? [], Port, Meta ?? {}]))
          .toSorted();
      const formatChecks = (checks: readonly LocalCheck[]): readonly string[] =>
        checks
          .filter(({ CheckID }) => CheckID !== 'serfHealth')
          .map(({ CheckID, Status, Output, Notes }) => JSON.stringify([CheckID, Status, Output, Notes]))
          .toSorted();

      /** Returns the ModifyIndex of the node and of each service, except the services that the test changes. */
      const written = async (node: Member, changed: string): Promise<Readonly<Record<string, number>>> => {
        const { Node, Services } = await cluster.servers[0]!.get<{
          Node: { Meta: object | null; ModifyIndex: number };
          Services: Record<string, LocalService>;
        }>(`/v1/catalog/node/${node.name}`);
        const steady = Object.values(Services)
          .filter(({ ID }) => ID !== 'watched' && !ID.endsWith(changed))
          // Skip a Consul client's services with EnableTagOverride, because Consul rewrites them at its first full sync
          // to replace nil tags with [].
          .filter(({ EnableTagOverride }) => node.kind === 'portolan' || !EnableTagOverride);
        // The node's own index is compared only if its metadata is intact. A Consul leader can overwrite the metadata
        // of a new node, and the agent then has to write the node again.
        const hasMetadata = kinds.servers === 'portolan' || Object.keys(Node.Meta ?? {}).length > 0;
        return Object.fromEntries([
          ...(hasMetadata ? [['', Node.ModifyIndex] as const] : []),
          ...steady.map(({ ID, ModifyIndex }): [string, number] => [ID, ModifyIndex]),
        ]);
      };

      interface Outage {
        readonly name: string;
        /** Starts the outage and returns a function that ends it. */
        readonly begin: () => Promise<() => void>;
        /** Whether the cluster has a leader during the outage. */
        readonly leader: boolean;
        /** True if a server remains that can serve stale reads. */
        readonly hasLiveServer: boolean;
        /** True if a Consul client gets an error promptly instead of hanging. */
        readonly failsFast: boolean;
      }
      const killed = async (victims: readonly Member[]): Promise<() => void> => {
        await Promise.all(victims.map((victim) => victim.kill()));
        return () => victims.forEach((victim) => victim.start());
      };
      const outages: readonly Outage[] = [
        {
          name: 'the leader is killed',
          begin: async () => killed([await cluster.leader()]),
          leader: true,
          hasLiveServer: true,
          failsFast: true,
        },
        // The following outages need the lookups of this one as last known results.
        {
          name: 'a majority is killed',
          begin: async () => killed(cluster.servers.slice(0, majority)),
          leader: false,
          hasLiveServer: true,
          failsFast: true,
        },
        {
          name: 'all are killed',
          begin: () => killed(cluster.servers),
          leader: false,
          hasLiveServer: false,
          failsFast: true,
        },
        {
          name: 'all are frozen',
          begin: async () => {
            for (const server of cluster.servers) server.pause();
            return () => cluster.servers.forEach((server) => server.resume());
          },
          leader: false,
          hasLiveServer: false,
          failsFast: false,
        },
      ];

      test.each(outages)(
        'both kinds of client handle a server outage alike: $name',
        { timeout: 240_000 },
        async ({ name, begin, leader, hasLiveServer, failsFast }) => {
          const label = name.replaceAll(' ', '-');
          const changing = [p1, p2, r1];
          for (const client of changing) {
            await register(client, 'steady');
            await register(client, `old-${label}`);
          }
          await register(r2, 'watched', ['before']);
          // Wait until the local state of every server is current. A stale read shows that state, which a restarted
          // server rebuilds only after it has found a leader.
          for (const server of cluster.servers) {
            for (const client of clients) {
              await waitUntil(
                () => `the catalog of ${client.name} to be in sync on ${server.name} before the outage`,
                async () => same(await catalogOf(client, server, 'stale'), await localOf(client)),
                recoveryLimitMs,
              );
            }
          }
          const steady = await Promise.all(clients.map((client) => written(client, label)));
          for (const client of changing) expect(Object.keys(steady[clients.indexOf(client)]!)).toContain('steady');
          const watches = [
            new Watch(p2, '/v1/health/service/watched'),
            new Watch(p2, '/v1/catalog/services'),
            new Watch(p1, '/v1/kv/watched?raw'),
          ];
          const locals = [p1, p2].filter(({ kind }) => kind === 'portolan').map((client) => new LocalPoller(client));
          let end: () => void = () => undefined;
          try {
            end = once(await begin());
            const changes = changing.map(async (client) => {
              await register(client, `new-${label}`);
              await client.put(`/v1/agent/service/deregister/old-${label}`, undefined, longTimeout);
              await client.put(`/v1/agent/check/warn/steady-ttl?note=${label}`, undefined, longTimeout);
            });
            const changed = Promise.allSettled(changes);
            // Without a leader, wait only for the Portolan clients, because Consul blocks these calls until the servers
            // are back.
            await Promise.all(leader ? changes : changes.filter((_, at) => changing[at]!.kind === 'portolan'));
            if (!leader) {
              await pause(2_000);
              const requests: readonly (readonly [string, string])[] = [
                ['GET', '/v1/kv/none'],
                ['PUT', '/v1/kv/none'],
                ['GET', '/v1/catalog/services'],
                ['GET', '/v1/catalog/services?stale'],
                ['GET', '/v1/health/service/steady?stale'],
                ['GET', '/v1/health/service/steady?consistent'],
                ['GET', '/v1/status/leader'],
              ];
              // The Consul client is queried only in outages in which it fails fast. If a server is frozen, that client
              // waits for as long as the connection stays open.
              const [ours, real] = await Promise.all(
                (failsFast ? [p1, r1] : [p1]).map((client) =>
                  Promise.all(requests.map(([method, path]) => summarize(client, method, path))),
                ),
              );
              // DNS must still work while any server is running, because it uses stale reads.
              if (hasLiveServer) expect(await p1.dns('steady.service.consul', 'A')).toHaveLength(3);
              for (const [at, request] of requests.entries()) {
                const [, path] = request;
                const summary = [request, ours![at]];
                // Any remaining server can serve stale reads and the leader query. The Consul client's response is not
                // compared, because that client may call a dead server without retrying.
                if (hasLiveServer && /\?stale|leader/.test(path)) expect(summary).toMatchObject([{}, { status: 200 }]);
                // Without any server, Portolan serves its last known instances of a service, whereas Consul fails.
                else if (path.endsWith('steady?stale') && p1.kind === 'portolan') {
                  expect(summary).toMatchObject([{}, { status: 200, leader: 'false' }]);
                } else {
                  expect(summary).toMatchObject([{}, { status: 500, text: 'out of order' }]);
                  if (real !== undefined) expect(summary).toEqual([request, real[at]]);
                }
              }
            }
            await pause(leader ? 1_000 : 4_000);
            for (const local of locals) expect(local.failures, local.name).toEqual([]);
            end();
            for (const change of await changed) expect(change).toMatchObject({ status: 'fulfilled' });
            await cluster.waitUntilFormed(cluster.members, recoveryLimitMs);
            for (const client of clients) {
              let [catalog, local]: unknown[] = [];
              await waitUntil(
                () =>
                  `the catalog of ${client.name} to be in sync:\n${JSON.stringify({ catalog, local }, null, 1)}\n${client.logTail}`,
                async () => {
                  // The read can fail, because resumed servers report their former leader until they start an election.
                  const remote = catalogOf(client, cluster.servers[0]!).catch(String);
                  [catalog, local] = await Promise.all([remote, localOf(client)]);
                  return same(catalog, local);
                },
                recoveryLimitMs,
              );
            }
            const after = await Promise.all(clients.map((client) => written(client, label)));
            expect(after).toMatchObject(steady);
            await register(r2, 'watched', [label]);
            await r2.put('/v1/kv/watched', label);
            for (const watch of watches) {
              await waitUntil(
                () => `${watch.path} to resume; its last response was ${watch.last}`,
                () => watch.last.includes(label),
                recoveryLimitMs,
              );
            }
            for (const local of locals) expect(local.failures, local.name).toEqual([]);
          } finally {
            end();
            for (const watch of watches) watch.close();
            for (const local of locals) local.close();
          }
        },
      );
    });
  },
);

/** A CLI command that runs until it is stopped. */
class RunningCommand {
  output = '';
  readonly #child: ChildProcess;
  readonly #ended: Promise<number | null>;

  constructor(cluster: Cluster, member: Member, args: readonly string[]) {
    this.#child = member.host.spawn([...cluster.command('consul'), ...args], { stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (bytes: Buffer) => (this.output += bytes.toString()));
    }
    this.#ended = new Promise((resolve) => this.#child.once('close', resolve));
  }

  /**
   * Sends SIGINT.
   * @returns the exit code.
   */
  end(): Promise<number | null> {
    this.#child.kill('SIGINT');
    return this.#ended;
  }
}

/** Continuously polls the endpoints that an agent serves without a server, and records failures. */
class LocalPoller {
  readonly name: string;
  readonly failures: string[] = [];
  #open = true;

  constructor(target: Member) {
    this.name = target.name;
    void this.#loop(target);
  }

  close(): void {
    this.#open = false;
  }

  async #loop(target: Member): Promise<void> {
    while (this.#open) {
      for (const path of ['/v1/agent/services', '/v1/agent/checks', '/v1/agent/members', '/v1/agent/self']) {
        try {
          await target.get(path, { timeoutMs: localLimitMs });
        } catch (error) {
          if (this.#open) this.failures.push(String(error));
        }
      }
      await pause(100);
    }
  }
}

function once(run: () => void): () => void {
  let ran = false;
  return () => {
    if (!ran) run();
    ran = true;
  };
}
