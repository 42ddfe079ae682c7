/** Generates the root of the Connect CA, or imports it from the configuration. */
import { createHash, createPrivateKey, generateKeyPair, type KeyObject, X509Certificate } from 'node:crypto';
import { promisify } from 'node:util';
import { makeCertificate, signingKeyId } from '../../../base/codec/index.ts';
import type { Clock, Random } from '../../../base/interfaces/index.ts';
import type { CARoot } from '../../../base/model/index.ts';
import type { CaSettings } from './ca-config.ts';

/** The lifetime of a generated root. */
const rootTtlMs = 10 * 365 * 24 * 3_600_000;
/** How far certificates are backdated to allow for clock skew. */
export const backdatingMs = 60_000;
const keyBitsDefault = { ec: 256, rsa: 2048 };

export interface NewCaRoot {
  readonly root: Omit<CARoot, 'CreateIndex' | 'ModifyIndex'>;
  /** The private key in PEM format. */
  readonly privateKey: string;
}

/**
 * @param settings must have been validated by `requireUsableCaSettings`.
 * @param serial the serial number to use if a certificate is generated.
 */
export async function makeCaRoot(
  clusterId: string,
  settings: CaSettings,
  random: Random,
  clock: Clock,
  serial: number,
): Promise<NewCaRoot> {
  const configuredKey = textOf(settings['PrivateKey']);
  const generated = configuredKey === '' ? await newCaKey(settings) : undefined;
  const key = generated?.private ?? createPrivateKey(configuredKey);
  const RootCert = textOf(settings['RootCert']) || (await selfSigned(clusterId, key, random, clock, serial));
  const certificate = new X509Certificate(RootCert);
  return {
    root: {
      ID: certificate.fingerprint.toLowerCase(),
      Name: 'Consul CA Root Cert',
      SerialNumber: shortSerial(certificate.serialNumber),
      SigningKeyID: hexPairs(await signingKeyId(RootCert)),
      ExternalTrustDomain: clusterId,
      NotBefore: rfc3339(Date.parse(certificate.validFrom)),
      NotAfter: rfc3339(Date.parse(certificate.validTo)),
      RootCert,
      IntermediateCerts: null,
      Active: true,
      PrivateKeyType: key.asymmetricKeyType ?? '',
      PrivateKeyBits: bitsOf(key),
    },
    privateKey: generated?.pem ?? configuredKey,
  };
}

async function selfSigned(
  clusterId: string,
  signingKey: KeyObject,
  random: Random,
  clock: Clock,
  serial: number,
): Promise<string> {
  const notBeforeMs = clock.wallMs() - backdatingMs;
  return await makeCertificate({
    serial: BigInt(serial),
    commonName: `pri-${random.uuid().slice(0, 7)}.consul.ca.${clusterId.slice(0, 8)}.consul`,
    uri: `spiffe://${clusterId}.consul`,
    notBeforeMs,
    notAfterMs: notBeforeMs + rootTtlMs,
    publicKey: signingKey,
    signingKey,
    isAuthority: true,
  });
}

/**
 * Generates a CA key of the configured type. This is asynchronous because a long RSA key takes seconds, during which
 * the server must keep responding to its peers.
 */
export async function newCaKey(settings: CaSettings): Promise<{ readonly private: KeyObject; readonly pem: string }> {
  const make = promisify(generateKeyPair);
  const type = settings['PrivateKeyType'] === 'rsa' ? 'rsa' : 'ec';
  const bits = Number(settings['PrivateKeyBits'] || keyBitsDefault[type]);
  const { privateKey } =
    type === 'rsa' ? await make('rsa', { modulusLength: bits }) : await make('ec', { namedCurve: `P-${bits}` });
  return {
    private: privateKey,
    pem: privateKey.export({ type: type === 'rsa' ? 'pkcs1' : 'sec1', format: 'pem' }),
  };
}

function bitsOf(key: KeyObject): number {
  const { modulusLength, namedCurve = '' } = key.asymmetricKeyDetails ?? {};
  return modulusLength ?? Number(/\d{3}/.exec(namedCurve)?.[0]);
}

/** Truncates a serial number to the low 53 bits, which a JavaScript number represents exactly. Consul keeps 64 bits. */
function shortSerial(hex: string): number {
  return Number(BigInt.asUintN(53, BigInt(`0x${hex}`)));
}

/** Returns the ID under which a Consul leader of the primary datacenter looks up the private key for these settings. */
export function consulProviderId(settings: CaSettings | null): string {
  const text = `${textOf(settings?.['PrivateKey'])},${textOf(settings?.['RootCert'])},true`;
  return hexPairs(createHash('sha256').update(text).digest());
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

export function hexPairs(bytes: Uint8Array): string {
  return (Buffer.from(bytes).toString('hex').match(/../g) ?? []).join(':');
}

export function rfc3339(ms: number): string {
  return new Date(Math.floor(ms / 1000) * 1000).toISOString().replace('.000', '');
}
