/**
 * Parses the configuration of `jwt` auth methods: the source of the public keys, the requirements on a token and the
 * claim mappings. The parser is as lenient as Consul's and uses the same error messages.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { GoDurationError, parseGoDuration } from '../../../../base/codec/index.ts';
import { CallError } from '../../../../base/model/index.ts';
import { parseCertificate } from './parse-certificate.ts';

/** The leeway used to derive a missing `exp` or `nbf` claim from the token's other times, in seconds. */
const leewaySecondsDefault = 150;
/** The allowed clock skew between the issuer and the server, in seconds. */
const skewSecondsDefault = 60;

/** The minimum RSA key size, in bits. Shorter keys can be broken (RFC 7518 §3.3). */
const rsaBitsMin = 2048;
/**
 * The maximum number of configured keys. Parsing a key takes about half a millisecond, and a login may try every key.
 * Providers use only a few.
 */
const publicKeysMax = 64;

/** The source of the public keys. `ca` holds the PEM certificates to trust for the URL, or "" for the system's CAs. */
export type KeyOrigin =
  | { readonly kind: 'keys'; readonly keys: readonly KeyObject[] }
  /** A JSON Web Key Set (RFC 7517) at a URL. */
  | { readonly kind: 'jwks'; readonly url: string; readonly ca: string }
  /** An OpenID provider, whose discovery document contains the URL of its keys. */
  | { readonly kind: 'oidc'; readonly url: string; readonly ca: string };

export interface JwtSettings {
  readonly origin: KeyOrigin;
  /** A subset of {@link jwtAlgorithmNames}. If it is empty, the defaults for the key source apply. */
  readonly algorithms: readonly JwtAlgorithm[];
  /** The required issuer, or "" to accept any. */
  readonly issuer: string;
  readonly audiences: readonly string[];
  /** Maps a claim name or JSON pointer to the name that binding rules use. */
  readonly claims: Readonly<Record<string, string>>;
  readonly listClaims: Readonly<Record<string, string>>;
  readonly expirationLeewaySeconds: number;
  readonly notBeforeLeewaySeconds: number;
  readonly skewSeconds: number;
}

/** Only asymmetric algorithms are supported, because a shared secret would let every verifier sign tokens. */
export const jwtAlgorithmNames = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
] as const;
export type JwtAlgorithm = (typeof jwtAlgorithmNames)[number];

const settingNames = [
  'JWTValidationPubKeys',
  'JWKSURL',
  'JWKSCACert',
  'OIDCDiscoveryURL',
  'OIDCDiscoveryCACert',
  'JWTSupportedAlgs',
  'BoundIssuer',
  'BoundAudiences',
  'ClaimMappings',
  'ListClaimMappings',
  'ExpirationLeeway',
  'NotBeforeLeeway',
  'ClockSkewLeeway',
] as const;
type SettingName = (typeof settingNames)[number];

/** @throws CallError if the configuration is invalid. */
export function readJwtSettings(config: Readonly<Record<string, unknown>> | null): JwtSettings {
  const reader = new ConfigReader(config ?? {});
  const pems = reader.strings('JWTValidationPubKeys');
  const settings = {
    jwksUrl: reader.string('JWKSURL'),
    jwksCa: reader.string('JWKSCACert'),
    oidcUrl: reader.string('OIDCDiscoveryURL'),
    oidcCa: reader.string('OIDCDiscoveryCACert'),
    algorithms: reader.strings('JWTSupportedAlgs'),
    issuer: reader.string('BoundIssuer'),
    audiences: reader.strings('BoundAudiences'),
    claims: reader.mappings('ClaimMappings'),
    listClaims: reader.mappings('ListClaimMappings'),
    expirationLeewaySeconds: reader.leeway('ExpirationLeeway', leewaySecondsDefault),
    notBeforeLeewaySeconds: reader.leeway('NotBeforeLeeway', leewaySecondsDefault),
    skewSeconds: reader.leeway('ClockSkewLeeway', skewSecondsDefault),
  };
  reader.finish();
  if (pems.length > publicKeysMax) {
    throw invalidMethod(`'JWTValidationPubKeys' has ${pems.length} keys, max: ${publicKeysMax}`);
  }
  const { jwksUrl, jwksCa, oidcUrl, oidcCa, ...rest } = settings;
  if ([pems.length > 0, jwksUrl !== '', oidcUrl !== ''].filter(Boolean).length !== 1) {
    throw invalidMethod(
      `exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type "jwt"`,
    );
  }
  if (jwksCa !== '' && jwksUrl === '') throw invalidMethod("'JWKSCACert' should not be set unless 'JWKSURL' is set");
  if (oidcCa !== '' && oidcUrl === '') {
    throw invalidMethod("'OIDCDiscoveryCACert' should not be set unless 'OIDCDiscoveryURL' is set");
  }
  const algorithms = rest.algorithms.map((name) => {
    const known = jwtAlgorithmNames.find((each) => each === name);
    if (known === undefined) throw invalidMethod(`Invalid supported algorithm: ${name}`);
    return known;
  });
  requireUniqueTargets('ClaimMappings', rest.claims);
  requireUniqueTargets('ListClaimMappings', rest.listClaims);
  requireValidCa('JWKSCACert', jwksCa);
  requireValidCa('OIDCDiscoveryCACert', oidcCa);
  const origin: KeyOrigin =
    jwksUrl !== ''
      ? { kind: 'jwks', url: jwksUrl, ca: jwksCa }
      : oidcUrl !== ''
        ? { kind: 'oidc', url: oidcUrl, ca: oidcCa }
        : { kind: 'keys', keys: pems.map(publicKey) };
  return { ...rest, origin, algorithms };
}

export function invalidMethod(reason: string): CallError {
  return new CallError(`Invalid Auth Method: ${reason}`);
}

class ConfigReader {
  readonly #given: ReadonlyMap<string, unknown>;
  readonly #problems: string[] = [];

  constructor(config: Readonly<Record<string, unknown>>) {
    this.#given = new Map(Object.entries(config).map(([name, value]) => [name.toLowerCase(), value]));
    const known = new Set<string>(settingNames.map((name) => name.toLowerCase()));
    const unknown = Object.keys(config).filter((name) => !known.has(name.toLowerCase()));
    if (unknown.length > 0) this.#problems.push(`'' has invalid keys: ${unknown.toSorted().join(', ')}`);
  }

  finish(): void {
    const problems = this.#problems.toSorted().map((problem) => `* ${problem}`);
    if (problems.length > 0) {
      throw invalidMethod(`error decoding config: ${problems.length} error(s) decoding:\n\n${problems.join('\n')}`);
    }
  }

  string(name: SettingName): string {
    return this.#text(name, this.#value(name) ?? '');
  }

  /** A single string is read as a list with one element. */
  strings(name: SettingName): readonly string[] {
    const value = this.#value(name) ?? [];
    return Array.isArray(value) ? value.map((item, i) => this.#text(`${name}[${i}]`, item)) : [this.#text(name, value)];
  }

  mappings(name: SettingName): Readonly<Record<string, string>> {
    const value = this.#value(name) ?? {};
    if (typeof value !== 'object' || Array.isArray(value)) {
      this.#problems.push(`'${name}' expected a map, got '${Array.isArray(value) ? 'slice' : typeof value}'`);
      return {};
    }
    return Object.fromEntries(Object.entries(value).map(([claim, to]) => [claim, this.#text(`${name}[${claim}]`, to)]));
  }

  /**
   * Converts a duration string or a number of nanoseconds to seconds. Zero selects the default, and a negative value
   * disables the leeway.
   */
  leeway(name: SettingName, defaultSeconds: number): number {
    const value = this.#value(name) ?? 0;
    try {
      const ns = typeof value === 'string' ? parseGoDuration(value) : typeof value === 'number' ? value : Number.NaN;
      if (Number.isFinite(ns)) return ns === 0 ? defaultSeconds : Math.max(0, ns / 1e9);
    } catch (error) {
      if (!(error instanceof GoDurationError)) throw error;
    }
    this.#problems.push(
      `cannot parse '${name}' as int: strconv.ParseInt: parsing ${JSON.stringify(value)}: invalid syntax`,
    );
    return 0;
  }

  #value(name: SettingName): unknown {
    return this.#given.get(name.toLowerCase());
  }

  #text(at: string, value: unknown): string {
    if (typeof value === 'string') return value;
    if (typeof value === 'number') return String(value);
    if (typeof value === 'boolean') return value ? '1' : '0';
    const type = Array.isArray(value) ? '[]interface {}' : 'map[string]interface {}';
    this.#problems.push(`'${at}' expected type 'string', got unconvertible type '${type}'`);
    return '';
  }
}

function requireUniqueTargets(setting: SettingName, mappings: Readonly<Record<string, string>>): void {
  const seen = new Set<string>();
  for (const target of Object.values(mappings)) {
    if (seen.has(target))
      throw invalidMethod(`${setting} contains multiple mappings for key ${JSON.stringify(target)}`);
    seen.add(target);
  }
}

function requireValidCa(setting: SettingName, pem: string): void {
  if (pem !== '' && parseCertificate(pem) === undefined) {
    throw invalidMethod(`error checking ${setting}: could not parse CA PEM value successfully`);
  }
}

function publicKey(pem: string, position: number): KeyObject {
  const keyError = (reason: string): CallError =>
    invalidMethod(`error parsing public key JWTValidationPubKeys[${position}]: ${reason}`);
  let key: KeyObject | undefined;
  try {
    key = createPublicKey(pem);
  } catch {
    // `key` stays undefined, so the check below throws the error.
  }
  if (key === undefined || !['rsa', 'ec', 'ed25519'].includes(key.asymmetricKeyType ?? '')) {
    throw keyError('data does not contain any valid RSA, ECDSA, or ED25519 public keys');
  }
  const bits = key.asymmetricKeyDetails?.modulusLength ?? rsaBitsMin;
  if (bits < rsaBitsMin) throw keyError(`an RSA key needs at least ${rsaBitsMin} bits, this one has ${bits}`);
  return key;
}
