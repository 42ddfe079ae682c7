// Tests `doctor NAME` for instances that are registered with their address on a Docker network.
import { describe, expect, test } from 'vitest';
import { container, diagnose, instance, reported, resolver, type Scene, virtual } from './scene.ts';

const address = '172.19.0.5';
const firewallAdvice = /firewall|DOCKER-USER|iptables|nft /;
const withoutIcc = { Options: { 'com.docker.network.bridge.enable_icc': 'false' } };
const dropped = { [`${virtual}:80`]: 'timed out', [`${address}:80`]: 'timed out' } as const;

interface Layout {
  readonly node?: string;
  readonly driver?: string;
  /** False stands for an ordinary network, and for an agent that does not report the kind. */
  readonly isReported?: boolean;
  readonly hasGateway?: boolean;
}

/** Returns a scene in which `db-1` is registered with its address on the network `other`. */
function sceneOf(layout: Layout, changes: Scene = {}): Scene {
  const { node = 'h1', driver = 'bridge', isReported = true, hasGateway = true } = layout;
  const db = instance('db', { service: { Address: address, Port: 80 } });
  const internalNetwork = isReported ? { name: 'other', driver } : undefined;
  const services = [{ id: db.Service.ID, name: 'db', address, port: 80, containerPort: '80/tcp', internalNetwork }];
  const containers = [reported('db-1', { services })];
  const report = { node, status: 'alive', omittedContainers: 0, containers, engineErrors: [], exits: [], changes: [] };
  const gateways = [resolver, ...(hasGateway ? ['172.19.0.1'] : [])];
  const interfaces = gateways.map((each, index) => ({ name: `docker${index}`, address: each, prefixLength: 16 }));
  return {
    instances: [{ ...db, Node: { ...db.Node, Node: node } }],
    listens: ['0.0.0.0:80'],
    neighbors: node === 'h1' ? [container('db-1', { networks: { other: address } })] : [],
    networks: { other: { Internal: isReported } },
    names: { 'db.service.consul': [address] },
    fromCaller: dropped,
    fromHost: hasGateway && node === 'h1' ? {} : dropped,
    hostSystem: { interfaces: () => interfaces as never },
    records: { h1: { source: '172.18.0.2', events: ['routed'] } },
    api: {
      'internal/ui/hosts': { isSupported: true, hosts: [{ ...report, problems: [] }] },
      'agent/registrator': {
        engines: [{ status: { engine: { state: 'up' } }, containers: node === 'h1' ? containers : [] }],
      },
    },
    ...changes,
  };
}

test("the suggested test names a local container before the leader has its host's report of it", async () => {
  const scene = sceneOf({}, { from: undefined });
  const lists = { containers: [], engineErrors: [], exits: [], changes: [], problems: [] };
  const outdated = { node: 'h1', status: 'alive', omittedContainers: 0, ...lists };
  const api = { ...scene.api, 'internal/ui/hosts': { isSupported: true, hosts: [outdated] } };
  const { output } = await diagnose('db', { ...scene, api });
  expect(output).toContain('"portolan doctor db-1:80 -from CONTAINER"');
});

const layouts: readonly (readonly [string, Layout, string])[] = [
  ['a bridge of this host', {}, 'Connections to db reach 1 of 1 instance.'],
  ['a bridge on which this host has no address', { hasGateway: false }, 'Calls to db were not tested:'],
  ['a bridge of another host with the subnet of a local one', { node: 'h2' }, 'Calls to db were not tested:'],
  ['an overlay', { node: 'h2', driver: 'overlay', hasGateway: false }, 'Calls to db were not tested:'],
];

describe.each(layouts)('an instance on an internal network that is %s', (_, layout, verdict) => {
  test('is not blamed for the isolation of its network', async () => {
    const diagnosis = await diagnose('db', sceneOf(layout, { from: undefined }));
    expect(diagnosis).toMatchObject({ verdict, hasFailed: false, findings: [{ code: 'caller_not_tested' }] });
    expect(diagnosis.output).toContain('"portolan doctor db-1:80 -from CONTAINER"');
  });

  test('fails if it listens only on loopback', async () => {
    const refused = { [`${virtual}:80`]: 'refused', [`${address}:80`]: 'refused' } as const;
    const scene = sceneOf(layout, { from: undefined, listens: ['127.0.0.1:80'], fromHost: refused });
    const { verdict: failure, findings } = await diagnose('db', scene);
    expect([failure, findings[0]?.cause]).toEqual(['Calls to db fail:', expect.stringContaining('only on 127.0.0.1')]);
  });

  test.each([
    ['a named caller', {}],
    ['a caller whose configuration has the name', { from: undefined }],
  ])('fails for %s on another network, without advice about the firewall', async (_title, changes) => {
    const caller = container('app', { Env: ['DB=db.virtual.consul'] });
    const { hasFailed, findings, output } = await diagnose('db', sceneOf(layout, { caller, ...changes }));
    expect([hasFailed, findings[0]?.code]).toEqual([true, 'caller_blocked']);
    expect(output).toContain('on the internal network other');
    expect(output).not.toMatch(firewallAdvice);
  });
});

test.each([
  ['another network', {}, 'docker network connect other app'],
  ['another network, on Podman', { caller: container('app', { Env: ['container=podman'] }) }, 'connect other app'],
  ['its network and another', { caller: container('app', { networks: { apps: '', other: '' } }) }, 'Call db-1:80,'],
  [
    'its network without inter-container communication',
    { caller: container('app', { networks: { other: '' } }), networks: { other: { Internal: true, ...withoutIcc } } },
    'without the option com.docker.network.bridge.enable_icc=false',
  ],
])('a caller on %s gets advice that respects the internal network', async (_, changes, advice) => {
  const { output } = await diagnose('db.virtual.consul:80', sceneOf({}, changes));
  expect(output).toContain(advice);
  expect(output).not.toMatch(firewallAdvice);
});

test("Docker's isolation of an ordinary bridge is not taken for a firewall rule", async () => {
  const { hasFailed, output } = await diagnose('db.service.consul:80', sceneOf({ isReported: false }));
  expect([hasFailed, output]).toEqual([true, expect.stringContaining('docker network connect other app')]);
  expect(output).not.toMatch(firewallAdvice);
});

test('the firewall remains the suspect on a routed network, which admits other networks', async () => {
  const networks = { other: { Options: { 'com.docker.network.bridge.gateway_mode_ipv4': 'routed' } } };
  const { output } = await diagnose('db.service.consul:80', sceneOf({ isReported: false }, { networks }));
  expect(output).toContain('DOCKER-USER');
});

test('a UDP instance on an unreachable internal network is not offered a test with -from', async () => {
  const scene = sceneOf({ hasGateway: false }, { from: undefined });
  const instances = scene.instances!.map((each) => ({
    ...each,
    Service: { ...each.Service, Meta: { ...each.Service.Meta, 'portolan-port': '80/udp' } },
  }));
  const { hasFailed, output } = await diagnose('db.service.consul', { ...scene, instances });
  expect(hasFailed).toBe(false);
  expect(output).toContain("Read the receiver's logs");
  expect(output).not.toContain('-from');
});
