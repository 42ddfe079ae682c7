/**
 * The authorities that this machine trusts, company's own included: Node alone knows only the list it was built with.
 * Found where Go programs look, so that whoever moves here from one finds the same certificates good.
 */
import { readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';

/** Of Debian, Fedora, openSUSE, older Red Hat, newer Red Hat, and Alpine. */
const bundles: readonly string[] = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];

/** PEM; undefined where the system has none of its own, and Node's list serves. */
export function systemRoots(env: Readonly<Record<string, string | undefined>>): readonly string[] | undefined {
  const given = env['SSL_CERT_FILE'];
  const [own] = (given ? [given] : bundles).flatMap(read);
  if (own === undefined) return undefined;
  return [...rootCertificates, ...read(env['NODE_EXTRA_CA_CERTS'] ?? ''), own];
}

function read(path: string): readonly string[] {
  try {
    return path === '' ? [] : [readFileSync(path, 'latin1')];
  } catch {
    return [];
  }
}
