// Tests that the startup errors for common certificate mistakes name the file, say what it contains, and give the
// command that fixes it.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readTlsFiles } from '../../../../src/agent/security/tls-files.ts';
import { resolveClientOptions } from '../../../../src/api-client/index.ts';
import { loadConfig } from '../../../../src/base/config/index.ts';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-tls-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

const certificate = '-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n';
const key = '-----BEGIN EC PRIVATE KEY-----\nAA==\n-----END EC PRIVATE KEY-----\n';
const locked = '-----BEGIN ENCRYPTED PRIVATE KEY-----\nAA==\n-----END ENCRYPTED PRIVATE KEY-----\n';
const der = Buffer.from([0x30, 0x82, 0x01, 0x0a, 0x30, 0x82]);

test.each<[string, string | Buffer, string | Buffer, RegExp]>([
  [
    'a swapped certificate and key',
    key,
    certificate,
    /^cert_file and key_file are swapped: .*cert contains a private key/,
  ],
  [
    'a DER certificate, as Windows exports it',
    der,
    key,
    /^cert_file: .* is in binary \(DER\).*openssl x509 -inform der/,
  ],
  ['a DER key', certificate, der, /^key_file: .* is in binary \(DER\).*openssl pkey -inform der/],
  ['a key with a passphrase', certificate, locked, /^key_file: .* is protected by a passphrase.*openssl pkey/],
  ['a file without a certificate', 'hello', key, /^cert_file: .* contains no certificate in PEM form/],
  ['a certificate in place of the key', certificate, certificate, /^key_file: .* contains no private key in PEM form/],
])('the startup error names the mistake for %s', (_, cert, secret, message) => {
  writeFileSync(join(dir, 'cert'), cert);
  writeFileSync(join(dir, 'key'), secret);
  const text = JSON.stringify({ cert_file: join(dir, 'cert'), key_file: join(dir, 'key') });
  const { config } = loadConfig({
    flags: { dev: true },
    files: [{ path: 'c.json', text, format: 'json' }],
    host: { hostname: 'box', interfaces: [] },
  });
  expect(() => readTlsFiles(config)).toThrow(message);
});

test('the agent and the CLI do not print a private key that is given in place of its path', () => {
  const certFile = join(dir, 'cert');
  writeFileSync(certFile, certificate);
  const { config } = loadConfig({
    flags: { dev: true },
    files: [{ path: 'c.json', text: JSON.stringify({ cert_file: certFile, key_file: key }), format: 'json' }],
    host: { hostname: 'box', interfaces: [] },
  });
  expect(() => readTlsFiles(config)).toThrow(/^key_file: expected the path of a file, but got a private key$/);
  expect(() => resolveClientOptions({ CONSUL_CLIENT_CERT: certFile, CONSUL_CLIENT_KEY: key })).toThrow(
    /^Error loading client key: expected the path of a file, but got a private key$/,
  );
});

test('the agent and the CLI read a CA directory with subdirectories, such as a Kubernetes secret volume', () => {
  const caPath = join(dir, 'volume');
  mkdirSync(join(caPath, '..2026'), { recursive: true });
  writeFileSync(join(caPath, '..2026', 'ca.crt'), certificate);
  symlinkSync('..2026', join(caPath, '..data'));
  symlinkSync('..data/ca.crt', join(caPath, 'ca.crt'));
  const { config } = loadConfig({
    flags: { dev: true },
    files: [{ path: 'c.json', text: JSON.stringify({ ca_path: caPath }), format: 'json' }],
    host: { hostname: 'box', interfaces: [] },
  });
  expect(readTlsFiles(config).ca).toEqual([certificate, certificate]);
  expect(resolveClientOptions({}, { caPath }).tls.ca).toEqual([certificate, certificate]);
});
