// Tests the services of containers that the real ECS agent has created.
import { expect, test } from 'vitest';
import { mapContainer, settingsOf } from '../../../../../src/host/registrator/index.ts';
import { optionsOf } from '../../../../helpers/components/registrator.ts';
import { recordedContainers } from '../../../../helpers/mocks/ecs-recordings.ts';

const engine = { id: 'E', name: 'reghost', podman: false, ecsZone: 'eu-west-1a' };
const cluster = 'portolan-servers-Cluster-OETZS6NDZ6JA';

function mapShop(labels: Readonly<Record<string, string>>, nameFrom: 'ecs-family' | 'image' = 'ecs-family') {
  const web = recordedContainers('bridge')[1]!;
  const inspect = { ...web, Config: { ...web.Config, Labels: { ...web.Config!.Labels, ...labels } } };
  const { services, warnings } = mapContainer({ inspect }, settingsOf(optionsOf({ nameFrom: [nameFrom] }), engine));
  expect(warnings).toEqual([]);
  return services[0]!.definition.meta!;
}

const ecsKeysOf = (meta: object): string[] => Object.keys(meta).filter((key) => key.startsWith('ecs_'));

test.each([cluster, `arn:aws:ecs:eu-west-1:123456789012:cluster/${cluster}`])(
  'a service describes its task in the cluster %s',
  (label) => {
    expect(mapShop({ 'com.amazonaws.ecs.cluster': label })).toMatchObject({
      ecs_task_arn: `arn:aws:ecs:eu-west-1:123456789012:task/${cluster}/b322c5abd4be7ecf41637c78a3c6273d`,
      ecs_cluster: cluster,
      ecs_family: 'shop',
      ecs_revision: '1',
      ecs_zone: 'eu-west-1a',
    });
  },
);

test('without ecs-family, a service has no metadata about its task, and still no digest of its mounts', () => {
  const meta = mapShop({}, 'image');
  expect(ecsKeysOf(meta)).toEqual([]);
  expect(meta).not.toHaveProperty('portolan-volumes');
});

test("a user's key takes precedence, and a value that is too long is omitted", () => {
  const meta = mapShop({ SERVICE_ECS_ZONE: 'own', 'com.amazonaws.ecs.cluster': 'c'.repeat(513) });
  expect([meta['ecs_zone'], meta['ecs_cluster']]).toEqual(['own', undefined]);
});

test.each([
  [0, []],
  [2, ['ecs_task_arn', 'ecs_revision']],
])('with room for %i keys, the task displaces no other key', (room, added) => {
  const length = 64 - room - Object.keys(mapShop({}, 'image')).length;
  const meta = mapShop(Object.fromEntries(Array.from({ length }, (_, index) => [`SERVICE_OWN${index}`, 'x'])));
  expect([Object.keys(meta).length, ecsKeysOf(meta)]).toEqual([64, added]);
});
