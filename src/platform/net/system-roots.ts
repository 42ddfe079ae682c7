/** Loads the system's trusted CAs, including private ones, because Node.js uses only its built-in list by default. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { SecureContext, SecureContextOptions } from 'node:tls';

type Environment = Readonly<Record<string, string | undefined>>;

/** The CA bundles of Debian, Fedora, openSUSE, older Red Hat, newer Red Hat and Alpine. */
const bundles: readonly string[] = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
/** The directories that Go reads on Linux unless `SSL_CERT_DIR` is set. */
const defaultDirectories = '/etc/ssl/certs:/etc/pki/tls/certs';

/**
 * Returns the trusted CA certificates in PEM format. Returns undefined if the system has no CA bundle, in which case
 * Node.js uses its built-in list.
 */
export function systemRoots(env: Environment): readonly string[] | undefined {
  const bundle = readBundle(env);
  if (bundle.length === 0) return undefined;
  return [...nodeRoots(env), ...readDirectories(env['SSL_CERT_DIR'] ?? ''), ...bundle];
}

/**
 * Returns a function that returns the certificates that checks and watch handlers trust. Unlike {@link systemRoots}, which
 * also verifies agents and login providers, they include the separate files in the system's directories. The files are
 * read at the first call. The function returns the same list until one of those certificates expires.
 */
export function targetRootsOf(env: Environment): () => readonly string[] | undefined {
  let latest: TargetRoots | undefined;
  return () => {
    if (latest === undefined || Date.now() > latest.validUntilMs) latest = readTargetRoots(env);
    return latest.roots;
  };
}

interface TargetRoots {
  readonly roots: readonly string[] | undefined;
  readonly validUntilMs: number;
}

function readTargetRoots(env: Environment): TargetRoots {
  const split = (contents: readonly string[]): readonly string[] =>
    contents.flatMap((content) => content.split(/^(?=-----BEGIN )/m));
  const bundle = new Set(split(readBundle(env)));
  // Most files repeat a certificate of the bundle, and parsing them would be slow.
  const separate = [...new Set(split(readDirectories(env['SSL_CERT_DIR'] || defaultDirectories)))]
    .filter((pem) => !bundle.has(pem))
    .map((pem) => ({ pem, expiryMs: expiryOf(pem) }))
    // OpenSSL prefers a trusted certificate, even an expired one, to the renewed one that a server sends.
    .filter(({ expiryMs }) => expiryMs > Date.now());
  const own = [...separate.map(({ pem }) => pem), ...bundle];
  return {
    roots: own.length === 0 ? undefined : [...nodeRoots(env), ...own],
    validUntilMs: Math.min(...separate.map(({ expiryMs }) => expiryMs)),
  };
}

/** Returns 0 for a text that is not a certificate. */
function expiryOf(pem: string): number {
  try {
    return Date.parse(new (process.getBuiltinModule('node:crypto').X509Certificate)(pem).validTo);
  } catch {
    return 0;
  }
}

function readBundle(env: Environment): readonly string[] {
  const given = env['SSL_CERT_FILE'];
  return (given ? [given] : bundles).flatMap(read).slice(0, 1);
}

function nodeRoots(env: Environment): readonly string[] {
  // The module is loaded on demand, because most commands need no TLS.
  const tls = process.getBuiltinModule('node:tls');
  // The defaults include the CAs that options such as `--use-system-ca` add.
  const defaults = tls.getCACertificates('default');
  const extra = read(env['NODE_EXTRA_CA_CERTS'] ?? '');
  return [...new Set([...tls.rootCertificates, ...defaults]), ...extra];
}

/** Go trusts the certificates in `SSL_CERT_DIR`, and so does Node.js with `--use-openssl-ca`, which cannot list them. */
function readDirectories(paths: string): readonly string[] {
  const contents = paths.split(':').filter(Boolean).flatMap(list).filter(isRegularFile).flatMap(read);
  return [...new Set(contents)].filter((content) => content.includes('-----BEGIN CERTIFICATE-----'));
}

function list(directory: string): readonly string[] {
  try {
    return readdirSync(directory).map((name) => join(directory, name));
  } catch {
    return [];
  }
}

/** Reading a FIFO or a device could block forever. */
function isRegularFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** Returns the connection options that trust {@link systemRoots}. */
export const systemTrust = cachedTrust(systemRoots, {});
/** Returns the connection options that trust {@link targetRootsOf}, including those that are not self-signed. */
export const targetTrust = cachedTrust((env) => readTargetRoots(env).roots, { allowPartialTrustChain: true });

/**
 * The files are read at each call, so a new CA needs no restart. They are parsed only when they have changed, because
 * that blocks the event loop for tens of milliseconds.
 */
function cachedTrust(
  readRoots: typeof systemRoots,
  options: SecureContextOptions,
): (env: Environment) => { readonly secureContext?: SecureContext } {
  let latest: { readonly pem: string; readonly secureContext: SecureContext } | undefined;
  return (env) => {
    const roots = readRoots(env);
    if (roots === undefined) return {};
    const pem = roots.join('\n');
    if (latest?.pem !== pem) {
      const tls = process.getBuiltinModule('node:tls');
      latest = { pem, secureContext: tls.createSecureContext({ ...options, ca: [...roots] }) };
    }
    return { secureContext: latest.secureContext };
  };
}

function read(path: string): readonly string[] {
  try {
    return path === '' ? [] : [readFileSync(path, 'latin1')];
  } catch {
    return [];
  }
}
