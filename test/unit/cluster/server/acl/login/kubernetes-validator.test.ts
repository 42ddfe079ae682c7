import { describe, expect, test } from 'vitest';
import type { HttpClient } from '../../../../../../src/base/interfaces/index.ts';
import { kubernetesValidator } from '../../../../../../src/cluster/server/acl/login/kubernetes-validator.ts';
import { TestAuthority } from '../../../../../helpers/certificates.ts';
import { VirtualClock } from '../../../../../helpers/sim/virtual-clock.ts';

const ca = (await TestAuthority.create()).cert;
const Host = 'https://10.0.0.1:6443/';
const jwt = 'e30.e30.e30';
const reviewerJwt = 'e30.e30.AAAA';
const validConfig = { Host, CACert: ca, ServiceAccountJWT: reviewerJwt };
const nowMs = 1_700_000_000_000;
const review = 'POST https://10.0.0.1:6443/apis/authentication.k8s.io/v1/tokenreviews';
const account = 'GET https://10.0.0.1:6443/api/v1/namespaces/shop/serviceaccounts/web';

type ApiResponse = readonly [status: number, body: object];
const defaultResponses: Record<string, ApiResponse> = {
  [review]: [
    201,
    { status: { authenticated: true, user: { username: 'system:serviceaccount:shop:web', uid: 'u-1' } } },
  ],
  [account]: [200, { metadata: { name: 'web' } }],
};

function cluster(responses: Record<string, ApiResponse> = {}) {
  const requests: Parameters<HttpClient>[0][] = [];
  const http: HttpClient = (request) => {
    requests.push(request);
    const [status, body] = { ...defaultResponses, ...responses }[`${request.method} ${request.url}`] ?? [404, {}];
    return Promise.resolve({ status, statusText: 'Text', headers: {}, body: JSON.stringify(body) });
  };
  return { requests, deps: { clock: new VirtualClock(), http } };
}

describe('a login with a service account token', () => {
  test('a login with a service account token succeeds if the token review passes, and returns the account', async () => {
    const { requests, deps } = cluster();
    const validator = kubernetesValidator(validConfig, deps);
    await validator.check();
    const serviceaccount = { namespace: 'shop', name: 'web', uid: 'u-1' };
    expect(await validator.validate(jwt, nowMs)).toEqual({
      selectable: { serviceaccount },
      variables: {
        'serviceaccount.namespace': 'shop',
        'serviceaccount.name': 'web',
        'serviceaccount.uid': 'u-1',
      },
    });
    expect(Object.keys(serviceaccount).map((name) => `serviceaccount.${name}`)).toEqual(validator.variables);
    expect(requests.map(({ headers, ca: authority }) => [headers['Authorization'], authority])).toEqual([
      [`Bearer ${reviewerJwt}`, ca],
      [`Bearer ${reviewerJwt}`, ca],
    ]);
    expect(JSON.parse(requests[0]!.body!)).toEqual({
      kind: 'TokenReview',
      apiVersion: 'authentication.k8s.io/v1',
      spec: { token: jwt },
    });
  });

  test('a login with a service account token uses the service name from the account’s annotation', async () => {
    const annotations = { 'consul.hashicorp.com/service-name': 'shop-front' };
    const { deps } = cluster({ [account]: [200, { metadata: { annotations } }] });
    expect(await kubernetesValidator(validConfig, deps).validate(jwt, nowMs)).toMatchObject({
      selectable: { serviceaccount: { name: 'shop-front' } },
    });
  });

  test.each<[string, Record<string, ApiResponse>, string]>([
    ['an invalid token', { [review]: [201, { status: {} }] }, 'lookup failed: service account jwt not valid'],
    ['an error', { [review]: [201, { status: { error: 'boom' } }] }, 'lookup failed: boom'],
    [
      'a user that is not a service account',
      { [review]: [201, { status: { authenticated: true, user: { username: 'bob' } } }] },
      'lookup failed: unexpected username format',
    ],
    ['that the request is forbidden', { [review]: [403, { message: 'it is forbidden' }] }, 'it is forbidden'],
    ['status 500 without a message', { [review]: [500, {}] }, 'the Kubernetes API returned 500 Text'],
    [
      'that the account does not exist',
      { [account]: [404, { message: 'serviceaccounts "web" not found' }] },
      'annotation lookup failed: serviceaccounts "web" not found',
    ],
  ])('a login with a service account token is rejected when the API reports %s', async (_, responses, text) => {
    await expect(kubernetesValidator(validConfig, cluster(responses).deps).validate(jwt, nowMs)).rejects.toThrow(text);
  });

  test('a login with a service account token is rejected without an API request if the token is malformed', async () => {
    const { requests, deps } = cluster();
    await expect(kubernetesValidator(validConfig, deps).validate('x', nowMs)).rejects.toThrow(
      'failed to parse and validate JWT: square/go-jose: compact JWS format must have three parts',
    );
    expect(requests).toEqual([]);
  });

  test('a login with a service account token is rejected if the API is unreachable or times out', async () => {
    const { clock } = cluster().deps;
    const refused: HttpClient = () => Promise.reject(new Error('dial tcp 10.0.0.1:6443: connect: connection refused'));
    await expect(kubernetesValidator(validConfig, { clock, http: refused }).validate(jwt, nowMs)).rejects.toThrow(
      'Post "https://10.0.0.1:6443/apis/authentication.k8s.io/v1/tokenreviews": dial tcp 10.0.0.1:6443: connect:',
    );
    const silent: HttpClient = ({ signal }) =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));
    const login = kubernetesValidator(validConfig, { clock, http: silent }).validate(jwt, nowMs);
    const assertion = expect(login).rejects.toThrow('context deadline exceeded');
    await clock.advance(10_000);
    await assertion;
  });

  test.each(['https://admin:s3cret@10.0.0.1:6443', 'admin:s3cret@10.0.0.1:6443'])(
    'the error of a failed login does not contain the password of the host %s',
    async (host) => {
      const http: HttpClient = () => Promise.reject(new Error('connection refused'));
      const validator = kubernetesValidator({ ...validConfig, Host: host }, { clock: new VirtualClock(), http });
      await expect(validator.validate(jwt, nowMs)).rejects.toThrow(
        'Post "https://admin:xxxxx@10.0.0.1:6443/apis/authentication.k8s.io/v1/tokenreviews": connection refused',
      );
    },
  );

  test('the error of a failed login does not contain a secret from the query string of the host', async () => {
    const http: HttpClient = () => Promise.reject(new Error('connection refused'));
    const Host = 'https://10.0.0.1:6443/?token=s3cret';
    const login = kubernetesValidator({ ...validConfig, Host }, { clock: new VirtualClock(), http }).validate(
      jwt,
      nowMs,
    );
    await expect(login).rejects.toThrow('connection refused');
    await expect(login).rejects.not.toThrow('s3cret');
  });
});

test.each([
  [null, 'Config.Host is required'],
  [{ Host }, 'Config.CACert is required'],
  [
    { Host, CACert: 'x' },
    'error parsing kubernetes ca cert: data does not contain any valid RSA or ECDSA certificates',
  ],
  [{ Host: 'ftp://x', CACert: ca }, 'Config.Host must be a host, host:port, or an http or https URL'],
  [{ Host, CACert: ca }, 'Config.ServiceAccountJWT is required'],
  [
    { ...validConfig, ServiceAccountJWT: 'a.b.c' },
    'Config.ServiceAccountJWT is not a valid JWT: illegal base64 data at input byte 0',
  ],
  [{ ...validConfig, Bogus: 1 }, "error decoding config: 1 error(s) decoding:\n\n* '' has invalid keys: Bogus"],
])('the configuration %j is rejected', (config, text) => {
  expect(() => kubernetesValidator(config, cluster().deps)).toThrow(`Invalid Auth Method: ${text}`);
});
