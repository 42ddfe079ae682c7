import { describe, expect, test } from 'vitest';
import type { ContainerInspect, ServiceInspect } from '../../../../../src/base/interfaces/index.ts';
import { SwarmServices } from '../../../../../src/host/registrator/engine/swarm-services.ts';
import { mapContainer, type RegistratorOptions, settingsOf } from '../../../../../src/host/registrator/index.ts';
import { inspectOf, map, optionsOf } from '../../../../helpers/components/registrator.ts';

const publish = { 80: ['8080'] };

describe('the default name', () => {
  const labels = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'web' };

  test.each<[RegistratorOptions['nameFrom'], Record<string, string>, string]>([
    [['container'], labels, 'w1'],
    [['compose-project'], labels, 'shop-web'],
    [['compose-project'], {}, 'one'],
    [['compose-project', 'container'], {}, 'w1'],
    [['container'], { SERVICE_NAME: 'mine' }, 'mine'],
  ])('with nameFrom %j and the labels %j, the service name is %s', (nameFrom, given, name) => {
    expect(map({ publish, labels: given }, { nameFrom }).services[0]!.definition.name).toBe(name);
  });
});

test.each<[Record<string, string>, number]>([
  [{}, 0],
  [{ SERVICE_TAGS: 'a' }, 0],
  [{ SERVICE_REGISTER: 'true' }, 1],
  [{ SERVICE_80_NAME: 'cache' }, 1],
  [{ SERVICE_NAME: 'cache', SERVICE_REGISTER: 'false' }, 0],
])('a container that Nomad started with the labels %j has %d services', (labels, services) => {
  const mapping = map({ publish, labels: { 'com.hashicorp.nomad.alloc_id': 'a1', ...labels } });
  expect(mapping.services).toHaveLength(services);
  expect(mapping.skipped).toHaveLength(1 - services);
});

describe('the labels of a swarm service', () => {
  const task = (labels: Record<string, string> = {}): ContainerInspect =>
    inspectOf({ publish, labels: { 'com.docker.swarm.service.id': 's1', ...labels } });
  const service = { Spec: { Labels: { SERVICE_NAME: 'shop', SERVICE_TAGS: 'a' } } };
  const settings = settingsOf(optionsOf(), { id: 'E', name: 'reghost', podman: false });
  const serviceOf = async (swarm: SwarmServices, inspect: ContainerInspect) =>
    mapContainer({ inspect, ...(await swarm.factsOf(inspect)) }, settings).services[0]!;

  test('the labels of a swarm service apply to its tasks, and container labels override them', async () => {
    const swarm = new SwarmServices(() => Promise.resolve(service));
    const { definition } = await serviceOf(swarm, task({ SERVICE_TAGS: 'b' }));
    expect(definition).toMatchObject({ name: 'shop', tags: ['b'] });
  });

  test('the last known labels of a swarm service still apply while the service cannot be inspected', async () => {
    const responses: ServiceInspect[] = [service];
    const swarm = new SwarmServices(() => Promise.resolve(responses.shift()));
    await serviceOf(swarm, task());
    expect((await serviceOf(swarm, task())).definition.name).toBe('shop');
  });

  test('on a swarm worker, the explanation states that only a manager can read the labels of a swarm service', async () => {
    const { decisions } = await serviceOf(new SwarmServices(() => Promise.resolve(undefined)), task());
    expect(decisions[0]).toMatchObject({ value: 'one', because: expect.stringContaining('only a swarm manager') });
  });
});
