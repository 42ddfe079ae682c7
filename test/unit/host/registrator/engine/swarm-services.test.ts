import { expect, test } from 'vitest';
import type { ServiceInspect } from '../../../../../src/base/interfaces/index.ts';
import { SwarmServices } from '../../../../../src/host/registrator/engine/swarm-services.ts';
import { inspectOf } from '../../../../helpers/components/registrator.ts';

const labels = { 'com.docker.swarm.service.id': 'service' };
const serviceLabels = { SERVICE_NAME: 'dns' };
const port = { Protocol: 'udp', TargetPort: 53, PublishedPort: 5353, PublishMode: 'ingress' };
const service = {
  ID: 'service',
  Spec: { Labels: serviceLabels },
  Endpoint: { Ports: [port, { ...port, PublishMode: 'host' }, { ...port, PublishedPort: 0 }] },
};

test('only a task on the ingress network has mesh ports, which are the published ingress ports', async () => {
  const services = new SwarmServices(async () => service);
  expect((await services.factsOf(inspectOf({ labels, mode: 'ingress' }))).mesh).toMatchObject([
    { text: '53/udp', publishedPort: 5353 },
  ]);
  expect(await services.factsOf(inspectOf({ labels }))).toEqual({ serviceLabels });
  expect(await services.factsOf(inspectOf({}))).toEqual({});
});

test('the last known service is used while the manager rejects requests', async () => {
  const responses: (ServiceInspect | undefined)[] = [undefined, service, undefined];
  const services = new SwarmServices(async () => responses.shift());
  for (const expected of [{}, { serviceLabels }, { serviceLabels }])
    expect(await services.factsOf(inspectOf({ labels }))).toEqual(expected);
});
