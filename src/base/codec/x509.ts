/**
 * Creates and reads certificates (RFC 5280) and signing requests (RFC 2986). Mesh certificates are identified by a URI,
 * and agent certificates by host names and addresses. This file determines their contents. `@peculiar/x509` encodes,
 * parses and verifies them, and is loaded on first use.
 */
import { createHash, createPublicKey, type KeyObject } from 'node:crypto';
import type {
  Extension,
  JsonGeneralNames,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
} from '@peculiar/x509';
import { formatIpBytes, parseIpBytes } from '../lib/index.ts';

/** The signature hash for all key types, as in Consul. */
const hash = 'SHA-256';
const rsa = 'RSASSA-PKCS1-v1_5';
/** Maps OpenSSL curve names to Web Crypto names. */
const curves: Readonly<Record<string, string>> = { prime256v1: 'P-256', secp384r1: 'P-384', secp521r1: 'P-521' };

/** The maximum length of a common name (RFC 5280 appendix A.1), in characters. Longer names are truncated. */
export const commonNameLengthMax = 64;

/** The maximum length of a signing request in PEM. A request with an RSA key of 8,192 bits has 3,100 characters. */
const requestLengthMax = 16 * 1024;
/** The tag of an ASN.1 sequence, which is the first byte of every certificate and signing request. */
const sequenceTag = 0x30;

const subjectAltName = '2.5.29.17';
const subjectKeyId = '2.5.29.14';
const authorityKeyId = '2.5.29.35';
const nameConstraints = '2.5.29.30';

/** A certificate, a request or a key that cannot be read or used. */
export class CertificateError extends Error {
  constructor(message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = 'CertificateError';
  }
}

/** The subject alternative names of a certificate. */
export interface AlternativeNames {
  readonly uri?: string;
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
}

export interface CertificateOptions extends AlternativeNames {
  readonly serial: bigint;
  readonly commonName: string;
  /** The issuing CA's certificate in PEM. Without it, the certificate is self-signed. */
  readonly issuer?: string;
  /** The extended key usages of a leaf certificate. The default is both client and server authentication. */
  readonly purposes?: readonly ('client' | 'server')[];
  /** Restricts a CA to names under these domains. */
  readonly permittedDomains?: readonly string[];
  /** Unix time in ms, truncated to whole seconds. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly publicKey: KeyObject;
  /** The issuer's private key. */
  readonly signingKey: KeyObject;
  readonly isAuthority: boolean;
  /** The maximum number of intermediate CAs below this one. The default is unlimited. */
  readonly authoritiesBelow?: number;
}

/** Returns the key identifier used in certificates, which is a hash of the public key. */
function x509KeyId(key: KeyObject): Uint8Array {
  return createHash('sha256').update(publicDer(key)).digest();
}

/**
 * Returns the authority key identifier of the certificates that this CA signs.
 * @param authority the CA's certificate in PEM.
 * @throws CertificateError
 */
export async function signingKeyId(authority: string): Promise<Uint8Array> {
  const id = keyIdIn(await readCertificate(authority));
  return id === undefined ? x509KeyId(createPublicKey(authority)) : Buffer.from(id, 'hex');
}

/** @returns the certificate, PEM. @throws CertificateError */
export async function makeCertificate(options: CertificateOptions): Promise<string> {
  const x509 = await load();
  const { signingKey, isAuthority, purposes = ['client', 'server'], permittedDomains = [] } = options;
  const { KeyUsageFlags: flag, ExtendedKeyUsage } = x509;
  const issuer = options.issuer === undefined ? undefined : await readCertificate(options.issuer);
  const subject = new x509.Name(subjectOf(options.commonName));
  const issuerKeyId = issuer === undefined ? undefined : keyIdIn(issuer);
  const names = alternativeNames(options);
  const extensions: Extension[] = [
    new x509.KeyUsagesExtension(
      // oxlint-disable-next-line no-unsafe-enum-assignment -- the library takes a set of bits and has no type for one
      isAuthority
        ? flag.digitalSignature | flag.keyCertSign | flag.cRLSign
        : flag.digitalSignature | flag.keyEncipherment | flag.dataEncipherment | flag.keyAgreement,
      true,
    ),
    ...(isAuthority || purposes.length === 0
      ? []
      : [
          new x509.ExtendedKeyUsageExtension(
            purposes.map((purpose) =>
              purpose === 'client' ? ExtendedKeyUsage.clientAuth : ExtendedKeyUsage.serverAuth,
            ),
          ),
        ]),
    new x509.BasicConstraintsExtension(isAuthority, options.authoritiesBelow, true),
    new x509.SubjectKeyIdentifierExtension(hex(x509KeyId(options.publicKey))),
    new x509.AuthorityKeyIdentifierExtension(issuerKeyId ?? hex(x509KeyId(createPublicKey(signingKey)))),
    ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ...(permittedDomains.length > 0 ? [await constraintTo(permittedDomains)] : []),
  ];
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: options.serial.toString(16),
    subject,
    issuer: issuer?.subjectName ?? subject,
    notBefore: wholeSecond(options.notBeforeMs),
    notAfter: wholeSecond(options.notAfterMs),
    publicKey: publicDer(options.publicKey),
    signingKey: await webKey(signingKey),
    signingAlgorithm: algorithmOf(signingKey),
    extensions,
  });
  return pemText(certificate);
}

/**
 * Signs a CA's certificate with another CA, so that clients that trust the signer also trust this CA.
 * @param certificate PEM.
 * @returns PEM. @throws CertificateError
 */
export async function crossSign(
  certificate: string,
  by: Pick<CertificateOptions, 'serial' | 'notBeforeMs' | 'notAfterMs' | 'signingKey'> & { readonly issuer: string },
): Promise<string> {
  const x509 = await load();
  const original = await readCertificate(certificate);
  const issuer = await readCertificate(by.issuer);
  const signed = await x509.X509CertificateGenerator.create({
    serialNumber: by.serial.toString(16),
    subject: original.subjectName,
    issuer: issuer.subjectName,
    notBefore: wholeSecond(by.notBeforeMs),
    notAfter: wholeSecond(by.notAfterMs),
    publicKey: original.publicKey,
    signingKey: await webKey(by.signingKey),
    signingAlgorithm: algorithmOf(by.signingKey),
    extensions: [
      ...original.extensions.filter(({ type }) => type !== authorityKeyId),
      new x509.AuthorityKeyIdentifierExtension(keyIdIn(issuer) ?? hex(x509KeyId(createPublicKey(by.signingKey)))),
    ],
  });
  return pemText(signed);
}

/** @returns a certificate signing request for these names, in PEM. */
export async function makeCertificateRequest(
  key: KeyObject,
  commonName: string,
  names: AlternativeNames,
): Promise<string> {
  const x509 = await load();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: new x509.Name(subjectOf(commonName)),
    keys: { privateKey: await webKey(key), publicKey: await webKey(createPublicKey(key)) },
    signingAlgorithm: algorithmOf(key),
    extensions: [new x509.SubjectAlternativeNameExtension(alternativeNames(names))],
  });
  return pemText(request);
}

export interface CertificateRequest {
  readonly publicKey: KeyObject;
  readonly uris: readonly string[];
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

/**
 * Parses a PEM signing request and verifies that the requester holds the private key.
 * @throws CertificateError if the request is malformed or its signature is invalid.
 */
export async function readCertificateRequest(pem: string): Promise<CertificateRequest> {
  if (pem.length > requestLengthMax) {
    throw new CertificateError(`the request has ${pem.length} characters, but the limit is ${requestLengthMax}`);
  }
  const der = decodePem(pem, ['CERTIFICATE REQUEST', 'NEW CERTIFICATE REQUEST']);
  const x509 = await load();
  const request = read('certificate request', () => new x509.Pkcs10CertificateRequest(der));
  const isVerified = await request.verify().catch((error: unknown) => {
    throw new CertificateError('x509: malformed public key', { cause: error });
  });
  if (!isVerified) throw new CertificateError('x509: verification failure of the certificate request');
  return read('certificate request', () => {
    const found = request.getExtension(subjectAltName) as SubjectAlternativeNameExtension | null;
    const names = found?.names.toJSON() ?? [];
    const texts = (nameType: string): readonly string[] =>
      names.filter(({ type }) => type === nameType).map(({ value }) => value);
    return {
      publicKey: createPublicKey({ key: Buffer.from(request.publicKey.rawData), format: 'der', type: 'spki' }),
      uris: texts('url'),
      dnsNames: texts('dns'),
      ipAddresses: texts('ip'),
    };
  });
}

async function readCertificate(pem: string): Promise<X509Certificate> {
  const der = decodePem(pem, ['CERTIFICATE', 'X509 CERTIFICATE', 'TRUSTED CERTIFICATE']);
  const x509 = await load();
  return read('certificate', () => new x509.X509Certificate(der));
}

/**
 * Returns the DER bytes of the first PEM block with one of these labels, in linear time. The library must never receive
 * text, because its pattern for PEM needs exponential time for some input.
 * @throws CertificateError
 */
function decodePem(text: string, labels: readonly string[]): Uint8Array<ArrayBuffer> {
  const blocks = labels.map((label) => ({ label, at: text.indexOf(`-----BEGIN ${label}-----`) }));
  const [first] = blocks.filter(({ at }) => at >= 0).sort((a, b) => a.at - b.at);
  const start = first === undefined ? text.length : first.at + `-----BEGIN ${first.label}-----`.length;
  const end = text.indexOf('-----END ', start);
  if (end < 0) throw new CertificateError('no PEM-encoded data found');
  // Header lines, which contain a colon, are skipped.
  const lines = text.slice(start, end).split('\n');
  const der = Buffer.from(lines.filter((line) => !line.includes(':')).join(''), 'base64');
  // The library would treat bytes that do not begin with a sequence as text.
  if (der[0] !== sequenceTag) throw new CertificateError('x509: malformed PEM block');
  return Uint8Array.from(der);
}

async function load() {
  // A dependency of these packages requires this polyfill to be loaded first.
  await import('reflect-metadata');
  return await import('./x509-packages.ts');
}

function read<T>(what: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new CertificateError(`x509: malformed ${what}`, { cause: error });
  }
}

function subjectOf(commonName: string): { CN: { utf8String: string }[] }[] {
  return [{ CN: [{ utf8String: Array.from(commonName).slice(0, commonNameLengthMax).join('') }] }];
}

/**
 * Returns the canonical form, because the library would misread an IPv6 address that ends in IPv4 notation. As in Go,
 * an IPv4-mapped address is encoded as IPv4.
 */
function encodableAddress(address: string): string {
  const bytes = parseIpBytes(address);
  return bytes === undefined ? address : formatIpBytes(bytes);
}

function alternativeNames({ uri, dnsNames = [], ipAddresses = [] }: AlternativeNames): JsonGeneralNames {
  return [
    ...dnsNames.map((value) => ({ type: 'dns', value }) as const),
    ...ipAddresses.map((address) => ({ type: 'ip', value: encodableAddress(address) }) as const),
    ...(uri === undefined ? [] : [{ type: 'url', value: uri } as const]),
  ];
}

/** Builds a name constraints extension that limits a CA to these domains. */
async function constraintTo(domains: readonly string[]): Promise<Extension> {
  const { AsnConvert, Extension, GeneralName, GeneralSubtree, GeneralSubtrees, NameConstraints } = await load();
  const subtrees = domains.map((dNSName) => new GeneralSubtree({ base: new GeneralName({ dNSName }) }));
  const constraints = new NameConstraints({ permittedSubtrees: new GeneralSubtrees(subtrees) });
  return new Extension(nameConstraints, true, AsnConvert.serialize(constraints));
}

function keyIdIn(certificate: X509Certificate): string | undefined {
  return certificate.getExtension<SubjectKeyIdentifierExtension>(subjectKeyId)?.keyId;
}

/** @throws CertificateError if the key cannot sign certificates. */
export function requireSigningKey(key: KeyObject): void {
  algorithmOf(key);
}

function publicDer(key: KeyObject): Uint8Array<ArrayBuffer> {
  return Uint8Array.from((key.type === 'public' ? key : createPublicKey(key)).export({ type: 'spki', format: 'der' }));
}

/** @throws CertificateError if the key type is not supported. */
function algorithmOf(key: KeyObject): { readonly name: string; readonly hash: string; readonly namedCurve?: string } {
  if (key.asymmetricKeyType === 'rsa') return { name: rsa, hash };
  const namedCurve = curves[key.asymmetricKeyDetails?.namedCurve ?? ''];
  if (key.asymmetricKeyType === 'ec' && namedCurve !== undefined) return { name: 'ECDSA', hash, namedCurve };
  const kind = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? 'unknown';
  throw new CertificateError(`x509: a signing key must be RSA, or ECDSA with 256, 384 or 521 bits, not ${kind}`);
}

async function webKey(key: KeyObject): Promise<CryptoKey> {
  const { subtle } = crypto;
  const algorithm = algorithmOf(key);
  if (key.type === 'public') return await subtle.importKey('spki', publicDer(key), algorithm, true, ['verify']);
  return await subtle.importKey('pkcs8', key.export({ type: 'pkcs8', format: 'der' }), algorithm, false, ['sign']);
}

function wholeSecond(ms: number): Date {
  return new Date(Math.floor(ms / 1000) * 1000);
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

function pemText(data: { toString(format: 'pem'): string }): string {
  return `${data.toString('pem').trimEnd()}\n`;
}
