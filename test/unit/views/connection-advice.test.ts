// Derives the advice of `ps` from what the registrator really registers.
import { expect, test } from 'vitest';
import type { NodeService } from '../../../src/base/model/index.ts';
import { explainMapping } from '../../../src/host/registrator/explain/explain.ts';
import { connectionAdvice, hostView, snippetOf } from '../../../src/views/index.ts';
import { type ContainerSpec, inspectOf, map } from '../../helpers/components/registrator.ts';

const compose = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'db' };

function rowsOf(spec: ContainerSpec) {
  const mapping = map(
    spec,
    { clusterPortAccess: 'members' },
    { clusterPorts: new Map([['5432/tcp', { port: 56_001 }]]) },
  );
  const services = mapping.services.map(({ id, definition }) => ({ ID: id, Meta: definition.meta }) as NodeService);
  return hostView(
    { Address: '', Services: services, Checks: [] },
    {
      containers: [explainMapping(inspectOf(spec), mapping, mapping, { labelNamespace: 'portolan' })],
      exits: [],
      changes: [],
    },
    { nowMs: 0 },
  ).rows;
}

test.each<[string, ContainerSpec, (string | undefined)[]]>([
  ['one port', { publish: { 80: ['8080'] } }, ['Connect to one.virtual.consul on any TCP port.']],
  [
    'a short name',
    { labels: { ...compose, SERVICE_CLUSTER_PORTS: '5432' } },
    ['Containers of the project shop connect to db:5432. Other programs connect to shop-db.virtual.consul:5432.'],
  ],
  [
    'several ports',
    { publish: { 4222: ['1'], 8222: ['2'] } },
    ['Connect to one.virtual.consul:4222.', 'Connect to one.virtual.consul:8222.'],
  ],
  [
    'one name for several ports',
    { publish: { 4222: ['1'], 8222: ['2'] }, labels: { SERVICE_4222_NAME: 'bus', SERVICE_8222_NAME: 'bus' } },
    ['Connect to bus.virtual.consul:4222.', 'Connect to bus.virtual.consul:8222.'],
  ],
  [
    'a UDP port',
    { publish: { '8125/udp': ['9125'] } },
    ['Send UDP to one.service.consul:9125. Virtual addresses carry only TCP.'],
  ],
  ['no port', { labels: { SERVICE_REGISTER: 'true' } }, [undefined]],
])('a container with %s', (_, spec, expected) => {
  expect(rowsOf(spec).map((row) => connectionAdvice(row, { domain: 'consul' })?.sentences.join(' '))).toEqual(expected);
});

test('an unpublished port gets snippets for the label, and for a host port that Docker chooses', () => {
  const { skipped, container } = rowsOf({ expose: ['5672'], labels: { ...compose, SERVICE_NAME: 'queue' } })[0]!;
  expect(skipped!.set.slice(0, 2).map((setting) => snippetOf(setting, container!))).toEqual([
    'services:\n  db:\n    labels:\n      SERVICE_CLUSTER_PORTS: "5672"',
    'services:\n  db:\n    ports: ["5672"]',
  ]);
});
