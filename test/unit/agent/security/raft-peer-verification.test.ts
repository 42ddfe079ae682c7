import { generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { requireServerCertificate } from '../../../../src/agent/security/raft-peer-verification.ts';
import { makeCertificate } from '../../../../src/base/codec/index.ts';

const serverName = 'server.dc1.consul';

interface Issued {
  readonly pem: string;
  readonly key: KeyObject;
}

async function issue(name: string, isAuthority: boolean, issuer?: Issued): Promise<Issued> {
  const { privateKey: key, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const fields = { serial: 1n, commonName: name, dnsNames: [name], notBeforeMs: 0, notAfterMs: 4e12, isAuthority };
  const pem = await makeCertificate({
    ...fields,
    publicKey,
    signingKey: issuer?.key ?? key,
    ...(issuer && { issuer: issuer.pem }),
  });
  return { pem, key };
}

const ca = await issue('ca', true);
const meshCa = await issue('mesh', true);
const intermediate = await issue('intermediate', true, ca);
const client = await issue('client.dc1.consul', false, ca);
const serverOf = (issuer: Issued): Promise<Issued> => issue(serverName, false, issuer);

const verify = (chain: readonly Issued[]): void =>
  requireServerCertificate(
    chain.map(({ pem }) => new X509Certificate(pem).raw),
    { serverName, authorities: [ca.pem] },
  );

test('a server certificate of the CA or of its intermediate may use Raft', async () => {
  for (const chain of [[await serverOf(ca)], [await serverOf(intermediate), intermediate]]) {
    expect(() => verify(chain)).not.toThrow();
  }
});

test.each<[string, () => Promise<readonly Issued[]>, string]>([
  ['no certificate', async () => [], 'no valid client certificate'],
  ["a client agent's certificate", async () => [client, ca], `not valid for ${serverName}`],
  ["a certificate of the service mesh's CA", async () => [await serverOf(meshCa), meshCa], 'not issued by a CA'],
  ['another certificate that is followed by the CA', async () => [await serverOf(meshCa), ca], 'not issued by a CA'],
  ['a certificate that a client agent has signed', async () => [await serverOf(client), client], 'not issued by a CA'],
  [
    'a certificate that only names the CA as its issuer',
    async () => [await serverOf({ pem: ca.pem, key: meshCa.key })],
    'not issued by a CA',
  ],
])('a peer with %s may not use Raft', async (_, make, error) => {
  const chain = await make();
  expect(() => verify(chain)).toThrow(error);
});
