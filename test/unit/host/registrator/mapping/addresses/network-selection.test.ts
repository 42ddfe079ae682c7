// Tests which network provides a container's address, and which networks count as a LAN.
import { describe, expect, test } from 'vitest';
import { endpointsOf } from '../../../../../helpers/components/registrator.ts';
import { type Container, explanationOf, inCompose, mapSetup, type Setup, web } from '../support.ts';

const two = { a: {}, b: {} };
const traefik = { tagsFromLabels: ['team', 'traefik.'] };
const forTraefik = { 'traefik.docker.network': 'b' };

describe('with container addresses', () => {
  test.each<[string, Setup, choice: string, warnings?: string[]]>([
    [
      'SERVICE_NETWORK takes precedence over -network',
      { attached: two, labels: { SERVICE_NETWORK: 'b' }, options: { networks: ['a'] } },
      'b: label SERVICE_NETWORK',
    ],
    ['an empty SERVICE_NETWORK is ignored', { attached: two, labels: { SERVICE_NETWORK: '' } }, 'a: its network mode'],
    [
      'a Compose network may be named without its project',
      { attached: { a: {}, shop_b: {} }, labels: { ...inCompose, SERVICE_NETWORK: 'b' } },
      'shop_b: label SERVICE_NETWORK',
    ],
    [
      'the exact name takes precedence over that of the Compose network',
      { attached: { shop_b: {}, b: {} }, labels: { ...inCompose, SERVICE_NETWORK: 'b' } },
      'b: label SERVICE_NETWORK',
    ],
    [
      'a missing network causes a warning, and the next rule applies',
      { attached: { b: {}, a: {} }, labels: { SERVICE_NETWORK: 'c' }, options: { networks: ['a'] } },
      'a: -network',
      ['label SERVICE_NETWORK: not attached to network "c" (attached: a, b)'],
    ],
    [
      'the first attached network of -network is used',
      { attached: two, options: { networks: ['c', 'b', 'a'] } },
      'b: -network',
    ],
    [
      "Traefik's label takes precedence over -network",
      { attached: two, labels: forTraefik, options: { ...traefik, networks: ['a'] } },
      'b: label traefik.docker.network',
    ],
    [
      "Traefik's label for Docker takes precedence over that for Swarm",
      { attached: two, labels: { ...forTraefik, 'traefik.swarm.network': 'a' }, options: traefik },
      'b: label traefik.docker.network',
    ],
    [
      "SERVICE_NETWORK overrides Traefik's label with a warning",
      { attached: two, labels: { ...forTraefik, SERVICE_NETWORK: 'a' }, options: traefik },
      'a: label SERVICE_NETWORK',
      [
        'label traefik.docker.network is overridden by label SERVICE_NETWORK, so Traefik must be attached to network "a"',
      ],
    ],
    [
      "Traefik's label replaces a missing SERVICE_NETWORK",
      { attached: two, labels: { ...forTraefik, SERVICE_NETWORK: 'c' }, options: traefik },
      'b: label traefik.docker.network',
      ['label SERVICE_NETWORK: not attached to network "c" (attached: a, b)'],
    ],
    [
      "Traefik's label has no effect unless it is copied to the tags",
      { attached: two, labels: forTraefik, options: { tagsFromLabels: ['docker.'] } },
      'a: its network mode',
    ],
    [
      "Traefik's label has no effect if Traefik is disabled",
      { attached: two, labels: { ...forTraefik, 'traefik.enable': 'false' }, options: traefik },
      'a: its network mode',
    ],
    [
      'an internal network is avoided despite its priority',
      { attached: { a: { Internal: true, GwPriority: 1 }, b: {} } },
      'b: its only network that is not internal',
    ],
    [
      'the gateway priority takes precedence over the network mode',
      { attached: { a: {}, b: { GwPriority: 1 } } },
      'b: the highest gateway priority',
    ],
    ['the network mode takes precedence over the name', { attached: { b: {}, a: {} } }, 'b: its network mode'],
    [
      'the name decides among the networks with the highest priority',
      { attached: { a: {}, c: { GwPriority: 1 }, b: { GwPriority: 1 } } },
      'b: the first of its networks by name',
    ],
    [
      'a top-level address belongs to the default bridge',
      { inspect: { NetworkSettings: { IPAddress: '172.17.0.9' } } },
      'bridge: its only network',
    ],
    [
      'the top-level address is ignored if the engine lists a network',
      { inspect: { NetworkSettings: { IPAddress: '172.17.0.9', Networks: { a: { IPAddress: '10.0.1.2' } } } } },
      'a: its only network',
    ],
  ])('%s', (_title, setup, choice, warnings = []) => {
    const mapping = mapSetup({ expose: ['80'], ...setup, options: { internal: true, ...setup.options } });
    expect([explanationOf(mapping, 'address')![1], mapping.warnings]).toEqual([
      `-internal; network ${choice}`,
      warnings,
    ]);
  });
});

describe('an exposed port is registered at a LAN address', () => {
  const hidden = { Driver: 'hidden' };
  const lan = { Driver: 'macvlan' };
  test.each<[string, Setup, string[]]>([
    ['on a network with an unknown driver and no port map', { attached: { a: hidden }, runtime: {} }, ['10.0.1.2:80']],
    ['not if Docker lists its ports', { attached: { a: hidden } }, []],
    ['not on Podman, which omits them', { attached: { a: hidden }, runtime: {}, engine: { podman: true } }, []],
    ['not on the default bridge', { runtime: {} }, []],
    ...['bridge', 'overlay', 'host', 'null', 'none', ''].map((Driver): [string, Setup, string[]] => [
      `not with the driver "${Driver}"`,
      { attached: { a: { Driver } }, runtime: {} },
      [],
    ]),
    ['not if a port is published', { ...web, attached: { a: {}, lan } }, ['10.99.0.10:8080']],
    [
      'not if a label requests a service without a port',
      { attached: { a: {}, lan }, labels: { SERVICE_REGISTER: 'true' } },
      ['10.99.0.10:0'],
    ],
    [
      'despite that label if the container is only on the LAN',
      { attached: { lan }, runtime: {}, labels: { SERVICE_REGISTER: 'true' } },
      ['10.0.1.2:80'],
    ],
    [
      'not if SERVICE_IP and SERVICE_PORT give an endpoint',
      { attached: { a: {}, lan }, labels: { SERVICE_IP: '10.3.3.3', SERVICE_PORT: '81' } },
      ['10.3.3.3:81'],
    ],
    [
      'not if variables give that endpoint',
      { attached: { a: {}, lan }, env: ['SERVICE_IP=10.3.3.3', 'SERVICE_PORT=81'] },
      ['10.3.3.3:81'],
    ],
    ['with SERVICE_PORT', { attached: { a: {}, lan }, labels: { SERVICE_PORT: '80' } }, ['10.0.2.2:80']],
    ['with SERVICE_IP', { attached: { a: {}, lan }, labels: { SERVICE_IP: '10.3.3.3' } }, ['10.3.3.3:80']],
  ])('%s', (_title, setup, endpoints) => {
    expect(endpointsOf(mapSetup({ expose: ['80'], ...setup }))).toEqual(endpoints.map((each) => `one ${each}`));
  });
});

describe("a container that shares a network is registered at the address that the network's owner would get", () => {
  const internal = { SERVICE_INTERNAL: 'true' };
  const routed = { Options: { 'com.docker.network.bridge.gateway_mode_ipv4': 'routed' } };

  test.each<[string, Container, labels: Record<string, string>, endpoints: string[]]>([
    ['the network mode selects a network', { attached: two, mode: 'b' }, internal, ['one 10.0.2.2:80']],
    [
      "SERVICE_NETWORK names a network of the owner's Compose project",
      { attached: { a: {}, shop_b: {} }, labels: inCompose },
      { ...internal, SERVICE_NETWORK: 'b' },
      ['one 10.0.2.2:80'],
    ],
    [
      'a port is published in routed mode',
      { attached: { a: {}, b: routed }, runtime: { '80/tcp': [{ HostIp: '0.0.0.0', HostPort: '' }] } },
      {},
      ['one 10.0.2.2:80'],
    ],
    ['one network is a LAN', { attached: { a: {}, b: { Driver: 'macvlan' } } }, {}, ['one 10.0.2.2:80']],
    [
      'a network that cannot be inspected lists ports',
      { attached: { a: { Driver: 'hidden' } }, expose: ['80'] },
      {},
      [],
    ],
    [
      'SERVICE_REGISTER is set on a LAN, and the engine lists ports',
      { attached: { a: { Driver: 'macvlan' } }, expose: ['80'] },
      { SERVICE_REGISTER: 'true' },
      ['one 10.99.0.10:0'],
    ],
  ])('if %s', (_title, owner, labels, endpoints) => {
    const options = { nameFrom: ['image'] } as const;
    const alone = mapSetup({ ...owner, expose: ['80'], labels: { ...owner.labels, ...labels }, options });
    const sharing = mapSetup({ owner, expose: ['80'], labels, options });
    expect([endpointsOf(alone), endpointsOf(sharing)]).toEqual([endpoints, endpoints]);
  });
});

describe.each<[string, Setup, onContainer: string[], onHost: string[]]>([
  [
    'two host ports',
    { publish: { 80: ['8080', '8081'] } },
    ['one 172.17.0.2:80'],
    ['one 10.99.0.10:8080', 'one 10.99.0.10:8081'],
  ],
  [
    'a bridge and a LAN',
    { expose: ['80'], attached: { a: {}, b: { Driver: 'macvlan' } } },
    ['one 10.0.1.2:80'],
    ['one 10.0.2.2:80'],
  ],
  ['no host port', { expose: ['80'] }, ['one 172.17.0.2:80'], []],
])('for a port with %s', (_title, setup, onContainer, onHost) => {
  test.each([true, false])('the most specific setting decides, if it sets internal to %s', (value) => {
    const [given, opposite] = [String(value), String(!value)];
    const settings: Setup[] = [
      { options: { internal: value } },
      { options: { internal: !value }, labels: { SERVICE_INTERNAL: given } },
      { options: { internal: !value }, labels: { SERVICE_INTERNAL: opposite, SERVICE_80_INTERNAL: given } },
      { options: { internal: value }, labels: { SERVICE_81_INTERNAL: opposite } },
    ];
    const endpoints = settings.map((each) => endpointsOf(mapSetup({ ...setup, ...each })));
    expect(endpoints).toEqual(settings.map(() => (value ? onContainer : onHost)));
  });
});

test.each<[string, Setup, string]>([
  ['a LAN', { attached: { a: {}, b: { Driver: 'macvlan', Internal: false } } }, 'one 10.0.2.2:80'],
  [
    'the preferred network',
    { attached: { a: { Internal: true }, b: { Internal: false } }, options: { internal: true } },
    'one 10.0.2.2:80',
  ],
])('a network with Internal=false, as Docker reports it, can be %s', (_title, setup, endpoint) => {
  expect(endpointsOf(mapSetup({ expose: ['80'], ...setup }))).toEqual([endpoint]);
});

test('a container on a LAN is registered at its host ports if it publishes several', () => {
  const attached = { a: {}, b: { Driver: 'macvlan' } };
  expect(endpointsOf(mapSetup({ attached, publish: { 80: ['8080'], 81: ['8081'] } }))).toEqual([
    'one-80 10.99.0.10:8080',
    'one-81 10.99.0.10:8081',
  ]);
});

test('a port may be published in routed mode on several networks', () => {
  const routed = { Options: { 'com.docker.network.bridge.gateway_mode_ipv4': 'routed' } };
  const runtime = { '80/tcp': [{ HostIp: '0.0.0.0', HostPort: '' }] };
  expect(endpointsOf(mapSetup({ attached: { a: routed, b: routed }, runtime }))).toEqual(['one 10.0.1.2:80']);
});
