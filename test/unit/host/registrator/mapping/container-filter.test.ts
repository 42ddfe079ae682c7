import { expect, test } from 'vitest';
import { mapContainer, settingsOf } from '../../../../../src/host/registrator/index.ts';
import { type ContainerSpec, idOf, inspectOf, map, optionsOf } from '../../../../helpers/components/registrator.ts';

const web = { publish: { 80: ['8080'] } };
const digest = `sha256:${'a'.repeat(64)}`;

test.each(['', ':1.0', `@${digest}`, `:1.0@${digest}`])(
  'an excluded image is skipped with the suffix "%s"',
  (suffix) => {
    const options = { excludeImages: ['example.test:5000/pause'] };
    expect(map({ ...web, image: `example.test:5000/pause${suffix}` }, options).services).toEqual([]);
    expect(map({ ...web, image: `example.test:5000/pauses${suffix}` }, options).services).toHaveLength(1);
  },
);

test('one matching include pattern is enough, and an exclude pattern overrides it', () => {
  expect(map(web, { include: ['db*', 'w*'] }).services).toHaveLength(1);
  expect(map(web, { include: ['w*'], exclude: ['*1'] }).services).toEqual([]);
});

test("only a matching ID of at least 12 digits identifies the agent's container", () => {
  const ids = [idOf('w1').slice(0, 12), idOf('w1').slice(0, 11), idOf('other')];
  expect(ids.map((id) => map(web, { ownContainerIds: [id] }).services.length)).toEqual([0, 1, 1]);
});

test('the container whose network the agent uses is registered, and the agent is not', () => {
  const engine = { id: 'E', name: 'host', podman: false, ownContainerId: idOf('agent') };
  const settings = settingsOf(optionsOf({ ownContainerIds: [idOf('app')] }), engine);
  const counts = ['app', 'agent'].map(
    (name) => mapContainer({ inspect: inspectOf({ ...web, name }) }, settings).services.length,
  );
  expect(counts).toEqual([1, 0]);
});

test.each<[ContainerSpec, boolean, string[]]>([
  [{}, true, []],
  [{ labels: { 'portolan.tags': 'a', 'other.name': 'a' } }, true, []],
  [{ labels: { SERVICE_80_NAME: 'shop', other: 'a' } }, true, ['shop']],
  [{ labels: { 'portolan.name': 'shop' } }, true, ['shop']],
  [{ image: 'nginx' }, true, ['nginx']],
  [{ name: 'rootfs' }, true, ['rootfs']],
  [{}, false, ['pod-infra']],
])("a container like a pod's infra container with %j (Podman: %s) has the services %j", (spec, podman, names) => {
  const { services } = map({ ...web, name: 'pod-infra', image: '', ...spec }, {}, { podman });
  expect(services.map(({ definition }) => definition.name)).toEqual(names);
});

test('an empty service name does not register a container of Nomad', () => {
  expect(map({ ...web, labels: { 'com.hashicorp.nomad.alloc_id': 'a', SERVICE_NAME: '' } })).toMatchObject({
    services: [],
    skipped: [{ meant: true }],
  });
});
