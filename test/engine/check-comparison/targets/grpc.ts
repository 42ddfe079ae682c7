import type { CertificateName } from '../support/certificates.ts';
import { failed, healthy, type Setup, shortTimeout, type Target } from '../support/expectations.ts';
import { grpcServer, okServer, silentServer } from '../support/servers.ts';
import { addresses } from './addresses.ts';

const service =
  (name: string): Setup =>
  async ({ host }) => ({ GRPC: `127.0.0.1:${await host.listen(grpcServer())}/${name}` });

const overTls =
  (certificate: CertificateName, name: string, options = {}): Setup =>
  async ({ host, certificates }) => {
    const port = await host.listen(grpcServer(certificates[certificate]));
    return { GRPC: `${name}:${port}`, GRPCUseTLS: true, ...options };
  };

export const grpcTargets: readonly Target[] = [
  ...addresses('GRPC'),
  healthy('a named service', service('shop.v1.Cart')),
  healthy('a certificate for the name', overTls('valid', 'shop.app.test')),
  healthy('a certificate for the address', overTls('valid', '127.0.0.1')),
  healthy('a trusted intermediate CA without its root', overTls('fromTrustedIntermediate', 'localhost')),
  healthy(
    'a self-signed certificate without verification',
    overTls('selfSigned', 'localhost', { TLSSkipVerify: true }),
  ),
  failed('the status NOT_SERVING', service('stopped')),
  failed('the status UNKNOWN', service('starting')),
  failed('an unknown service', service('missing')),
  failed('a self-signed certificate', overTls('selfSigned', 'localhost')),
  failed('a certificate for another name', overTls('otherName', 'localhost')),
  failed('an HTTP/1.1 server', async ({ host }) => ({
    GRPC: `127.0.0.1:${await host.listen(okServer())}`,
    ...shortTimeout,
  })),
  failed('no response', async ({ host }) => ({
    GRPC: `127.0.0.1:${await host.listen(silentServer())}`,
    ...shortTimeout,
  })),
];
