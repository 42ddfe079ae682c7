// Tests the translation of labels that were written for Traefik's Docker provider.
import { describe, expect, test } from 'vitest';
import { parsePortList } from '../../../../../src/host/registrator/index.ts';
import { type ContainerSpec, endpointsOf, hostAddress, map } from '../../../../helpers/components/registrator.ts';

const options = { tagsFromLabels: ['traefik.'], defaultCheck: 'tcp' } as const;
const port = (service: string): string => `http.services.${service}.loadbalancer.server.port`;
const healthPort = 'http.services.s.loadbalancer.healthcheck.port';
const rule = 'http.routers.r.rule=R';
const middleware = 'http.middlewares.auth.basicauth.users=U';
const noBackend = `${port('portolan-no-backend')}=0`;
const internal = { SERVICE_INTERNAL: 'true' };

/** Maps a container whose Traefik labels are given as `name=value`, without the prefix `traefik.`. */
function mapWith(spec: ContainerSpec, traefik: readonly string[]): ReturnType<typeof map> {
  const labels = Object.fromEntries(traefik.map((label) => `traefik.${label}`.split('=') as [string, string]));
  return map({ ...spec, labels: { ...spec.labels, ...labels } }, options);
}

interface Case {
  readonly spec: ContainerSpec;
  readonly labels: readonly string[];
  /** The tags by registered port. Services without tags are omitted. */
  readonly tags: Readonly<Record<number, readonly string[]>>;
  readonly warning?: string;
}

const cases: Readonly<Record<string, Case>> = {
  'a route is omitted if the lowest exposed port is not published': {
    spec: { expose: ['80'], publish: { 9100: ['9100'] } },
    labels: ['enable=true', rule],
    tags: {},
    warning: 'port 80 is not published, so the Traefik router "r" is omitted',
  },
  'a route is omitted if the lowest exposed port is ignored': {
    spec: { publish: { 80: ['8080'], 9100: ['9100'] }, labels: { SERVICE_80_IGNORE: 'yes' } },
    labels: [rule],
    tags: {},
    warning: 'port 80 is not registered',
  },
  "a route to an ignored port is kept, with a warning that it follows another port's health": {
    spec: { publish: { 80: ['8080'], 9100: ['9100'] }, labels: { SERVICE_80_IGNORE: 'yes' } },
    labels: [rule, `${port('s')}=80`],
    tags: { 9100: [rule, `${port('s')}=8080`] },
    warning: 'the Traefik router "r" follows the health of port 9100',
  },
  'a UDP router goes to the lowest UDP port, although a TCP port is lower': {
    spec: { publish: { 80: ['8080'], '514/udp': ['5140'] } },
    labels: ['udp.routers.u.entrypoints=syslog'],
    tags: { 5140: ['udp', 'udp.routers.u.entrypoints=syslog'] },
  },
  'the port label of a UDP service names the UDP port, although TCP uses the same number': {
    spec: { publish: { 53: ['5300'], '53/udp': ['5301'] } },
    labels: ['udp.routers.u.entrypoints=dns', 'udp.services.s.loadbalancer.server.port=53'],
    tags: { 5301: ['udp', 'udp.routers.u.entrypoints=dns', 'udp.services.s.loadbalancer.server.port=5301'] },
  },
  'the port label gets the host port of the registered binding': {
    spec: { publish: { 80: ['127.0.0.1:7001', `${hostAddress}:7002`] } },
    labels: [rule, `${port('s')}=80`],
    tags: { 7002: [rule, `${port('s')}=7002`] },
  },
  'each router goes to the service of its own port, and middlewares go to both': {
    spec: { publish: { 80: ['8080'], 81: ['8081'] } },
    labels: [
      middleware,
      'http.routers.a.service=a@docker',
      'http.routers.b.service=b',
      `${port('a')}=80`,
      `${port('b')}=81`,
    ],
    tags: {
      8080: [middleware, 'http.routers.a.service=a@consulcatalog', `${port('a')}=8080`],
      8081: [middleware, 'http.routers.b.service=b', `${port('b')}=8081`],
    },
  },
  'a port on loopback loses only its own router': {
    spec: { publish: { 80: ['8080'], 81: ['127.0.0.1:8081'] } },
    labels: ['http.routers.a.service=a', 'http.routers.b.service=b', `${port('a')}=80`, `${port('b')}=81`],
    tags: { 8080: ['http.routers.a.service=a', `${port('a')}=8080`] },
    warning: 'the Traefik router "b" is omitted',
  },
  'a router without a service does not get one of several services': {
    spec: { publish: { 80: ['8080'], 81: [`192.0.2.9:8081`] } },
    labels: [rule, `${port('a')}=80`, `${port('b')}=81`],
    tags: { 8080: [`${port('a')}=8080`, noBackend], 8081: [`${port('b')}=8081`, noBackend] },
    warning: "set the router's service label",
  },
  'the port label declares a port': {
    spec: { mode: 'host' },
    labels: [rule, `${port('s')}=8000`],
    tags: { 8000: [rule, `${port('s')}=8000`] },
  },
  'references to the Docker provider are translated, and other text is not': {
    spec: { publish: { 80: ['8080'] } },
    labels: ['http.routers.r.middlewares=a@docker, b@file,c@docker', 'http.routers.r.rule=x@docker'],
    tags: {
      8080: ['http.routers.r.middlewares=a@consulcatalog, b@file,c@consulcatalog', 'http.routers.r.rule=x@docker'],
    },
  },
  "a router can name the Docker provider's default service": {
    spec: { name: 'my_app', publish: { 80: ['8080'] } },
    labels: ['http.routers.r.service=my-app@docker'],
    tags: { 8080: ['http.routers.r.service=my-app@consulcatalog', `${port('my-app')}=8080`] },
  },
  'the port of a health check is translated': {
    spec: { publish: { 80: ['8080'], 81: ['8081'] } },
    labels: [`${healthPort}=81`],
    tags: { 8080: [`${healthPort}=8081`] },
  },
  'a health check of an unpublished port is omitted': {
    spec: { publish: { 80: ['8080'] } },
    labels: [`${healthPort}=81`, `${port('s')}=80`],
    tags: { 8080: [`${port('s')}=8080`] },
    warning: "Traefik's health check is omitted",
  },
  'middlewares survive a placeholder port, which is not registered': {
    spec: { expose: ['80'], labels: internal },
    labels: [middleware, `${port('s')}=9999`],
    tags: { 80: [middleware, `${port('s')}=9999`] },
  },
  'middlewares survive an unreachable route, without a default route to another port': {
    spec: { publish: { 9100: ['9100'] } },
    labels: [middleware, rule, `${port('s')}=80`],
    tags: { 9100: [middleware, noBackend] },
    warning: 'port 80 is not published',
  },
  'a container without a port carries middlewares and URL services': {
    spec: {},
    labels: [middleware, rule, 'http.services.s.loadbalancer.server.url=http://nas'],
    tags: { 0: [middleware, rule, 'http.services.s.loadbalancer.server.url=http://nas'] },
  },
  'a TCP route gets no HTTP middlewares, which would add an HTTP router to its port': {
    spec: { publish: { 80: ['8080'], 5432: ['5433'] } },
    labels: [middleware, rule, 'tcp.routers.t.rule=T', 'tcp.services.t.loadbalancer.server.port=5432'],
    tags: { 8080: [middleware, rule], 5433: ['tcp.routers.t.rule=T', 'tcp.services.t.loadbalancer.server.port=5433'] },
  },
  'traefik.enable=false reaches every service': {
    spec: { publish: { 80: ['8080'], 81: ['8081'] } },
    labels: ['enable=false'],
    tags: { 8080: ['enable=false'], 8081: ['enable=false'] },
  },
  'a service without a check gets a warning': {
    spec: { publish: { 80: ['8080'] }, labels: { SERVICE_CHECK_TCP: 'false' } },
    labels: ['enable=true'],
    tags: { 8080: ['enable=true'] },
    warning: 'has no check',
  },
};

test.each(Object.entries(cases))('%s', (_, { spec, labels, tags, warning }) => {
  const { services, warnings } = mapWith(spec, labels);
  const tagged = services.map(
    ({ definition }) => [definition.port, definition.tags!.map((tag) => tag.replace('traefik.', ''))] as const,
  );
  expect(Object.fromEntries(tagged.filter(([, list]) => list.length > 0))).toEqual(tags);
  expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
});

test('a declared port does not rename the service of an exposed port', () => {
  const mapping = mapWith({ expose: ['80'], labels: internal }, [rule, `${port('s')}=8000`]);
  expect(endpointsOf(mapping)).toEqual(['one 172.17.0.2:80', 'one-8000 172.17.0.2:8000']);
});

test.each(['docker', 'swarm'])('the label traefik.%s.network selects the network', (provider) => {
  const spec = {
    expose: ['80'],
    mode: 'back',
    networks: { back: '172.18.0.2', proxy: '172.19.0.2' },
    labels: internal,
  };
  expect(endpointsOf(mapWith(spec, [`${provider}.network=proxy`]))).toEqual(['one 172.19.0.2:80']);
  const overridden = mapWith({ ...spec, labels: { ...internal, SERVICE_NETWORK: 'back' } }, [
    `${provider}.network=proxy`,
  ]);
  expect([endpointsOf(overridden), overridden.warnings]).toEqual([
    ['one 172.18.0.2:80'],
    [expect.stringContaining('is overridden')],
  ]);
});

test('an ignored container gets no warnings and no service for its Traefik labels', () => {
  const mapping = mapWith({ labels: { SERVICE_IGNORE: 'yes' } }, [middleware, `${port('s')}=80`]);
  expect(mapping).toMatchObject({ services: [], warnings: [] });
});

describe("the port of Traefik's health check", () => {
  const labels = { [`traefik.${port('s')}`]: '80', [`traefik.${healthPort}`]: '81' };
  const owner = { name: 'vpn', publish: { 80: ['8080'], 81: ['8081'] } };
  const joined = { mode: 'container:vpn', labels };
  const healthTagsOf = ({ services }: ReturnType<typeof map>): readonly string[] =>
    services.flatMap(({ definition }) => definition.tags!.filter((tag) => tag.includes('healthcheck')));
  const mesh = [80, 81].map((each) => ({ ...parsePortList([`${each}/tcp`], 1)[0]!, publishedPort: each + 8000 }));

  test.each<[string, ContainerSpec, Parameters<typeof map>[2]]>([
    ['in a shared network namespace', { ...joined, expose: ['80', '81'] }, { owner }],
    ['in a shared network namespace, if the image does not expose it', joined, { owner }],
    ["in Swarm's routing mesh", { labels }, { mesh }],
  ])('is translated %s', (_, spec, more) => {
    const mapping = map(spec, options, more);
    expect(healthTagsOf(mapping)).toEqual([`traefik.${healthPort}=8081`]);
    expect(mapping.warnings).toEqual([]);
  });

  test('is omitted if the owner of the namespace publishes it on a random port', () => {
    const requested = { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '' }] };
    const mapping = map(joined, options, { owner: { ...owner, requested } });
    expect(healthTagsOf(mapping)).toEqual([]);
    expect(mapping.warnings).toEqual([expect.stringContaining('has no fixed host port')]);
  });
});
