// Runs checks of host names on the built agent, in namespaces with their own hosts file, DNS server and CA directory.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo, Server } from 'node:net';
import { decode, encode, RECURSION_AVAILABLE } from 'dns-packet';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasLeader, sendRequest, type TestResponse } from '../helpers/agents/agent-requests.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { type Host, namespacesSkipReason, Network } from '../helpers/agents/namespaces.ts';
import { TestAuthority } from '../helpers/certificates.ts';
import { waitUntil } from '../helpers/wait.ts';

describe.skipIf(namespacesSkipReason() !== undefined)('checks of host names', { timeout: 90_000 }, () => {
  const servers: { close(): unknown }[] = [];
  const ports = { http: 0, https: 0, http2: 0, dns: 53 };
  let network: Network;
  let host: Host;
  let nextId = 0;

  async function listen(server: Server): Promise<number> {
    servers.push(server);
    await once(server.listen(0, network.ownAddress), 'listening');
    return (server.address() as AddressInfo).port;
  }

  function grpcHealthServer(): Server {
    return createHttp2Server().on('stream', (stream: ServerHttp2Stream) => {
      stream.on('error', () => undefined).on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      stream.resume().respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
      stream.end(Buffer.from('00000000020801', 'hex'));
    });
  }

  /** The server resolves only `answered.test`, and ignores other queries. It also responds to UDP checks. */
  async function startDnsServer(): Promise<void> {
    const socket = createSocket('udp4', (message, from) => {
      if (message.length === 0) return socket.send('', from.port, from.address);
      const { id, questions = [] } = decode(message);
      const { name, type } = questions[0]!;
      if (name !== 'answered.test') return;
      const answers = type === 'A' ? [{ name, type, data: network.ownAddress }] : [];
      socket.send(
        encode({ type: 'response', id, flags: RECURSION_AVAILABLE, questions, answers }),
        from.port,
        from.address,
      );
    });
    servers.push(socket);
    await once(socket.bind(ports.dns, network.ownAddress), 'listening');
  }

  beforeAll(async () => {
    network = new Network();
    host = network.addHost('agent');
    const silent = network.addHost('silent', 253);
    network.isolate(silent);
    const authority = await TestAuthority.create();
    ports.http = await listen(createServer((_request, response) => response.end()));
    ports.https = await listen(
      createHttpsServer(await authority.issue('listed.test'), (_request, response) => response.end()),
    );
    ports.http2 = await listen(grpcHealthServer());
    await startDnsServer();
    const files = {
      // The targets do not listen on the agent's loopback, so a check of localhost passes only through this file.
      hosts: [
        `${silent.address} silent-first.test`,
        `${network.ownAddress} localhost listed.test silent-first.test silent-last.test`,
        `${silent.address} silent-last.test`,
        `${host.address} agent.test closed-first.test`,
        `${silent.address} closed-first.test`,
      ].join('\n'),
      'resolv.conf': `nameserver ${network.ownAddress}\noptions timeout:30 attempts:5`,
      'nsswitch.conf': 'hosts: files dns',
      'ssl/certs/private.pem': authority.cert,
    };
    mkdirSync(`${host.directory}/ssl/certs`, { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(`${host.directory}/${name}`, `${text}\n`);
    const mount = 'for name in hosts resolv.conf nsswitch.conf ssl/certs; do mount --bind $name /etc/$name; done';
    const agent = [process.execPath, bundle, 'agent', '-dev', `-bind=${host.address}`, `-client=${host.address}`];
    host.spawn(['unshare', '--mount', 'sh', '-ec', `${mount}; exec "$@"`, 'sh', ...agent], {
      cwd: host.directory,
      env: { PATH: process.env['PATH'], RESOLV_MULTI: 'on' },
      stdio: 'ignore',
    });
    await waitUntil('a leader', () => hasLeader({ host: host.address, port: 8500 }).catch(() => false));
  }, 90_000);

  afterAll(() => {
    for (const server of servers) server.close();
    network?.close();
  });

  function request(method: string, path: string, body?: object): Promise<TestResponse> {
    return sendRequest({ host: host.address, port: 8500 }, method, `/v1/agent/${path}`, { body });
  }

  const streamChecks = (name: string): object[] => [
    { HTTP: `http://${name}:${ports.http}/` },
    { TCP: `${name}:${ports.http}` },
    { GRPC: `${name}:${ports.http2}` },
    { H2PING: `${name}:${ports.http2}`, H2PingUseTLS: false },
  ];
  const allChecks = (name: string): object[] => [...streamChecks(name), { UDP: `${name}:${ports.dns}` }];

  /** Registers the checks, and waits until each has a result with this status. */
  async function expectStatus(status: string, checks: readonly object[], timeout = '5s'): Promise<void> {
    const name = `service-${nextId++}`;
    const Checks = checks.map((check) => ({ ...check, Interval: '1s', Timeout: timeout }));
    expect((await request('PUT', 'service/register', { Name: name, Checks })).status).toBe(200);
    const results = async (): Promise<string[]> => {
      const { text } = await request('GET', 'checks');
      const all = Object.values(JSON.parse(text) as Record<string, Record<'ServiceID' | 'Status' | 'Output', string>>);
      return all.filter(({ ServiceID }) => ServiceID === name).map(({ Status, Output }) => `${Status}: ${Output}`);
    };
    const expected = checks.map((): unknown => expect.stringMatching(`^${status}: .`));
    await expect.poll(results, { timeout: 20_000, interval: 200 }).toEqual(expected);
  }

  test('a CA in its own file is trusted, also on a host without a bundle', async () => {
    await expectStatus('passing', [{ HTTP: `https://listed.test:${ports.https}/` }]);
  });

  test('a silent first address leaves time for the second within a short timeout', async () => {
    await expectStatus('passing', streamChecks('silent-first.test'), '900ms');
  });

  test('a name with a closed port and a silent address is critical', async () => {
    await expectStatus('critical', allChecks('closed-first.test'), '500ms');
  });

  test('a slow first address is reached although the second is silent', async () => {
    // Dropping the first response of each connection delays its handshake by a second.
    const rules = `table ip slow {
      set seen { type inet_service . inet_service; flags dynamic; }
      chain input {
        type filter hook input priority 0
        tcp flags == syn | ack tcp sport . tcp dport != @seen add @seen { tcp sport . tcp dport } drop
      }
    }`;
    host.run('nft', rules);
    try {
      await expectStatus('passing', streamChecks('silent-last.test'));
    } finally {
      host.run('nft', 'delete table ip slow');
    }
  });

  test('a hundred names that hang fail only their own checks', async () => {
    const hanging = Array.from({ length: 100 }, (_, index) => allChecks(`db${index}.test`)[index % 5]!);
    await expectStatus('critical', hanging, '500ms');
    await expectStatus('passing', ['localhost', 'listed.test', 'answered.test'].flatMap(allChecks));
    expect((await request('PUT', 'join/agent.test')).status).toBe(200);
  });
});
