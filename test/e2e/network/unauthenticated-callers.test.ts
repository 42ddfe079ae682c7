// Tests what a caller without a valid credential can do to a server from `cluster init`. The tests share one server
// and depend on their order.
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { streamDecode, streamEncode } from 'dns-packet';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { callOnce, insecureMethods, selectors } from '../../../src/cluster/rpc/index.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { freePorts } from '../../helpers/free-ports.mjs';
import { Http2Client } from '../../helpers/http2-client.ts';
import { record } from '../../helpers/stream-pair.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { openConnections } from '../support/idle-connections.ts';
import { type ClusterSecrets, createSecureServer, dialTls, initCluster } from '../support/secure-server.ts';

/** Makes SIGUSR2 advance the agent's wall clock by six years, which is beyond the end of its certificate. */
const clockJump = `const now = Date.now; process.on('SIGUSR2', () => { Date.now = () => now() + 6 * 365 * 864e5; });`;
const directory = mkdtempSync(join(tmpdir(), 'portolan-secrets-'));
let secrets: ClusterSecrets;
let agent: TestAgent;
let https: number;

beforeAll(async () => {
  secrets = await initCluster(directory, 1);
  https = (await freePorts(1))[0]!;
  agent = await createSecureServer(secrets, {
    config: { ports: { https }, verify_incoming_https: true },
    nodeArgs: [`--import=data:text/javascript,${encodeURIComponent(clockJump)}`],
  });
});
afterAll(async () => {
  await agent?.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Requests the ACL bootstrap continuously while `during` runs, and returns the statuses of the responses. */
async function bootstrapStatuses(target: TestAgent, during: Promise<unknown>): Promise<readonly number[]> {
  const statuses = new Set<number>();
  const state = { isDone: false };
  const request = async (): Promise<void> => {
    const response = await target.put('/v1/acl/bootstrap').catch(() => sleep(20));
    if (response !== undefined) statuses.add(response.status);
  };
  const loops = Array.from({ length: 50 }, async () => {
    while (!state.isDone) await request();
  });
  await during.finally(() => (state.isDone = true));
  await Promise.all([...loops, request()]);
  return [...statuses];
}

async function sign(CSR: string, Token = ''): Promise<unknown> {
  const method = { name: 'AutoEncrypt.Sign', ...insecureMethods['AutoEncrypt.Sign'] };
  const stream = await dialTls(agent, secrets, selectors.insecure);
  return await callOnce(stream, method, { Datacenter: 'dc1', CSR, Token }, { clock: new SystemClock() });
}

test('the ACL bootstrap of a new cluster is refused during the first election', async () => {
  const statuses = await bootstrapStatuses(agent, agent.start());
  expect(statuses).not.toContain(200);
  expect(statuses).toContain(403);
  expect((await agent.get('/v1/acl/tokens', secrets.adminToken)).status).toBe(200);
});

test('with acl.tokens.master, the bootstrap is refused while a snapshot without ACL data is restored', async () => {
  const master = randomUUID();
  const target = await TestAgent.start({ config: { acl: { enabled: true, tokens: { master } } } });
  const source = await TestAgent.start({ mode: 'dev' });
  onTestFinished(async () => {
    await Promise.all([target.close(), source.close()]);
  });
  const response = await fetch(`http://127.0.0.1:${source.ports.http}/v1/snapshot`);
  const snapshot = Buffer.from(await response.arrayBuffer());
  const restore = async (): Promise<void> => {
    expect((await target.put('/v1/snapshot', snapshot, master)).status).toBe(200);
    await expect.poll(async () => (await target.get('/v1/acl/tokens', master)).status).toBe(200);
  };
  expect(await bootstrapStatuses(target, restore())).not.toContain(200);
});

const headerLines = `-----BEGIN CERTIFICATE REQUEST-----\nComment: x\n${' a: b\n'.repeat(50)}`;
const inPem = (text: string): string =>
  `-----BEGIN CERTIFICATE REQUEST-----\n${Buffer.from(text).toString('base64')}\n-----END CERTIFICATE REQUEST-----\n`;

test('a signing request without a token is refused before it is parsed', async () => {
  await expect(sign('not a request')).rejects.toThrow('Permission denied');
  await expect(sign(headerLines)).rejects.toThrow('Permission denied');
  await expect(sign(headerLines, randomUUID())).rejects.toThrow('ACL not found');
  await expect(sign('x'.repeat(40_000))).rejects.toThrow('more than 32768 bytes');
});

test.each([
  ['many header lines', headerLines, 'no PEM-encoded data found'],
  ['repeated markers', `${headerLines}${'-----BEGIN '.repeat(1_000)}`, 'no PEM-encoded data found'],
  ['PEM inside PEM', inPem(headerLines), 'malformed PEM block'],
  ['too many characters', inPem('0'.repeat(15_000)), 'the limit is 16384'],
])('a signing request with a token and %s is refused', async (_, csr, message) => {
  await expect(sign(csr, secrets.server.tokens.host.secret)).rejects.toThrow(message);
});

test('connections without a certificate do not lock out an agent with the same address', async () => {
  await openConnections(agent.ports.server, 120);
  await expect(sign('')).rejects.toThrow('Permission denied');
});

test('unfinished HTTP headers share one memory budget', async () => {
  const sockets = await openConnections(agent.ports.http, 50);
  for (const socket of sockets) socket.write(`GET / HTTP/1.1\r\nX: ${'x'.repeat(1_000_000)}`);
  await expect.poll(() => sockets.filter(({ destroyed }) => !destroyed).length).toBeLessThan(40);
  expect(agent.log).toContain('unfinished request headers exceed their memory budget');
  expect((await agent.get('/v1/status/leader')).status).toBe(200);
});

test('idle DNS connections do not lock out other clients', async () => {
  // Each connection sends an empty message, after which the agent keeps it open for longer.
  await Promise.all(Array.from({ length: 8 }, () => openConnections(agent.ports.dns, 130, new Uint8Array(2))));
  const [socket] = await openConnections(agent.ports.dns, 1);
  const received: Buffer[] = [];
  socket!.on('data', (chunk: Buffer) => received.push(chunk));
  socket!.end(streamEncode({ type: 'query', id: 7, questions: [{ type: 'A', name: 'consul.service.consul' }] }));
  await waitUntil('the end of the connection', () => socket!.destroyed);
  expect(streamDecode(Buffer.concat(received))).toMatchObject({ id: 7 });
});

test('RPC and HTTPS connections end when their client certificate expires', async () => {
  const { ca, cert, key } = secrets.server;
  const rpc = record(await dialTls(agent, secrets, selectors.rpc, { cert, key }));
  const http2 = await Http2Client.connect(https, { ca, cert, key });
  http2.session.on('error', () => undefined);
  expect((await http2.get('/v1/status/leader')).status).toBe(200);
  expect([rpc.ended, rpc.closed]).toEqual([false, undefined]);
  process.kill(agent.pid!, 'SIGUSR2');
  await waitUntil('the RPC connection to end', () => rpc.ended || rpc.closed !== undefined);
  await waitUntil('the HTTPS connection to end', () => http2.session.destroyed);
});
