/** Creates the targets' certificates and the host's CA store. OpenSSL is used, because some must be outdated. */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { KeyPair } from '../../../helpers/certificates.ts';
import { certificatesIn } from '../../../helpers/trust.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import type { TargetHost } from './target-host.ts';

interface CertificateOptions {
  /** Without an issuer, the certificate is self-signed. */
  readonly issuer?: string;
  readonly extensions?: string;
  readonly days?: number;
  readonly digest?: string;
}

const authority = 'basicConstraints=critical,CA:true';
const serverNames = 'subjectAltName=DNS:localhost,DNS:*.app.test,IP:127.0.0.1';

/** An issuer precedes the certificates that it signs. */
const definitions = {
  root: { extensions: authority },
  unknownRoot: { extensions: authority },
  separateRoot: { extensions: authority },
  intermediate: { issuer: 'root', extensions: authority },
  trustedIntermediate: { issuer: 'unknownRoot', extensions: authority },
  expired: { issuer: 'root', days: 0 },
  valid: { issuer: 'root' },
  ipv6: { issuer: 'root', extensions: 'subjectAltName=IP:::1' },
  sha1: { issuer: 'root', digest: 'sha1' },
  otherName: { issuer: 'root', extensions: 'subjectAltName=DNS:other.test' },
  clientOnly: { issuer: 'root', extensions: `${serverNames}\nextendedKeyUsage=clientAuth` },
  'common-name.app.test': { issuer: 'root', extensions: 'basicConstraints=CA:false' },
  selfSigned: {},
  trustedLeaf: { issuer: 'unknownRoot' },
  fromUnknownRoot: { issuer: 'unknownRoot' },
  fromSeparateRoot: { issuer: 'separateRoot' },
  fromIntermediate: { issuer: 'intermediate' },
  fromTrustedIntermediate: { issuer: 'trustedIntermediate' },
} satisfies Record<string, CertificateOptions>;

export type CertificateName = keyof typeof definitions;
export type Certificates = Readonly<Record<CertificateName, KeyPair>>;

export async function installCertificates(host: TargetHost): Promise<Certificates> {
  const created: Record<string, KeyPair> = {};
  for (const [name, options] of Object.entries(definitions)) created[name] = await create(host, name, options);
  const certificates = created as Certificates;
  const { root, trustedIntermediate, trustedLeaf, separateRoot, expired } = certificates;
  writeFileSync(join(host.caDirectory, 'ca-certificates.crt'), root.cert + trustedIntermediate.cert + trustedLeaf.cert);
  writeFileSync(join(host.caDirectory, 'company.pem'), separateRoot.cert);
  // A certificate is still valid during its last second.
  const expiryMs = Date.parse(certificatesIn(expired.cert)[0]!.validTo) + 1000;
  await waitUntil('the certificate to expire', () => Date.now() > expiryMs);
  return certificates;
}

async function create(host: TargetHost, name: string, options: CertificateOptions): Promise<KeyPair> {
  const { issuer, extensions = serverNames, days = 1, digest = 'sha256' } = options;
  const openssl = (args: string): Promise<unknown> =>
    promisify(execFile)('openssl', args.split(' '), { cwd: host.directory });
  const newKey = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
  const signer = issuer === undefined ? `-signkey ${name}.key` : `-CA ${issuer}.pem -CAkey ${issuer}.key`;
  host.writeFile(`${name}.ext`, extensions);
  await openssl(`req ${newKey} -subj /CN=${name} -out ${name}.csr`);
  await openssl(`x509 -req -in ${name}.csr ${signer} -days ${days} -${digest} -extfile ${name}.ext -out ${name}.pem`);
  const read = (suffix: string): string => readFileSync(join(host.directory, `${name}.${suffix}`), 'utf8');
  return { cert: read('pem'), key: read('key') };
}
