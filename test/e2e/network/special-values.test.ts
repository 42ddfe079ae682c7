// Sets limits and intervals to zero, negative and very large values, and checks that the agent keeps serving. Consul
// 1.8.7 reads 0 as "disabled" or as "use the default".
import { readdirSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { TestAgent, type TestAgentOptions } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { startRecursor } from '../../helpers/dns-client.ts';
import { connectRpc } from '../support/rpc.ts';

async function create(mode: TestAgentOptions['mode'], config: (agent: TestAgent) => object): Promise<TestAgent> {
  const agent = await TestAgent.create({ mode: mode! });
  onTestFinished(() => agent.close());
  agent.configure(config(agent));
  return agent;
}

async function start(mode: TestAgentOptions['mode'], config: (agent: TestAgent) => object): Promise<TestAgent> {
  const agent = await create(mode, config);
  await agent.start();
  return agent;
}

const joining = (server: TestAgent): object => ({ retry_join: [`127.0.0.1:${server.ports.serf_lan}`] });

test('zero turns limits and timeouts off or selects their defaults', async () => {
  const recursor = await startRecursor([{ name: '*', answer: ['www.example.com. 9 IN A 192.0.2.1'] }]);
  onTestFinished(() => recursor.stop());
  const server = await start('server', ({ directory }) => ({
    limits: { rpc_max_conns_per_client: 0, rpc_handshake_timeout: '0s', http_max_conns_per_client: 0 },
    recursors: [`127.0.0.1:${recursor.port}`],
    dns_config: { recursor_timeout: '0s' },
    raft_snapshot_interval: '0s',
    raft_snapshot_threshold: 0,
    session_ttl_min: '0s',
    log_file: `${directory}/agent.log`,
    log_rotate_duration: '0s',
    ports: { sidecar_min_port: 0 },
  }));
  expect.soft((await server.dns('www.example.com', 'A')).answers).toMatchObject([{ data: '192.0.2.1' }]);
  expect.soft(readdirSync(server.directory).filter((name) => name.endsWith('.log'))).toHaveLength(1);
  expect.soft((await server.put('/v1/session/create', { TTL: '1s' })).text).toContain('must be between [10s');
  const service = { Name: 'web', Port: 80, Connect: { SidecarService: {} } };
  expect.soft((await server.put('/v1/agent/service/register', service)).text).toContain('auto-assignment disabled');
  const rpc = connectRpc(server);
  onTestFinished(() => rpc.close());
  expect(await rpc.call('Status.Leader', {})).toContain('127.0.0.1');

  const client = await start('client', () => ({
    ...joining(server),
    retry_interval: '0s',
    limits: { rpc_rate: 100, rpc_max_burst: 0 },
    gossip_lan: { gossip_interval: '0s', probe_interval: '0s' },
  }));
  expect((await client.put('/v1/kv/key', 'value')).json).toBe(true);
});

test('a server works when its limits and timeouts are set to negative values', async () => {
  const server = await start('server', () => ({
    limits: { rpc_max_conns_per_client: -1, rpc_handshake_timeout: '-1s', kv_max_value_size: -1, txn_max_req_len: -1 },
    autopilot: {
      max_trailing_logs: -1,
      min_quorum: -1,
      last_contact_threshold: '-1s',
      server_stabilization_time: '-1s',
    },
    performance: { raft_multiplier: 1, rpc_hold_timeout: '-1s', leave_drain_time: '-1s' },
    dns_config: { max_stale: '-1s', cache_max_age: '-1s', soa: { refresh: -1 } },
    raft_trailing_logs: -1,
    default_query_time: '-1s',
    max_query_time: '-1s',
    check_update_interval: '-1s',
  }));
  await expectWorking(server);
  expect((await server.get('/v1/kv/key?index=1000000')).status).toBe(200);
  expect(server.log).toContain('limits.kv_max_value_size cannot be -1');
});

test('a server works when its timeouts and limits are set to very large values', async () => {
  const [long, many] = ['2500000h', 1e300];
  const gossip = { gossip_interval: long, probe_interval: long, probe_timeout: long, gossip_nodes: many };
  const server = await start('server', () => ({
    limits: { rpc_handshake_timeout: long, kv_max_value_size: many, txn_max_req_len: many, rpc_max_burst: many },
    autopilot: {
      max_trailing_logs: many,
      min_quorum: many,
      last_contact_threshold: long,
      server_stabilization_time: long,
    },
    dns_config: {
      max_stale: long,
      node_ttl: long,
      udp_answer_limit: many,
      a_record_limit: many,
      soa: { expire: many },
    },
    gossip_lan: { ...gossip, suspicion_mult: many, retransmit_mult: many },
    raft_snapshot_interval: long,
    raft_snapshot_threshold: many,
    reconnect_timeout: long,
    default_query_time: long,
    max_query_time: long,
    check_output_max_size: many,
    telemetry: { prometheus_retention_time: long },
  }));
  await expectWorking(server);
  expect(server.log).not.toMatch(/TimeoutOverflowWarning|\[ERROR\]/);
});

async function expectWorking(server: TestAgent): Promise<void> {
  await waitUntil('a successful write', async () => (await server.put('/v1/kv/key', 'value')).json === true, 15_000);
  await waitUntil(
    'the consul service',
    async () => (await server.dns('consul.service.consul', 'A')).answers?.length === 1,
  );
  for (const path of ['/v1/agent/self', '/v1/operator/autopilot/configuration', '/v1/snapshot']) {
    expect((await server.get(path)).status, path).toBe(200);
  }
  expect((await server.dns('consul', 'SOA')).answers).toHaveLength(1);
  const rpc = connectRpc(server);
  onTestFinished(() => rpc.close());
  expect(await rpc.call('Status.Leader', {})).toContain('127.0.0.1');
}

test('disabling a required port causes an error that names the port', async () => {
  const agent = await create('server', () => ({ ports: { serf_lan: -1 } }));
  agent.launch();
  await waitUntil(
    'the error',
    () => agent.log.includes('ports.serf_lan cannot be -1') || agent.log.includes('shutdown'),
  );
  expect(agent.log).toContain('ports.serf_lan cannot be -1');
});

test('with rpc_max_burst = 1, no request is rejected while the request rate stays below rpc_rate', async () => {
  const server = await start('server', () => ({}));
  // This rate provokes floating-point errors in the rate limiter. The time between two requests (1 / rate) is just
  // below a power of two, so adding it to a timestamp rounds up.
  const client = await start('client', () => ({
    ...joining(server),
    limits: { rpc_rate: 8_192_000.001, rpc_max_burst: 1 },
  }));
  const statuses = new Set<number>();
  for (let request = 0; request < 20; request++) statuses.add((await client.get('/v1/kv/missing')).status);
  expect([...statuses]).toEqual([404]);
});
