// Runs the commands of docs/guides/cluster.md and security.md on separate hosts, and tests what each credential
// can do. The tests share one cluster and depend on their order.
import { type ChildProcess, execFile } from 'node:child_process';
import { generateKeyPairSync, randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join, resolve } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeCertificateRequest } from '../../src/base/codec/index.ts';
import { decodeClusterSecret, encodeClusterSecret, type ClusterSecret } from '../../src/base/config/index.ts';
import { TcpNetwork } from '../../src/platform/net/tcp-network.ts';
import { createTlsClient } from '../../src/platform/net/tls-streams.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import { callOnce, createRpcDialer, selectors } from '../../src/cluster/rpc/index.ts';
import { insecureMethods, serverMethods } from '../../src/cluster/rpc/server-methods.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { type Host, namespacesSkipReason, Network } from '../helpers/agents/namespaces.ts';
import { MockEngine } from '../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../helpers/wait.ts';
import { describeWith, realConsul } from '../helpers/programs/clients.ts';
import { commandBlocks } from '../helpers/manual-blocks.mjs';
import { accessFromHost, shellIn } from '../helpers/outside-access/index.ts';

/** The longest wait for the cluster on a busy machine, in ms. */
const settleMs = 120_000;
const timeout = 2 * settleMs;
const guide = ['cluster.md', 'security.md']
  .map((name) => readFileSync(resolve(import.meta.dirname, '../../docs/guides', name), 'utf8'))
  .join('\n');
const required = { namespaces: namespacesSkipReason() === undefined || undefined, consul: realConsul() };

describeWith('a cluster from "portolan cluster init"', required, ({ consul }) => {
  let network: Network;
  let engine: MockEngine;
  let servers: Host[];
  let client: Host;
  let operator: Host;
  let admin: string;
  const agents = new Map<Host, { readonly child: ChildProcess; log: string }>();

  /** Returns the guide's command that contains `text`, with the addresses of the test network. */
  const fromGuide = (text: string): string =>
    commandBlocks(guide)
      .find(({ code }) => code.includes(text))!
      .code.trim()
      .replaceAll('10.0.0.', network.ownAddress.replace(/\d+$/, ''));

  const environment = (host: Host): NodeJS.ProcessEnv => ({
    ...process.env,
    PATH: `${network.directory}:${process.env['PATH']}`,
    DOCKER_HOST: host === client ? engine.host : 'unix:///nonexistent',
    CHECKPOINT_DISABLE: '1',
  });

  function addHost(name: string, number: number): Host {
    const host = network.addHost(name, number);
    mkdirSync(join(host.directory, 'lib'));
    return host;
  }

  /** Starts a command on a host that has its own host name and its own /var/lib. */
  function start(host: Host, command: string, env: NodeJS.ProcessEnv = {}): void {
    const script = `echo ${host.name} > /proc/sys/kernel/hostname && mount --bind lib /var/lib && exec ${command}`;
    const child = host.spawn(['unshare', '--mount', '--uts', 'sh', '-c', script], {
      cwd: host.directory,
      env: { ...environment(host), ...env },
    });
    const agent = { child, log: '' };
    for (const stream of [child.stdout!, child.stderr!]) stream.on('data', (chunk) => (agent.log += String(chunk)));
    agents.set(host, agent);
  }

  async function kill(host: Host): Promise<void> {
    const { child } = agents.get(host)!;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  async function run(host: Host, ...command: string[]): Promise<string> {
    const options = { cwd: host.directory, env: environment(host) };
    return (await promisify(execFile)('nsenter', [`--net=${host.netnsPath}`, ...command], options)).stdout;
  }
  const shell = (host: Host, script: string): Promise<string> => run(host, 'sh', '-c', script);

  async function http(host: Host, method: string, path: string, token = '', body?: unknown) {
    const data = body === undefined ? [] : ['--data-binary', JSON.stringify(body)];
    const options = ['-s', '--noproxy', '*', '-X', method, '-H', `X-Consul-Token: ${token}`, '-w', '\n%{http_code}'];
    const output = await run(host, 'curl', ...options, ...data, `127.0.0.1:8500/v1/${path}`).catch(() => '\n0');
    const at = output.lastIndexOf('\n');
    return { status: Number(output.slice(at + 1)), text: output.slice(0, at) };
  }

  const logs = (): string => [...agents].map(([{ name }, { log }]) => `--- ${name}\n${log.slice(-3000)}`).join('\n');
  const eventually = <T>(what: string, check: () => Promise<T> | T) =>
    waitUntil(() => `${what}\n${logs()}`, check, settleMs);
  const logged = (host: Host, pattern: RegExp) =>
    eventually(String(pattern), () => pattern.test(agents.get(host)!.log));
  const memberNames = async (): Promise<string[]> =>
    (JSON.parse((await http(operator, 'GET', 'agent/members', admin)).text) as { Name: string }[]).map(
      ({ Name }) => Name,
    );
  /**
   * Waits until the host's agent has used its own token to register its node in the catalog. The leader also registers
   * nodes, but without tagged addresses. The function therefore waits for the tagged address `lan_ipv4`.
   */
  const registered = (host: Host) =>
    eventually(`${host.name} in the catalog`, async () =>
      (await http(operator, 'GET', `catalog/node/${host.name}`)).text.includes('"lan_ipv4"'),
    );

  const secretPath = (name: string): string => join(operator.directory, 'secrets', name);
  const readSecret = (name: string): ClusterSecret => decodeClusterSecret(readFileSync(secretPath(name), 'utf8'), name);
  function hostToken(name: string): string {
    const secret = readSecret(name);
    if (secret.kind !== 'host') throw new Error(`${name} is not a host secret`);
    return secret.token.secret;
  }
  function startClient(host: Host, name: string): void {
    copyFileSync(secretPath(name), join(host.directory, 'host.secret'));
    // `registrator.ip` is set explicitly, because an agent that runs in a container cannot get the host's address from
    // the mock engine.
    start(host, `${fromGuide('-cluster-secret-file=host.secret')} -hcl='registrator { ip = "${host.address}" }'`);
  }

  beforeAll(async () => {
    network = new Network();
    engine = await MockEngine.start();
    const launcher = `#!/bin/sh\nexec '${process.execPath}' '${bundle}' "$@"\n`;
    writeFileSync(join(network.directory, 'portolan'), launcher, { mode: 0o755 });
    servers = [10, 11, 12].map((number) => addHost(`s${number}`, number));
    client = addHost('client', 20);
    operator = servers[0]!;
    engine.run({ name: 'shop', image: 'shop', ports: { 80: 8080 } });

    await shell(operator, fromGuide('cluster init'));
    admin = readFileSync(secretPath('admin.token'), 'utf8').trim();
    // The client starts before the servers, to verify that it waits for them.
    startClient(client, 'host.secret');
    for (const server of servers) {
      copyFileSync(secretPath('server.secret'), join(server.directory, 'server.secret'));
      start(server, fromGuide('-cluster-secret-file=server.secret'));
    }
    for (const host of [...servers, client]) await registered(host);
  }, timeout);

  afterAll(async () => {
    network?.close();
    await engine?.close();
  });

  test('all three servers become voters, and DNS and HTTP lookups work without a token', { timeout }, async () => {
    await eventually('three voters', async () => {
      const { text } = await http(client, 'GET', 'operator/raft/configuration', admin);
      return text.match(/"Voter":true/g)?.length === 3;
    });
    for (const host of [client, servers[2]!]) {
      await eventually('shop in DNS', async () => {
        const output = await shell(host, 'dig +short -p 8600 @127.0.0.1 shop.service.consul').catch(() => '');
        return output.trim() === client.address;
      });
      expect((await http(host, 'GET', 'health/service/shop?passing')).text).toContain('"Port":8080');
    }
    expect(await shell(client, 'portolan members')).toMatch(/^s12 .* alive +server/m);
    expect([...agents.values()].map(({ log }) => log).join('')).not.toContain('ACL not found');
  });

  test('the secrets are private files and appear in no log or API response', { timeout }, async () => {
    const modes = readdirSync(secretPath('')).map((name) => [name, statSync(secretPath(name)).mode & 0o077]);
    expect(modes.filter(([, mode]) => mode !== 0).map(([name]) => name)).toEqual(['ca.pem']);
    const secret = readSecret('server.secret');
    if (secret.kind !== 'server') throw new Error('server.secret is not a server secret');
    const hidden = [secret.gossipKey, secret.key.split('\n')[1]!, ...Object.values(secret.tokens).map((t) => t.secret)];
    for (const host of [client, operator]) {
      const paths = ['agent/self', 'agent/services', 'agent/registrator'];
      const responses = await Promise.all(paths.map((path) => http(host, 'GET', path, admin)));
      expect(responses.map(({ status }) => status)).toEqual([200, 200, 200]);
      const text = agents.get(host)!.log + responses.map((response) => response.text).join();
      expect(hidden.filter((each) => text.includes(each))).toEqual([]);
    }
  });

  const privileged: [string, string, unknown?][] = [
    ['GET', 'kv/private'],
    ['PUT', 'kv/private', 'changed'],
    ['DELETE', 'kv/private'],
    ['GET', 'acl/tokens'],
    ['PUT', 'acl/token', {}],
    ['PUT', 'acl/policy', { Name: 'mine', Rules: 'acl = "write"' }],
    ['PUT', 'acl/bootstrap'],
    ['PUT', 'session/create', {}],
    ['PUT', 'event/fire/deploy'],
    ['POST', 'query', { Name: 'shop', Service: { Service: 'other' } }],
    ['POST', 'connect/intentions', { SourceName: 'a', DestinationName: 'shop', Action: 'allow' }],
    ['PUT', 'config', { Kind: 'proxy-defaults', Name: 'global' }],
    ['GET', 'snapshot'],
    ['PUT', 'operator/autopilot/configuration', {}],
    ['PUT', 'agent/leave'],
    ['PUT', 'agent/force-leave/s11'],
    ['PUT', 'agent/token/default', { Token: 'x' }],
  ];
  const registrations: typeof privileged = [
    ['PUT', 'agent/service/register', { Name: 'intruder' }],
    ['PUT', 'agent/maintenance?enable=true'],
    ['PUT', 'catalog/register', { Node: 'intruder', Address: '192.0.2.1' }],
    ['PUT', 'catalog/deregister', { Node: 'client' }],
    ['PUT', 'config', { Kind: 'service-defaults', Name: 'shop' }],
  ];
  async function permitted(requests: typeof privileged, token: string): Promise<string[]> {
    const results: string[] = [];
    for (const [method, path, body] of requests) {
      const { status, text } = await http(client, method, path, token, body);
      if (status !== 403) results.push(`${method} ${path}: ${status} ${text}`);
    }
    return results;
  }

  test('nothing can be written without a token', { timeout }, async () => {
    expect((await http(client, 'PUT', 'kv/private', admin, 'value')).status).toBe(200);
    expect(await permitted([...privileged, ...registrations], '')).toEqual([]);
    await http(client, 'POST', 'query', '', { Service: { Service: 'shop' } });
    expect((await http(client, 'GET', 'query', admin)).text).toBe('[]');
  });

  test("a host's token cannot read keys, change ACLs or operate the cluster", { timeout }, async () => {
    expect(await permitted(privileged, hostToken('host.secret'))).toEqual([]);
    const keyring = await http(operator, 'GET', 'operator/keyring', hostToken('host.secret'));
    expect(keyring.text).toMatch(/denied/i);
  });

  test('another host has no access to a server or a client agent', { timeout }, async () => {
    const other = shellIn(addHost('other', 29).netnsPath);
    expect(await accessFromHost(other, operator.address, client.address)).toEqual([]);
  });

  test('an agent without the secret cannot gossip', { timeout }, async () => {
    const strangers = [addHost('plain', 30), addHost('other-key', 31)];
    const command = `portolan agent -data-dir=/var/lib/portolan -join=${operator.address}`;
    start(strangers[0]!, command);
    start(strangers[1]!, `${command} -encrypt=${randomBytes(32).toString('base64')}`);
    for (const stranger of strangers) await logged(stranger, /Failed to join/);
    expect((await memberNames()).sort()).toEqual(['client', 's10', 's11', 's12']);
  });

  test('a caller without the secret can neither make an RPC nor get a certificate', { timeout }, async () => {
    const to = { name: 'server', datacenter: 'dc1', address: operator.address, port: 8300 };
    const secret = readSecret('server.secret');
    if (secret.kind !== 'server') throw new Error('server.secret is not a server secret');
    const dial = (selector: 0 | 7, identity?: { cert: string; key: string }) => {
      const client = createTlsClient({ identity: () => ({ ca: secret.ca, cert: '', key: '', ...identity }) });
      const tls = { client, verify: true, serverName: () => 'server.dc1.consul' };
      return createRpcDialer({ network: new TcpNetwork(), tls })(to, selector);
    };
    const clock = new SystemClock();
    const listNodes = async (stream: ReturnType<typeof dial>) => {
      const method = { name: 'Catalog.ListNodes', ...serverMethods['Catalog.ListNodes'] };
      return await callOnce(await stream, method, { Datacenter: 'dc1' }, { clock });
    };
    expect((await listNodes(dial(selectors.rpc, secret))).Nodes).toHaveLength(4);
    await expect(listNodes(dial(selectors.rpc))).rejects.toThrow(/./);
    await expect(
      listNodes(createRpcDialer({ network: new TcpNetwork(), tls: null })(to, selectors.rpc)),
    ).rejects.toThrow(/./);

    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const CSR = await makeCertificateRequest(privateKey, 'x', { uri: 'spiffe://unknown/agent/client/dc/dc1/id/x' });
    const sign = { name: 'AutoEncrypt.Sign', ...insecureMethods['AutoEncrypt.Sign'] };
    const signing = callOnce(await dial(selectors.insecure), sign, { Datacenter: 'dc1', CSR }, { clock });
    await expect(signing).rejects.toThrow('Permission denied');
  });

  test('a Consul agent joins with the exported settings', { timeout }, async () => {
    await shell(operator, fromGuide('cluster export'));
    const host = addHost('consul-agent', 40);
    const directory = join(operator.directory, 'consul.d');
    start(host, `${consul} agent -config-dir=${directory} -data-dir=/var/lib/consul -bind=${host.address}`);
    await registered(host);
    expect(await shell(host, 'dig +short -p 8600 @127.0.0.1 shop.service.consul')).toBe(`${client.address}\n`);
    // Consul 1.8 starts in its legacy ACL mode, in which it cannot resolve a token, and leaves it at a later poll.
    await eventually('the new ACL mode', async () => (await http(host, 'GET', 'agent/self', admin)).status === 200);
    await shell(host, `${consul} leave -token=${admin}`);
  });

  test('an invited host joins after a key rotation and can change only its own node', { timeout }, async () => {
    const [previous, next] = [readSecret('host.secret').gossipKey, randomBytes(32).toString('base64')];
    for (const step of [`-install=${next}`, `-use=${next}`, `-remove=${previous}`]) {
      const command = `portolan keyring -token-file=secrets/admin.token ${step}`;
      await eventually(step, () => shell(operator, command).then(Boolean, () => false));
    }
    await shell(operator, fromGuide('cluster invite'));
    const host = addHost('web-1', 50);
    const PORTOLAN_CLUSTER_SECRET = readFileSync(secretPath('web-1.secret'), 'utf8');
    const watch = `watches = [{ type = "nodes", args = ["sh", "-c", "env > env.tmp; mv env.tmp watch.env"] }]`;
    start(host, `portolan agent -data-dir=/var/lib/portolan -hcl='${watch}'`, { PORTOLAN_CLUSTER_SECRET });
    await registered(host);
    await eventually('the watch handler', () => readdirSync(host.directory).includes('watch.env'));
    expect(readFileSync(join(host.directory, 'watch.env'), 'utf8')).not.toContain('PORTOLAN_CLUSTER_SECRET');

    const token = hostToken('web-1.secret');
    const service = { Service: { Service: 'web' }, Address: host.address, SkipNodeUpdate: true };
    expect((await http(client, 'PUT', 'catalog/register', token, { Node: 'web-1', ...service })).status).toBe(200);
    const others: typeof privileged = [
      ['PUT', 'catalog/register', { Node: 'client', Address: '192.0.2.1' }],
      ['PUT', 'catalog/deregister', { Node: 'client' }],
    ];
    expect(await permitted([...privileged, ...others], token)).toEqual([]);
  });

  test('a revoked secret can neither write nor join, even after the servers restart', { timeout }, async () => {
    await shell(operator, fromGuide('cluster revoke'));
    await shell(operator, 'portolan cluster invite -shared secrets fleet && portolan cluster revoke secrets host');
    for (const server of servers) await kill(server);
    for (const server of servers) start(server, fromGuide('-cluster-secret-file=server.secret'));
    await eventually('a leader', async () => (await http(operator, 'PUT', 'kv/restarted', admin, 1)).status === 200);

    for (const name of ['web-1.secret', 'host.secret']) {
      const response = await http(operator, 'PUT', 'catalog/register', hostToken(name), {
        Node: 'web-1',
        Address: 'a',
      });
      expect(response).toEqual({ status: 403, text: expect.stringContaining('ACL not found') });
    }
    const late = addHost('late', 60);
    const revoked = { ...readSecret('host.secret'), gossipKey: readSecret('fleet.secret').gossipKey };
    writeFileSync(secretPath('revoked.secret'), encodeClusterSecret(revoked));
    startClient(late, 'revoked.secret');
    await logged(late, /ACL not found.*has not been revoked/);
    expect(await memberNames()).not.toContain('late');
    await kill(late);
    startClient(late, 'fleet.secret');
    await registered(late);
  });

  test('a reload installs the renewed server certificate', { timeout }, async () => {
    await shell(operator, fromGuide('cluster renew'));
    const renewed = readSecret('server-2.secret');
    if (renewed.kind !== 'server') throw new Error('server-2.secret is not a server secret');
    expect(renewed.gossipKey).toBe(readSecret('fleet.secret').gossipKey);
    await shell(
      operator,
      'cp secrets/server-2.secret server.secret && portolan reload -token-file=secrets/admin.token',
    );
    expect(await servedFingerprint(operator, renewed)).toBe(new X509Certificate(renewed.cert).fingerprint256);
  });
});

/** Returns the fingerprint of the certificate on a server's RPC port. */
async function servedFingerprint(server: Host, { ca, cert, key }: Record<'ca' | 'cert' | 'key', string>) {
  const socket = connect(8300, server.address);
  await new Promise((resolve) => void socket.write(Uint8Array.of(selectors.tls), resolve));
  const secure = connectTls({ socket, ca, cert, key, servername: 'server.dc1.consul' });
  await once(secure, 'secureConnect');
  const { fingerprint256 } = secure.getPeerCertificate();
  secure.destroy();
  return fingerprint256;
}
