// Tests the choice of the advertise address, with cases for each source, and the resulting warnings.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { whyNotAdvertisable } from '../../../../src/host/address/address-rules.ts';
import {
  type AdvertiseSettings,
  decideAdvertise,
  isDecidedBySettings,
  reportAdvertise,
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
  network,
  published,
  publishedBridge,
  settings,
} from '../environment/fixtures.ts';

const lo = address('lo', '127.0.0.1/8');
const pod = { KUBERNETES_SERVICE_HOST: '10.96.0.1' };

describe('address source priority', () => {
  test.each<[string, EnvironmentFacts, Partial<AdvertiseSettings>, string | null, string]>([
    // In these cases, the address comes from the agent's settings.
    [
      'the advertise flag has the highest priority',
      publishedBridge,
      { advertiseAddr: '10.9.9.9' },
      '10.9.9.9',
      'advertise_addr',
    ],
    [
      'a loopback address from the flag is accepted',
      host,
      { advertiseAddr: '127.0.0.1' },
      '127.0.0.1',
      'advertise_addr',
    ],
    ['a bind address is advertised', host, { bindAddr: '10.1.2.99' }, '10.1.2.99', 'bind_addr'],
    [
      'the advertise flag overrides the bind address',
      host,
      { bindAddr: '10.1.2.99', advertiseAddr: '10.9.9.9' },
      '10.9.9.9',
      'advertise_addr',
    ],
    // In these cases, the address comes from an environment variable.
    [
      'PORTOLAN_ADVERTISE_ADDR overrides the bind address',
      { ...host, variables: { PORTOLAN_ADVERTISE_ADDR: '10.5.5.5' } },
      { bindAddr: '10.1.2.99' },
      '10.5.5.5',
      'variable PORTOLAN_ADVERTISE_ADDR',
    ],
    [
      'HOST_IP is used in a container',
      { ...bridge, variables: { HOST_IP: '10.5.5.5', NODE_IP: '10.5.5.6' } },
      {},
      '10.5.5.5',
      'variable HOST_IP',
    ],
    [
      'NODE_IP is used in a container',
      { ...bridge, variables: { NODE_IP: '10.5.5.6' } },
      {},
      '10.5.5.6',
      'variable NODE_IP',
    ],
    [
      'POD_IP is used in a pod',
      { ...bridge, variables: { ...pod, POD_IP: '10.5.5.7' } },
      {},
      '10.5.5.7',
      'variable POD_IP',
    ],
    [
      'HOST_IP is ignored outside a container',
      { ...host, variables: { HOST_IP: '10.5.5.5' } },
      {},
      '10.1.2.3',
      'interface ens5',
    ],
    [
      'a loopback HOST_IP is rejected',
      { ...hostNetwork, variables: { HOST_IP: '127.0.0.1' } },
      {},
      '10.1.2.3',
      'interface ens5',
    ],
    // In these cases, the agent is not behind NAT, so it can advertise one of its own addresses.
    ['a host with one private address advertises it', host, {}, '10.1.2.3', 'interface ens5'],
    ["a container on the host network advertises the host's address", hostNetwork, {}, '10.1.2.3', 'interface ens5'],
    [
      'the default route selects among several private addresses',
      { ...host, interfaces: [lo, address('eth1', '192.168.7.1/24'), address('ens5', '10.1.2.3/24')] },
      {},
      '10.1.2.3',
      'interface ens5',
    ],
    [
      'without a default route, the address outside the Docker bridge is chosen',
      { ...hostNetwork, defaultInterface: null },
      {},
      '10.1.2.3',
      'interface ens5',
    ],
    [
      'no address is chosen if there are several private addresses and no default route',
      { ...host, defaultInterface: null, interfaces: [lo, address('a', '10.1.1.1/24'), address('b', '10.2.2.2/24')] },
      {},
      null,
      '',
    ],
    [
      'a single public address is chosen',
      { ...host, interfaces: [lo, address('ens5', '8.8.4.4/24')] },
      {},
      '8.8.4.4',
      'interface ens5',
    ],
    [
      'bind :: selects the public IPv6 address',
      { ...host, interfaces: [...host.interfaces, address('ens5', 'fe80::1/64'), address('ens5', '2600:1f18::7/64')] },
      { bindAddr: '::' },
      '2600:1f18::7',
      'interface ens5',
    ],
    [
      'loopback is used if there is no other interface',
      { ...host, interfaces: [lo], defaultInterface: null },
      {},
      '127.0.0.1',
      'interface lo',
    ],
    ['no address is chosen without interfaces', { ...host, interfaces: [], defaultInterface: null }, {}, null, ''],
    [
      'a link-local address is rejected',
      { ...host, interfaces: [lo, address('ens5', '169.254.3.4/16')] },
      {},
      null,
      '',
    ],
    [
      'a container on macvlan advertises its own address',
      {
        ...bridge,
        interfaces: [lo, address('eth0', '192.168.1.50/24')],
        docker: docker({ networkMode: 'lan', publishIgnored: true }),
      },
      {},
      '192.168.1.50',
      'interface eth0',
    ],
    [
      'an awsvpc task uses its interface address',
      { ...bridge, interfaces: [lo, address('eth0', '10.4.4.4/24')], ecsTask: ecsTask('awsvpc', '10.4.4.4') },
      {},
      '10.4.4.4',
      'interface eth0',
    ],
    [
      'an awsvpc task uses the task endpoint if no interface has an address',
      { ...bridge, interfaces: [], defaultInterface: null, ecsTask: ecsTask('awsvpc', '10.4.4.4') },
      {},
      '10.4.4.4',
      'ECS task metadata',
    ],
    [
      'the address in a swarm overlay network is preferred to the address in the gateway bridge network',
      {
        ...bridge,
        interfaces: [lo, address('eth0', '10.0.1.5/24'), address('eth1', '172.18.0.3/16')],
        defaultInterface: 'eth1',
        docker: docker(
          {
            networkMode: 'mesh',
            isSwarmTask: true,
            networks: [
              network('ingress', '10.0.0.9', { driver: 'overlay' }),
              network('mesh', '10.0.1.5', { driver: 'overlay' }),
            ],
          },
          { swarmAddress: '10.99.0.10' },
        ),
      },
      {},
      '10.0.1.5',
      'network mesh',
    ],
    [
      'a Kubernetes pod advertises its own interface address',
      { ...bridge, interfaces: [lo, address('eth0', '10.244.1.5/24')], variables: pod },
      {},
      '10.244.1.5',
      'interface eth0',
    ],
    // In these cases, the address comes from the ECS metadata file.
    [
      'the address in the ECS metadata file is used',
      { ...bridge, ecsFile: ecsFile('10.3.3.3') },
      {},
      '10.3.3.3',
      'ECS metadata file',
    ],
    [
      'the ECS metadata file overrides the instance metadata',
      { ...bridge, ecsFile: ecsFile('10.3.3.3'), cloud: ec2('10.6.6.6') },
      {},
      '10.3.3.3',
      'ECS metadata file',
    ],
    [
      'cloud metadata is used if an old ECS agent omits the host address from the file',
      { ...bridge, ecsFile: ecsFile(undefined), cloud: ec2('10.6.6.6') },
      {},
      '10.6.6.6',
      'cloud metadata',
    ],
    // For a bridge task, the ECS task endpoint reports only the container's bridge address, so it must not be used.
    [
      'the task endpoint is not used for a bridge task',
      { ...bridge, ecsTask: ecsTask('bridge', '172.17.0.2'), cloud: ec2('10.6.6.6') },
      {},
      '10.6.6.6',
      'cloud metadata',
    ],
    // In these cases, the cloud provider's instance metadata has an address.
    [
      'the address in the EC2 metadata is used',
      { ...bridge, cloud: ec2('10.6.6.6') },
      {},
      '10.6.6.6',
      'cloud metadata',
    ],
    [
      'EC2 local-ipv4 is not used for an awsvpc task',
      {
        ...bridge,
        interfaces: [lo, address('eth0', '10.4.4.4/24')],
        ecsTask: ecsTask('awsvpc', '10.4.4.4'),
        cloud: ec2('10.6.6.6'),
      },
      {},
      '10.4.4.4',
      'interface eth0',
    ],
    [
      'the metadata address is skipped if the gossip port is known to be unpublished',
      { ...bridge, docker: docker({}), cloud: ec2('10.6.6.6') },
      {},
      '172.17.0.2',
      'interface eth0',
    ],
    // In these cases, the gossip port is published on a specific host address.
    [
      'the address that the gossip port is published on is chosen',
      { ...bridge, docker: docker({ publishedPorts: published('10.7.7.7:8301:8301/tcp', '10.7.7.7:8301:8301/udp') }) },
      {},
      '10.7.7.7',
      'published port',
    ],
    [
      'a port binding on loopback is rejected',
      { ...bridge, docker: docker({ publishedPorts: published('127.0.0.1:8301:8301/tcp') }) },
      {},
      '172.17.0.2',
      'interface eth0',
    ],
    // In this case, the host is a swarm node.
    [
      'the swarm node address is used',
      {
        ...bridge,
        docker: docker({ publishedPorts: published('8301:8301/tcp', '8301:8301/udp') }, { swarmAddress: '10.99.0.10' }),
      },
      {},
      '10.99.0.10',
      'swarm node address',
    ],
    // In this case, no other source has an address, so the container's own address is the fallback.
    ['a bridge container without other sources uses its own address', bridge, {}, '172.17.0.2', 'interface eth0'],
  ])('%s', (_title, facts, changes, expected, source) => {
    const decision = reportAdvertise(decideAdvertise(facts, { ...settings, ...changes }));
    expect([decision.address, decision.source]).toEqual([expected, source]);
    expect(decision.error === null).toBe(expected !== null);
  });

  test("the error for multiple private addresses uses Consul's wording and lists them", () => {
    const facts = {
      ...host,
      defaultInterface: null,
      interfaces: [lo, address('a', '10.1.1.1/8'), address('b', '10.2.2.2/8')],
    };
    expect(decideAdvertise(facts, settings).error).toBe(
      "Multiple private IPv4 addresses found (10.1.1.1 on a, 10.2.2.2 on b). Please configure one with 'bind' and/or 'advertise'",
    );
  });

  test('lower-priority addresses are listed as alternatives, best first', () => {
    const facts = { ...bridge, ecsFile: ecsFile('10.3.3.3'), cloud: ec2('10.6.6.6') };
    expect(reportAdvertise(decideAdvertise(facts, settings)).alternatives).toEqual([
      { address: '10.6.6.6', source: 'cloud metadata' },
      { address: '172.17.0.2', source: 'interface eth0' },
    ]);
  });

  test('exactly one source is chosen for any combination of probe results', async () => {
    const some = fc.constantFrom('10.6.6.6', '127.0.0.1', '0.0.0.0', '169.254.1.1', 'text', '2001:db8::1');
    await fc.assert(
      fc.property(fc.constantFrom(host, bridge, hostNetwork, publishedBridge), some, some, (base, file, cloud) => {
        const facts = { ...base, ecsFile: ecsFile(file, []), cloud: ec2(cloud) };
        const decision = reportAdvertise(decideAdvertise(facts, settings));
        expect(decision.candidates.filter(({ verdict }) => verdict === 'chosen')).toHaveLength(1);
        expect(whyNotAdvertisable(decision.address!)).toBeUndefined();
        for (const { address } of decision.alternatives) expect(whyNotAdvertisable(address)).toBeUndefined();
      }),
    );
  });
});

test.each<[string, EnvironmentFacts, string, string[]]>([
  ['interface ens5', host, '10.1.2.3', ['the only private IPv4 address']],
  [
    'cloud metadata',
    { ...bridge, cloud: ec2('10.6.6.6') },
    '10.6.6.6',
    ['EC2 instance metadata v2', 'network mode bridge: 172.17.0.2 on eth0 is an address of a container bridge'],
  ],
  [
    'ECS metadata file',
    { ...bridge, ecsFile: ecsFile('10.3.3.3') },
    '10.3.3.3',
    ['HostPrivateIPv4Address', 'network mode bridge: ECS metadata reports bridge'],
  ],
  ['variable PORTOLAN_ADVERTISE_ADDR', { ...host, variables: { PORTOLAN_ADVERTISE_ADDR: '10.5.5.5' } }, '10.5.5.5', []],
])('the report explains an address from the source "%s"', (source, facts, address, why) => {
  expect(reportAdvertise(decideAdvertise(facts, settings))).toMatchObject({ address, source, why });
});

describe('warnings', () => {
  const texts = (facts: EnvironmentFacts, changes: Partial<AdvertiseSettings> = {}) =>
    decideAdvertise(facts, { ...settings, ...changes }).warnings.map(({ text }) => text);

  test('there are no warnings on a host, on the host network, or with published ports and a detected address', () => {
    for (const facts of [host, hostNetwork, { ...publishedBridge, cloud: ec2('10.6.6.6') }]) {
      expect(texts(facts)).toEqual([]);
    }
  });

  test('an agent with gossip disabled gets no port warnings, and advertises the host address even if no port is published', () => {
    const facts = { ...bridge, docker: docker({}), cloud: ec2('10.6.6.6') };
    const decision = decideAdvertise(facts, { ...settings, ports: { serfLan: 0, serfWan: 0, server: 0 } });
    expect(decision).toMatchObject({ address: '10.6.6.6', warnings: [], ports: {} });
    expect(decideAdvertise(facts, settings).address).toBe('172.17.0.2');
  });

  test('there are no warnings behind NAT with a configured address and both ports published', () => {
    expect(texts(publishedBridge, { advertiseAddr: '10.9.9.9' })).toEqual([]);
  });

  test.each<[string, EnvironmentFacts, Partial<AdvertiseSettings>, RegExp]>([
    ['a bridge address is advertised', bridge, {}, /172\.17\.0\.2 is an address inside the container network/],
    [
      'a bridge address is advertised by flag',
      publishedBridge,
      { advertiseAddr: '172.17.0.2' },
      /172\.17\.0\.2 is an address inside the container network/,
    ],
    [
      'the gossip port is not published',
      { ...bridge, docker: docker({}) },
      { advertiseAddr: '10.9.9.9' },
      /8301 is not published/,
    ],
    [
      'the gossip port is not published for UDP',
      { ...bridge, docker: docker({ publishedPorts: published('8301:8301/tcp') }), cloud: ec2('10.6.6.6') },
      {},
      /published for TCP only/,
    ],
    [
      'the gossip port is published on loopback only',
      {
        ...bridge,
        docker: docker({ publishedPorts: published('127.0.0.1:8301:8301/tcp', '127.0.0.1:8301:8301/udp') }),
      },
      {},
      /published on 127\.0\.0\.1 only/,
    ],
    [
      'the network mode is unknown',
      { ...bridge, interfaces: [lo, address('eth0', '10.50.0.2/24')] },
      {},
      /network mode is unknown/,
    ],
    [
      'the network mode is none',
      { ...bridge, interfaces: [lo], defaultInterface: null },
      {},
      /loopback is the only interface/,
    ],
    [
      'the request for the EC2 metadata token timed out',
      { ...bridge, metadataTokenTimedOut: true, cloud: absent('x') },
      {},
      /hop limit of 1/,
    ],
    [
      'the engine is rootless',
      {
        ...bridge,
        docker: docker({ publishedPorts: published('8301:8301/tcp', '8301:8301/udp') }, { rootless: true }),
      },
      {},
      /rootless/,
    ],
    [
      'PORTOLAN_ADVERTISE_ADDR is not an IP address',
      { ...host, variables: { PORTOLAN_ADVERTISE_ADDR: 'box' } },
      {},
      /"box" is not an IP address/,
    ],
  ])('a warning is given when %s', (_title, facts, changes, expected) => {
    const { warnings } = decideAdvertise(facts, { ...settings, ...changes });
    const warning = warnings.find(({ text }) => expected.test(text));
    expect(warning, JSON.stringify(warnings)).toBeDefined();
    expect(warning!.fix.length).toBeGreaterThan(10);
  });
});

describe('advertised ports', () => {
  test('the advertised ports are the published ports if those differ from the bound ports', () => {
    const facts = {
      ...bridge,
      docker: docker({ publishedPorts: published('18301:8301/tcp', '18301:8301/udp', '8300:8300/tcp') }),
    };
    const ports = { serfLan: 8301, serfWan: 0, server: 8300 };
    expect(decideAdvertise(facts, { ...settings, ports, advertiseAddr: '10.9.9.9' }).ports).toEqual({ serfLan: 18301 });
  });

  test.each([
    ["the container's own address is advertised", '172.17.0.2', []],
    ['the bound port is published too', '10.9.9.9', ['8301:8301/tcp', '8301:8301/udp']],
  ])('the advertised ports are the bound ports if %s', (_title, advertiseAddr, more) => {
    const publishedPorts = published('18301:8301/tcp', '18301:8301/udp', ...more);
    const facts = { ...bridge, docker: docker({ publishedPorts }) };
    expect(decideAdvertise(facts, { ...settings, advertiseAddr }).ports).toEqual({});
  });

  test('without NAT, the agent advertises the ports that it binds', () => {
    const facts = { ...hostNetwork, docker: docker({ networkMode: 'host', publishedPorts: published('1:8301/tcp') }) };
    expect(decideAdvertise(facts, settings).ports).toEqual({});
  });
});

test('the environment does not need to be probed if the settings or PORTOLAN_ADVERTISE_ADDR contain an address', () => {
  expect(isDecidedBySettings(settings, {})).toBe(false);
  expect(isDecidedBySettings({ ...settings, bindAddr: '::' }, { HOST_IP: '10.0.0.1' })).toBe(false);
  expect(isDecidedBySettings({ ...settings, bindAddr: '10.0.0.1' }, {})).toBe(true);
  expect(isDecidedBySettings({ ...settings, advertiseAddr: '10.0.0.1' }, {})).toBe(true);
  expect(isDecidedBySettings(settings, { PORTOLAN_ADVERTISE_ADDR: '10.0.0.1' })).toBe(true);
});
