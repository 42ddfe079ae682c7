/** HTTPS targets. A target that cannot prove its identity counts as failed, unless the check skips the verification. */
import { createSecureServer } from 'node:http2';
import { createServer, type ServerOptions } from 'node:https';
import type { CertificateName } from '../support/certificates.ts';
import {
  failed,
  failsInConsul,
  failsInPortolan,
  healthy,
  type Setup,
  shortTimeout,
  type Target,
} from '../support/expectations.ts';
import { okServer, silentServer } from '../support/servers.ts';

interface Options {
  readonly name?: string;
  readonly listenAddress?: string;
  readonly intermediate?: CertificateName;
  readonly tls?: ServerOptions;
  readonly status?: number;
  readonly skipVerify?: boolean;
}

function presents(certificate: CertificateName, options: Options = {}): Setup {
  const { name = 'localhost', listenAddress, intermediate, tls, status = 200, skipVerify = false } = options;
  return async ({ host, certificates }) => {
    const { key, cert } = certificates[certificate];
    const chain = intermediate === undefined ? cert : cert + certificates[intermediate].cert;
    const server = createServer({ key, cert: chain, ...tls }, (_request, response) => response.writeHead(status).end());
    return { HTTP: `https://${name}:${await host.listen(server, listenAddress)}/`, TLSSkipVerify: skipVerify };
  };
}

const http2 =
  ({ allowHTTP1 }: { allowHTTP1: boolean }): Setup =>
  async ({ host, certificates }) => {
    const server = createSecureServer({ ...certificates.valid, allowHTTP1 }, (_request, response) =>
      response.end('ok'),
    );
    return { HTTP: `https://localhost:${await host.listen(server)}/` };
  };

const requiresName = (expected: string): ServerOptions => ({
  SNICallback: (name, done) => done(name === expected ? null : new Error(`unknown server name ${name}`)),
});

const weakCiphers = { ciphers: 'DEFAULT:@SECLEVEL=0' };
const tls10: ServerOptions = { ...weakCiphers, minVersion: 'TLSv1', maxVersion: 'TLSv1' };
const outdatedTls = failsInPortolan('Outdated TLS');

export const httpsTargets: readonly Target[] = [
  healthy('a certificate for the name', presents('valid')),
  healthy('a certificate for the IPv4 address', presents('valid', { name: '127.0.0.1' })),
  healthy('a certificate for the IPv6 address', presents('ipv6', { name: '[::1]', listenAddress: '::1' })),
  healthy('a wildcard certificate', presents('valid', { name: 'shop.app.test' })),
  healthy('a name with a final dot', presents('valid', { name: 'shop.app.test.', tls: requiresName('shop.app.test') })),
  healthy('a chain with an intermediate CA', presents('fromIntermediate', { intermediate: 'intermediate' })),
  healthy('a trusted intermediate CA without its root', presents('fromTrustedIntermediate')),
  healthy('a trusted certificate without its CA', presents('trustedLeaf')),
  healthy('a CA in a separate file', presents('fromSeparateRoot')),
  healthy('TLS 1.2', presents('valid', { tls: { maxVersion: 'TLSv1.2' } })),
  healthy(
    'an optional client certificate',
    presents('valid', { tls: { requestCert: true, rejectUnauthorized: false } }),
  ),
  healthy('both HTTP/2 and HTTP/1.1', http2({ allowHTTP1: true })),
  healthy('a self-signed certificate without verification', presents('selfSigned', { skipVerify: true })),
  healthy('an expired certificate without verification', presents('expired', { skipVerify: true })),
  healthy('TLS 1.0 without verification', presents('valid', { tls: tls10, skipVerify: true })),
  healthy('SHA-1 without verification', presents('sha1', { tls: weakCiphers, skipVerify: true })),
  healthy('TLS 1.0', presents('valid', { tls: tls10 }), outdatedTls),
  healthy('SHA-1', presents('sha1', { tls: weakCiphers }), outdatedTls),
  healthy('only HTTP/2', http2({ allowHTTP1: false }), failsInPortolan('An HTTPS target that supports only HTTP/2')),
  healthy(
    'only a common name',
    presents('common-name.app.test', { name: 'common-name.app.test' }),
    failsInConsul('A certificate with only a common name'),
  ),
  failed('status 503', presents('valid', { status: 503 })),
  failed('status 503 without verification', presents('selfSigned', { status: 503, skipVerify: true })),
  failed('a self-signed certificate', presents('selfSigned')),
  failed('an expired certificate', presents('expired')),
  failed('an unknown CA', presents('fromUnknownRoot')),
  failed('an unknown CA that the server sends', presents('fromUnknownRoot', { intermediate: 'unknownRoot' })),
  failed('a missing intermediate CA', presents('fromIntermediate')),
  failed('a certificate for another name', presents('otherName')),
  failed('a certificate for another address', presents('ipv6', { name: '127.0.0.1' })),
  failed('a trusted certificate for another name', presents('trustedLeaf', { name: 'in-hosts-file' })),
  failed('a certificate for clients', presents('clientOnly')),
  failed('a required client certificate', presents('valid', { tls: { requestCert: true } })),
  failed('no TLS', async ({ host }) => ({ HTTP: `https://localhost:${await host.listen(okServer())}/` })),
  failed('no handshake', async ({ host }) => ({
    HTTP: `https://localhost:${await host.listen(silentServer())}/`,
    ...shortTimeout,
  })),
];
