// Tests the built standalone registrator with a mock engine and an agent whose own registrator is disabled.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { hostAddress } from '../../helpers/agents/container-host.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';

let engine: MockEngine;
let agent: TestAgent;
let address: string;
let registrator: ChildProcess | undefined;
let log = '';

beforeAll(async () => {
  engine = await MockEngine.start();
  agent = await TestAgent.start({ config: { enable_script_checks: true } });
  address = `127.0.0.1:${agent.ports.http}`;
});

afterEach(async () => {
  await killRegistrator();
  engine.removeAll();
});

afterAll(async () => {
  await agent?.close();
  await engine?.close();
});

function startRegistrator(...args: string[]): void {
  const env = { ...process.env, DOCKER_HOST: engine.host, CONSUL_HTTP_ADDR: address };
  const flags = [`-ip=${hostAddress}`, `-advertise=${hostAddress}`, '-hostname=host'];
  const child = spawn(process.execPath, [bundle, 'registrator', ...flags, ...args], { env });
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (log += chunk.toString()));
  registrator = child;
}

async function killRegistrator(): Promise<void> {
  if (registrator?.kill('SIGKILL') === true) await once(registrator, 'exit');
  registrator = undefined;
}

async function waitForKeys(expected: Readonly<Record<string, string>>): Promise<void> {
  const read = async (): Promise<Record<string, string>> => {
    const pairs = ((await agent.get('/v1/kv/services/?recurse')).json ?? []) as { Key: string; Value: string }[];
    return Object.fromEntries(pairs.map(({ Key, Value }) => [Key, Buffer.from(Value, 'base64').toString()]));
  };
  await expect.poll(read, { timeout: 30_000, interval: 100 }).toEqual(expected);
}

test('the consulkv:// backend writes, repairs and deletes its own keys, also after a crash', async () => {
  const foreign = { 'services/app/other:web:80': '192.0.2.99:80' };
  const web = { 'services/app/host:web:80': `${hostAddress}:8001` };
  await agent.put('/v1/kv/services/app/other:web:80', '192.0.2.99:80');
  engine.run({ name: 'web', ports: { 80: 8001 }, labels: { SERVICE_CHECK_HTTP: '/' } });
  engine.run({ name: 'db', ports: { 80: 8002 }, labels: { SERVICE_NAME: 'db', SERVICE_ID: 'custom' } });
  engine.run({ name: 'invalid', ports: { 80: 8003 }, labels: { SERVICE_ID: '../../outside' } });
  startRegistrator(`consulkv://${address}/services`);
  await waitForKeys({ ...foreign, ...web, 'services/db/custom': `${hostAddress}:8002` });

  await killRegistrator();
  engine.remove('db');
  await agent.put('/v1/kv/services/app/host:gone:80', `${hostAddress}:8009`);
  startRegistrator('-cleanup', '-resync=1', 'consulkv:///services/');
  await waitForKeys({ ...foreign, ...web });

  await agent.request('DELETE', '/v1/kv/services/app/host:web:80');
  await waitForKeys({ ...foreign, ...web });
  // The key is deleted at the stop signal, because the service has an instance on another host.
  engine.kill('web', 15);
  await waitForKeys(foreign);
  expect((await agent.get('/v1/kv/?keys')).json).toEqual(Object.keys(foreign));
});

test('the consulkv:// backend keeps the keys of a cloned host, which has the same engine ID', async () => {
  const web = { 'services/app/host:web:80': `${hostAddress}:8001` };
  await agent.request('DELETE', '/v1/kv/services/?recurse');
  engine.run({ name: 'web', ports: { 80: 8001 } });
  startRegistrator(`consulkv://${address}/services`);
  await waitForKeys(web);
  await killRegistrator();
  const [{ Flags }] = (await agent.get('/v1/kv/services/app/host:web:80')).json as [{ Flags: number }];
  await agent.put(`/v1/kv/services/app/clone:web:80?flags=${Flags}`, '192.0.2.99:80');
  await agent.put(`/v1/kv/services/app/old-name:gone:80?flags=${Flags}`, `${hostAddress}:8009`);
  startRegistrator(`consulkv://${address}/services`);
  await waitForKeys({ ...web, 'services/app/clone:web:80': '192.0.2.99:80' });
  await killRegistrator();
  await agent.request('DELETE', '/v1/kv/services/?recurse');
});

test('the consulkv:// backend does not let labels overwrite the key of another host, client or container', async () => {
  const foreign = { 'services/app/other:web:80': '192.0.2.99:80', 'services/app/by-hand': '192.0.2.99:8002' };
  await agent.put('/v1/kv/services/app/other:web:80?flags=7', '192.0.2.99:80');
  await agent.put('/v1/kv/services/app/by-hand', '192.0.2.99:8002');
  // gliderlabs/registrator has left these two keys, which the same containers may take over.
  await agent.put('/v1/kv/services/app/custom', `${hostAddress}:8003`);
  await agent.put('/v1/kv/services/app/host:web:80', `${hostAddress}:1`);
  engine.run({ name: 'other-host', ports: { 80: 8001 }, labels: { SERVICE_ID: 'other:web:80' } });
  engine.run({ name: 'same-value', ports: { 80: 8002 }, labels: { SERVICE_ID: 'by-hand', SERVICE_IP: '192.0.2.99' } });
  engine.run({ name: 'custom', ports: { 80: 8003 }, labels: { SERVICE_ID: 'custom' } });
  engine.run({ name: 'web', ports: { 80: 8004 } });
  engine.run({ name: 'first', ports: { 80: 8005 }, labels: { SERVICE_NAME: 'a/b', SERVICE_ID: 'c' } });
  startRegistrator(`consulkv://${address}/services`);
  const expected = {
    ...foreign,
    'services/app/custom': `${hostAddress}:8003`,
    'services/app/host:web:80': `${hostAddress}:8004`,
    'services/a/b/c': `${hostAddress}:8005`,
  };
  await waitForKeys(expected);
  await waitUntil('the flags of the custom key', async () => {
    const [pair] = (await agent.get('/v1/kv/services/app/custom')).json as { Flags: number }[];
    return pair!.Flags !== 0;
  });
  engine.run({ name: 'second', ports: { 80: 8006 }, labels: { SERVICE_NAME: 'a', SERVICE_ID: 'b/c' } });
  for (const key of [...Object.keys(foreign), 'services/a/b/c']) {
    await waitUntil(`the warning about ${key}`, () => log.includes(`key ${key} is already used by`));
  }
  await waitForKeys(expected);
  for (const name of ['second', 'other-host', 'same-value', 'custom', 'web', 'first']) engine.remove(name);
  await waitForKeys(foreign);
});

test('the registrator with the URI "consul:" registers script checks, reports its health in the status file, and supports drain', async () => {
  const statusFile = join(agent.directory, 'status');
  const waitForStatus = (pattern: RegExp): Promise<unknown> =>
    waitUntil(
      () => `the status ${pattern}\n${log}`,
      async () => pattern.test(await readFile(statusFile, 'utf8').catch(() => '')),
    );
  const checks = async (): Promise<Record<string, HealthCheck>> =>
    (await agent.get('/v1/agent/checks')).json as Record<string, HealthCheck>;
  // Simulate a stale duplicate that `-cleanup` must remove. gliderlabs/registrator leaves such duplicates, because it
  // prefixes service IDs with the host name of its own container.
  await agent.put('/v1/agent/service/register', { ID: '3f2a:job:80', Name: 'app', Address: hostAddress, Port: 8004 });
  engine.run({
    name: 'job',
    ports: { 80: 8004 },
    labels: { SERVICE_CHECK_SCRIPT: '/bin/true', SERVICE_CHECK_TIMEOUT: '0s' },
  });
  startRegistrator('-cleanup', `-status-file=${statusFile}`, 'consul:');
  await waitForStatus(/^\d+ ok /);
  await waitUntil('the script check', async () => (await checks())['service:host:job:80']?.Type === 'script');
  await waitUntil(
    'the removal of the duplicate',
    async () => (await agent.get('/v1/agent/service/3f2a:job:80')).status === 404,
  );

  await promisify(execFile)(process.execPath, [bundle, 'drain', `-http-addr=${address}`, '-wait=0s', 'job']);
  expect(await checks()).toHaveProperty(['_service_maintenance:host:job:80']);
  engine.restart('job');
  await waitUntil('the end of the drain', async () => !('_service_maintenance:host:job:80' in (await checks())));

  await engine.stop();
  await waitForStatus(/^\d+ failing The registrator is not connected to unix:/);
  await engine.listen();
});
