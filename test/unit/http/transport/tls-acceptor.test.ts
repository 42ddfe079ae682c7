import { once } from 'node:events';
import { request } from 'node:https';
import { connect as connectTcp } from 'node:net';
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { afterEach, describe, expect, test } from 'vitest';
import { httpOptionDefaults, type HttpOptions } from '../../../../src/http/index.ts';
import { AgentClient, resolveClientOptions } from '../../../../src/api-client/index.ts';
import { opensslCipherSuite } from '../../../../src/base/lib/index.ts';
import { TestAuthority } from '../../../helpers/certificates.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import { type Harness, start, stopAll } from '../harness.ts';

afterEach(stopAll);

const authority = await TestAuthority.create();
const pair = await authority.issue('server');
const client = await authority.issue('client');
const stranger = await (await TestAuthority.create('another authority')).issue('stranger');

/** It applies in real time too, so it must outlast a stall of the process. */
const handshakeTimeoutMs = 30_000;

function tlsOf(more: Partial<NonNullable<HttpOptions['tls']>> = {}): NonNullable<HttpOptions['tls']> {
  return {
    ...pair,
    ca: [authority.cert],
    minVersion: 'tls12',
    cipherSuites: [],
    preferServerCipherSuites: false,
    verifyIncoming: false,
    handshakeTimeoutMs,
    ...more,
  };
}

async function serve(more: Parameters<typeof tlsOf>[0] = {}, options: Partial<HttpOptions> = {}): Promise<Harness> {
  return await start({ 'Status.Leader': () => '192.0.2.1:8300' }, { ...options, tls: tlsOf(more) }, {}, [
    { kind: 'tcp', host: '127.0.0.1', port: 0, tls: true },
  ]);
}

const trusting = { ca: authority.cert, checkServerIdentity: () => undefined };

async function handshake(port: number, options: ConnectionOptions = {}): Promise<TLSSocket> {
  const socket = connect({ host: '127.0.0.1', port, ...trusting, ...options });
  await once(socket, 'secureConnect');
  return socket;
}

function get(port: number, options: ConnectionOptions = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      { host: '127.0.0.1', port, path: '/v1/status/leader', agent: false, ...trusting, ...options },
      (response) => {
        let body = '';
        response.on('data', (chunk: Buffer) => (body += chunk.toString()));
        response.on('end', () => resolve(`${response.statusCode} ${body}`));
      },
    );
    outgoing.on('error', reject);
    outgoing.end();
  });
}

/** Sends raw bytes and returns everything received until the connection closes. */
async function exchange(port: number, bytes: string): Promise<string> {
  const socket = connectTcp(port, '127.0.0.1');
  let response = '';
  socket.on('data', (chunk) => (response += chunk.toString()));
  socket.on('error', () => undefined);
  socket.write(bytes);
  await once(socket, 'close');
  return response;
}

describe('the HTTPS listener', () => {
  test('the HTTPS listener serves the API', async () => {
    const { port } = await serve();
    expect(await get(port)).toBe('200 "192.0.2.1:8300"');
  });

  test.each([
    [['http/1.1', 'h2'], 'h2'],
    [['http/1.1'], 'http/1.1'],
  ])('a client that offers %j negotiates %s', async (ALPNProtocols, negotiated) => {
    const { port } = await serve();
    const socket = await handshake(port, { ALPNProtocols });
    expect(socket.alpnProtocol).toBe(negotiated);
    socket.destroy();
  });

  test('the HTTPS listener responds to plain HTTP with an explanation', async () => {
    const { port } = await serve();
    const response = await exchange(port, 'GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n');
    expect(response).toMatch(/^HTTP\/1\.1 400 Bad Request\r\n/);
    expect(response).toContain('\r\n\r\nClient sent an HTTP request to an HTTPS server.');
  });

  test('the HTTPS listener survives an invalid handshake and a connection that closes immediately', async () => {
    const { port } = await serve();
    expect(await exchange(port, '\u0016\u0003nonsense')).not.toContain('HTTP/');
    connectTcp(port, '127.0.0.1').end();
    expect(await get(port)).toMatch(/^200 /);
  });

  test('without a certificate, the HTTPS listener still starts but fails each handshake', async () => {
    const { port } = await serve({ cert: '', key: '', ca: [] });
    await expect(handshake(port)).rejects.toThrow(/handshake failure/);
  });

  test('the HTTPS listener closes a connection that stays idle before the handshake', async () => {
    const { port, clock } = await serve({ handshakeTimeoutMs: 3_000 });
    const socket = connectTcp(port, '127.0.0.1');
    socket.on('error', () => undefined);
    await once(socket, 'connect');
    const closed = once(socket, 'close');
    while (clock.pendingTimers === 0) await new Promise((resolve) => setImmediate(resolve));
    await clock.advance(3_000);
    await closed;
  });

  test('the HTTPS listener closes a connection whose handshake does not finish in time', async () => {
    const { port } = await serve({ handshakeTimeoutMs: 50 });
    expect(await exchange(port, '\u0016\u0003')).toBe('');
  });

  test('the HTTPS listener closes a plain HTTP connection that the client keeps open', async () => {
    const { port, clock } = await serve({}, { maxConnsPerClient: 1 });
    const socket = connectTcp({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => undefined);
    socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    await once(socket.resume(), 'end');
    await clock.advance(handshakeTimeoutMs);
    await waitUntil('a connection within the limit', async () => (await get(port)).startsWith('200 '));
    socket.destroy();
  });

  test.each([
    ['tls12', 'TLSv1.1', false],
    ['tls12', 'TLSv1.2', true],
    ['tls13', 'TLSv1.2', false],
    ['tls10', 'TLSv1', true],
  ] as const)(
    'with the minimum TLS version %s, a %s handshake is accepted: %j',
    async (minVersion, version, isAccepted) => {
      const { port } = await serve({ minVersion });
      const connecting = handshake(port, { minVersion: version, maxVersion: version, ciphers: 'DEFAULT:@SECLEVEL=0' });
      if (!isAccepted) await expect(connecting).rejects.toThrow();
      else {
        const socket = await connecting;
        expect(socket.getProtocol()).toBe(version);
        socket.destroy();
      }
    },
  );

  test('the HTTPS listener accepts only the configured cipher suites', async () => {
    const { port } = await serve({ cipherSuites: ['TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384'] });
    const socket = await handshake(port, { maxVersion: 'TLSv1.2' });
    expect(socket.getCipher().standardName).toBe('TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384');
    socket.destroy();
    const other = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' } as const;
    await expect(handshake(port, other)).rejects.toThrow(/handshake failure/);
  });

  test.each([
    [true, 'ECDHE-ECDSA-AES256-GCM-SHA384'],
    [false, 'ECDHE-ECDSA-AES128-GCM-SHA256'],
  ])('with preferServerCipherSuites=%j, the listener chooses %s', async (preferServerCipherSuites, chosen) => {
    const cipherSuites = ['TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384', 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256'];
    const { port } = await serve({ cipherSuites, preferServerCipherSuites });
    const ciphers = 'ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384';
    const socket = await handshake(port, { maxVersion: 'TLSv1.2', ciphers });
    expect(socket.getCipher().name).toBe(chosen);
    socket.destroy();
  });

  describe('with client certificate verification', () => {
    test('the listener serves a client with a valid certificate', async () => {
      const { port } = await serve({ verifyIncoming: true });
      expect(await get(port, client)).toMatch(/^200 /);
    });

    test.each([
      ['a client without a certificate', {}],
      ['a certificate from another CA', stranger],
    ])('the listener rejects %s', async (_, presented) => {
      const { port, calls } = await serve({ verifyIncoming: true });
      await expect(get(port, presented)).rejects.toThrow();
      expect(calls).toEqual([]);
    });
  });

  test('the HTTPS listener applies reloaded TLS settings to new connections and keeps open ones', async () => {
    const harness = await serve();
    const open = await handshake(harness.port);
    const next = await TestAuthority.create('next authority');
    const renewed = tlsOf({ ...(await next.issue('server')), ca: [authority.cert], verifyIncoming: true });
    harness.server.reload({ ...httpOptionDefaults, datacenter: 'dc1', tls: renewed });
    await expect(get(harness.port, client)).rejects.toThrow(/signature|self-signed|certificate/i);
    expect(await get(harness.port, { ...client, ca: next.cert })).toMatch(/^200 /);
    await expect(get(harness.port, { ca: next.cert })).rejects.toThrow();
    open.write('GET /v1/status/leader HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
    const [response] = (await once(open, 'data')) as [Buffer];
    expect(response.toString()).toContain('200 OK');
  });

  test('the HTTPS listener keeps its settings if a reload has an invalid key', async () => {
    const harness = await serve();
    const broken = tlsOf({ key: (await authority.issue('other')).key });
    expect(() => harness.server.reload({ ...httpOptionDefaults, datacenter: 'dc1', tls: broken })).toThrow(/key/);
    expect(await get(harness.port)).toMatch(/^200 /);
  });

  test('connections that have not completed the TLS handshake count toward the per-client limit, and an excess connection gets 429', async () => {
    const harness = await start({ 'Status.Leader': () => '' }, { tls: tlsOf(), maxConnsPerClient: 1 }, {}, [
      { kind: 'tcp', host: '127.0.0.1', port: 0, tls: true },
    ]);
    const first = connectTcp(harness.port, '127.0.0.1');
    await once(first, 'connect');
    expect(await get(harness.port)).toMatch(/^429 Too many connections from 127\.0\.0\.1: /);
    first.destroy();
  });
});

test.each([
  ['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', 'ECDHE-RSA-AES128-GCM-SHA256'],
  ['TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305', 'ECDHE-ECDSA-CHACHA20-POLY1305'],
  ['TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256', 'ECDHE-RSA-AES128-SHA256'],
  ['TLS_RSA_WITH_AES_256_CBC_SHA', 'AES256-SHA'],
  ['TLS_RSA_WITH_3DES_EDE_CBC_SHA', 'DES-CBC3-SHA'],
  ['TLS_ECDHE_RSA_WITH_RC4_128_SHA', 'ECDHE-RSA-RC4-SHA'],
  ['TLS_AES_128_GCM_SHA256', 'TLS_AES_128_GCM_SHA256'],
])('the OpenSSL name of %s is %s', (name, openssl) => {
  expect(opensslCipherSuite(name)).toBe(openssl);
});

describe('an issued certificate', async () => {
  const issuer = await TestAuthority.create('mesh authority');
  const first = { ...(await issuer.issue('first')), ca: issuer.cert };
  const second = { ...(await issuer.issue('second')), ca: issuer.cert };
  const withoutCertificate = { cert: '', key: '' };

  async function serveIssued(more: Parameters<typeof tlsOf>[0], issuedIdentity: () => typeof first | undefined) {
    return await start({ 'Status.Leader': () => '192.0.2.1:8300' }, { tls: tlsOf(more), issuedIdentity }, {}, [
      { kind: 'tcp', host: '127.0.0.1', port: 0, tls: true },
    ]);
  }

  async function servedName(port: number): Promise<unknown> {
    const socket = await handshake(port, { ca: [issuer.cert, authority.cert] });
    const name = socket.getPeerCertificate().subject.CN;
    socket.destroy();
    return name;
  }

  test('it is served once it exists, and after a renewal and a reload', { tags: 'ci' }, async () => {
    let issued: typeof first | undefined;
    const { port, server } = await serveIssued(withoutCertificate, () => issued);
    await expect(servedName(port)).rejects.toThrow(/handshake failure/);
    issued = first;
    expect(await servedName(port)).toBe('first');
    issued = second;
    expect(await servedName(port)).toBe('second');
    server.reload({ ...httpOptionDefaults, datacenter: 'dc1', tls: tlsOf(withoutCertificate) });
    expect(await servedName(port)).toBe('second');
  });

  test('a configured certificate takes precedence, and only the configured CAs are trusted', async () => {
    const { port } = await serveIssued({ verifyIncoming: true, trustsIssuer: true }, () => first);
    expect(await get(port, client)).toMatch(/^200 /);
    await expect(get(port, { cert: second.cert, key: second.key })).rejects.toThrow(/alert|hang up|ECONNRESET/);
  });

  test.each([true, false])('clients are verified with trustsIssuer %s', { tags: 'ci' }, async (trustsIssuer) => {
    const { port } = await serveIssued({ ...withoutCertificate, verifyIncoming: true, trustsIssuer }, () => first);
    const isAccepted = (identity: ConnectionOptions): Promise<boolean> =>
      get(port, { ...identity, ca: issuer.cert }).then(
        () => true,
        () => false,
      );
    expect(await Promise.all([{}, stranger, client, second].map(isAccepted))).toEqual([
      false,
      false,
      true,
      trustsIssuer,
    ]);
  });

  test('the API client presents the certificate that is current when it connects', async () => {
    const { port, clock } = await serveIssued({ ...withoutCertificate, verifyIncoming: true }, () => first);
    let issued = stranger;
    const options = resolveClientOptions({ CONSUL_HTTP_ADDR: `https://127.0.0.1:${port}` });
    const tls = { ...options.tls, verify: false, issuedIdentity: () => issued };
    const agent = new AgentClient({ ...options, tls }, clock);
    issued = client;
    expect(await agent.json('GET', '/v1/status/leader')).toBe('192.0.2.1:8300');
    agent.close();
  });
});
