/** Creates the CA and the agent certificates of the `tls` and `cluster` commands. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { messageOf } from '../../../base/lib/index.ts';
import { decodePem, makeCertificate, requireSigningKey } from '../../../base/codec/index.ts';
import { SystemClock } from '../../../platform/system-clock.ts';
import { SystemRandom } from '../../../platform/system-random.ts';
import { CliError } from '../../command.ts';
import { readTextFile } from '../../input.ts';

const dayMs = 24 * 3600 * 1000;
/**
 * A certificate's validity starts this long before its creation, in ms, so that hosts whose clocks are behind accept
 * it.
 */
const backdatingMs = 60_000;

const purposesOf = { server: ['server', 'client'], client: ['client', 'server'], cli: [] } as const;

/** A certificate and its private key, both as PEM. */
export interface KeyedCertificate {
  readonly certificate: string;
  readonly key: string;
}

/** Creates a self-signed CA. @param permittedDomains restricts the CA to names in these domains. */
export async function createAuthority(
  days: number,
  permittedDomains?: readonly string[],
  commonName = '',
): Promise<KeyedCertificate> {
  const key = newKey();
  const serial = newSerial();
  const certificate = await makeCertificate({
    serial,
    commonName: commonName || `Portolan Agent CA ${serial}`,
    ...validityOf(days),
    publicKey: createPublicKey(key),
    signingKey: key,
    isAuthority: true,
    ...(permittedDomains && { permittedDomains }),
  });
  return { certificate, key: pemOf(key) };
}

interface CertificateRequest {
  readonly kind: keyof typeof purposesOf;
  readonly datacenter: string;
  readonly domain: string;
  readonly days: number;
  /**
   * Additional DNS names and IP addresses. Every certificate gets `KIND.DATACENTER.DOMAIN` and `localhost`. Server and
   * client certificates also get 127.0.0.1.
   */
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
}

export async function issueCertificate(
  authority: KeyedCertificate,
  { kind, datacenter, domain, days, dnsNames = [], ipAddresses = [] }: CertificateRequest,
): Promise<KeyedCertificate> {
  const host = `${kind}.${datacenter}.${domain}`;
  const key = newKey();
  const certificate = await makeCertificate({
    serial: newSerial(),
    commonName: host,
    issuer: authority.certificate,
    ...validityOf(days),
    publicKey: createPublicKey(key),
    signingKey: createPrivateKey(authority.key),
    isAuthority: false,
    dnsNames: [...dnsNames, host, 'localhost'],
    ipAddresses: [...ipAddresses, ...(kind === 'cli' ? [] : ['127.0.0.1'])],
    purposes: purposesOf[kind],
  });
  return { certificate, key: pemOf(key) };
}

/**
 * Reads a CA certificate and its key.
 * @throws CliError if a file is unreadable, or if a certificate signed with them would fail verification.
 */
export function readAuthority(caFile: string, keyFile: string): KeyedCertificate {
  const certificate = read('CA', caFile);
  let issuer: X509Certificate;
  try {
    issuer = new X509Certificate(certificate);
  } catch (error) {
    throw new CliError(`Error reading CA: ${caFile} does not contain a certificate`, { cause: error });
  }
  const key = read('CA key', keyFile);
  if (!issuer.checkPrivateKey(parseSigningKey(key, keyFile))) {
    throw new CliError(`The key in ${keyFile} does not belong to the CA in ${caFile}. Check -ca and -key.`);
  }
  // A self-signed certificate is accepted without the CA flag, because X.509 version 1 has no extension to hold it.
  if (!issuer.ca && !issuer.checkIssued(issuer)) throw new CliError(`${caFile} is not a CA certificate. Check -ca.`);
  if (Date.parse(issuer.validTo) < new SystemClock().wallMs()) {
    throw new CliError(`The CA in ${caFile} expired on ${issuer.validTo}. Create a new CA.`);
  }
  return { certificate, key };
}

function parseSigningKey(pem: string, path: string): KeyObject {
  let key: KeyObject;
  try {
    key = createPrivateKey(pem);
  } catch (error) {
    throw new CliError(`Error reading CA key: ${path} does not contain a private key`, { cause: error });
  }
  try {
    requireSigningKey(key);
  } catch (error) {
    throw new CliError(`Error reading CA key: ${path}: ${messageOf(error)}`, { cause: error });
  }
  return key;
}

function read(what: string, path: string): string {
  try {
    return readTextFile(path, decodePem);
  } catch (error) {
    throw new CliError(`Error reading ${what}: ${messageOf(error)}`, { cause: error });
  }
}

function validityOf(days: number): { readonly notBeforeMs: number; readonly notAfterMs: number } {
  const notBeforeMs = new SystemClock().wallMs() - backdatingMs;
  return { notBeforeMs, notAfterMs: notBeforeMs + days * dayMs };
}

function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
}

function pemOf(key: KeyObject): string {
  return key.export({ type: 'sec1', format: 'pem' });
}

/** Returns a random 128-bit serial number. */
function newSerial(): bigint {
  return BigInt(`0x${Buffer.from(new SystemRandom().bytes(16)).toString('hex')}`);
}
