// Tests which callers get a certificate and which may open Raft connections, on a cluster that is configured as in
// docs/guides/security.md.
import { execFile } from 'node:child_process';
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { makeCertificate, makeCertificateRequest } from '../../src/base/codec/index.ts';
import { TcpNetwork } from '../../src/platform/net/tcp-network.ts';
import { createTlsClient } from '../../src/platform/net/tls-streams.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import { callOnce, createRpcDialer, selectors } from '../../src/cluster/rpc/index.ts';
import { insecureMethods, serverMethods } from '../../src/cluster/rpc/server-methods.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import type { KeyPair } from '../helpers/certificates.ts';
import { freePorts } from '../helpers/free-ports.mjs';
import { waitUntil } from '../helpers/wait.ts';
import { connectRpc } from './support/rpc.ts';
import { waitForStatus } from '../helpers/agents/acl.ts';

const managementToken = '5f0c9c1e-7d3b-4a53-9d0e-1c2b3a4d5e6f';
const encrypt = 'pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=';
const serverName = 'server.dc1.consul';
/**
 * A Raft RequestVote recorded from Consul 1.8.7. Its term is 1, so a running cluster responds to it without starting an
 * election.
 */
const voteRequest = Buffer.from(
  '0186a943616e646964617465ae3132372e302e302e333a38333030ac4c6173744c6f67496e64657801ab4c6173744c6f675465726d01' +
    'b24c6561646572736869705472616e73666572c2af50726f746f636f6c56657273696f6e03a45465726d01',
  'hex',
);
const directory = mkdtempSync(join(tmpdir(), 'portolan-identity-'));
const manual = readFileSync(resolve(import.meta.dirname, '../../docs/guides/security.md'), 'utf8');
const agents: TestAgent[] = [];
let leader: TestAgent;
let follower: TestAgent;
let nodeToken: string;

const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
const pair = (stem: string): KeyPair => ({ cert: read(`${stem}.pem`), key: read(`${stem}-key.pem`) });
const newKey = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });

/** Returns the first HCL block of the manual that contains `text`, as a command-line flag. */
function manualBlock(text: string): string {
  const block = [...manual.matchAll(/```hcl\n([^`]*)```/g)].find(([, hcl]) => hcl!.includes(text))![1]!;
  return `-hcl=${block.replaceAll('/etc/portolan', directory)}`;
}

async function startServer(config: object, extraArgs: readonly string[] = []): Promise<TestAgent> {
  const [https] = await freePorts(1);
  const args = [manualBlock('enable_token_persistence'), manualBlock('allow_tls'), `-hcl=ports { https = ${https} }`];
  const agent = await TestAgent.start({ config: { encrypt, ...config }, args: [...args, ...extraArgs] });
  agents.push(agent);
  return agent;
}

/** Creates a client agent that requests its certificate from `server`. */
async function createClient(server: TestAgent, name: string, token: string, config = {}): Promise<TestAgent> {
  const client = await TestAgent.create({
    mode: 'client',
    config: {
      node_name: name,
      encrypt,
      retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
      ports: { server: server.ports.server },
      ...config,
    },
    args: [manualBlock('auto_encrypt { tls = true }').replace('SECRET-ID-OF-THIS-NODE', token)],
  });
  onTestFinished(() => client.close());
  return client;
}

async function createToken(body: object): Promise<string> {
  return ((await leader.put('/v1/acl/token', body, managementToken)).json as { SecretID: string }).SecretID;
}

function dial(server: TestAgent, selector: 0 | 7, identity: KeyPair = { cert: '', key: '' }) {
  const client = createTlsClient({ identity: () => ({ ca: read('consul-agent-ca.pem'), ...identity }) });
  const to = { name: 'server', datacenter: 'dc1', address: '127.0.0.1', port: server.ports.server };
  const tls = { client, verify: true, serverName: () => serverName };
  return createRpcDialer({ network: new TcpNetwork(), tls })(to, selector);
}

/** Calls `AutoEncrypt.Sign`. */
async function signAgent(server: TestAgent, node: string, Token: string, dnsNames: readonly string[] = []) {
  const { privateKey } = newKey();
  const uri = `spiffe://unknown/agent/client/dc/dc1/id/${node}`;
  const CSR = await makeCertificateRequest(privateKey, serverName, { uri, dnsNames });
  const method = { name: 'AutoEncrypt.Sign', ...insecureMethods['AutoEncrypt.Sign'] };
  const stream = await dial(server, selectors.insecure);
  const reply = await callOnce(stream, method, { Datacenter: 'dc1', CSR, Token }, { clock: new SystemClock() });
  return { reply, key: privateKey.export({ type: 'sec1', format: 'pem' }) };
}

async function signService(dnsNames: readonly string[]) {
  const { TrustDomain } = (await leader.get('/v1/connect/ca/roots')).json as { TrustDomain: string };
  const uri = `spiffe://${TrustDomain}/ns/default/dc/dc1/svc/web`;
  const CSR = await makeCertificateRequest(newKey().privateKey, serverName, { uri, dnsNames });
  const method = { name: 'ConnectCA.Sign', ...serverMethods['ConnectCA.Sign'] };
  const stream = await dial(leader, selectors.rpc, pair('dc1-client-consul-0'));
  return await callOnce(
    stream,
    method,
    { Datacenter: 'dc1', CSR, Token: managementToken },
    { clock: new SystemClock() },
  );
}

/**
 * Issues an intermediate CA certificate if `isAuthority` is true, and otherwise a certificate for the server name. The
 * issuer's chain is appended.
 */
async function issue(issuer: KeyPair, isAuthority: boolean): Promise<KeyPair> {
  const { privateKey, publicKey } = newKey();
  const cert = await makeCertificate({
    ...(isAuthority ? { commonName: 'intermediate' } : { commonName: serverName, dnsNames: [serverName] }),
    serial: 7n,
    issuer: issuer.cert,
    signingKey: createPrivateKey(issuer.key),
    publicKey,
    isAuthority,
    notBeforeMs: Date.now() - 3_600_000,
    notAfterMs: Date.now() + 3_600_000,
  });
  return { cert: cert + issuer.cert, key: privateKey.export({ type: 'sec1', format: 'pem' }) };
}

/**
 * Sends a vote request, and returns true if the server responds or false if it closes the connection. `way` selects
 * plain TCP, TLS announced by the protocol selector byte, or TLS with ALPN.
 */
async function answersVote(
  server: TestAgent,
  way: 'plain' | 'selector' | 'ALPN',
  identity?: KeyPair,
): Promise<boolean> {
  const tcp = connect(server.ports.server, '127.0.0.1');
  await once(tcp, 'connect');
  if (way === 'selector') await new Promise((resolve) => void tcp.write(Uint8Array.of(selectors.tls), resolve));
  const options = { socket: tcp, servername: serverName, ca: read('consul-agent-ca.pem'), ...identity };
  const socket: Socket =
    way === 'plain' ? tcp : connectTls({ ...options, ...(way === 'ALPN' ? { ALPNProtocols: ['consul/raft'] } : {}) });
  socket.write(way === 'ALPN' ? voteRequest : Buffer.concat([Uint8Array.of(selectors.raft), voteRequest]));
  const isAnswered = await new Promise<boolean>((resolve) => {
    socket.on('data', (bytes: Buffer) => resolve(bytes.includes('Granted')));
    for (const event of ['error', 'close']) socket.on(event, () => resolve(false));
  });
  socket.destroy();
  return isAnswered;
}

beforeAll(async () => {
  const tls = (folder: string, ...words: string[]) =>
    promisify(execFile)(process.execPath, [bundle, 'tls', ...words], { cwd: join(directory, folder) });
  mkdirSync(join(directory, 'mesh'));
  await Promise.all([tls('', 'ca', 'create'), tls('mesh', 'ca', 'create')]);
  await Promise.all([
    tls('', 'cert', 'create', '-server'),
    tls('', 'cert', 'create', '-client'),
    tls('', 'cert', 'create', '-server', '-dc=dc2'),
  ]);
  // The test supplies the key of the service mesh CA, so that it can sign certificates itself. It needs certificates
  // with the reserved server name, and the servers refuse to sign those.
  const mesh = pair('mesh/consul-agent-ca');
  leader = await startServer({
    acl: { tokens: { master: managementToken } },
    connect: { enabled: true, ca_config: { private_key: mesh.key, root_cert: mesh.cert } },
  });
  follower = await startServer({ bootstrap: false, retry_join: [`127.0.0.1:${leader.ports.serf_lan}`] });
  nodeToken = await createToken({ NodeIdentities: [{ NodeName: 'web-1', Datacenter: 'dc1' }] });
}, 120_000);

afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.close()));
  rmSync(directory, { recursive: true, force: true });
});

describe('auto_encrypt', () => {
  test('a client with a token in its configuration joins through a follower', async () => {
    const client = await createClient(follower, 'web-1', nodeToken);
    await client.start();
    await waitUntil(
      () => `the client to register its node\n${client.log}`,
      async () => (await client.get('/v1/catalog/node/web-1', nodeToken)).text.includes('"lan"'),
    );
  });

  test('a client without a token gets no certificate and logs what to set', async () => {
    const client = await createClient(leader, 'web-2', '');
    client.launch();
    await waitUntil('a response', () =>
      /certificate request to a server failed.*\n|received a signed certificate/.test(client.log),
    );
    expect(client.log).toMatch(/Permission denied.*acl\.tokens\.agent/);
  });

  test('a client of another datacenter gets no certificate and logs what to set', async () => {
    const client = await createClient(leader, 'web-3', nodeToken, { datacenter: 'other' });
    client.launch();
    await waitUntil('a response', () => /certificate request to a server failed.*\n/.test(client.log));
    expect(client.log).toContain('set datacenter, which is "other"');
  });

  test.each(['leader', 'follower'])(
    'the %s denies a certificate request unless its token has node:write on the requested node',
    async (role) => {
      const server = role === 'leader' ? leader : follower;
      await expect(signAgent(server, 'web-1', '')).rejects.toThrow('Permission denied');
      const serviceToken = await createToken({ ServiceIdentities: [{ ServiceName: 'web-1' }] });
      await expect(signAgent(server, 'web-2', nodeToken)).rejects.toThrow('Permission denied');
      await expect(signAgent(server, 'web-1', serviceToken)).rejects.toThrow('Permission denied');
      await expect(signAgent(server, 'web-1', 'unknown')).rejects.toThrow('ACL not found');
    },
  );

  test('a server with allow_tls signs certificates although its configuration does not enable Connect', async () => {
    const server = await startServer({ acl: { tokens: { master: managementToken } } });
    await waitForStatus(server, '/v1/acl/tokens', managementToken, 200);
    await expect
      .poll(async () => (await server.get('/v1/connect/ca/roots')).text, { timeout: 30_000 })
      .toContain('BEGIN');
    const { reply } = await signAgent(server, 'web-1', managementToken);
    expect(reply.IssuedCert.CertPEM).toContain('BEGIN CERTIFICATE');
  });

  test('the response has no gossip key, and the certificate does not take its common name from the request', async () => {
    const { reply } = await signAgent(leader, 'web-1', managementToken, ['web-1.example.com']);
    expect(JSON.stringify(reply)).not.toContain(encrypt);
    const certificate = new X509Certificate(reply.IssuedCert.CertPEM);
    expect(certificate.checkHost('web-1.example.com')).toBe('web-1.example.com');
    expect(certificate.subject).toMatch(/^CN=web-1\.agnt\./);
  });
});

test.each([serverName, 'SERVER.Dc1.consul.', '*.dc1.consul', 'server.dc2.consul'])(
  'neither an agent nor a service gets a certificate for %s',
  async (name) => {
    await expect(signAgent(leader, 'web-1', managementToken, ['localhost', name])).rejects.toThrow(
      'reserved for servers',
    );
    await expect(signService([name])).rejects.toThrow('reserved for servers');
  },
);

describe.each(['selector', 'ALPN'] as const)('Raft connections over TLS negotiated by %s', (way) => {
  test('a server accepts a server certificate, including one from an intermediate CA', async () => {
    expect(await answersVote(leader, way, pair('dc1-server-consul-0'))).toBe(true);
    expect(await answersVote(leader, way, await issue(await issue(pair('consul-agent-ca'), true), false))).toBe(true);
  });

  test('a server refuses client certificates and the server certificates of other datacenters', async () => {
    expect(await answersVote(leader, way, pair('dc1-client-consul-0'))).toBe(false);
    expect(await answersVote(leader, way, pair('dc2-server-consul-0'))).toBe(false);
  });

  test('a server refuses a certificate from the service mesh CA, even if the certificate contains the reserved server name', async () => {
    const { reply, key } = await signAgent(leader, 'web-1', nodeToken);
    expect(await answersVote(leader, way, { cert: reply.IssuedCert.CertPEM, key })).toBe(false);
    const named = await issue(pair('mesh/consul-agent-ca'), false);
    expect(await answersVote(leader, way, named)).toBe(false);
    expect(await answersVote(leader, way, { ...named, cert: named.cert + read('consul-agent-ca.pem') })).toBe(false);
    await waitUntil('the reason in the log', () => leader.log.includes('not issued by a CA in ca_file'));
  });
});

test('verify_server_hostname restricts Raft connections even without verify_incoming', async () => {
  const server = await startServer({}, ['-hcl=verify_incoming_rpc = false']);
  expect(await answersVote(server, 'selector', pair('dc1-server-consul-0'))).toBe(true);
  expect(await answersVote(server, 'plain')).toBe(false);
  expect(await answersVote(server, 'selector')).toBe(false);
  expect(await answersVote(server, 'selector', pair('dc1-client-consul-0'))).toBe(false);
});

test('tls.https.verify_incoming does not disable verify_incoming_rpc', async () => {
  const server = await startServer({ tls: { https: { verify_incoming: true } } });
  const method = { name: 'Status.Leader', ...serverMethods['Status.Leader'] };
  const askForLeader = async (identity?: KeyPair) =>
    await callOnce(
      await dial(server, selectors.rpc, identity),
      method,
      { Datacenter: 'dc1' },
      { clock: new SystemClock() },
    );
  expect(await askForLeader(pair('dc1-client-consul-0'))).toContain(`:${server.ports.server}`);
  await expect(askForLeader()).rejects.toThrow(/EOF|closed|reset|certificate|EPIPE/i);

  const plain = connectRpc(server);
  onTestFinished(() => plain.close());
  await expect(plain.call('Status.Leader', {})).rejects.toThrow(/EOF|closed|reset|EPIPE/i);
});
