import { describe, expect, test } from 'vitest';
import type { NetworkInspect } from '../../../../../../src/base/interfaces/index.ts';
import { readServiceMeta } from '../../../../../../src/base/model/index.ts';
import { mapContainer, settingsOf } from '../../../../../../src/host/registrator/index.ts';
import { type ContainerSpec, inspectOf, optionsOf } from '../../../../../helpers/components/registrator.ts';

const clusterPorts = new Map([5432, 5433, 9187].map((port, at) => [`${port}/tcp`, { port: 56_001 + at }]));
const option = (name: string, value: string) => ({ Options: { [`com.docker.network.bridge.${name}`]: value } });

function mapped(
  ports: string,
  kinds: Record<string, NetworkInspect> = { back: {} },
  spec: ContainerSpec = {},
  engine = {},
) {
  const names = Object.keys(kinds);
  const addresses = Object.fromEntries(names.map((name, at) => [name, `172.18.${at}.2`]));
  const inspect = inspectOf({
    labels: { SERVICE_CLUSTER_PORTS: ports },
    mode: names[0]!,
    networks: addresses,
    ...spec,
  });
  const networks = new Map(names.map((name) => [name, { Driver: 'bridge', ...kinds[name] }]));
  const settings = settingsOf(optionsOf({ clusterPortAccess: 'members' }), {
    id: 'E',
    name: 'e',
    podman: false,
    ...engine,
  });
  const mapping = mapContainer({ inspect, networks, clusterPorts }, settings);
  const access = mapping.services.map(({ port, definition, translation }) => {
    const { privateTo } = readServiceMeta(definition.meta);
    expect(translation?.privateTo).toEqual(privateTo);
    return [port, privateTo ?? 'open'];
  });
  return { ...mapping, access: Object.fromEntries(access) };
}

describe('the label', () => {
  test.each([
    ['5432/private,9187', { '5432/tcp': ['back'], '9187/tcp': 'open' }],
    ['5432-5433/PRIVATE', { '5432/tcp': ['back'], '5433/tcp': ['back'] }],
    ['5432/tcp/private', { '5432/tcp': ['back'] }],
    ['5432, 5432/private', { '5432/tcp': ['back'] }],
  ])('%s', (ports, access) => {
    expect(mapped(ports)).toMatchObject({ access, notes: [] });
  });

  test.each([
    ['5432/privat', 'unknown suffix'],
    ['5432/udp/private', 'only TCP'],
    ['/private', 'not a port number'],
  ])('%s opens nothing', (ports, note) => {
    expect(mapped(ports)).toMatchObject({ services: [], notes: [expect.stringContaining(note)] });
  });

  test('the advice for another port keeps the suffix', () => {
    const { skipped } = mapped('5432/private', { back: {} }, { expose: ['9187'] });
    expect(skipped[0]!.hint).toContain('SERVICE_CLUSTER_PORTS=5432/private,9187');
  });

  test('no label can set the list of networks', () => {
    const labels = { SERVICE_CLUSTER_PORTS: '5432/private', 'SERVICE_portolan-private-to': 'other' };
    expect(mapped('', { back: {} }, { labels }).access).toEqual({ '5432/tcp': ['back'] });
  });
});

describe('the networks', () => {
  test('one whose containers may not connect to each other grants nothing', () => {
    const isolated = option('enable_icc', 'false');
    expect(mapped('5432/private', { front: {}, back: isolated }).access).toEqual({ '5432/tcp': ['front'] });
    expect(mapped('5432/private', { back: isolated }).access).toEqual({ '5432/tcp': [] });
  });

  test('names that the metadata cannot hold are reported, and the port stays private', () => {
    const [first, second] = ['a', 'b'].map((letter) => letter.repeat(300)) as [string, string];
    const { access, notes } = mapped('5432/private', { [first]: {}, [second]: {}, 'c,d': {} });
    expect([access, notes.length]).toEqual([{ '5432/tcp': [first] }, 2]);
  });

  test('on an internal network, only private ports are registered', () => {
    const { access, services, skipped } = mapped('5432/private,9187', { back: { Internal: true } });
    expect(access).toEqual({ '5432/tcp': ['back'] });
    expect(services[0]!.translation).toMatchObject({ address: '172.18.0.2', isOnInternalNetwork: true });
    expect(skipped).toMatchObject([{ port: '9187/tcp', reason: expect.stringContaining('only internal networks') }]);
  });

  test.each([
    ['without an address of the host', option('gateway_mode_ipv4', 'isolated'), {}],
    ['on Podman', {}, { podman: true }],
    ["with Docker's nftables backend", {}, { firewall: 'nftables' }],
  ])('an internal network %s has no private port', (_, kind, engine) => {
    expect(mapped('5432/private', { back: { Internal: true, ...kind } }, {}, engine).services).toEqual([]);
  });
});

describe('a private port that is also published', () => {
  test.each(['15432', '10.0.0.5:15432', '[::]:15432'])('on %s is reported, and gets no cluster port', (binding) => {
    const { services, notes } = mapped('5432/private', { back: {} }, { publish: { 5432: [binding] } });
    expect(notes).toContainEqual(expect.stringContaining('port 5432 is not private'));
    for (const { definition } of services)
      expect(readServiceMeta(definition.meta)).toMatchObject({ privateTo: undefined, clusterPort: undefined });
  });

  test('on the loopback address stays private', () => {
    const mapping = mapped('5432/private', { back: {} }, { publish: { 5432: ['127.0.0.1:5432'] } });
    expect(mapping).toMatchObject({ access: { '5432/tcp': ['back'] }, notes: [] });
  });
});
