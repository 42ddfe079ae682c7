// Tests which service carries which Traefik labels, and the notes about labels that are changed or omitted.
import { describe, expect, test } from 'vitest';
import { explanationOf, inCompose, informationOf, mapSetup, namesOf, type Setup, web } from '../support.ts';

const port = (service: string, section = 'http'): string => `${section}.services.${service}.loadbalancer.server.port`;
const health = 'http.services.s.loadbalancer.healthcheck';
const rule = 'http.routers.r.rule=R';
const middleware = 'http.middlewares.auth.basicauth.users=U';
const tcpRule = 'tcp.routers.t.rule=T';
const noBackend = (section = 'http'): string => `${port('portolan-no-backend', section)}=0`;
const twoPorts = { publish: { 80: ['8080'], 81: ['8081'] } };
const internal = { SERVICE_INTERNAL: 'true' };
const ignore80 = { SERVICE_80_IGNORE: 'yes' };
const publishAdvice = 'publish the port, or set SERVICE_INTERNAL=true';
const follows81 =
  'the Traefik router "r" follows the health of port 81, because its own port 80 is not registered; register the port';

/** @param traefik The Traefik labels as `name=value`, without the prefix `traefik.`. */
function mapLabels(setup: Setup, traefik: readonly string[]) {
  const labels = Object.fromEntries(traefik.map((label) => `traefik.${label}`.split('=') as [string, string]));
  const options = { tagsFromLabels: ['traefik.'], defaultCheck: 'tcp', ...setup.options } as const;
  return mapSetup({ ...setup, labels: { ...setup.labels, ...labels }, options });
}

interface Outcome {
  /** The tags of every service, by its registered port. */
  readonly tags: Readonly<Record<number, readonly string[]>>;
  readonly warnings?: readonly string[];
  readonly information?: readonly string[];
}
type Row = [title: string, Setup, labels: string[], Outcome];

function expectOutcome(...[, setup, labels, outcome]: Row): void {
  const mapping = mapLabels(setup, labels);
  const tags = mapping.services.map(({ definition }) => [
    definition.port,
    definition.tags!.map((tag) => tag.replace('traefik.', '')),
  ]);
  expect({
    tags: Object.fromEntries(tags),
    warnings: mapping.warnings,
    information: informationOf(mapping).filter(
      (note) => !note.startsWith('checks connect to') && !note.includes('cannot be queried through DNS'),
    ),
  }).toEqual({ warnings: [], information: [], ...outcome });
}

describe('reading the labels', () => {
  test.each<Row>([
    [
      'traefik.enable may be disabled in any spelling, beside other labels',
      twoPorts,
      ['Enable=F', rule],
      { tags: { 8080: ['Enable=F', rule], 8081: ['Enable=F', rule] } },
    ],
    [
      'the value false of another label does not disable Traefik',
      twoPorts,
      ['docker.lbswarm=false', 'enable=10'],
      { tags: { 8080: ['docker.lbswarm=false', 'enable=10'], 8081: [] } },
    ],
    [
      'a value that only starts like false does not disable Traefik',
      twoPorts,
      ['enable=first'],
      { tags: { 8080: ['enable=first'], 8081: [] } },
    ],
    [
      'sections, kinds and options ignore case',
      twoPorts,
      ['HTTP.Services.s.LoadBalancer.Server.Port=81', 'http.services.s.loadbalancer.server.scheme=h2c'],
      {
        tags: {
          8080: [],
          8081: ['HTTP.Services.s.LoadBalancer.Server.Port=8081', 'http.services.s.loadbalancer.server.scheme=h2c'],
        },
      },
    ],
    [
      'a container with only a TCP route gets no HTTP service',
      twoPorts,
      ['enable=true', tcpRule, `${port('t', 'tcp')}=81`],
      { tags: { 8080: [], 8081: ['enable=true', tcpRule, `${port('t', 'tcp')}=8081`] } },
    ],
    [
      'a container with only a UDP route gets no HTTP service',
      { publish: { 80: ['8080'], '53/udp': ['53'] }, labels: { SERVICE_CHECK_UDP: 'true' } },
      ['enable=true', 'udp.routers.u.entrypoints=dns'],
      { tags: { 53: ['udp', 'enable=true', 'udp.routers.u.entrypoints=dns'], 8080: [] } },
    ],
    [
      'an HTTP middleware beside a TCP route adds an HTTP service',
      twoPorts,
      [middleware, tcpRule, `${port('t', 'tcp')}=81`],
      { tags: { 8080: [middleware], 8081: [tcpRule, `${port('t', 'tcp')}=8081`] } },
    ],
    [
      'an HTTP transport beside a TCP route gets no default route',
      web,
      ['http.serverstransports.x.servername=a', tcpRule],
      { tags: { 8080: ['http.serverstransports.x.servername=a', noBackend(), tcpRule] } },
    ],
    [
      'a weighted service needs no port',
      {},
      [rule, 'http.services.w.weighted.services[0].name=a@swarm'],
      { tags: { 0: [rule, 'http.services.w.weighted.services[0].name=a@consulcatalog'] } },
    ],
    [
      'a load balancer may have other options',
      twoPorts,
      [`${port('s')}=81`, 'http.services.s.middlewares=a'],
      { tags: { 8080: [], 8081: [`${port('s')}=8081`, 'http.services.s.middlewares=a'] } },
    ],
    [
      'an option that only contains the name of a reference is not translated',
      web,
      ['http.routers.r.services=a@docker', 'http.routers.r.myservice=a@docker'],
      { tags: { 8080: ['http.routers.r.myservice=a@docker', 'http.routers.r.services=a@docker'] } },
    ],
    [
      'the default service of a Compose container is named after its service and project',
      { ...web, labels: inCompose },
      ['http.routers.r.service=api-shop', 'http.routers.q.rule=Q'],
      { tags: { 8080: ['http.routers.q.rule=Q', 'http.routers.r.service=api-shop', `${port('api-shop')}=8080`] } },
    ],
    ...Object.entries(inCompose).map(([name, value]): Row => [
      `with only the label ${name}, it is named after the container`,
      { ...web, labels: { [name]: value } },
      ['http.routers.r.service=w1'],
      { tags: { 8080: ['http.routers.r.service=w1', `${port('w1')}=8080`] } },
    ]),
    [
      'a named service keeps its other options',
      web,
      ['http.routers.r.service=s', 'http.services.s.loadbalancer.server.scheme=h2c'],
      { tags: { 8080: ['http.routers.r.service=s', 'http.services.s.loadbalancer.server.scheme=h2c'] } },
    ],
    [
      'an invalid exposed port is not the lowest one',
      { ...web, exposeAsWritten: ['http'] },
      [rule],
      { tags: { 8080: [rule] } },
    ],
  ])('%s', expectOutcome);
});

describe('choosing the service that carries a label', () => {
  const routed = ['http.routers.a.service=a', 'http.routers.b.service=b', `${port('a')}=80`, `${port('b')}=81`];
  const dashboard = 'http.routers.d.service=api@internal';
  test.each<Row>([
    [
      'only one service carries a router that leads elsewhere',
      twoPorts,
      [...routed, dashboard],
      {
        tags: {
          8080: ['http.routers.a.service=a', dashboard, `${port('a')}=8080`],
          8081: ['http.routers.b.service=b', `${port('b')}=8081`],
        },
      },
    ],
    [
      'a service without a router joins the one with a router',
      twoPorts,
      ['http.routers.b.service=b', `${port('a')}=80`, `${port('b')}=81`],
      { tags: { 8080: [], 8081: ['http.routers.b.service=b', `${port('a')}=8080`, `${port('b')}=8081`] } },
    ],
    [
      'a TCP service without a router needs no protection from a default router',
      web,
      [`${port('t', 'tcp')}=80`],
      { tags: { 8080: [`${port('t', 'tcp')}=8080`] } },
    ],
    [
      'a TCP middleware gets no service of the provider',
      web,
      ['tcp.middlewares.m.inflightconn.amount=1'],
      { tags: { 8080: ['tcp.middlewares.m.inflightconn.amount=1', noBackend('tcp')] } },
    ],
    [
      'one of two services gets no default router if the other is omitted',
      web,
      [`${port('a')}=80`, `${port('b')}=81`],
      {
        tags: { 8080: [`${port('a')}=8080`, noBackend()] },
        warnings: [
          `label traefik.${port('b')}: port 81 is not published, so the Traefik service "b" is omitted; ${publishAdvice}`,
        ],
      },
    ],
    [
      'a service gets no default router if its own router is elsewhere',
      web,
      [`${port('a')}=80`, 'tcp.routers.t.rule=T'],
      { tags: { 8080: [`${port('a')}=8080`, tcpRule] } },
    ],
    [
      'an ambiguous router is omitted',
      web,
      [rule, `${port('a')}=80`, `${port('b')}=80`],
      {
        tags: { 8080: [`${port('a')}=8080`, `${port('b')}=8080`] },
        warnings: [
          `the Traefik router "r" is omitted, because the container has several Traefik services; set the router's service label`,
        ],
      },
    ],
    [
      'the first usable binding carries the labels',
      { publish: { 80: ['8080', '8081'] } },
      [rule],
      { tags: { 8080: [rule], 8081: [] } },
    ],
    [
      'unpublished ports of the host network are told apart',
      { mode: 'host', expose: ['80', '81'] },
      [rule, `${port('s')}=81`],
      { tags: { 80: [], 81: [rule, `${port('s')}=81`] } },
    ],
    [
      'middlewares go to the first registered port if the lowest one is on loopback',
      { publish: { 80: ['127.0.0.1:8080'], 81: ['8081'], 82: ['8082'] } },
      [middleware],
      {
        tags: { 8081: [middleware, noBackend()], 8082: [] },
        information: [
          'Traefik uses the lowest exposed port, and port 80 is not registered, so the Traefik service "w1" is omitted; register the port, or set loadbalancer.server.port',
        ],
      },
    ],
    [
      'a service without a port does not carry a placeholder port',
      {},
      [middleware, `${port('s')}=9999`],
      {
        tags: { 0: [middleware, noBackend()] },
        information: [
          `label traefik.${port('s')}: port 9999 is not published, so the Traefik service "s" is omitted; ${publishAdvice}`,
        ],
      },
    ],
    [
      'a container with an unreachable route gets no service for its middlewares',
      {},
      [middleware, rule, `${port('a')}=80`, 'tcp.services.t.loadbalancer.server.port=x'],
      {
        tags: {},
        warnings: [
          `label traefik.${port('a')}: port 80 is not published, so the Traefik router "r" is omitted; ${publishAdvice}`,
          'Traefik does not get "auth" and the other objects that the labels define, because the container has no registered service',
        ],
        information: [
          `label traefik.${port('t', 'tcp')}: "x" is not a port number, so the Traefik service "t" is omitted`,
        ],
      },
    ],
    [
      'a port that is excepted from SERVICE_IGNORE carries its labels',
      { ...web, labels: { SERVICE_IGNORE: 'yes', SERVICE_80_IGNORE: '' } },
      [rule],
      { tags: { 8080: [rule] } },
    ],
    [
      'a port label does not register a port with -explicit',
      { mode: 'host', options: { explicit: true } },
      [rule, `${port('s')}=80`],
      { tags: {} },
    ],
  ])('%s', expectOutcome);

  test('a service that exists only for middlewares says so', () => {
    expect(explanationOf(mapLabels({}, [middleware]), 'port')![1]).toBe('its Traefik labels need no port');
  });

  test('a port that only a label declares names that label, and is not listed as skipped', () => {
    const mapping = mapLabels({ mode: 'host', expose: ['80', '81'], labels: { SERVICE_PORT: '80' } }, [
      `${port('s')}=81`,
    ]);
    expect([explanationOf(mapping, 'port', 1), mapping.skipped]).toEqual([['81', `label traefik.${port('s')}`], []]);
  });
});

describe('translating a port', () => {
  const to80 = [rule, `${port('s')}=80`];
  const via8081 = { tags: { 8081: [rule, `${port('s')}=8080`] }, warnings: [follows81] };
  const ipv6Host = { hostAddress: () => ({ ipv6: 'fd00::1', source: 'eth0' }) };
  const notRegistered = `label traefik.${port('s')}: port 80 is not registered, so the Traefik router "r" is omitted; register the port`;
  test.each<Row>([
    [
      'a host port stands for its container port',
      web,
      [rule, `${port('s')}=8080`],
      {
        tags: { 8080: [rule, `${port('s')}=8080`] },
        information: [`label traefik.${port('s')}: 8080 is a host port, so the route leads to the container port 80`],
      },
    ],
    [
      'with container addresses, that number is another container port',
      { ...web, labels: internal },
      [rule, `${port('s')}=8080`],
      { tags: { 80: [], 8080: [rule, `${port('s')}=8080`] } },
    ],
    [
      'it does not stand for a port that is registered at the container address',
      { ...web, labels: { SERVICE_80_INTERNAL: 'true' } },
      [rule, `${port('s')}=8080`],
      {
        tags: { 80: [rule, `${port('s')}=8080`] },
        warnings: [
          'the Traefik router "r" follows the health of port 80, because its own port 8080 is not registered; register the port',
        ],
      },
    ],
    [
      'an ignored port is reached on all addresses',
      { publish: { 80: ['8080'], 81: ['10.1.1.1:8081'] }, labels: ignore80 },
      to80,
      via8081,
    ],
    [
      'an ignored port is reached on the registered address',
      { publish: { 80: ['10.99.0.10:8080'], 81: ['8081'] }, labels: ignore80 },
      to80,
      via8081,
    ],
    [
      'an ignored port is reached on the same binding behind -ip',
      { publish: { 80: ['10.1.1.1:8080'], 81: ['10.1.1.1:8081'] }, labels: ignore80, options: { ip: '10.2.2.2' } },
      to80,
      via8081,
    ],
    [
      'an ignored port is reached on the IPv6 binding of an IPv6 host',
      { publish: { 80: ['0.0.0.0:8079', '[::]:8080'], 81: ['8081'] }, labels: ignore80, options: ipv6Host },
      to80,
      via8081,
    ],
    [
      'an ignored port is reached on the IPv4 binding of an IPv4 host',
      { publish: { 80: ['0.0.0.0:8080', '[::]:8079'], 81: ['8081'] }, labels: ignore80 },
      to80,
      via8081,
    ],
    [
      'an ignored port on another address is not reached',
      { publish: { 80: ['10.1.1.1:8080'], 81: ['8081'] }, labels: ignore80 },
      to80,
      { tags: { 8081: [] }, warnings: [notRegistered] },
    ],
    [
      'a cluster port does not reach an unpublished port',
      { labels: { SERVICE_CLUSTER_PORTS: '81' }, options: { clusterPortAccess: 'members' } },
      to80,
      {
        tags: { 0: [] },
        warnings: [
          `label traefik.${port('s')}: port 80 is not published, so the Traefik router "r" is omitted; ${publishAdvice}`,
        ],
      },
    ],
    ...['80-81', '80/tcp'].map((value): Row => [
      `"${value}" is not a port number`,
      web,
      [rule, `${port('s')}=${value}`],
      {
        tags: { 8080: [] },
        warnings: [`label traefik.${port('s')}: "${value}" is not a port number, so the Traefik router "r" is omitted`],
      },
    ]),
    [
      'a router needs a port',
      {},
      [rule],
      {
        tags: {},
        warnings: ['the container exposes no port, so the Traefik router "r" is omitted; set loadbalancer.server.port'],
      },
    ],
    [
      'the lowest exposed port must be published',
      { expose: ['80'] },
      [rule],
      {
        tags: {},
        warnings: [
          `Traefik uses the lowest exposed port, and port 80 is not published, so the Traefik router "r" is omitted; ${publishAdvice}, or set loadbalancer.server.port`,
        ],
      },
    ],
    [
      'the lowest exposed port is not taken for a host port',
      { expose: ['80'], owner: { publish: { 81: ['80'] } }, labels: { SERVICE_PORT: '81' } },
      [rule],
      {
        tags: { 80: [] },
        warnings: [
          'Traefik uses the lowest exposed port, and port 80 is not registered, so the Traefik router "r" is omitted; register the port, or set loadbalancer.server.port',
        ],
      },
    ],
  ])('%s', expectOutcome);
});

describe("the port of Traefik's health check", () => {
  const path = `${health}.path=/up`;
  test.each<Row>([
    [
      'is kept with container addresses',
      { ...web, labels: internal },
      [path, `${health}.port=81`],
      { tags: { 80: [path, `${health}.port=81`] } },
    ],
    [
      'is replaced by a fixed host port',
      { ...twoPorts, requested: { '81/tcp': [{ HostPort: '9091' }, { HostPort: '8081' }] } },
      [path, `${health}.port=81`],
      { tags: { 8080: [path, `${health}.port=8081`], 8081: [] } },
    ],
    ["is dropped if it is the service's own", web, [path, `${health}.port=80`], { tags: { 8080: [path] } }],
    ['leaves a service definition behind', web, [`${health}.port=80`], { tags: { 8080: [`${port('s')}=8080`] } }],
    [
      'must not be dynamic',
      { ...twoPorts, requested: { '81/tcp': [{ HostPort: '' }] } },
      [path, `${health}.port=81`, 'http.services.s.loadbalancer.server.scheme=h2c'],
      {
        tags: { 8080: ['http.services.s.loadbalancer.server.scheme=h2c'], 8081: [] },
        warnings: [
          `label traefik.${health}.port: port 81 has no fixed host port at 10.99.0.10, so Traefik's health check is omitted; publish it on a fixed port, or set SERVICE_INTERNAL=true`,
        ],
      },
    ],
  ])('%s', expectOutcome);
});

describe('a container with several ports', () => {
  test.each<Row>([
    [
      'the port label has the container port if only that port has SERVICE_<port>_INTERNAL',
      { ...twoPorts, labels: { SERVICE_80_INTERNAL: 'true' } },
      [rule, `${port('s')}=80`],
      { tags: { 80: [rule, `${port('s')}=80`], 8081: [] } },
    ],
    [
      'a service without a router joins the routed one if its label names a host port',
      twoPorts,
      [rule, 'http.routers.r.service=s', `${port('s')}=80`, `${port('t')}=8081`],
      {
        tags: { 8080: [rule, 'http.routers.r.service=s', `${port('s')}=8080`, `${port('t')}=8081`], 8081: [] },
        information: [`label traefik.${port('t')}: 8081 is a host port, so the route leads to the container port 81`],
      },
    ],
  ])('%s', expectOutcome);

  test('a port that only a Traefik label names adds no suffix to the name of the other port', () => {
    const setup = { mode: 'host', expose: ['80'], options: { naming: 'when-needed' } } as const;
    expect(namesOf(mapLabels(setup, [rule, `${port('s')}=81`]))).toEqual(['one', 'one-81']);
  });
});

describe('protocols, sections and settings of one port', () => {
  const udpPort = port('s', 'udp');
  const udpRouter = 'udp.routers.u.entrypoints=E';
  const bothPorts = [`${port('a')}=80`, `${port('b')}=81`, 'http.routers.r.service=a'];

  test.each<Row>([
    [
      'a host port in a UDP service stands for the UDP port that is published there',
      { publish: { '53/udp': ['5353'], 80: ['8080'] } },
      [`${udpPort}=5353`],
      {
        tags: { 5353: ['udp', `${udpPort}=5353`], 8080: [] },
        information: [`label traefik.${udpPort}: 5353 is a host port, so the route leads to the container port 53`],
      },
    ],
    [
      'UDP services with different ports get the UDP host ports',
      { publish: { '53/udp': ['5353'], '54/udp': ['5454'], 54: ['8054'] } },
      [`${udpPort}=53`, `${port('t', 'udp')}=54`, 'udp.routers.u.service=s'],
      {
        tags: {
          5353: ['udp', 'udp.routers.u.service=s', `${udpPort}=5353`, `${port('t', 'udp')}=5454`],
          5454: ['udp'],
          8054: [],
        },
      },
    ],
    [
      'objects with the same name in different sections are separate',
      { publish: { '53/udp': ['5353'], 80: ['8080'] } },
      [`${port('s')}=80`, `${udpPort}=53`, udpRouter, rule],
      { tags: { 5353: ['udp', udpRouter, `${udpPort}=5353`], 8080: [rule, `${port('s')}=8080`] } },
    ],
    [
      'a TCP router that names the default service gets it in the TCP section',
      web,
      ['tcp.routers.t.service=w1'],
      { tags: { 8080: ['tcp.routers.t.service=w1', `${port('w1', 'tcp')}=8080`] } },
    ],
    [
      'every reference in a list is rewritten for the catalog',
      web,
      ['http.routers.r.middlewares=a@docker,b@swarm'],
      { tags: { 8080: ['http.routers.r.middlewares=a@consulcatalog,b@consulcatalog'] } },
    ],
    [
      'a service without a router may name the host port of another port',
      twoPorts,
      [`${port('a')}=80`, `${port('b')}=8081`, 'http.routers.r.service=a'],
      {
        tags: { 8080: ['http.routers.r.service=a', `${port('a')}=8080`, `${port('b')}=8081`], 8081: [] },
        information: [`label traefik.${port('b')}: 8081 is a host port, so the route leads to the container port 81`],
      },
    ],
    ...[
      { labels: internal },
      { labels: { SERVICE_80_INTERNAL: 'true', SERVICE_81_INTERNAL: 'true' } },
      { options: { internal: true } },
    ].map((setting): Row => [
      `all ports are container ports with ${JSON.stringify(setting)}`,
      { ...twoPorts, ...setting },
      bothPorts,
      { tags: { 80: ['http.routers.r.service=a', `${port('a')}=80`, `${port('b')}=81`], 81: [] } },
    ]),
    [
      'another port is translated if it is published on the same IPv6 address',
      { publish: { 80: ['[fd00::7]:8080'], 81: ['[fd00::7]:8081'] }, labels: { SERVICE_IP: 'fd00::9' } },
      bothPorts,
      { tags: { 8080: ['http.routers.r.service=a', `${port('a')}=8080`, `${port('b')}=8081`], 8081: [] } },
    ],
  ])('%s', expectOutcome);

  test('the ports that the labels add are registered in ascending order, with a suffix under each policy', () => {
    for (const naming of ['compatible', 'when-needed'] as const) {
      const mapping = mapLabels({ mode: 'host', options: { naming } }, [`${port('a')}=81`, `${port('b')}=80`]);
      expect(namesOf(mapping)).toEqual(['one-80', 'one-81']);
    }
  });

  test('a port that a label adds has a suffix beside a service without a port', () => {
    for (const naming of ['compatible', 'when-needed'] as const) {
      const setup = { mode: 'host', labels: { SERVICE_REGISTER: 'true' }, options: { naming } };
      expect(namesOf(mapLabels(setup, [`${port('a')}=80`]))).toEqual(['one-80', 'one']);
    }
  });

  test('the own ports keep their suffixes when a label adds a port', () => {
    const selected = { mode: 'host', expose: ['79'], publish: { 80: ['80'] } };
    expect(namesOf(mapLabels(selected, [`${port('a')}=81`]))).toEqual(['one-80', 'one-81']);
    const two = { mode: 'host', expose: ['79', '80'], options: { naming: 'when-needed' } } as const;
    expect(namesOf(mapLabels(two, [`${port('a')}=81`]))).toEqual(['one-79', 'one-80', 'one-81']);
  });

  test('an ignored port that a label adds does not give the own port a suffix', () => {
    const setup = { mode: 'host', expose: ['80'], labels: { SERVICE_81_IGNORE: 'yes' } };
    expect(namesOf(mapLabels(setup, [`${port('a')}=81`]))).toEqual(['one']);
  });

  test('an ignored container causes no warning about its routes', () => {
    expect(mapLabels({ ...web, labels: { SERVICE_IGNORE: 'yes' } }, [rule]).warnings).toEqual([]);
  });
});

describe('several objects of one kind', () => {
  const routers = (service: string): string[] => [
    `http.routers.q.service=${service}`,
    `http.routers.r.service=${service}`,
  ];
  const tcpRouters = ['tcp.routers.t.service=x@file', 'tcp.routers.u.service=y@file'];

  test.each<Row>([
    [
      'a service with two routers stays on its own port',
      twoPorts,
      ['http.routers.p.service=a', `${port('a')}=80`, ...routers('b'), `${port('b')}=81`],
      {
        tags: { 8080: ['http.routers.p.service=a', `${port('a')}=8080`], 8081: [...routers('b'), `${port('b')}=8081`] },
      },
    ],
    [
      'a service without a router joins one with two routers',
      twoPorts,
      [`${port('a')}=80`, ...routers('b'), `${port('b')}=81`],
      { tags: { 8080: [], 8081: [...routers('b'), `${port('a')}=8080`, `${port('b')}=8081`] } },
    ],
    [
      'two services on one port keep their routers',
      web,
      ['http.routers.q.service=a', 'http.routers.r.service=b', `${port('a')}=80`, `${port('b')}=80`],
      {
        tags: {
          8080: ['http.routers.q.service=a', 'http.routers.r.service=b', `${port('a')}=8080`, `${port('b')}=8080`],
        },
      },
    ],
    [
      'TCP routers that lead elsewhere are kept beside an HTTP route',
      web,
      [rule, ...tcpRouters],
      { tags: { 8080: [rule, ...tcpRouters] } },
    ],
    [
      'a router keeps the service of another provider that it names',
      { expose: ['80'] },
      ['http.routers.r.service=api@internal'],
      {
        tags: { 0: ['http.routers.r.service=api@internal', noBackend()] },
        information: [
          `Traefik uses the lowest exposed port, and port 80 is not published, so the Traefik service "w1" is omitted; ${publishAdvice}, or set loadbalancer.server.port`,
        ],
      },
    ],
    [
      'another port is translated to its binding on the registered address',
      { publish: { 80: ['10.1.1.2:8080'], 81: ['10.1.1.1:8081', '10.1.1.2:8082'] } },
      [`${port('a')}=80`, `${port('b')}=81`, 'http.routers.r.service=a'],
      { tags: { 8080: ['http.routers.r.service=a', `${port('a')}=8080`, `${port('b')}=8082`], 8081: [], 8082: [] } },
    ],
    [
      'a UDP service beside the TCP port with its number gets the UDP host port',
      { publish: { 53: ['8053'], '53/udp': ['5353'] } },
      [`${port('a', 'tcp')}=53`, tcpRule, `${port('b', 'udp')}=53`],
      { tags: { 8053: [tcpRule, `${port('a', 'tcp')}=8053`, `${port('b', 'udp')}=5353`], 5353: ['udp'] } },
    ],
    [
      'a service keeps all other options when its health check port is dropped',
      web,
      [`${health}.path=/`, `${health}.port=80`, `${port('s')}=80`],
      { tags: { 8080: [`${health}.path=/`, `${port('s')}=8080`] } },
    ],
  ])('%s', expectOutcome);

  test('the warning about two routers names the first one', () => {
    const labels = [...routers('a'), `${port('a')}=80`];
    expect(mapLabels({ expose: ['80'] }, labels).warnings).toEqual([
      `label traefik.${port('a')}: port 80 is not published, so the Traefik router "q" is omitted; ${publishAdvice}`,
    ]);
    expect(mapLabels({ ...twoPorts, labels: ignore80 }, labels).warnings).toEqual([follows81.replace('"r"', '"q"')]);
  });

  test('an ambiguous TCP router beside an HTTP route causes a warning', () => {
    const { warnings } = mapLabels(twoPorts, [rule, tcpRule, `${port('a', 'tcp')}=80`, `${port('b', 'tcp')}=81`]);
    expect(warnings).toEqual([expect.stringContaining('the Traefik router "t" is omitted')]);
  });

  test('no port that a label adds is listed as skipped', () => {
    const setup = { mode: 'host', expose: ['81', '82/udp'], publish: { 80: ['80'] } };
    expect(mapLabels(setup, [`${port('a')}=81`, `${port('b', 'udp')}=82`]).skipped).toEqual([]);
  });

  test('labels may name the host ports of several ports', () => {
    expect(mapLabels(twoPorts, [`${port('a')}=8080`, `${port('b')}=8081`]).skipped).toEqual([]);
  });

  test('with -internal, the number of a host port names another container port', () => {
    const mapping = mapLabels({ ...web, options: { internal: true } }, [`${port('a')}=8080`]);
    expect(mapping.services.map((service) => service.port)).toEqual(['80/tcp', '8080/tcp']);
  });
});

test.each<Row>([
  [
    'traefik.enable=false applies in any position among the labels',
    twoPorts,
    ['docker.lbswarm=true', 'enable=false'],
    { tags: { 8080: ['docker.lbswarm=true', 'enable=false'], 8081: ['docker.lbswarm=true', 'enable=false'] } },
  ],
  [
    'a UDP service that loses its only label gets a port label in its own section',
    { publish: { '53/udp': ['5353'] } },
    ['udp.services.s.loadbalancer.healthcheck.port=81'],
    {
      tags: { 5353: ['udp', `${port('s', 'udp')}=5353`] },
      warnings: [expect.stringContaining("Traefik's health check is omitted")],
    },
  ],
  [
    'a service without a router joins the first routed service that is registered',
    { publish: { 80: ['8080'], 82: ['8082'] } },
    [`${port('a')}=81`, `${port('b')}=82`, `${port('c')}=80`, 'http.routers.q.service=a', 'http.routers.r.service=b'],
    {
      tags: { 8080: [], 8082: ['http.routers.r.service=b', `${port('b')}=8082`, `${port('c')}=8080`] },
      warnings: [expect.stringContaining('the Traefik router "q" is omitted')],
    },
  ],
])('%s', expectOutcome);
