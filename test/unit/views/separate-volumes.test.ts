import { expect, test } from 'vitest';
import type { CheckServiceNode, EngineMount } from '../../../src/base/model/index.ts';
import { mapContainer, settingsOf } from '../../../src/host/registrator/index.ts';
import { separateVolumeFindings } from '../../../src/views/index.ts';
import { inspectOf, optionsOf } from '../../helpers/components/registrator.ts';

const data = { Type: 'volume', Source: '/var/lib/docker/volumes/shop_data/_data', RW: true };
const declared = { SERVICE_SEPARATE_VOLUMES: 'true' };

/** Returns the instances that the registrator creates for a container with two ports. */
function instancesOf(node: string, mount: EngineMount, labels = {}): CheckServiceNode[] {
  const container = inspectOf({ labels: { SERVICE_NAME: 'db', ...labels }, publish: { 80: ['8080'], 81: ['8081'] } });
  const settings = settingsOf(optionsOf(), { id: 'ENGINE', name: node, podman: false });
  return mapContainer({ inspect: { ...container, Mounts: [mount] } }, settings).services.map(
    ({ definition: { name, meta } }) =>
      ({ Node: { Node: node }, Service: { ID: 'host:db:80', Service: name, Meta: meta } }) as CheckServiceNode,
  );
}

test('instances with a volume on two hosts get one warning, and their metadata hides the path', () => {
  const instances = [...instancesOf('a', data), ...instancesOf('b', data)];
  expect(separateVolumeFindings(instances)).toMatchObject([
    { code: 'volumes_separate', severity: 'warning', cause: expect.stringContaining('db on a and b have separate') },
  ]);
  expect(JSON.stringify(instances)).not.toContain('shop_data');
});

test.each<[string, number, CheckServiceNode[][]]>([
  ['two volumes on one host', 1, [instancesOf('a', data), instancesOf('a', { ...data, Source: '/other' })]],
  ['a declaration by only one instance', 1, [instancesOf('a', data, declared), instancesOf('b', data)]],
  ['a declaration by all instances', 0, ['a', 'b'].map((node) => instancesOf(node, data, declared))],
  ['one volume on one host', 0, [instancesOf('a', data), instancesOf('a', data)]],
  ['read-only volumes', 0, ['a', 'b'].map((node) => instancesOf(node, { ...data, RW: false }))],
  [
    'the Docker socket',
    0,
    ['a', 'b'].map((node) => instancesOf(node, { Type: 'bind', Source: '/run/docker.sock', RW: true })),
  ],
])('%s: %i warnings', (_, count, instances) => {
  expect(separateVolumeFindings(instances.flat())).toHaveLength(count);
});
