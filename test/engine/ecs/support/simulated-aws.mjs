// Simulates the AWS endpoints that an agent on an ECS instance uses. It is a separate program because it runs in a
// network namespace.
//
//   node simulated-aws.mjs region   the metadata service (version 2 only) and the EC2 API, in the VPC
//   node simulated-aws.mjs host     the ECS agent's endpoints, on the instance
//
// It prints `ready` and then one JSON line per request, so that tests can inspect the requests.
import { createServer } from 'node:http';

const instanceId = 'i-0a1b2c3d4e5f60718';
const region = 'eu-west-1';
const address = '10.0.1.10';
const roleName = 'container-instance';
const token = 'simulated-metadata-token';
const cluster = 'staging';
const taskArn = `arn:aws:ecs:${region}:123456789012:task/${cluster}/0123456789abcdef0123456789abcdef`;
/** The access keys that the EC2 API accepts, with their secrets and session tokens. */
const keys = new Map([
  ['ASIAINSTANCE', { secret: 'instance-secret', session: 'instance-session' }],
  ['ASIATASK', { secret: 'task-secret', session: 'task-session' }],
]);
const document = (accessKeyId) => {
  const { secret, session } = keys.get(accessKeyId);
  const Expiration = new Date(Date.now() + 6 * 3600_000).toISOString();
  return JSON.stringify({
    Code: 'Success',
    Type: 'AWS-HMAC',
    AccessKeyId: accessKeyId,
    SecretAccessKey: secret,
    Token: session,
    Expiration,
  });
};

/** A running server, a terminated server, this instance and an unrelated instance. */
const instances = [
  { id: 'i-1', ip: '10.0.1.11', state: 'running', tags: { portolan: 'server' } },
  { id: 'i-2', ip: '10.0.1.99', state: 'terminated', tags: { portolan: 'server' } },
  { id: instanceId, ip: address, state: 'running', tags: { portolan: 'client' } },
  { id: 'i-4', ip: '10.0.1.98', state: 'running', tags: { portolan: 'servers' } },
];

/** The request handlers by service. Each returns `[status, body, headers]`, or undefined for a 404. */
const services = {
  metadata({ method, path, headers }) {
    if (path === '/latest/api/token') {
      const ttl = headers['x-aws-ec2-metadata-token-ttl-seconds'];
      if (method !== 'PUT' || !(ttl >= 1 && ttl <= 21_600)) return [400, ''];
      return [200, token, { 'X-Aws-Ec2-Metadata-Token-Ttl-Seconds': ttl }];
    }
    if (headers['x-aws-ec2-metadata-token'] !== token) return [401, ''];
    const found = {
      '/latest/meta-data/local-ipv4': address,
      '/latest/meta-data/instance-id': instanceId,
      '/latest/meta-data/placement/region': region,
      '/latest/meta-data/placement/availability-zone': `${region}a`,
      '/latest/meta-data/iam/security-credentials/': roleName,
      [`/latest/meta-data/iam/security-credentials/${roleName}`]: document('ASIAINSTANCE'),
      '/latest/dynamic/instance-identity/document': JSON.stringify({ region, instanceId, privateIp: address }),
    }[path];
    return found === undefined ? undefined : [200, found];
  },

  ec2({ method, path, headers, body }) {
    if (method !== 'POST' || path !== '/') return undefined;
    const [, keyId] =
      new RegExp(`^AWS4-HMAC-SHA256 Credential=(\\w+)/\\d{8}/${region}/ec2/aws4_request, `).exec(
        headers.authorization ?? '',
      ) ?? [];
    const key = keys.get(keyId);
    const error = (code) => [
      403,
      `<Response><Errors><Error><Code>${code}</Code><Message>-</Message></Error></Errors></Response>`,
    ];
    if (key === undefined || headers['x-amz-security-token'] !== key.session) return error('AuthFailure');
    const form = new URLSearchParams(body);
    if (form.get('Action') !== 'DescribeInstances') return error('UnauthorizedOperation');
    const filters = [];
    for (let n = 1; form.has(`Filter.${n}.Name`); n++) {
      filters.push([form.get(`Filter.${n}.Name`), form.get(`Filter.${n}.Value.1`)]);
    }
    const found = instances.filter(({ state, tags }) =>
      filters.every(([name, value]) => (name.startsWith('tag:') ? tags[name.slice(4)] : state) === value),
    );
    // The first page is always empty, to test paging. That also happens in the real API, because it applies filters
    // after paging.
    const items = form.has('NextToken') ? found : [];
    return [
      200,
      `<?xml version="1.0" encoding="UTF-8"?>
<DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><requestId>r</requestId><reservationSet>${items
        .map(
          ({ id, ip }) =>
            `<item><instancesSet><item><instanceId>${id}</instanceId><privateIpAddress>${ip}</privateIpAddress></item></instancesSet></item>`,
        )
        .join(
          '',
        )}</reservationSet>${form.has('NextToken') ? '' : '<nextToken>2</nextToken>'}</DescribeInstancesResponse>`,
      { 'Content-Type': 'text/xml;charset=UTF-8' },
    ];
  },

  task({ path }) {
    if (path === '/v2/credentials/7e6d') return [200, document('ASIATASK')];
    if (path === '/v4/c0ffee/task') {
      return [
        200,
        JSON.stringify({
          Cluster: cluster,
          TaskARN: taskArn,
          Family: 'portolan',
          LaunchType: 'EC2',
          AvailabilityZone: `${region}a`,
          Containers: [{ Name: 'portolan', Networks: [{ NetworkMode: 'bridge', IPv4Addresses: ['172.17.0.2'] }] }],
        }),
      ];
    }
    return undefined;
  },

  introspection({ path }) {
    if (path !== '/v1/metadata') return undefined;
    const arn = `arn:aws:ecs:${region}:123456789012:container-instance/${cluster}/1`;
    return [
      200,
      JSON.stringify({ Cluster: cluster, ContainerInstanceArn: arn, Version: 'Amazon ECS Agent - v1.80.0' }),
    ];
  },
};

/** The services, addresses and ports for each mode of this program. */
const listeners = {
  region: [
    ['metadata', '169.254.169.254', 80],
    ['ec2', '10.0.1.2', 80],
  ],
  host: [
    ['task', '169.254.170.2', 80],
    ['introspection', '0.0.0.0', 51_678],
  ],
}[process.argv[2]];

let starting = listeners.length;
for (const [name, host, port] of listeners) {
  const server = createServer((request, response) => {
    let body = '';
    request.setEncoding('utf8');
    request.on('data', (chunk) => (body += chunk));
    request.on('end', () => {
      const { method, headers, url: path } = request;
      const from = request.socket.remoteAddress;
      const [status, responseBody, more] = services[name]({ method, path, headers, body }) ?? [404, ''];
      console.log(JSON.stringify({ name, method, path, status, from }));
      response.writeHead(status, more).end(responseBody);
    });
  });
  server.listen(port, host, () => {
    starting--;
    if (starting === 0) console.log('ready');
  });
}
