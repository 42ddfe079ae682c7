import { createHmac, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { compileFilter } from '../../../../../../src/base/codec/index.ts';
import type { HttpClient } from '../../../../../../src/base/interfaces/index.ts';
import { jwtValidator } from '../../../../../../src/cluster/server/acl/login/jwt-validator.ts';
import { VirtualClock } from '../../../../../helpers/sim/virtual-clock.ts';

const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const untrusted = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pemOf = (key: KeyObject): string => key.export({ type: 'spki', format: 'pem' });
/** Encodes a part of a token. The string `DEEP` becomes lists that are nested too deeply for `JSON.stringify`. */
const part = (value: unknown): string =>
  Buffer.from(JSON.stringify(value).replace('"DEEP"', '['.repeat(20_000) + ']'.repeat(20_000))).toString('base64url');
const nowMs = 1_700_000_000_000;
const now = nowMs / 1000;

function token(claims: object, alg: string, signature: (data: Buffer) => Buffer, header: object = {}): string {
  const data = `${part({ alg, typ: 'JWT', ...header })}.${part(claims)}`;
  return `${data}.${signature(Buffer.from(data)).toString('base64url')}`;
}
const es256 = (claims: object, header: object = {}, key = ec.privateKey): string =>
  token(claims, 'ES256', (data) => sign('sha256', data, { key, dsaEncoding: 'ieee-p1363' }), header);
const rs256 = (claims: object, header: object = {}): string =>
  token(claims, 'RS256', (data) => sign('sha256', data, rsa.privateKey), header);

const noHttp: HttpClient = ({ url }) => Promise.reject(new Error(`nothing is to be fetched from ${url}`));
const offlineDeps = { clock: new VirtualClock(), http: noHttp };

const config = {
  JWTValidationPubKeys: [pemOf(rsa.publicKey), pemOf(ec.publicKey)],
  BoundIssuer: 'me',
  BoundAudiences: ['us'],
  ClaimMappings: { app: 'app', '/deep/er': 'deep' },
  ListClaimMappings: { groups: 'groups' },
};
const validClaims = {
  iss: 'me',
  aud: ['them', 'us'],
  iat: now - 10,
  nbf: now - 10,
  exp: now + 60,
  app: 'web',
  groups: ['ops'],
};

describe('a login with a JWT', () => {
  const validator = jwtValidator(config, offlineDeps);

  test.each([
    ['ES256', es256],
    ['RS256', rs256],
  ] as const)('a login with a JWT succeeds when the token is signed with %s by a trusted key', async (_, make) => {
    expect(await validator.validate(make({ ...validClaims, deep: { er: 7 } }), nowMs)).toEqual({
      selectable: { value: { app: 'web', deep: '7' }, list: { groups: ['ops'] } },
      variables: { 'value.app': 'web', 'value.deep': '7' },
    });
  });

  test.each([
    ['exp', -1],
    ['nbf', 1],
    ['iat', 1],
  ])('the claim %s may be wrong by the clock skew of 60 s, and by no more', async (claim, direction) => {
    const validate = (seconds: number) =>
      validator.validate(es256({ ...validClaims, [claim]: now + direction * seconds }), nowMs);
    await expect(validate(60)).resolves.toBeDefined();
    await expect(validate(61)).rejects.toThrow(`(${claim})`);
  });

  test('selectors treat a missing JWT claim as absent, and bind names treat it as an empty string', async () => {
    expect(validator.variables).toEqual(['value.app', 'value.deep']);
    const { app: _, groups: __, ...rest } = validClaims;
    for (const claims of [rest, { ...rest, app: null, groups: null }]) {
      const identity = await validator.validate(es256(claims), nowMs);
      expect(identity.variables).toEqual({ 'value.app': '', 'value.deep': '' });
      // Nomad uses selectors like these, which test whether a claim is present, to distinguish services from tasks.
      const matches = (selector: string): boolean => compileFilter(selector, validator.fields)(identity.selectable);
      expect(['"app" in value', '"app" not in value', 'value.app == ""', 'list is empty'].map(matches)).toEqual([
        false,
        true,
        false,
        true,
      ]);
    }
  });

  const invalid = 'error validating claims: square/go-jose/jwt: validation failed, ';
  const unknown = 'no known key successfully validated the token signature';
  const threeParts = 'error parsing token: square/go-jose: compact JWS format must have three parts';
  test.each([
    ['an empty token', '', 'missing jwt'],
    ['a string that is not a JWT', 'junk', threeParts],
    ['a token with two parts', 'a.b', threeParts],
    ['parts that are not base64', 'a.b.c', 'error parsing token: illegal base64 data at input byte 0'],
    ['non-ASCII characters', 'e30.eé.e30', 'error parsing token: illegal base64 data at input byte 1'],
    [
      'a header that is not JSON',
      `${Buffer.from('x').toString('base64url')}.e30.e30`,
      "error parsing token: invalid character 'x' looking for beginning of value",
    ],
    ['empty parts', '..', unknown],
    ['an algorithm that is not a string', `${part({ alg: { toString: 1 } })}.${part(validClaims)}.AAAA`, unknown],
    ['an unsigned token', `${part({ alg: 'none' })}.${part(validClaims)}.`, unknown],
    [
      'the public key used as a shared secret',
      token(validClaims, 'HS256', (data) => createHmac('sha256', pemOf(rsa.publicKey)).update(data).digest()),
      unknown,
    ],
    ['a signature by an untrusted key', es256(validClaims, {}, untrusted.privateKey), unknown],
    ['modified claims', es256(validClaims).replace(/\.[^.]+\./, `.${part({ ...validClaims, app: 'root' })}.`), unknown],
    ['time claims that are not numbers', es256({ ...validClaims, exp: 'x' }), unknown],
    ['an unknown critical header', es256(validClaims, { crit: ['x'], x: 1 }), unknown],
    ['another issuer', es256({ ...validClaims, iss: 'you' }), `${invalid}invalid issuer claim (iss)`],
    [
      'another audience',
      es256({ ...validClaims, aud: 'them' }),
      'error validating claims: aud claim does not match any bound audience',
    ],
    ['an expired token', es256({ ...validClaims, exp: now - 61 }), `${invalid}token is expired (exp)`],
    ['a token that is not valid yet', es256({ ...validClaims, nbf: now + 61 }), `${invalid}token not valid yet (nbf)`],
    ['a token without time claims', es256({ iss: 'me', aud: 'us' }), 'no issue time, notbefore, or expiration time'],
    [
      'a claim that is not a scalar',
      es256({ ...validClaims, app: { a: 1 } }),
      "error converting claim 'app' to string from unknown type map[string]interface {}",
    ],
    [
      'a list claim that contains an object',
      es256({ ...validClaims, groups: [{}] }),
      'value map[] in "groups" list claim could not be parsed as string',
    ],
    [
      'a deeply nested list claim',
      es256({ ...validClaims, groups: 'DEEP' }),
      'value […] in "groups" list claim could not be parsed as string',
    ],
    [
      'a nested list claim',
      es256({ ...validClaims, groups: [['ops', { toString: 1 }]] }),
      'value [ops …] in "groups" list claim could not be parsed as string',
    ],
  ])('a login with a JWT is rejected for %s', async (_, bearer, text) => {
    await expect(validator.validate(bearer, nowMs)).rejects.toThrow(text);
  });

  test('a token without an exp claim is accepted at first, and expires once the leeway has passed', async () => {
    const { exp: _, ...withoutExpiry } = validClaims;
    expect(await validator.validate(es256(withoutExpiry), nowMs)).toBeDefined();
    await expect(validator.validate(es256(withoutExpiry), nowMs + 220_000)).rejects.toThrow(/expired/);
  });

  test('only the configured algorithms are accepted', async () => {
    const only = jwtValidator({ ...config, JWTSupportedAlgs: ['RS256'] }, offlineDeps);
    await expect(only.validate(es256(validClaims), nowMs)).rejects.toThrow(unknown);
    expect(await only.validate(rs256(validClaims), nowMs)).toBeDefined();
  });

  const exactlyOne = `exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type "jwt"`;
  const decoding = 'error decoding config: 1 error(s) decoding:\n\n* ';
  test.each([
    [null, exactlyOne],
    [{}, exactlyOne],
    [{ ...config, JWKSURL: 'https://x' }, exactlyOne],
    [{ JWKSURL: 'https://x', OIDCDiscoveryURL: 'https://y' }, exactlyOne],
    [{ ...config, JWKSCACert: 'x' }, "'JWKSCACert' should not be set unless 'JWKSURL' is set"],
    [
      { ...config, OIDCDiscoveryCACert: 'x' },
      "'OIDCDiscoveryCACert' should not be set unless 'OIDCDiscoveryURL' is set",
    ],
    [{ JWKSURL: 'https://x', JWKSCACert: 'x' }, 'error checking JWKSCACert: could not parse CA PEM value successfully'],
    [
      { JWTValidationPubKeys: ['x'] },
      'error parsing public key JWTValidationPubKeys[0]: ' +
        'data does not contain any valid RSA, ECDSA, or ED25519 public keys',
    ],
    [
      { JWTValidationPubKeys: [pemOf(generateKeyPairSync('x25519').publicKey)] },
      'error parsing public key JWTValidationPubKeys[0]: ' +
        'data does not contain any valid RSA, ECDSA, or ED25519 public keys',
    ],
    [
      { JWTValidationPubKeys: [pemOf(generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey)] },
      'error parsing public key JWTValidationPubKeys[0]: an RSA key needs at least 2048 bits, this one has 1024',
    ],
    [{ ...config, JWTSupportedAlgs: ['HS256'] }, 'Invalid supported algorithm: HS256'],
    [{ ...config, NotBeforeLeeway: Object.create(null) as object }, `${decoding}cannot parse 'NotBeforeLeeway' as int`],
    [{ ...config, Bogus: 1, Also: 2 }, `${decoding}'' has invalid keys: Also, Bogus`],
    [{ ...config, ClaimMappings: { a: 'x', b: 'x' } }, 'ClaimMappings contains multiple mappings for key "x"'],
    [{ ...config, ClaimMappings: 'x' }, `${decoding}'ClaimMappings' expected a map, got 'string'`],
    [
      { ...config, ClockSkewLeeway: 'abc' },
      `${decoding}cannot parse 'ClockSkewLeeway' as int: strconv.ParseInt: parsing "abc": invalid syntax`,
    ],
  ])('invalid configuration %# is rejected', (bad, text) => {
    expect(() => jwtValidator(bad, offlineDeps)).toThrow(`Invalid Auth Method: ${text}`);
  });

  test('setting names are case-insensitive, and a string is accepted as a list', async () => {
    const { JWTValidationPubKeys, BoundAudiences: _, ...rest } = config;
    const lenient = { ...rest, jwtvalidationpubkeys: JWTValidationPubKeys, BoundAudiences: 'us' };
    expect(await jwtValidator(lenient, offlineDeps).validate(es256(validClaims), nowMs)).toBeDefined();
  });
});

/** A fake identity provider that records its requests. */
class Issuer {
  readonly requests: string[] = [];
  readonly authorities: (string | undefined)[] = [];
  readonly pages = new Map<string, string>();
  readonly clock = new VirtualClock();
  readonly http: HttpClient = ({ url, ca }) => {
    this.requests.push(url);
    this.authorities.push(ca);
    const body = this.pages.get(url);
    return Promise.resolve(
      body === undefined
        ? { status: 404, statusText: 'Not Found', headers: {}, body: 'nope' }
        : { status: 200, statusText: 'OK', headers: {}, body },
    );
  };

  keysAt(url: string, ...keys: readonly (readonly [id: string, key: KeyObject])[]): void {
    const list = keys.map(([kid, key]) => ({ ...key.export({ format: 'jwk' }), kid, use: 'sig' }));
    this.pages.set(url, JSON.stringify({ keys: [...list, { kty: 'oct', k: 'AAAA' }, null, 5] }));
  }
}

describe('keys from a JWKS URL', () => {
  const url = 'https://issuer.example/keys';
  const claims = { ClaimMappings: { app: 'app' }, BoundAudiences: ['us'] };
  const setUp = () => {
    const issuer = new Issuer();
    issuer.keysAt(url, ['e', ec.publicKey], ['r', rsa.publicKey]);
    return { issuer, validator: jwtValidator({ JWKSURL: url, ...claims }, issuer) };
  };
  const unverified = 'error verifying token: failed to verify id token signature';

  test('keys from a JWKS URL are fetched on the first login and cached', async () => {
    const { issuer, validator } = setUp();
    expect(await validator.validate(es256(validClaims), nowMs)).toMatchObject({ variables: { 'value.app': 'web' } });
    expect(await validator.validate(rs256(validClaims, { kid: 'r' }), nowMs)).toBeDefined();
    expect(issuer.requests).toEqual([url]);
  });

  test('keys from a JWKS URL are selected by key ID if the token has one', async () => {
    const { validator } = setUp();
    expect(await validator.validate(es256(validClaims, { kid: 'e' }), nowMs)).toBeDefined();
    await expect(validator.validate(es256(validClaims, { kid: 'r' }), nowMs)).rejects.toThrow(unverified);
  });

  test('a login fails with a specific error if the RSA key from the JWKS URL is shorter than 2048 bits', async () => {
    const weak = generateKeyPairSync('rsa', { modulusLength: 1024 });
    const { issuer, validator } = setUp();
    issuer.keysAt(url, ['w', weak.publicKey]);
    const signed = token(validClaims, 'RS256', (data) => sign('sha256', data, weak.privateKey));
    await expect(validator.validate(signed, nowMs)).rejects.toThrow(
      'cannot check the signature: RS256 requires key modulusLength to be 2048 bits or larger',
    );
  });

  test('keys from a JWKS URL are fetched again when a token has an unknown key, but at most once in 5 s', async () => {
    const { issuer, validator } = setUp();
    await validator.validate(es256(validClaims), nowMs);
    issuer.keysAt(url, ['s', untrusted.publicKey]);
    const renewed = es256(validClaims, { kid: 's' }, untrusted.privateKey);
    await expect(validator.validate(renewed, nowMs)).rejects.toThrow(unverified);
    expect(issuer.requests).toHaveLength(1);
    await issuer.clock.advance(5_000);
    expect(await validator.validate(renewed, nowMs)).toBeDefined();
    for (let tries = 0; tries < 10; tries++) {
      await expect(validator.validate(es256(validClaims), nowMs)).rejects.toThrow(unverified);
    }
    expect(issuer.requests).toHaveLength(2);
  });

  test('keys from a JWKS URL are fetched once for concurrent logins, and again when the cache expires', async () => {
    const { issuer, validator } = setUp();
    await Promise.all(
      [es256(validClaims), rs256(validClaims), es256(validClaims)].map((bearer) => validator.validate(bearer, nowMs)),
    );
    expect(issuer.requests).toHaveLength(1);
    await issuer.clock.advance(3_600_000);
    await validator.validate(es256(validClaims), nowMs);
    expect(issuer.requests).toHaveLength(2);
  });

  test('keys from a JWKS URL are fetched when the auth method is written, and errors are reported', async () => {
    const { issuer, validator } = setUp();
    await validator.check();
    expect(issuer.requests).toEqual([url]);
    const failing = (pages: [string, string][], http = issuer.http) => {
      issuer.pages.clear();
      for (const [page, body] of pages) issuer.pages.set(page, body);
      return jwtValidator({ JWKSURL: url }, { clock: issuer.clock, http }).check();
    };
    const errorPrefix = 'Invalid Auth Method: error checking JWKSURL: fetching keys oidc: ';
    await expect(failing([])).rejects.toThrow(`${errorPrefix}get keys failed: 404 Not Found nope`);
    await expect(failing([[url, 'xx']])).rejects.toThrow(
      `${errorPrefix}failed to decode keys: invalid character 'x' looking for beginning of value`,
    );
    const refused: HttpClient = () => Promise.reject(new Error('dial tcp 192.0.2.1:443: connect: connection refused'));
    await expect(failing([], refused)).rejects.toThrow(
      `${errorPrefix}get keys failed Get "${url}": dial tcp 192.0.2.1:443: connect: connection refused`,
    );
    await expect(jwtValidator({ JWKSURL: 'x' }, issuer).check()).rejects.toThrow(
      `${errorPrefix}get keys failed Get "x": unsupported protocol scheme ""`,
    );
  });

  test('keys from a JWKS URL are not fetched through a redirect from HTTPS to HTTP', async () => {
    const headers = { location: 'http://issuer.example/keys' };
    const http: HttpClient = () => Promise.resolve({ status: 302, statusText: 'Found', headers, body: '' });
    await expect(jwtValidator({ JWKSURL: url }, { clock: new VirtualClock(), http }).check()).rejects.toThrow(
      'refused a redirect from HTTPS to HTTP',
    );
  });

  test('the error of a login does not contain the password or query secrets of the JWKS URL', async () => {
    const http: HttpClient = () => Promise.reject(new Error('connection refused'));
    const JWKSURL = 'https://user:hunter2@issuer.example/keys?api_key=hunter2';
    const login = jwtValidator({ JWKSURL }, { clock: new VirtualClock(), http }).validate(es256(validClaims), nowMs);
    await expect(login).rejects.toThrow('@issuer.example/keys?api_key=xxxxx": connection refused');
    await expect(login).rejects.not.toThrow('hunter2');
  });

  test('keys from a JWKS URL are fetched with a timeout', async () => {
    const issuer = new Issuer();
    const silent: HttpClient = ({ signal }) =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));
    const checked = jwtValidator({ JWKSURL: url }, { clock: issuer.clock, http: silent }).check();
    const assertion = expect(checked).rejects.toThrow(`Get "${url}": context deadline exceeded`);
    await issuer.clock.advance(10_000);
    await assertion;
  });
});

describe('an OpenID provider', () => {
  const provider = 'https://issuer.example/realm';
  const page = `${provider}/.well-known/openid-configuration`;
  const keys = 'https://keys.example/';
  const setUp = (settings: object = {}) => {
    const issuer = new Issuer();
    issuer.pages.set(page, JSON.stringify({ issuer: provider, jwks_uri: keys }));
    issuer.keysAt(keys, ['r', rsa.publicKey], ['e', ec.publicKey]);
    const validator = jwtValidator(
      { OIDCDiscoveryURL: provider, BoundAudiences: ['us'], ClaimMappings: { app: 'app' }, ...settings },
      issuer,
    );
    return { issuer, validator };
  };
  const providerClaims = { ...validClaims, iss: provider };
  const errorPrefix = 'error validating signature: ';

  test('an OpenID provider supplies its key URL through discovery', async () => {
    const { issuer, validator } = setUp();
    expect(await validator.validate(rs256(providerClaims), nowMs)).toMatchObject({ variables: { 'value.app': 'web' } });
    expect(issuer.requests).toEqual([page, keys]);
  });

  test.each([
    [
      'another issuer',
      rs256(validClaims),
      `${errorPrefix}oidc: id token issued by a different provider, expected "${provider}" got "me"`,
    ],
    [
      'an unsupported algorithm',
      es256(providerClaims),
      `${errorPrefix}oidc: id token signed with unsupported algorithm, expected ["RS256"] got "ES256"`,
    ],
    [
      'a past expiry, with no leeway',
      rs256({ ...providerClaims, exp: now - 1 }),
      `${errorPrefix}oidc: token is expired (Token Expiry: 2023-11-14 22:13:19 +0000 UTC)`,
    ],
    [
      'no expiry',
      rs256({ ...providerClaims, exp: undefined }),
      `${errorPrefix}oidc: token is expired (Token Expiry: 0001-01-01 00:00:00 +0000 UTC)`,
    ],
    [
      'a future nbf time',
      rs256({ ...providerClaims, nbf: now + 61 }),
      'before the nbf (not before) time: 2023-11-14 22:14:21',
    ],
    [
      'the ID of another key',
      rs256(providerClaims, { kid: 'e' }),
      `${errorPrefix}failed to verify signature: failed to verify id token signature`,
    ],
    [
      'an invalid format',
      'x',
      `${errorPrefix}oidc: malformed jwt: square/go-jose: compact JWS format must have three parts`,
    ],
    ['another audience', rs256({ ...providerClaims, aud: 'x' }), 'aud claim does not match any bound audience'],
  ])('a token of an OpenID provider is rejected if it has %s', async (_, bearer, text) => {
    await expect(setUp().validator.validate(bearer, nowMs)).rejects.toThrow(text);
  });

  test('a token of an OpenID provider may have an audience even if BoundAudiences is empty', async () => {
    expect(await setUp({ BoundAudiences: [] }).validator.validate(rs256(providerClaims), nowMs)).toBeDefined();
  });

  test('a token of an OpenID provider may use any algorithm in JWTSupportedAlgs', async () => {
    const { validator } = setUp({ JWTSupportedAlgs: ['ES256'] });
    expect(await validator.validate(es256(providerClaims), nowMs)).toBeDefined();
  });

  test('writing an auth method fails unless the OpenID provider reports the configured URL as its issuer', async () => {
    const { issuer, validator } = setUp();
    await validator.check();
    issuer.pages.set(page, JSON.stringify({ issuer: 'https://else', jwks_uri: keys }));
    await expect(validator.check()).rejects.toThrow(
      'Invalid Auth Method: error checking OIDCDiscoveryURL: oidc: issuer did not match the issuer returned by ' +
        `provider, expected "${provider}" got "https://else"`,
    );
    issuer.pages.clear();
    await expect(validator.check()).rejects.toThrow(
      'Invalid Auth Method: error checking OIDCDiscoveryURL: 404 Not Found: nope',
    );
  });
});
