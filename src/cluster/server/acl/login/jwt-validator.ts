/**
 * Implements `jwt` auth methods, where a token signed by an external issuer identifies the caller. The validator
 * verifies the signature with the configured or fetched public keys, then checks the issuer, audience and times, and
 * then maps claims to values and lists for binding rules. Error messages match Consul's, including the names of its Go
 * libraries.
 */
import { CallError } from '../../../../base/model/index.ts';
import type { Identity, Validator } from './auth-method-validator.ts';
import { type KeyFetchDeps, type KeySource, keySource } from './jwt-keys.ts';
import { type JwtAlgorithm, jwtAlgorithmNames, type JwtSettings, readJwtSettings } from './jwt-settings.ts';
import { type Claims, claimsOf, parseSignedToken, withoutWhitespace } from './jwt-parser.ts';

/** How long before its `nbf` time an OpenID provider's token is accepted, in seconds. */
const providerNotBeforeLeewaySeconds = 60;
/** The default signature algorithms for OpenID providers. */
const providerAlgorithms: readonly JwtAlgorithm[] = ['RS256'];

/** @throws CallError if the configuration is invalid. */
export function jwtValidator(config: Readonly<Record<string, unknown>> | null, deps: KeyFetchDeps): Validator {
  const settings = readJwtSettings(config);
  const source = keySource(settings.origin, deps);
  return {
    fields: { value: 'string-map', list: 'strings-map' },
    variables: Object.values(settings.claims).map(variable),
    check: () => source.check(),
    validate: async (bearer, nowMs) => {
      if (bearer === '') throw new CallError('missing jwt');
      const claims = await verifiedClaims(settings, source, withoutWhitespace(bearer), nowMs / 1000);
      checkClaims(settings, claims, nowMs / 1000);
      return identityOf(settings, claims);
    },
  };
}

async function verifiedClaims(
  settings: JwtSettings,
  source: KeySource,
  bearer: string,
  nowSeconds: number,
): Promise<Claims> {
  const { origin } = settings;
  const algorithms = settings.algorithms.length > 0 ? settings.algorithms : jwtAlgorithmNames;
  const signedClaims = async (): Promise<Claims | null> => claimsOf(await source.verify(bearer, algorithms));
  switch (origin.kind) {
    case 'keys': {
      parseSignedToken(bearer, 'error parsing token: ');
      const claims = await signedClaims();
      if (claims !== null) return claims;
      throw new CallError('no known key successfully validated the token signature');
    }
    case 'jwks': {
      parseSignedToken(bearer, 'error verifying token: oidc: malformed jwt: ');
      const claims = await signedClaims();
      if (claims !== null) return claims;
      throw new CallError('error verifying token: failed to verify id token signature');
    }
    case 'oidc':
      return await verifiedByProvider(settings, source, bearer, origin.url, nowSeconds);
  }
}

/** Validates the token as an OpenID ID token (OpenID Connect Core 1.0 §3.1.3.7), except for its audience. */
async function verifiedByProvider(
  settings: JwtSettings,
  source: KeySource,
  bearer: string,
  provider: string,
  nowSeconds: number,
): Promise<Claims> {
  const validationError = (reason: string): CallError => new CallError(`error validating signature: ${reason}`);
  const token = parseSignedToken(bearer, 'error validating signature: oidc: malformed jwt: ');
  const claims = token.claims ?? {};
  const issuer = typeof claims['iss'] === 'string' ? claims['iss'] : '';
  if (issuer !== provider) {
    throw validationError(
      `oidc: id token issued by a different provider, expected ${JSON.stringify(provider)} got ${JSON.stringify(issuer)}`,
    );
  }
  const expires = typeof claims['exp'] === 'number' ? claims['exp'] : undefined;
  if (expires === undefined || expires < nowSeconds) {
    throw validationError(`oidc: token is expired (Token Expiry: ${goTime(expires)})`);
  }
  const notBefore = claims['nbf'];
  if (typeof notBefore === 'number' && nowSeconds + providerNotBeforeLeewaySeconds < notBefore) {
    throw validationError(
      `oidc: current time ${goTime(nowSeconds)} before the nbf (not before) time: ${goTime(notBefore)}`,
    );
  }
  const allowed = settings.algorithms.length > 0 ? settings.algorithms : providerAlgorithms;
  const algorithm = typeof token.header['alg'] === 'string' ? token.header['alg'] : '';
  if (!(allowed as readonly string[]).includes(algorithm)) {
    throw validationError(
      `oidc: id token signed with unsupported algorithm, ` +
        `expected [${allowed.map((name) => JSON.stringify(name)).join(' ')}] got ${JSON.stringify(algorithm)}`,
    );
  }
  const signed = claimsOf(await source.verify(bearer, allowed));
  if (signed !== null) return signed;
  throw validationError('failed to verify signature: failed to verify id token signature');
}

const claimsError = (reason: string): CallError => new CallError(`error validating claims: ${reason}`);
const invalidClaim = (reason: string): CallError => claimsError(`square/go-jose/jwt: validation failed, ${reason}`);

function checkClaims(settings: JwtSettings, claims: Claims, nowSeconds: number): void {
  const { issuer, audiences } = settings;
  // The time checks are skipped for an OpenID provider's token, because `verifiedByProvider` has already done them.
  const period = settings.origin.kind === 'oidc' ? undefined : validityPeriod(settings, claims);
  if (issuer !== '' && claims['iss'] !== issuer) throw invalidClaim('invalid issuer claim (iss)');
  if (period !== undefined) requireWithin(period, nowSeconds, settings.skewSeconds);
  const audience = claims['aud'];
  const tokenAudiences: readonly unknown[] =
    audience === undefined ? [] : Array.isArray(audience) ? audience : [audience];
  // A token with an audience is rejected if the auth method has no `BoundAudiences`. OpenID tokens are exempt, because
  // providers always set the audience to the requesting client.
  if (audiences.length === 0 && tokenAudiences.length > 0 && settings.origin.kind !== 'oidc') {
    throw claimsError('audience claim found in JWT but no audiences are bound');
  }
  if (audiences.length > 0 && !audiences.some((bound) => tokenAudiences.includes(bound))) {
    throw claimsError('aud claim does not match any bound audience');
  }
}

/** When a token was issued, becomes valid and expires, as Unix times in seconds. */
interface ValidityPeriod {
  readonly issuedAt: number;
  readonly notBefore: number;
  readonly expires: number;
}

/** Reads the `iat`, `nbf` and `exp` claims. A missing `nbf` or `exp` is derived from the claims that are present. */
function validityPeriod(settings: JwtSettings, claims: Claims): ValidityPeriod {
  const time = (name: string): number => Number(claims[name] ?? 0);
  const issuedAt = time('iat');
  let notBefore = time('nbf');
  let expires = time('exp');
  if (issuedAt === 0 && notBefore === 0 && expires === 0) {
    throw new CallError('no issue time, notbefore, or expiration time encoded in token');
  }
  if (expires === 0) expires = Math.max(issuedAt, notBefore) + settings.expirationLeewaySeconds;
  if (notBefore === 0) notBefore = issuedAt === 0 ? expires - settings.notBeforeLeewaySeconds : issuedAt;
  return { issuedAt, notBefore, expires };
}

function requireWithin(
  { issuedAt, notBefore, expires }: ValidityPeriod,
  nowSeconds: number,
  skewSeconds: number,
): void {
  if (nowSeconds + skewSeconds < notBefore) throw invalidClaim('token not valid yet (nbf)');
  if (nowSeconds - skewSeconds > expires) throw invalidClaim('token is expired (exp)');
  // The typo "validation field" is in Consul's message too.
  if (nowSeconds + skewSeconds < issuedAt) {
    throw claimsError('square/go-jose/jwt: validation field, token issued in the future (iat)');
  }
}

/**
 * Maps the token's claims to the identity that binding rules use. If a claim is missing, a rule's selector sees no
 * value for it, and a rule's bind name gets an empty string.
 */
function identityOf(settings: JwtSettings, claims: Claims): Identity {
  const mapClaims = <T>(mappings: Readonly<Record<string, string>>, read: (source: string, value: unknown) => T) =>
    Object.entries(mappings).flatMap(([source, target]): readonly [name: string, value: T][] => {
      const value = claimOf(claims, source);
      return value === undefined || value === null ? [] : [[target, read(source, value)]];
    });
  const values = mapClaims(settings.claims, (source, value) => {
    const text = scalarText(value);
    if (text !== undefined) return text;
    throw new CallError(`error converting claim '${source}' to string from unknown type ${goType(value)}`);
  });
  const lists = mapClaims<readonly string[]>(settings.listClaims, (source, value) =>
    (Array.isArray(value) ? (value as unknown[]) : [value]).flatMap((item) => {
      const text = scalarText(item);
      // Empty strings are dropped, because they would satisfy the selector `is not empty`.
      if (text === '') return [];
      if (text !== undefined) return text;
      throw new CallError(
        `value ${goValue(item)} in ${JSON.stringify(source)} list claim could not be parsed as string`,
      );
    }),
  );
  const emptyValues = Object.values(settings.claims).map((name): [name: string, value: string] => [name, '']);
  return {
    selectable: { value: Object.fromEntries(values), list: Object.fromEntries(lists) },
    variables: Object.fromEntries([...emptyValues, ...values].map(([name, value]) => [variable(name), value])),
  };
}

function variable(name: string): string {
  return `value.${name}`;
}

/** Looks up a claim by name or by JSON pointer. */
function claimOf(claims: Claims, source: string): unknown {
  if (!source.startsWith('/')) return Object.hasOwn(claims, source) ? claims[source] : undefined;
  let value: unknown = claims;
  for (const part of source.slice(1).split('/')) {
    const name = part.replaceAll('~1', '/').replaceAll('~0', '~');
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, name)) return undefined;
    value = (value as Claims)[name];
  }
  return value;
}

function scalarText(value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  // Consul truncates numbers to integers and prints them without an exponent.
  if (typeof value === 'number' && Number.isFinite(value)) return String(BigInt(Math.trunc(value)));
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : undefined;
}

function goType(value: unknown): string {
  return Array.isArray(value) ? '[]interface {}' : 'map[string]interface {}';
}

/**
 * Approximates how Go formats the value. Nested values are omitted, because the token's issuer controls their depth.
 */
function goValue(value: unknown): string {
  if (!Array.isArray(value)) return `map[${Object.keys(value ?? {}).join(' ')}]`;
  return `[${value.map((item) => scalarText(item) ?? '…').join(' ')}]`;
}

/** Formats a time as Go does. A missing time is Go's zero time. */
function goTime(unixSeconds: number | undefined): string {
  const limit = 8.64e12;
  if (unixSeconds === undefined || Math.abs(unixSeconds) > limit) return '0001-01-01 00:00:00 +0000 UTC';
  return `${new Date(unixSeconds * 1000).toISOString().slice(0, 19).replace('T', ' ')} +0000 UTC`;
}
