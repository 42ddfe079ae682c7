// Tests who can read what a probe has printed in a container, on a client agent and on its server with ACLs.
import { execFile } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  createPolicy,
  createTokenWithRules,
  denyByDefault,
  manage,
  managementToken,
  primaryAcl,
  waitForAcls,
} from '../../helpers/agents/acl.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { ContainerHost, registratorConfig } from '../../helpers/agents/container-host.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

const timeoutMs = 60_000;
const lookups = 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }';
const agentRead = 'agent_prefix "" { policy = "read" }';
const causes = { orders: 'error: no order for jane@example.test', stock: 'error: no stock for joe@example.test' };
let server: TestAgent;
let host: ContainerHost;
let viewer: string;

const portolan = (agent: TestAgent, token: string, ...args: string[]): Promise<string> =>
  new Promise((resolve) => {
    const env = {
      CONSUL_HTTP_ADDR: `127.0.0.1:${agent.ports.http}`,
      CONSUL_HTTP_TOKEN: token,
      DOCKER_HOST: host.engine.host,
    };
    execFile(process.execPath, [bundle, ...args], { env }, (_error, stdout, stderr) =>
      resolve(`${stdout}${stderr}`.replaceAll(/\s+/g, ' ')),
    );
  });

beforeAll(async () => {
  server = await TestAgent.start({ config: { primary_datacenter: 'dc1', acl: primaryAcl } });
  await waitForAcls(server);
  const Policies = [await createPolicy(server, lookups)];
  await manage(server, 'PUT', '/v1/acl/token/00000000-0000-0000-0000-000000000002', { Policies });
  viewer = (await createTokenWithRules(server, `${lookups} ${agentRead}`)).secret;
  host = await ContainerHost.start({
    mode: 'client',
    config: {
      node_name: 'worker',
      log_level: 'trace',
      registrator: { ...registratorConfig, tokens: { services: managementToken } },
      primary_datacenter: 'dc1',
      retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
      acl: { ...denyByDefault, tokens: { agent: managementToken } },
    },
  });
  Object.assign(host.engine, { execExitCode: 2, execOutput: `${causes.stock} password=hunter2` });
  const labels = { SERVICE_NAME: 'stock', SERVICE_TOKEN: 'services', SERVICE_CHECK_DOCKER: 'probe' };
  host.engine.run({ name: 'stock-1', ports: { 80: 8080 }, labels: { ...labels, SERVICE_CHECK_INTERVAL: '1s' } });
  const Health = { Status: 'unhealthy', FailingStreak: 3, Log: [{ ExitCode: 1, Output: causes.orders }] };
  const State = { Status: 'running', Running: true, StartedAt: new Date().toISOString(), Health };
  const Labels = { SERVICE_NAME: 'orders', SERVICE_TOKEN: 'services' };
  const Config = { Image: 'acme/app:1', Labels, Healthcheck: { Test: ['CMD', 'probe'] } };
  host.engine.run({ name: 'orders-1', ports: { 80: 8081 }, inspect: { State, Config } });
  await waitUntil(
    () => `both causes in the report, and both failures in the catalog\n${host.agent.log.slice(-3000)}`,
    async () => {
      const { text } = await server.get('/v1/internal/ui/hosts?problems', viewer);
      const failures = (await server.get('/v1/health/state/critical')).text.match(/exit status/g);
      return Object.values(causes).every((cause) => text.includes(cause)) && failures?.length === 2;
    },
    timeoutMs,
  );
}, 2 * timeoutMs);

afterAll(async () => {
  await host?.close();
  await server?.close();
});

test(
  'a caller without agent:read finds the text in no response, and the log does not have it',
  async () => {
    const paths = [
      'health/state/any',
      'internal/ui/nodes',
      'internal/ui/hosts',
      'agent/checks',
      'agent/registrator',
      'agent/timeline',
      'agent/health/service/name/stock',
    ];
    const responses = await Promise.all(
      [server, host.agent].flatMap((agent) => paths.map((path) => agent.get(`/v1/${path}`))),
    );
    expect([...responses.map(({ text }) => text), host.agent.log].join('\n')).not.toContain('@example.test');
    expect(await portolan(server, '', 'wait', '-timeout=0s', 'stock')).toContain(
      'exit status 2 (for the output, run "portolan ps" on worker with a token that has agent:read)',
    );
  },
  timeoutMs,
);

test(
  "the details of a check also need service:read, and keep the probe's secrets hidden",
  async () => {
    const { secret } = await createTokenWithRules(
      server,
      `${agentRead} service "stock" { policy = "read" } service "orders" { policy = "deny" }`,
    );
    for (const path of ['/v1/internal/ui/hosts', '/v1/agent/registrator']) {
      const { text } = await host.agent.get(path, secret);
      expect([causes.stock, causes.orders, 'hunter2'].map((part) => text.includes(part))).toEqual([true, false, false]);
    }
  },
  timeoutMs,
);

test.each([
  ['its own', 'ps orders-1', causes.orders],
  ['its own', 'wait -timeout=0s -container=stock-1', causes.stock],
  ['another', 'ps orders', causes.orders],
  ['another', 'doctor -cluster', causes.stock],
  ['another', 'doctor orders', causes.orders],
  ['another', 'wait -timeout=0s stock', causes.stock],
])('with agent:read on %s host, portolan %s shows the cause', { timeout: timeoutMs }, async (where, command, cause) => {
  const output = await portolan(where === 'another' ? server : host.agent, viewer, ...command.split(' '));
  expect(output.toLowerCase()).toContain(cause);
});
