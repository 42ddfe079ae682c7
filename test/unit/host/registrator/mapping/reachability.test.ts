// Tests how a network's driver and settings determine the registered address. The inspect responses use the format of
// Docker 28.
import { describe, expect, test } from 'vitest';
import type { ContainerInspect, NetworkInspect } from '../../../../../src/base/interfaces/index.ts';
import {
  type ContainerFacts,
  mapContainer,
  type Mapping,
  settingsOf,
} from '../../../../../src/host/registrator/index.ts';
import {
  type ContainerSpec,
  endpointsOf,
  hostAddress,
  inspectOf,
  map,
  optionsOf,
} from '../../../../helpers/components/registrator.ts';

const networks = new Map<string, NetworkInspect>([
  ['lan', { Driver: 'macvlan' }],
  ['databases', { Driver: 'bridge' }],
  ['front', { Driver: 'bridge' }],
  ['aa-db', { Driver: 'bridge', Internal: true }],
  ['routed', { Driver: 'bridge', Options: { 'com.docker.network.bridge.gateway_mode_ipv4': 'routed' } }],
]);

function mapFacts(facts: ContainerFacts): Mapping {
  return mapContainer({ networks, ...facts }, settingsOf(optionsOf(), { id: 'E', name: 'reghost', podman: false }));
}

describe('a container on macvlan and a bridge', () => {
  const spec = { mode: 'databases', networks: { databases: '172.18.0.2', lan: '192.0.2.130' }, expose: ['80'] };

  test('a container on macvlan and a bridge is registered at its LAN address, whichever network provides the gateway', () => {
    expect(endpointsOf(map(spec, {}, { networks }))).toEqual(['one 192.0.2.130:80']);
    expect(endpointsOf(map({ ...spec, runtime: {} }, {}, { networks }))).toEqual(['one 192.0.2.130:80']);
  });

  test('a container on macvlan and a bridge registers only its published ports if it has any', () => {
    const mapping = map({ ...spec, publish: { 443: ['8443'] } }, {}, { networks });
    expect(endpointsOf(mapping)).toEqual([`one ${hostAddress}:8443`]);
  });

  test('a container on macvlan and a bridge is not registered if its networks cannot be inspected', () => {
    expect(endpointsOf(map(spec))).toEqual([]);
  });
});

describe('a port published on a bridge whose gateway mode is "routed" (no NAT)', () => {
  const routed = (ipv4Port: string, ipv6Port: string): ContainerSpec => ({
    mode: 'databases',
    networks: { databases: '172.18.0.2', routed: '198.51.100.2' },
    runtime: {
      '80/tcp': [
        { HostIp: '0.0.0.0', HostPort: ipv4Port },
        { HostIp: '::', HostPort: ipv6Port },
      ],
      '443/tcp': null,
    },
  });

  test.each(['8082', ''])(
    'a port with routed IPv4 is registered with the container address and port (IPv6 host port "%s")',
    (ipv6Port) => {
      expect(endpointsOf(map(routed('', ipv6Port), {}, { networks }))).toEqual(['one 198.51.100.2:80']);
    },
  );

  test('a port is registered with its host port if only IPv6 is routed', () => {
    expect(endpointsOf(map(routed('8082', ''), {}, { networks }))).toEqual([`one ${hostAddress}:8082`]);
  });
});

describe('the network for SERVICE_INTERNAL', () => {
  const addresses: Readonly<Record<string, string>> = { 'aa-db': '10.0.1.2', databases: '10.0.2.2', front: '10.0.3.2' };

  test.each<[string, Record<string, number>, Record<string, string>, string]>([
    ['is the network with the highest gateway priority', { databases: 0, front: 100 }, {}, 'front'],
    ['is not a network with a negative gateway priority', { databases: -1, front: 0 }, {}, 'front'],
    ['is not a network that Docker marks as internal', { 'aa-db': 0, front: 0 }, {}, 'front'],
    ['is the network named in NetworkMode if priorities are equal', { front: 5, databases: 5 }, {}, 'front'],
    ['is the one that SERVICE_NETWORK names', { 'aa-db': 0, front: 100 }, { SERVICE_NETWORK: 'aa-db' }, 'aa-db'],
  ])('the network for SERVICE_INTERNAL %s', (_title, priorities, labels, expected) => {
    const mode = Object.keys(priorities)[0]!;
    const base = inspectOf({ mode, expose: ['80'], labels: { SERVICE_INTERNAL: 'true', ...labels } });
    const Networks = Object.fromEntries(
      Object.entries(priorities).map(([name, GwPriority]) => [name, { IPAddress: addresses[name]!, GwPriority }]),
    );
    const inspect = { ...base, NetworkSettings: { ...base.NetworkSettings, Networks } };
    expect(endpointsOf(mapFacts({ inspect }))).toEqual([`one ${addresses[expected]}:80`]);
  });
});

describe("a container on another container's network", () => {
  const inspect = inspectOf({ mode: 'container:vpn', labels: { SERVICE_PORT: '80' } });
  const restarted = (spec: ContainerSpec): ContainerInspect => {
    const owner = inspectOf({ name: 'vpn', ...spec });
    return { ...owner, State: { ...owner.State, StartedAt: '2026-11-21T09:05:00Z' } };
  };

  test("a container on another container's network is not registered after that other container has restarted", () => {
    expect(mapFacts({ inspect, owner: restarted({ publish: { 80: ['8002'] } }) })).toMatchObject({
      services: [],
      skipped: [{ reason: expect.stringContaining('lost its network'), hint: 'restart it: docker restart w1' }],
    });
  });

  test('container A stays registered after B restarts, if A shares the network of B and B uses the host network', () => {
    expect(endpointsOf(mapFacts({ inspect, owner: restarted({ mode: 'host' }) }))).toEqual([`one ${hostAddress}:80`]);
  });
});
