// Tests the choice of the host address, under which published container ports are registered. The cases cover an agent
// on the host and in each kind of container network.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { reportHostAddress } from '../../../../src/host/address/address-reports.ts';
import {
  decideHostAddress,
  describeHostAddress,
  type HostAddressSettings,
} from '../../../../src/host/address/index.ts';
import type { EnvironmentFacts } from '../../../../src/host/environment/index.ts';
import {
  absent,
  address,
  bridge,
  docker,
  ec2,
  ecsFile,
  ecsTask,
  host,
  hostNetwork,
  hostWith,
  network,
  published,
} from '../environment/fixtures.ts';

const open: HostAddressSettings = { advertiseAddr: null, bindAddr: '0.0.0.0', gossipPort: 8301 };
const lo = address('lo', '127.0.0.1/8');
const shop = network('shop_default', '172.17.0.2', { gateway: '172.17.0.1' });

/** The environment of an agent that runs in a Compose project's container and has access to the Docker socket. */
const compose: EnvironmentFacts = {
  ...bridge,
  docker: docker({ networkMode: 'shop_default', networks: [shop] }),
};
const onNetwork = (driver: string, gateway: string): EnvironmentFacts => ({
  ...bridge,
  docker: docker({
    networkMode: 'lan',
    networks: [network('lan', '172.17.0.2', { driver, gateway })],
    publishIgnored: driver === 'macvlan',
  }),
});

describe('the host address', () => {
  test.each<[string, EnvironmentFacts, Partial<HostAddressSettings>, string, string]>([
    ['is the interface address on a host', host, {}, '10.1.2.3', 'interface ens5'],
    ['is the bind address if the agent binds one address', host, { bindAddr: '10.1.2.99' }, '10.1.2.99', 'bind_addr'],
    [
      'is the interface address if the agent binds loopback',
      host,
      { bindAddr: '127.0.0.1' },
      '10.1.2.3',
      'interface ens5',
    ],
    ['is the interface address on the host network', hostNetwork, {}, '10.1.2.3', 'interface ens5'],
    ['can be set by flag', compose, { advertiseAddr: '10.9.9.9' }, '10.9.9.9', 'advertise_addr'],
    [
      'can be set by environment variable',
      { ...compose, variables: { PORTOLAN_ADVERTISE_ADDR: '10.9.9.9' } },
      {},
      '10.9.9.9',
      'variable PORTOLAN_ADVERTISE_ADDR',
    ],
    [
      'ignores an advertise address that belongs to the container',
      compose,
      { advertiseAddr: '172.17.0.2' },
      '172.17.0.1',
      'gateway of network shop_default',
    ],
    [
      'ignores a bind address that belongs to the container',
      compose,
      { bindAddr: '172.17.0.2' },
      '172.17.0.1',
      'gateway of network shop_default',
    ],
    ['comes from HOST_IP', { ...compose, variables: { HOST_IP: '10.5.5.5' } }, {}, '10.5.5.5', 'variable HOST_IP'],
    [
      'ignores POD_IP',
      { ...compose, variables: { POD_IP: '10.5.5.5' } },
      {},
      '172.17.0.1',
      'gateway of network shop_default',
    ],
    [
      'comes from the ECS metadata file',
      { ...compose, ecsFile: ecsFile('10.3.3.3') },
      {},
      '10.3.3.3',
      'ECS metadata file',
    ],
    [
      'comes from EC2 metadata even if the gossip port is not published',
      { ...compose, cloud: ec2('10.6.6.6') },
      {},
      '10.6.6.6',
      'cloud metadata',
    ],
    [
      "is the EC2 instance's address for an awsvpc task",
      {
        ...bridge,
        interfaces: [lo, address('eth0', '10.4.4.4/24')],
        ecsTask: ecsTask('awsvpc', '10.4.4.4'),
        cloud: ec2('10.6.6.6'),
      },
      {},
      '10.6.6.6',
      'cloud metadata',
    ],
    [
      'is the address that the gossip port is published on',
      { ...bridge, docker: docker({ networks: [shop], publishedPorts: published('10.7.7.7:8301:8301/tcp') }) },
      {},
      '10.7.7.7',
      'published port',
    ],
    [
      'is the swarm node address in an overlay network',
      {
        ...bridge,
        docker: docker(
          { networkMode: 'mesh', isSwarmTask: true, networks: [network('mesh', '10.0.1.5', { driver: 'overlay' })] },
          { swarmAddress: '10.99.0.10' },
        ),
      },
      {},
      '10.99.0.10',
      'swarm node address',
    ],
    ["is the gateway of the container's bridge", compose, {}, '172.17.0.1', 'gateway of network shop_default'],
    [
      'is the gateway even if a Docker socket proxy blocks network inspection',
      onNetwork('', '172.17.0.1'),
      {},
      '172.17.0.1',
      'gateway of network lan',
    ],
    [
      "is the gateway of the container's primary network, even if the engine lists another network first",
      {
        ...bridge,
        docker: docker({
          networkMode: 'shop_default',
          networks: [network('back', '172.18.0.2', { gateway: '172.18.0.1' }), shop],
        }),
      },
      {},
      '172.17.0.1',
      'gateway of network shop_default',
    ],
    [
      'is the docker0 address on a host that has no other network interface',
      { ...hostNetwork, interfaces: [lo, address('docker0', '172.17.0.1/16')], defaultInterface: null },
      {},
      '172.17.0.1',
      'interface docker0',
    ],
  ])('the host address %s', (_title, facts, changes, expected, source) => {
    const decision = reportHostAddress(decideHostAddress(facts, { ...open, ...changes }));
    expect([decision.ipv4, decision.source]).toEqual([expected, source]);
    expect(decision.missing).toBeUndefined();
  });

  test('the host address includes both IP families of a dual-stack bridge', () => {
    const both = network('six', '172.17.0.2', { gateway: '172.17.0.1', gatewayV6: '2001:db8:9::1' });
    const facts = { ...bridge, docker: docker({ networkMode: 'six', networks: [both] }) };
    expect(decideHostAddress(facts, open)).toMatchObject({ ipv4: '172.17.0.1', ipv6: '2001:db8:9::1' });
  });

  test.each<[string, EnvironmentFacts, 'everyone' | 'this-host']>([
    ['of a host', host, 'everyone'],
    ['from metadata', { ...compose, cloud: ec2('10.6.6.6') }, 'everyone'],
    ['of a bridge gateway', compose, 'this-host'],
    [
      'of a host whose only interface is docker0',
      { ...hostNetwork, interfaces: [lo, address('docker0', '172.17.0.1/16')], defaultInterface: null },
      'this-host',
    ],
    [
      'of the virtual machine behind Docker Desktop',
      { ...hostNetwork, docker: docker({ networkMode: 'host' }, { desktop: true }) },
      'this-host',
    ],
  ])(
    'the address %s is classified correctly as reachable from every host or only from this host',
    (_title, facts, reach) => {
      expect(decideHostAddress(facts, open).reach).toBe(reach);
    },
  );

  test.each<[string, EnvironmentFacts, RegExp, boolean]>([
    [
      'no engine responds',
      { ...bridge, docker: absent('no response within 800 ms') },
      /no response within 800 ms/,
      true,
    ],
    [
      'the engine is rootless',
      { ...bridge, docker: docker({ networks: [shop] }, { rootless: true }) },
      /rootless/,
      false,
    ],
    [
      'the container uses the host network of a rootless engine',
      { ...hostNetwork, docker: docker({ networkMode: 'host' }, { rootless: true }) },
      /rootless/,
      false,
    ],
    [
      'the engine does not manage this container',
      { ...bridge, docker: docker(null) },
      /does not manage this container/,
      false,
    ],
    ['the macvlan gateway is a router', onNetwork('macvlan', '192.168.1.1'), /no network of this container/, false],
    [
      'a host has several addresses and no default route',
      { ...host, defaultInterface: null, interfaces: [lo, address('a', '10.1.1.1/24'), address('b', '10.2.2.2/24')] },
      /Multiple private IPv4 addresses/,
      false,
    ],
  ])('the host address is reported as missing, not guessed, when %s', (_title, facts, reason, waits) => {
    const { ipv4, ipv6, missing } = decideHostAddress(facts, open);
    expect([ipv4, ipv6]).toEqual([undefined, undefined]);
    expect(missing).toMatchObject({ reason: expect.stringMatching(reason), waits });
    expect(missing!.hint).toContain('-advertise');
  });

  test("the host address is never an address of the agent's own container", async () => {
    const containerAddress = '172.17.0.2';
    const some = fc.constantFrom(containerAddress, '10.6.6.6', '127.0.0.1', '0.0.0.0');
    const environments = fc.constantFrom(
      bridge,
      compose,
      onNetwork('macvlan', '192.168.1.1'),
      onNetwork('overlay', ''),
    );
    await fc.assert(
      fc.property(environments, some, some, (facts, advertiseAddr, bindAddr) => {
        const { ipv4, missing } = decideHostAddress(facts, { ...open, advertiseAddr, bindAddr });
        expect(ipv4).not.toBe(containerAddress);
        expect(ipv4 === undefined).toBe(missing !== undefined);
      }),
    );
  });
});

test.each<[EnvironmentFacts, string]>([
  [host, '10.1.2.3 (from interface ens5, the only private IPv4 address)'],
  [compose, '172.17.0.1 (from gateway of network shop_default, reachable only from this host and its containers)'],
  [{ ...bridge, docker: absent('no response within 800 ms') }, 'unknown until the Docker daemon responds'],
  [
    { ...bridge, docker: docker(null) },
    'none (the host address for published ports cannot be determined from inside this container: the Docker daemon at unix:///var/run/docker.sock does not manage this container)',
  ],
])('case %#: the banner text is %s', (facts, expected) => {
  expect(describeHostAddress(reportHostAddress(decideHostAddress(facts, open)))).toBe(expected);
});

const onNetworks = (...networks: ReturnType<typeof network>[]): EnvironmentFacts => ({
  ...bridge,
  docker: docker({ networks }),
});

test.each<[string, EnvironmentFacts, Partial<HostAddressSettings>, object]>([
  [
    'a rootless engine does not affect an agent outside a container',
    { ...host, docker: docker(null, { rootless: true }) },
    {},
    { ipv4: '10.1.2.3' },
  ],
  [
    'Docker Desktop does not affect an agent outside a container',
    { ...host, docker: docker(null, { desktop: true }) },
    {},
    { reach: 'everyone' },
  ],
  ['other hosts reach a container on the host network', hostNetwork, {}, { reach: 'everyone' }],
  [
    'other hosts reach a configured address of Docker Desktop',
    { ...hostNetwork, docker: docker(null, { desktop: true }) },
    { advertiseAddr: '10.9.0.5' },
    { reach: 'everyone' },
  ],
  [
    "a setting may name one of the host's own interfaces",
    hostWith('eth0 10.0.0.5/24 *', 'wg0 10.8.0.5/24'),
    { advertiseAddr: '10.8.0.5' },
    { ipv4: '10.8.0.5' },
  ],
  ['HOST_IP is ignored outside a container', { ...host, variables: { HOST_IP: '10.9.0.5' } }, {}, { ipv4: '10.1.2.3' }],
  ['NODE_IP is used inside a container', { ...compose, variables: { NODE_IP: '10.9.0.5' } }, {}, { ipv4: '10.9.0.5' }],
  [
    'the bind address :: selects IPv6',
    hostWith('eth0 10.0.0.5/24 *', 'eth0 2a00::5/64'),
    { bindAddr: '::' },
    { ipv6: '2a00::5' },
  ],
  ['the bind address :: falls back to IPv4', host, { bindAddr: '::' }, { ipv4: '10.1.2.3' }],
  [
    'a host with only bridges uses the first IPv4 one',
    hostWith('docker0 fd00::1/64', 'docker0 172.17.0.1/16', 'podman0 10.88.0.1/16'),
    {},
    { ipv4: '172.17.0.1', reach: 'this-host' },
  ],
  [
    'a host without a network does not use cloud metadata',
    { ...hostWith(), cloud: ec2('10.9.0.5') },
    {},
    { source: 'none', missing: { waits: false } },
  ],
  [
    'a bridge without a gateway is skipped',
    onNetworks(network('internal', '172.19.0.2'), shop),
    {},
    { ipv4: '172.17.0.1' },
  ],
  [
    'the gateway of a macvlan network is skipped',
    onNetworks(network('lan', '10.0.0.9', { driver: 'macvlan', gateway: '10.0.0.1' }), shop),
    {},
    { ipv4: '172.17.0.1' },
  ],
  ['the default bridge needs no known driver', onNetworks({ ...shop, driver: '' }), {}, { ipv4: '172.17.0.1' }],
  [
    'a bridge may have only an IPv6 gateway',
    onNetworks(network('v6', '', { gatewayV6: 'fd00::1' })),
    {},
    { ipv6: 'fd00::1' },
  ],
  [
    'only a specific, external binding of the gossip port provides the address',
    {
      ...bridge,
      docker: docker({
        publishedPorts: published(
          '10.9.0.5:8500:8500/tcp',
          '1:8301/tcp',
          '127.0.0.1:2:8301/tcp',
          '10.0.0.5:3:8301/tcp',
        ),
      }),
    },
    {},
    { ipv4: '10.0.0.5' },
  ],
])('%s', (_title, facts, settings, expected) => {
  expect(reportHostAddress(decideHostAddress(facts, { ...open, ...settings }))).toMatchObject(expected);
});

test("the bridge's IPv6 gateway is not added to an address from another source", () => {
  const { ipv4, ipv6 } = decideHostAddress(
    { ...onNetworks({ ...shop, gatewayV6: 'fd00::1' }), cloud: ec2('10.0.0.5') },
    open,
  );
  expect([ipv4, ipv6]).toEqual(['10.0.0.5', undefined]);
});

test('neither a bridge nor a configured address restricts later detections to its interface', () => {
  expect(decideHostAddress(hostWith('docker0 172.17.0.1/16'), open).hostInterface).toBeUndefined();
  expect(decideHostAddress(host, { ...open, advertiseAddr: '10.1.2.3' }).hostInterface).toBeUndefined();
});

const undetermined = 'the host address for published ports cannot be determined';
test.each<[string, EnvironmentFacts, string]>([
  [
    'a host has only a bridge that is down',
    { ...hostWith(), interfaces: [{ ...address('docker0', '172.17.0.1/16'), up: false }] },
    `${undetermined}: No private IPv4 address found. Configure one with 'bind' and/or 'advertise'`,
  ],
  [
    'the gateway is link-local',
    onNetworks({ ...shop, gateway: '169.254.1.1' }),
    `${undetermined} from inside this container: network mode bridge`,
  ],
  [
    'a container has no bridge',
    onNetworks(),
    `${undetermined} from inside this container: no network of this container uses the host as its gateway (Docker reports network mode default)`,
  ],
  [
    'the engine has failed without a reason',
    { ...bridge, docker: absent('') },
    `${undetermined} from inside this container`,
  ],
])('the reason for a missing host address if %s', (_title, facts, reason) => {
  expect(decideHostAddress(facts, open)).toMatchObject({ detail: '', reach: 'everyone', missing: { reason } });
});

test('a detected address names its interface, and a later detection explains the loss of that interface', () => {
  const { hostInterface } = decideHostAddress(host, open);
  expect(hostInterface).toEqual({ name: 'ens5', family: 4, address: '10.1.2.3', prefixLength: 24 });
  expect(decideHostAddress(host, open, hostInterface).detail).toBe('it was already in use');
  expect(decideHostAddress(hostWith('eth1 10.9.0.5/24'), open, hostInterface).missing?.reason).toBe(
    `${undetermined}: ens5 has lost the address 10.1.2.3`,
  );
});

test('a bridge without an IPv6 gateway provides no IPv6 address', () => {
  expect(reportHostAddress(decideHostAddress(compose, open))).not.toHaveProperty('ipv6');
});

test('the banner shows the IPv4 address of a dual-stack gateway', () => {
  const report = reportHostAddress(decideHostAddress(onNetworks({ ...shop, gatewayV6: 'fd00::1' }), open));
  expect(describeHostAddress(report)).toMatch(/^172\.17\.0\.1 /);
});

test('the address of a container bridge is explained as such', () => {
  expect(decideHostAddress(hostWith('docker0 172.17.0.1/16'), open).detail).toBe('a container bridge');
});

test('other hosts reach a container on the host network of an engine that is not Docker Desktop', () => {
  expect(decideHostAddress({ ...hostNetwork, docker: docker({ networkMode: 'host' }) }, open).reach).toBe('everyone');
});

test('a container on the host network does not consider the sources of container networks', () => {
  const facts = { ...hostNetwork, cloud: ec2('10.6.6.6') };
  const skipped = decideHostAddress(facts, open).candidates.filter(
    ({ detail }) => detail === 'the agent uses the host network',
  );
  expect(skipped.map(({ origin }) => origin.kind)).toEqual([
    'ecs-file',
    'cloud-metadata',
    'published-port',
    'swarm-node',
    'gateway',
  ]);
});

test.each([
  [{ ipv4: '10.1.2.3', ipv6: '2001:db8::5', detail: 'a reason' }, '10.1.2.3 (from a source, a reason)'],
  [{ ipv6: '2001:db8::5', detail: '' }, '2001:db8::5 (from a source)'],
])('the banner describes %j as "%s"', (report, expected) => {
  expect(describeHostAddress({ ...report, source: 'a source', reach: 'everyone', candidates: [] })).toBe(expected);
});

test('if the primary network is no bridge, the gateway of the first bridge is used', () => {
  const networks = [shop, network('later', '172.18.0.2', { gateway: '172.18.0.1' })];
  expect(decideHostAddress({ ...bridge, docker: docker({ networkMode: 'other', networks }) }, open).ipv4).toBe(
    '172.17.0.1',
  );
});

test('a container whose engine has not been queried waits for it', () => {
  expect(decideHostAddress(bridge, open).missing?.waits).toBe(true);
});
