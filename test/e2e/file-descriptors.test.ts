import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Agent, createServer, get } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import type { HealthCheck } from '../../src/base/model/index.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';

const descriptorsMax = 128;

// The test waits for a failed metrics collection. Metrics are collected every 10 s, so it can take that long.
test.skipIf(process.platform !== 'linux')('the agent survives without free file descriptors and recovers', async () => {
  const agent = await TestAgent.create();
  const api = `http://127.0.0.1:${agent.ports.http}/v1`;
  const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const targets = Object.entries({ http: `http://${address}/`, tcp: address });
  agent.configure({
    checks: targets.map(([type, target]) => ({ id: type, name: type, [type]: target, interval: '1s' })),
  });
  const script = `ulimit -n ${descriptorsMax} && exec "$@"`;
  const child = spawn('sh', ['-c', script, 'sh', process.execPath, ...agent.argv]);
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await agent.close();
  });
  let log = '';
  child.stdout.on('data', (chunk: Buffer) => (log += String(chunk)));
  const isHealthy = async (): Promise<boolean> => {
    const response = await agent.get('/v1/health/state/passing').catch(() => undefined);
    return targets.every(([type]) => response?.text.includes(`"CheckID":"${type}"`) === true);
  };
  await waitUntil('passing checks', isHealthy);
  // This connection stays open, because the agent will accept no other.
  const keptConnection = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => keptConnection.destroy());
  const readChecks = async (): Promise<readonly HealthCheck[]> => {
    const [response] = await once(get(`${api}/agent/checks`, { agent: keptConnection }), 'response');
    return Object.values((await json(response)) as Record<string, HealthCheck>);
  };
  await readChecks();

  const request = 'GET /v1/kv/key?index=1000000 HTTP/1.1\r\nHost: localhost\r\n\r\n';
  const openQuery = () => {
    const socket = connect(agent.ports.http, '127.0.0.1').on('error', () => undefined);
    socket.write(request);
    return socket;
  };
  const queries = Array.from({ length: descriptorsMax }, openQuery);
  const blockedChecks = new Map<string, string>();
  await waitUntil('the failed collection and checks', async () => {
    expect(child.exitCode, log).toBeNull();
    // Open another query on each poll, to use up any descriptor that the agent has released in the meantime.
    queries.push(openQuery());
    for (const { CheckID, Status, Output } of await readChecks())
      if (Output.includes('too many open files')) blockedChecks.set(CheckID, Status);
    return log.includes('Failed to collect runtime metrics') && blockedChecks.size === targets.length;
  });
  expect(new Set(blockedChecks.values())).toEqual(new Set(['passing']));

  for (const socket of queries) socket.destroy();
  await waitUntil('passing checks', isHealthy);
  expect((await agent.put('/v1/kv/key', 'value')).json).toBe(true);
});
