// Tests cloud auto-join against a simulated AWS: the sources of credentials and region, the requests and the error
// messages.
import { describe, expect, test } from 'vitest';
import { signRequest } from '../../../../src/host/environment/aws/sigv4.ts';
import { parseProviderString } from '../../../../src/host/environment/cloud-join.ts';
import { type HttpRequest, type JoinDeps, resolveJoinAddresses } from '../../../../src/host/environment/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

type Request = Parameters<HttpRequest>[0];
/**
 * A mock HTTP response. A string is the body of a 200 response, and null means that the request never gets a response.
 */
type MockResponse = string | { readonly status: number; readonly body: string } | null;

/** Secrets that must never appear in a log line or an error. */
const secrets = ['TOPSECRET', 'SESSION', 'opaque-path'];
const keys = { AWS_ACCESS_KEY_ID: 'AKID', AWS_SECRET_ACCESS_KEY: 'TOPSECRET' };
const tags = 'tag_key=role tag_value=server';
const wallMs = Date.UTC(2026, 10, 21);

interface Scenario {
  readonly variables?: Readonly<Record<string, string>>;
  readonly files?: Readonly<Record<string, string>>;
  /** The responses by request, such as `GET http://…/path`. Any other request is refused. */
  readonly responses?: Readonly<Record<string, MockResponse | ((request: Request) => MockResponse)>>;
}

function setUp({ variables = {}, files = {}, responses = {} }: Scenario) {
  const clock = new VirtualClock({ wallStartMs: wallMs, drain: () => new Promise((resolve) => setImmediate(resolve)) });
  const { logger, lines } = recordingLogger();
  const requests: Request[] = [];
  const deps: JoinDeps = {
    clock,
    logger,
    variables,
    readFile: (path) => Promise.resolve(files[path]),
    http: (request) => {
      requests.push(request);
      const found = responses[`${request.method} ${request.url}`];
      const respond = typeof found === 'function' ? found(request) : found;
      if (respond === undefined) {
        return Promise.reject(Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }));
      }
      if (respond === null) {
        return new Promise((_, reject) =>
          request.signal.addEventListener('abort', () => reject(request.signal.reason as Error)),
        );
      }
      return Promise.resolve({
        headers: {},
        ...(typeof respond === 'string' ? { status: 200, body: respond } : respond),
      });
    },
  };
  /**
   * Returns the resolved addresses or the error message, and asserts that neither they nor the log contain a secret.
   */
  const resolve = async (entry: string): Promise<readonly string[] | string> => {
    let outcome: readonly string[] | string | undefined;
    void resolveJoinAddresses(entry, deps)
      .catch((error: unknown) => (error as Error).message)
      .then((value) => (outcome = value));
    await clock.advance(60_000);
    const seen = JSON.stringify([outcome, lines]);
    for (const secret of secrets) expect(seen).not.toContain(secret);
    return outcome!;
  };
  return { resolve, requests, lines, deps, clock };
}

const instance = (fields: string): string =>
  `<item><reservationId>r-1</reservationId><instancesSet><item>${fields}</item></instancesSet></item>`;
const instances = (items: readonly string[], nextToken = ''): string =>
  `<?xml version="1.0" encoding="UTF-8"?>
<DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
  <requestId>8f7724cf</requestId>
  <reservationSet>${items.join('\n')}</reservationSet>${nextToken && `<nextToken>${nextToken}</nextToken>`}
</DescribeInstancesResponse>`;
const both = instances([
  instance(
    '<privateIpAddress>10.0.1.11</privateIpAddress><ipAddress>203.0.113.11</ipAddress><networkInterfaceSet><item><ipv6AddressesSet><item><ipv6Address>2001:db8::11</ipv6Address></item></ipv6AddressesSet></item></networkInterfaceSet>',
  ),
  instance('<privateIpAddress>10.0.1.12</privateIpAddress><networkInterfaceSet/>'),
]);
const ec2 = 'POST https://ec2.eu-west-1.amazonaws.com/';
const inEurope = { ...keys, AWS_REGION: 'eu-west-1' };

const imds = 'http://169.254.169.254';
const roleFolder = `GET ${imds}/latest/meta-data/iam/security-credentials/`;
const identity = `GET ${imds}/latest/dynamic/instance-identity/document`;
const roleKeys = '{"Code":"Success","AccessKeyId":"ROLEKEY","SecretAccessKey":"TOPSECRET","Token":"SESSION"}';
/** Simulates a metadata service that requires a version 2 token. */
const withToken =
  (body: string) =>
  ({ headers }: Request): MockResponse =>
    headers['X-aws-ec2-metadata-token'] === 'TOKEN' ? body : { status: 401, body: '' };
const onInstance = {
  [`PUT ${imds}/latest/api/token`]: 'TOKEN',
  [roleFolder]: withToken('staging'),
  [`${roleFolder}staging`]: withToken(roleKeys),
  [identity]: withToken('{"region":"eu-west-1"}'),
};

test('a plain address or name is returned unchanged', async () => {
  const { resolve, requests } = setUp({});
  expect(await resolve('consul.example.com:8301')).toEqual(['consul.example.com:8301']);
  expect(requests).toEqual([]);
});

describe('the join string', () => {
  test.each([
    ['provider=aws tag_key=a', { provider: 'aws', tag_key: 'a' }],
    [' provider=aws   tag_value="two words" ', { provider: 'aws', tag_value: 'two words' }],
    ['a="q\\"b\\\\c" provider=x', { a: 'q"b\\c', provider: 'x' }],
    ['a= b="" provider=x', { a: '', b: '', provider: 'x' }],
    ['tag_value=a=b provider=x', { tag_value: 'a=b', provider: 'x' }],
  ])('the join string %s is parsed into its keys and values', (entry, values) => {
    expect(Object.fromEntries(parseProviderString(entry))).toEqual(values);
  });

  test.each([
    ['provider=aws tag_value', 'not key=value at character 13'],
    ['provider=aws tag_value=a"b"', 'not key=value at character 13'],
    ['provider=aws tag_value="a', 'not key=value at character 13'],
    ['provider=aws tag_value="a"b', 'not key=value at character 13'],
    ['provider=aws tag_key=a tag_key=b', 'tag_key= occurs twice'],
  ])('the join string %s is rejected', (entry, reason) => {
    expect(() => parseProviderString(entry)).toThrow(reason);
  });

  test.each([
    [
      `provider=gce project_name=x ${tags}`,
      /^discover: unknown provider gce; supported providers: aws \(tag_key, .*list the addresses or DNS names/,
    ],
    ['tag_key=provider=aws', /^discover: unknown provider none/],
    ['provider=aws tag_key=role', /^discover-aws: tag_key=… and tag_value=… are both required/],
    [`provider=aws ${tags} service=eks`, /^discover-aws: service=eks is not supported; use ec2 or ecs/],
    [`provider=aws ${tags} access_key_id=AKID region=eu-west-1`, /must be set together/],
    [`provider=aws ${tags} region=eu.example.com/`, /"eu.example.com\/" is not the name of an AWS region/],
  ])('the join string %s fails without sending a request', async (entry, reason) => {
    const { resolve, requests } = setUp({ variables: keys });
    expect(await resolve(entry)).toMatch(reason);
    expect(requests).toEqual([]);
  });
});

describe('EC2 discovery', () => {
  test.each([
    ['', ['10.0.1.11', '10.0.1.12']],
    ['addr_type=private_v4', ['10.0.1.11', '10.0.1.12']],
    ['addr_type=public_v4', ['203.0.113.11']],
    ['addr_type=public_v6', ['2001:db8::11']],
  ])('EC2 discovery returns the expected addresses with the options "%s"', async (more, addresses) => {
    const { resolve, lines } = setUp({ variables: inEurope, responses: { [ec2]: both } });
    expect(await resolve(`provider=aws ${tags} ${more}`)).toEqual(addresses);
    expect(lines.filter((line) => line.startsWith('WARN'))).toEqual([]);
  });

  test('an unknown key is ignored with a warning', async () => {
    const { resolve, lines } = setUp({ variables: inEurope, responses: { [ec2]: both } });
    expect(await resolve(`provider=aws ${tags} zone=a`)).toEqual(['10.0.1.11', '10.0.1.12']);
    expect(lines).toContainEqual(expect.stringMatching(/^WARN Ignoring the unknown key zone; supported providers/));
  });

  test('an unknown addr_type falls back to the default with a warning', async () => {
    const { resolve, lines } = setUp({ variables: inEurope, responses: { [ec2]: both } });
    expect(await resolve(`provider=aws ${tags} addr_type=private`)).toEqual(['10.0.1.11', '10.0.1.12']);
    expect(lines).toContain('WARN addr_type=private is not one of private_v4, public_v4, public_v6; using private_v4');
  });

  test('the request is signed and filters by tag and state', async () => {
    const { resolve, requests } = setUp({ variables: inEurope, responses: { [ec2]: both } });
    await resolve('provider=aws tag_key="my role" tag_value=a&b');
    const [{ method, url, headers, body }] = requests as [Required<Request>];
    expect(Object.fromEntries(new URLSearchParams(body))).toEqual({
      Action: 'DescribeInstances',
      Version: '2016-11-15',
      MaxResults: '100',
      'Filter.1.Name': 'tag:my role',
      'Filter.1.Value.1': 'a&b',
      'Filter.2.Name': 'instance-state-name',
      'Filter.2.Value.1': 'running',
    });
    const { 'Content-Type': type, Accept, ...signed } = headers;
    const again = signRequest(
      { method, url, headers: { 'Content-Type': type!, Accept: Accept! }, body },
      { region: 'eu-west-1', service: 'ec2', wallMs },
      { accessKeyId: 'AKID', secretAccessKey: 'TOPSECRET' },
    );
    expect(again).toMatchObject(signed);
  });

  test('all pages are read, and duplicate addresses are removed', async () => {
    const page = ({ body = '' }: Request): string => {
      const token = new URLSearchParams(body).get('NextToken');
      const item = (last: number): string => instance(`<privateIpAddress>10.0.0.${last}</privateIpAddress>`);
      return token === null
        ? instances([item(1), item(2)], 'n&#61;2')
        : instances([item(2), item(token === 'n=2' ? 3 : 9)]);
    };
    const { resolve, requests } = setUp({ variables: inEurope, responses: { [ec2]: page } });
    expect(await resolve(`provider=aws ${tags}`)).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
    expect(requests).toHaveLength(2);
  });

  test('EC2 discovery returns an empty list if no instance matches', async () => {
    const { resolve } = setUp({ variables: inEurope, responses: { [ec2]: instances([]) } });
    expect(await resolve(`provider=aws ${tags}`)).toEqual([]);
  });

  test('endless pagination stops at the page limit', async () => {
    const { resolve, requests } = setUp({ variables: inEurope, responses: { [ec2]: instances([], 'again') } });
    expect(await resolve(`provider=aws ${tags}`)).toMatch(/on more than 10000 instances/);
    expect(requests).toHaveLength(100);
  });

  test.each([
    ['<a/>', /returned <a> instead of <DescribeInstancesResponse>/],
    ['<html><p>Welcome to the <b>hotel</p>', /invalid XML at line 1/],
  ])('an invalid response is rejected: %s', async (body, reason) => {
    const { resolve } = setUp({ variables: inEurope, responses: { [ec2]: body } });
    expect(await resolve(`provider=aws ${tags}`)).toMatch(reason);
  });

  test.each([
    ['UnauthorizedOperation', 403, /403 UnauthorizedOperation: no\. \(allow the role ec2:DescribeInstances/],
    ['AuthFailure', 401, /\(the keys are invalid or expired, or the clock of this host is wrong\)/],
    ['RequestExpired', 400, /\(check the secret key and the clock/],
    ['Unavailable', 503, /503 Unavailable: no\.$/],
  ])('the EC2 error %s is reported with any applicable advice', async (code, status, reason) => {
    const body = `<Response><Errors><Error><Code>${code}</Code><Message>no.</Message></Error></Errors></Response>`;
    const { resolve } = setUp({ variables: inEurope, responses: { [ec2]: { status, body } } });
    expect(await resolve(`provider=aws ${tags}`)).toMatch(reason);
  });

  test('an unreachable endpoint is reported', async () => {
    const refused = await setUp({ variables: inEurope }).resolve(`provider=aws ${tags}`);
    expect(refused).toMatch(/ec2\.eu-west-1\.amazonaws\.com cannot be reached: .*VPC endpoint for ec2/);
    const silent = setUp({ variables: inEurope, responses: { [ec2]: null } });
    expect(await silent.resolve(`provider=aws ${tags}`)).toMatch(/no response within 15000 ms/);
  });

  test.each([
    [{}, '', 'https://ec2.eu-west-1.amazonaws.com/'],
    [{ AWS_REGION: 'cn-north-1' }, '', 'https://ec2.cn-north-1.amazonaws.com.cn/'],
    [{ AWS_REGION: 'eusc-de-east-1' }, '', 'https://ec2.eusc-de-east-1.amazonaws.eu/'],
    [{ AWS_REGION: 'us-isob-east-1' }, '', 'https://ec2.us-isob-east-1.sc2s.sgov.gov/'],
    [{ AWS_USE_DUALSTACK_ENDPOINT: 'true' }, '', 'https://ec2.eu-west-1.api.aws/'],
    [{}, 'region=us-east-2', 'https://ec2.us-east-2.amazonaws.com/'],
    [{ AWS_ENDPOINT_URL: 'http://10.9.9.9:4566' }, '', 'http://10.9.9.9:4566/'],
    [{ AWS_ENDPOINT_URL: 'http://a', AWS_ENDPOINT_URL_EC2: 'http://b/' }, '', 'http://b/'],
    [{ AWS_ENDPOINT_URL_EC2: 'http://b' }, 'endpoint=http://c', 'http://c/'],
  ])(
    'the EC2 endpoint URL is derived from the variables %o and the join options "%s"',
    async (variables, more, endpoint) => {
      const { resolve, requests } = setUp({
        variables: { ...inEurope, ...variables },
        responses: { [`POST ${endpoint}`]: both },
      });
      expect(await resolve(`provider=aws ${tags} ${more}`)).toHaveLength(2);
      expect(requests.map(({ url }) => url)).toEqual([endpoint]);
    },
  );
});

/** Returns the key, date and region of the last request's signature, such as `AKID/20261121/eu-west-1`. */
const signedBy = (requests: readonly Request[]): string =>
  /Credential=(\S+)\/ec2\//.exec(requests.at(-1)!.headers['Authorization'] ?? '')?.[1] ?? '';

describe('credential sources', () => {
  const entry = `provider=aws ${tags}`;

  test('credentials come from the join string, which has the highest priority', async () => {
    const { resolve, requests } = setUp({ variables: inEurope, responses: { [ec2]: both } });
    await resolve(`${entry} access_key_id=GIVEN secret_access_key=TOPSECRET session_token=SESSION`);
    expect(signedBy(requests)).toBe('GIVEN/20261121/eu-west-1');
    expect(requests[0]!.headers['X-Amz-Security-Token']).toBe('SESSION');
  });

  test('credentials come from the environment', async () => {
    const variables = { ...inEurope, AWS_SESSION_TOKEN: 'SESSION', AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '/x' };
    const { resolve, requests } = setUp({ variables, responses: { [ec2]: both } });
    await resolve(entry);
    expect(signedBy(requests)).toBe('AKID/20261121/eu-west-1');
    expect(requests[0]!.headers['X-Amz-Security-Token']).toBe('SESSION');
  });

  test.each([
    [{ HOME: '/root' }, '/root/.aws/credentials', 'ONE'],
    [{ HOME: '/root', AWS_PROFILE: 'two' }, '/root/.aws/credentials', 'TWO'],
    [{ AWS_SHARED_CREDENTIALS_FILE: '/etc/keys' }, '/etc/keys', 'ONE'],
  ])('credentials come from the shared credentials file, given the variables %o', async (variables, path, key) => {
    const file =
      '# keys\n[default]\naws_access_key_id = ONE\naws_secret_access_key=TOPSECRET\n[ two ]\naws_access_key_id=TWO\naws_secret_access_key=TOPSECRET\n';
    const { resolve, requests } = setUp({
      variables: { AWS_REGION: 'eu-west-1', ...variables },
      files: { [path]: file },
      responses: { [ec2]: both },
    });
    await resolve(entry);
    expect(signedBy(requests)).toBe(`${key}/20261121/eu-west-1`);
  });

  test.each([
    ['temporary', 'SESSION/a+b=='],
    ['permanent', undefined],
  ])('a request with the profile %s has the session token %s', async (profile, token) => {
    const pair = ['aws_access_key_id = AKID', 'aws_secret_access_key = TOPSECRET'];
    const lines = ['[temporary]', ...pair, 'aws_session_token = SESSION/a+b==', '[permanent]', ...pair];
    const { resolve, requests } = setUp({
      variables: { AWS_REGION: 'eu-west-1', HOME: '/root', AWS_PROFILE: profile, AWS_SESSION_TOKEN: 'SESSION-OTHER' },
      files: { '/root/.aws/credentials': lines.join('\r\n') },
      responses: { [ec2]: both },
    });
    expect(await resolve(entry)).toHaveLength(2);
    expect(requests[0]!.headers['X-Amz-Security-Token']).toBe(token);
  });

  test.each([
    [{ AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '/v2/opaque-path' }, 'http://169.254.170.2/v2/opaque-path'],
    [
      { AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://127.0.0.1:51679/opaque-path' },
      'http://127.0.0.1:51679/opaque-path',
    ],
    [{ AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://[fd00:ec2::23]/v1' }, 'http://[fd00:ec2::23]/v1'],
    [{ AWS_CONTAINER_CREDENTIALS_FULL_URI: 'https://keys.example.com/' }, 'https://keys.example.com/'],
  ])('credentials come from the ECS task role, given the variables %o', async (variables, url) => {
    const { resolve, requests } = setUp({
      variables: { AWS_REGION: 'eu-west-1', ...variables },
      responses: { [`GET ${url}`]: roleKeys, [ec2]: both },
    });
    expect(await resolve(entry)).toHaveLength(2);
    expect(signedBy(requests)).toBe('ROLEKEY/20261121/eu-west-1');
    expect(requests[1]!.headers['X-Amz-Security-Token']).toBe('SESSION');
  });

  const webIdentity = {
    AWS_REGION: 'eu-west-1',
    AWS_ROLE_ARN: 'arn:aws:iam::1:role/staging',
    AWS_WEB_IDENTITY_TOKEN_FILE: '/var/run/token',
  };
  const sts = 'POST https://sts.eu-west-1.amazonaws.com/';

  test('credentials come from a web identity token file', async () => {
    const given = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
      <Credentials><SessionToken>SESSION</SessionToken><SecretAccessKey>TOPSECRET</SecretAccessKey><Expiration>2026-11-21T13:00:00Z</Expiration><AccessKeyId>ROLEKEY</AccessKeyId></Credentials>
      </AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`;
    const { resolve, requests } = setUp({
      variables: { ...webIdentity, HOME: '/root' },
      files: { '/var/run/token': 'opaque-path\n', '/root/.aws/credentials': '[default]\naws_access_key_id=FILE' },
      responses: { [sts]: given, [ec2]: both },
    });
    expect(await resolve(entry)).toHaveLength(2);
    expect(signedBy(requests)).toBe('ROLEKEY/20261121/eu-west-1');
    expect(Object.fromEntries(new URLSearchParams(requests[0]!.body))).toMatchObject({
      Action: 'AssumeRoleWithWebIdentity',
      RoleArn: webIdentity.AWS_ROLE_ARN,
      WebIdentityToken: 'opaque-path',
    });
    expect(requests[0]!.headers).not.toHaveProperty('Authorization');
  });

  test('discovery fails without trying other credential sources if the web identity is rejected or its token file is missing', async () => {
    const refusal =
      '<ErrorResponse><Error><Type>Sender</Type><Code>AccessDenied</Code><Message>Not authorized</Message></Error></ErrorResponse>';
    const responses = { ...onInstance, [sts]: { status: 403, body: refusal }, [ec2]: both };
    const refused = setUp({ variables: webIdentity, files: { '/var/run/token': 'opaque-path' }, responses });
    expect(await refused.resolve(entry)).toMatch(
      /no AWS credentials for arn:aws:iam::1:role\/staging .*returned HTTP 403 AccessDenied: Not authorized; check the role's trust policy/,
    );
    expect(await setUp({ variables: webIdentity, responses }).resolve(entry)).toMatch(/\/var\/run\/token is missing/);
  });

  test('credentials come from the ECS task role, with an authorization token from a file or a variable', async () => {
    const variables = {
      AWS_REGION: 'eu-west-1',
      AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://169.254.170.23/v1',
      AWS_CONTAINER_AUTHORIZATION_TOKEN: 'SESSION-1',
    };
    const responses = { 'GET http://169.254.170.23/v1': roleKeys, [ec2]: both };
    const one = setUp({ variables, responses });
    await one.resolve(entry);
    expect(one.requests[0]!.headers['Authorization']).toBe('SESSION-1');
    const two = setUp({
      variables: { ...variables, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: '/token' },
      files: { '/token': 'SESSION-2\n' },
      responses,
    });
    await two.resolve(entry);
    expect(two.requests[0]!.headers['Authorization']).toBe('SESSION-2');
  });

  test('credentials come from the instance role, and the region comes from the instance too', async () => {
    const { resolve, requests } = setUp({ responses: { ...onInstance, [ec2]: both } });
    expect(await resolve(entry)).toEqual(['10.0.1.11', '10.0.1.12']);
    expect(signedBy(requests)).toBe('ROLEKEY/20261121/eu-west-1');
  });

  test('credentials come from the instance role through metadata version 1 if no token is available', async () => {
    const responses = { [roleFolder]: 'staging\nother', [`${roleFolder}staging`]: roleKeys, [ec2]: both };
    const { resolve } = setUp({ variables: { AWS_DEFAULT_REGION: 'eu-west-1' }, responses });
    expect(await resolve(entry)).toHaveLength(2);
  });
});

describe('region sources', () => {
  test('the region comes from the ECS task', async () => {
    const { resolve, requests } = setUp({
      variables: { ...keys, ECS_CONTAINER_METADATA_URI_V4: 'http://169.254.170.2/v4/x' },
      responses: {
        'GET http://169.254.170.2/v4/x/task': '{"TaskARN":"arn:aws:ecs:eu-west-1:1:task/c/1"}',
        [ec2]: both,
      },
    });
    expect(await resolve(`provider=aws ${tags}`)).toHaveLength(2);
    expect(signedBy(requests)).toBe('AKID/20261121/eu-west-1');
  });
});

describe('error messages', () => {
  const entry = `provider=aws ${tags}`;
  test.each<[string, Scenario, RegExp]>([
    [
      'when the region is unknown',
      { variables: keys },
      /^discover-aws: the AWS region is not known: add region=… to the join string or set AWS_REGION .*ECONNREFUSED/,
    ],
    [
      'when the token request times out and the instance requires a token',
      {
        variables: { AWS_REGION: 'eu-west-1' },
        responses: { [`PUT ${imds}/latest/api/token`]: null, [roleFolder]: { status: 401, body: '' } },
      },
      /no response within 1000 ms, and the instance requires a token .*hop limit of 1, .*--http-put-response-hop-limit 2, or start the container with --network host/,
    ],
    [
      'when the region lookup fails because the token request times out',
      {
        variables: keys,
        responses: { [`PUT ${imds}/latest/api/token`]: null, [identity]: { status: 401, body: '' } },
      },
      /add region=….*--http-put-response-hop-limit 2/,
    ],
    [
      'when the instance has no role',
      { variables: { AWS_REGION: 'eu-west-1' }, responses: { ...onInstance, [roleFolder]: { status: 404, body: '' } } },
      /no AWS credentials: .*the instance has no role; give it an instance profile/,
    ],
    [
      'when the role provides no credentials',
      {
        variables: { AWS_REGION: 'eu-west-1' },
        responses: { ...onInstance, [`${roleFolder}staging`]: '{"Code":"AssumeRoleUnauthorizedAccess"}' },
      },
      /returned no credentials \(code AssumeRoleUnauthorizedAccess\)/,
    ],
    [
      'when the metadata service is switched off for the instance',
      {
        variables: { AWS_REGION: 'eu-west-1' },
        responses: {
          [`PUT ${imds}/latest/api/token`]: { status: 403, body: '' },
          [roleFolder]: { status: 403, body: '' },
        },
      },
      /no AWS credentials: .*returned HTTP 403: the metadata service is disabled for this instance/,
    ],
    [
      'when the metadata service is switched off by the environment',
      { variables: { AWS_REGION: 'eu-west-1', AWS_EC2_METADATA_DISABLED: 'true' } },
      /set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY/,
    ],
    [
      'when the task has no role, without falling back to the instance role',
      {
        variables: { AWS_REGION: 'eu-west-1', AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '/v2/opaque-path' },
        responses: { ...onInstance, 'GET http://169.254.170.2/v2/opaque-path': { status: 404, body: '' }, [ec2]: both },
      },
      /credentials of the ECS task \(169\.254\.170\.2\) could not be fetched: returned HTTP 404; check taskRoleArn .*ECS_ENABLE_TASK_IAM_ROLE_NETWORK_HOST/,
    ],
    [
      'when credentials would be sent in clear text',
      {
        variables: {
          AWS_REGION: 'eu-west-1',
          AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://keys.example.com/opaque-path',
        },
      },
      /must be https, loopback, or an address of ECS or EKS/,
    ],
    [
      'when the credentials URL is invalid',
      { variables: { AWS_REGION: 'eu-west-1', AWS_CONTAINER_CREDENTIALS_FULL_URI: 'opaque-path' } },
      /credentials of the ECS task \(not a URL\) could not be fetched/,
    ],
  ])('the error explains what to set %s', async (_, given, reason) => {
    expect(await setUp(given).resolve(entry)).toMatch(reason);
  });

  test('a lookup that hangs times out within 30 seconds', async () => {
    const responses = {
      ...onInstance,
      [ec2]: ({ body = '' }: Request): MockResponse => (body.includes('NextToken') ? null : instances([], 'more')),
    };
    expect(await setUp({ responses }).resolve(entry)).toMatch(/no response within/);
  });

  test('a lookup is aborted when the agent stops', async () => {
    const { deps, clock } = setUp({ variables: inEurope, responses: { [ec2]: null } });
    const stop = new AbortController();
    const lookup = expect(resolveJoinAddresses(entry, deps, stop.signal)).rejects.toThrow('stopping');
    await clock.advance(100);
    stop.abort(new Error('stopping'));
    await lookup;
    expect(clock.pendingTimers).toBe(0);
  });
});

describe('ECS discovery', () => {
  const ecs = 'POST https://ecs.eu-west-1.amazonaws.com/';
  const task = (role: string, address?: string) => ({
    tags: [{ key: 'role', value: role }],
    attachments:
      address === undefined
        ? []
        : [
            {
              type: 'ElasticNetworkInterface',
              details: [
                { name: 'subnetId', value: 'subnet-1' },
                { name: 'privateIPv4Address', value: address },
              ],
            },
          ],
  });

  /** Simulates the ECS API. Cluster `a` has two pages of task IDs, and cluster `b` has no tasks. */
  function api(tasks: readonly object[]) {
    const actions: string[] = [];
    const respond = ({ headers, body = '' }: Request): string => {
      const action = headers['X-Amz-Target']!.split('.')[1]!;
      const given = JSON.parse(body) as { cluster?: string; family?: string; nextToken?: string; tasks?: string[] };
      actions.push(`${action} ${given.cluster ?? ''}${given.family ?? ''}${given.nextToken ?? ''}`);
      if (action === 'ListClusters') return JSON.stringify({ clusterArns: ['a', 'b'] });
      if (action === 'ListTasks') {
        if (given.cluster === 'b') return JSON.stringify({ taskArns: [] });
        return given.nextToken === undefined
          ? JSON.stringify({ taskArns: ['t1'], nextToken: '+' })
          : JSON.stringify({ taskArns: ['t2', 't3'], nextToken: null });
      }
      expect(given.tasks).toEqual(['t1', 't2', 't3']);
      return JSON.stringify({ tasks, failures: [] });
    };
    return { actions, respond };
  }

  test('ECS discovery finds tasks by tag in all clusters', async () => {
    const { actions, respond } = api([task('server', '10.0.2.1'), task('web', '10.0.2.2'), task('server', '10.0.2.3')]);
    const { resolve } = setUp({ variables: inEurope, responses: { [ecs]: respond } });
    expect(await resolve(`provider=aws service=ecs ${tags}`)).toEqual(['10.0.2.1', '10.0.2.3']);
    expect(actions).toEqual(['ListClusters ', 'ListTasks a', 'ListTasks a+', 'DescribeTasks a', 'ListTasks b']);
  });

  test('ECS discovery takes the IPv6 address of a task that has no IPv4 address', async () => {
    const containers = (ipv6Address: string): object[] => [1, 2].map(() => ({ networkInterfaces: [{ ipv6Address }] }));
    const { respond } = api([
      { ...task('server'), containers: containers('2600:1f14::1') },
      { ...task('server', '10.0.2.2'), containers: containers('2600:1f14::2') },
      { ...task('web'), containers: containers('2600:1f14::3') },
    ]);
    const { resolve } = setUp({ variables: inEurope, responses: { [ecs]: respond } });
    expect(await resolve(`provider=aws service=ecs ${tags}`)).toEqual(['2600:1f14::1', '10.0.2.2']);
  });

  test('ECS discovery can be limited to one cluster and family', async () => {
    const { actions, respond } = api([task('server', '10.0.2.1')]);
    const { resolve } = setUp({ variables: inEurope, responses: { [ecs]: respond } });
    expect(await resolve(`provider=aws service=ecs ecs_cluster=a ecs_family=f ${tags}`)).toEqual(['10.0.2.1']);
    expect(actions).toEqual(['ListTasks af', 'ListTasks af+', 'DescribeTasks a']);
  });

  test('ECS discovery suggests EC2 discovery for tasks without their own interface', async () => {
    const { resolve } = setUp({ variables: inEurope, responses: { [ecs]: api([task('server')]).respond } });
    expect(await resolve(`provider=aws service=ecs ${tags}`)).toMatch(/tag their instances and use service=ec2/);
  });

  test('ECS discovery lists the required permissions if access is denied', async () => {
    const body = '{"__type":"com.amazon#AccessDeniedException","Message":"no."}';
    const { resolve } = setUp({ variables: inEurope, responses: { [ecs]: { status: 400, body } } });
    expect(await resolve(`provider=aws service=ecs ${tags}`)).toMatch(
      /400 AccessDeniedException: no\. \(allow the role .*ecs:ListTasks/,
    );
  });
});
