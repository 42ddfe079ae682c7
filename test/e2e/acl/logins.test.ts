// Tests JWT, OIDC and Kubernetes logins that Consul 1.8.7 also accepts. The identity provider and the Kubernetes API
// are mocks on loopback.
import { createPublicKey, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { makeCertificate } from '../../../src/base/codec/index.ts';
import { TestAgent, type TestResponse } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { manage, managementToken, primaryAcl, waitForStatus } from '../../helpers/agents/acl.ts';

const newKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const key = newKey();
const pemOf = (of: KeyObject): string => createPublicKey(of).export({ type: 'spki', format: 'pem' });
const now = (): number => Math.floor(Date.now() / 1000);
const routes = new Map<string, (response: ServerResponse) => void>();
const provider = createServer((request, response) => routes.get(request.url!)!(response));
let origin: string;
let agent: TestAgent;

beforeAll(async () => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  origin = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`;
  agent = await TestAgent.start({ mode: 'dev', config: { acl: primaryAcl } });
  await waitForStatus(agent, '/v1/acl/tokens', managementToken, 200);
});
afterAll(async () => {
  await agent?.close();
  provider.close();
});

function tokenOf(claims: object = { iat: now(), exp: now() + 600 }, signer = key): string {
  const isEd25519 = signer.asymmetricKeyType === 'ed25519';
  const data = [{ alg: isEd25519 ? 'EdDSA' : 'ES256' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  const signature = sign(isEd25519 ? null : 'sha256', Buffer.from(data), { key: signer, dsaEncoding: 'ieee-p1363' });
  return `${data}.${signature.toString('base64url')}`;
}

function serveKeys(path: string, signer: KeyObject, headers = {}): void {
  const body = JSON.stringify({ keys: [createPublicKey(signer).export({ format: 'jwk' })] });
  routes.set(path, (response) => response.writeHead(200, headers).end(body));
}

/** Creates an auth method and returns a function that logs in with it. */
async function createMethod(Name: string, Config: object, { Type = 'jwt', BindName = 'web' } = {}) {
  await manage(agent, 'PUT', '/v1/acl/auth-method', { Name, Type, Config });
  await manage(agent, 'PUT', '/v1/acl/binding-rule', { AuthMethod: Name, BindType: 'service', BindName });
  return (BearerToken: string): Promise<TestResponse> =>
    agent.request('POST', '/v1/acl/login', { AuthMethod: Name, BearerToken });
}

test('a key that was removed from the JWKS endpoint is rejected once the cached key set exceeds its max-age', async () => {
  serveKeys('/withdrawn', key, { 'Cache-Control': 'public, max-age=1' });
  const login = await createMethod('withdrawn', { JWKSURL: `${origin}/withdrawn` });
  expect((await login(tokenOf())).status).toBe(200);
  serveKeys('/withdrawn', newKey());
  await waitUntil('a rejected login', async () => (await login(tokenOf())).text.includes('failed to verify'), 15_000);
});

test('cached keys are still used after their max-age while the JWKS endpoint fails, and requests to it are rate-limited', async () => {
  serveKeys('/failing', key, { 'Cache-Control': 'max-age=1' });
  const login = await createMethod('failing', { JWKSURL: `${origin}/failing` });
  expect((await login(tokenOf())).status).toBe(200);
  let requests = 0;
  routes.set('/failing', (response) => response.writeHead(503).end(String(requests++)));
  const unknown = tokenOf(undefined, newKey());
  await waitUntil('a failed request', async () => (await login(unknown)).text.includes('503'));
  for (let attempt = 0; attempt < 20; attempt++) await login(unknown);
  expect((await login(tokenOf())).status).toBe(200);
  expect(requests).toBeLessThan(20);
});

test('redirects of a JWKS URL are followed, and a redirect loop is rejected', async () => {
  serveKeys('/new', key);
  routes.set('/old', (response) => response.writeHead(302, { Location: '/new' }).end());
  expect((await (await createMethod('redirect', { JWKSURL: `${origin}/old` }))(tokenOf())).status).toBe(200);
  routes.set('/loop', (response) => response.writeHead(307, { Location: '/loop' }).end());
  const method = { Name: 'loop', Type: 'jwt', Config: { JWKSURL: `${origin}/loop` } };
  expect((await agent.put('/v1/acl/auth-method', method, managementToken)).text).toContain(
    'stopped after 10 redirects',
  );
});

test('a token may be signed with EdDSA', async () => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const login = await createMethod('eddsa', { JWTValidationPubKeys: [pemOf(privateKey)] });
  expect((await login(tokenOf(undefined, privateKey))).status).toBe(200);
  expect((await login(tokenOf(undefined, generateKeyPairSync('ed25519').privateKey))).status).not.toBe(200);
});

test('a token may end with a newline', async () => {
  const login = await createMethod('newline', { JWTValidationPubKeys: [pemOf(key)] });
  expect((await login(`${tokenOf()}\r\n`)).status).toBe(200);
});

test('a number in a bind name is truncated to an integer', async () => {
  const config = { JWTValidationPubKeys: [pemOf(key)], ClaimMappings: { version: 'version' } };
  const login = await createMethod('number', config, { BindName: 'v${value.version}' });
  const { json } = await login(tokenOf({ iat: now(), version: 1.5 }));
  expect(json).toMatchObject({ ServiceIdentities: [{ ServiceName: 'v1' }] });
});

test('an OIDC login accepts a token that has no issue time or an issue time in the future', async () => {
  serveKeys('/oidc/keys', key);
  const iss = `${origin}/oidc`;
  const document = JSON.stringify({ issuer: iss, jwks_uri: `${iss}/keys` });
  routes.set('/oidc/.well-known/openid-configuration', (response) => response.end(document));
  const login = await createMethod('oidc', { OIDCDiscoveryURL: iss, JWTSupportedAlgs: ['ES256'] });
  expect((await login(tokenOf({ iss, exp: now() + 3600 }))).status).toBe(200);
  expect((await login(tokenOf({ iss, iat: now() + 300, exp: now() + 3600 }))).status).toBe(200);
  expect((await login(tokenOf({ iss, exp: now() - 1 }))).text).toContain('token is expired');
  expect((await login(tokenOf({ iss, nbf: now() + 600, exp: now() + 3600 }))).text).toContain('before the nbf');
});

test('a Kubernetes login succeeds if Host has no URL scheme and the JWTs end with a newline', async () => {
  const validity = { notBeforeMs: Date.now() - 60_000, notAfterMs: Date.now() + 3_600_000 };
  const subject = { commonName: 'kubernetes', ipAddresses: ['127.0.0.1'], publicKey: key, isAuthority: true };
  const cert = await makeCertificate({ ...validity, ...subject, serial: 1n, signingKey: key });
  const review = { status: { authenticated: true, user: { username: 'system:serviceaccount:default:web' } } };
  const api = createHttpsServer({ cert, key: key.export({ type: 'pkcs8', format: 'pem' }) }, (_, response) =>
    response.end(JSON.stringify(review)),
  );
  await once(api.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void api.close());
  const Host = `127.0.0.1:${(api.address() as AddressInfo).port}`;
  const config = { Host, CACert: cert, ServiceAccountJWT: `${tokenOf()}\n` };
  const login = await createMethod('kubernetes', config, { Type: 'kubernetes' });
  expect((await login(`${tokenOf()}\n`)).status).toBe(200);
});
