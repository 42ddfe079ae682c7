// Tests the client over TLS: server verification, client certificates and error messages.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AgentClient, type ClientFlags, goNetError, resolveClientOptions } from '../../../src/api-client/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { authority, certificate, key } from './certificates.ts';

const server = createServer(
  { cert: certificate, key, ca: authority, requestCert: true, rejectUnauthorized: false },
  (request, response) => {
    const peer = request.socket instanceof TLSSocket ? request.socket.getPeerCertificate() : undefined;
    const peerName = peer?.subject?.CN ?? 'anonymous client';
    response.end(JSON.stringify(peerName));
  },
);
let dir: string;
let address: string;
const file = (name: string): string => join(dir, name);

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-tls-'));
  for (const [name, text] of Object.entries({ authority, certificate, key })) writeFileSync(file(name), text);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(async () => {
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
  rmSync(dir, { recursive: true });
});

async function fetchPeerName(flags: ClientFlags, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = resolveClientOptions(env, { httpAddr: `https://${address}`, ...flags });
  const client = new AgentClient(options, new SystemClock());
  try {
    return await client.json<string>('GET', '/');
  } finally {
    client.close();
  }
}

describe('over TLS', () => {
  test('a certificate from a known CA with the expected name is trusted', async () => {
    expect(await fetchPeerName({ caFile: file('authority'), tlsServerName: 'agent.test' })).toBe('anonymous client');
    expect(
      await fetchPeerName({ httpAddr: address }, { CONSUL_HTTP_SSL: 'true', CONSUL_HTTP_SSL_VERIFY: 'false' }),
    ).toBe('anonymous client');
  });

  test('a certificate from an unknown CA is rejected', async () => {
    await expect(fetchPeerName({})).rejects.toThrow(
      `Get "https://${address}/": x509: certificate signed by unknown authority`,
    );
  });

  test('a certificate for another name is rejected', async () => {
    await expect(fetchPeerName({ caFile: file('authority') })).rejects.toThrow(/^Get "https:.*": x509: .*127\.0\.0\.1/);
  });

  test.each([
    ['tlsv13 alert certificate required', 'certificate required'],
    ['tlsv1 alert unknown ca', 'unknown certificate authority'],
  ])("a TLS alert from the server (%s) is reported with Go's message", (alert, expected) => {
    const text = `80BCC23C:error:0A00045C:SSL routines:ssl3_read_bytes:${alert}:../deps/openssl/ssl/record.c:1590:`;
    expect(goNetError(new Error(text))).toBe(`remote error: tls: ${expected}`);
  });

  test('the client certificate is presented', async () => {
    const env = { CONSUL_CACERT: file('authority'), CONSUL_CLIENT_CERT: file('certificate') };
    expect(await fetchPeerName({ tlsServerName: 'agent.test', clientKey: file('key') }, env)).toBe('agent.test');
  });
});
