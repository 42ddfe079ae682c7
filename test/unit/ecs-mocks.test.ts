// Compares the mocks of ECS with the recordings of the real ECS agent in test/fixtures/ecs.
import { describe, expect, onTestFinished, test } from 'vitest';
import type { ContainerInspect } from '../../src/base/interfaces/index.ts';
import { belongsToEcsTask } from '../../src/base/model/index.ts';
import { snapshotOf } from '../../src/host/environment/ecs/docker-api-conversion.ts';
import { createRequestOf } from '../helpers/mocks/ecs-task-container.ts';
import { definedNameOf, metadataDirectoryOf, taskMetadataOf } from '../helpers/mocks/ecs-documents.ts';
import { recordedContainers, recording } from '../helpers/mocks/ecs-recordings.ts';
import { MockEcsAgent } from '../helpers/mocks/mock-ecs-agent.ts';
import { MockTask } from '../helpers/mocks/mock-ecs-task.ts';
import type { MockContainer } from '../helpers/mocks/mock-engine.ts';

/** Replaces the random IDs and the times. */
const normalized = (document: unknown): object =>
  JSON.parse(
    JSON.stringify(document)
      .replaceAll(/\b(?:[\da-f]{64}|[\da-f]{20}|[\da-f]{8}-[\da-f-]{27})\b/g, 'ID')
      .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
      .replaceAll(/172\.17\.0\.\d+/g, 'BRIDGE'),
  ) as object;

type Containers = Readonly<Record<string, Partial<MockContainer>>>;

function mockTask(family: string, arn: string, containers: Containers, address?: string): MockTask {
  const task = new MockTask({ run: () => 'a'.repeat(64) }, family, { arn, cluster: arn.split('/')[1]!, address });
  for (const [name, container] of Object.entries(containers)) task.run(name, container);
  return task;
}

const image = 'nginx:stable-alpine';
const checks = { SERVICE_CHECK_HTTP: '/', SERVICE_CHECK_INTERVAL: '5s', SERVICE_CHECK_TIMEOUT: '4s' };
const drain = { image: 'busybox:1.36', labels: { SERVICE_IGNORE: 'true' } };

const comparedFields = ({ Name, Config, HostConfig, Mounts, NetworkSettings }: ContainerInspect): object =>
  normalized({
    Name,
    Mounts,
    labels: Config!.Labels,
    exposed: Config!.ExposedPorts ?? {},
    mode: HostConfig!.NetworkMode,
    bindings: HostConfig!.PortBindings,
    ports: NetworkSettings!.Ports,
    networks: Object.keys(NetworkSettings!.Networks!),
  });

describe.each<[string, Containers, string?]>([
  ['bridge', { web: { image, ports: { 80: 32_768 }, labels: { ...checks, SERVICE_NAME: 'shop' } }, drain }],
  ['host', { app: { image, network: 'host', ports: { 80: null, 8082: 8082 } } }],
  [
    'awsvpc',
    {
      app: { image, ports: { 80: null } },
      otel: { image: 'collector', ports: { 4317: null, 55680: null, 55681: null } },
    },
    '10.0.0.106',
  ],
])('in the network mode %s', (mode, containers, address) => {
  const recorded = recording(`introspection-${mode}`) as { Arn: string; Family: string };
  const task = mockTask(recorded.Family, recorded.Arn, containers, address);
  const real = recordedContainers(mode).toReversed();

  test('the mock returns the recorded introspection', async () => {
    const agent = await MockEcsAgent.start();
    onTestFinished(() => agent.close());
    agent.tasks.push(task);
    const response = await fetch(`${agent.url}/v1/tasks?dockerid=${task.containers.at(-1)!.Id}`);
    expect(normalized(await response.json())).toEqual(normalized(recorded));
  });

  test('the containers of the mock engine have the recorded names, labels, mounts and ports', () => {
    expect(task.containers.map(comparedFields)).toEqual(real.map(comparedFields));
  });

  test('a container for a real engine gets the recorded labels and mounts', () => {
    const container = real.at(-1)!;
    const name = definedNameOf(container);
    const request = createRequestOf(
      { family: task.family, networkMode: mode, containerDefinitions: [] },
      { name, image, dockerLabels: containers[name]!.labels ?? {} },
      {
        cluster: task.cluster,
        taskArn: task.arn,
        endpointId: 'ID',
        metadataDirectory: metadataDirectoryOf(task, name),
        parameters: new Map(),
        openFilesMax: 1,
      },
    );
    expect(request).toHaveProperty('Labels', container.Config!.Labels);
    expect(request).toHaveProperty(
      'HostConfig.Binds',
      container.Mounts!.map(({ Source }) => `${Source}:/opt/ecs/metadata/ID`),
    );
  });

  test('the recorded containers are recognized by their names', () => {
    expect(real.filter(({ Name }) => !belongsToEcsTask({ name: Name!.slice(1) }))).toEqual([]);
  });
});

type Metadata = { TaskARN: string; Family: string; Containers: { Name: string; DockerId: string }[] };

test.each<[string, Containers, string?]>([
  ['bridge', { web: { image, ports: { 80: 32_769 } }, drain }],
  ['awsvpc-sidecar', { web: { image }, drain }, '10.0.0.110'],
])("each field of the mock's task metadata has its value in the recording %s", (name, containers, address) => {
  const recorded = recording(`task-metadata-v4-${name}`) as Metadata;
  const mocked = taskMetadataOf(mockTask(recorded.Family, recorded.TaskARN, containers, address)) as Metadata;
  const ofApplication = (task: Metadata): object =>
    normalized({ ...task, Containers: task.Containers.filter(({ Name }) => Name in containers) });
  expect(ofApplication(recorded)).toMatchObject(ofApplication(mocked));
});

test('a sidecar reads its address, its zone and its containers from the recorded task metadata', () => {
  const recorded = recording('task-metadata-v4-awsvpc-sidecar') as Metadata;
  const { identity, containers } = snapshotOf(recorded, recorded.Containers[1]!.DockerId);
  expect(identity).toMatchObject({ address: { ipv4: '10.0.0.110' }, zone: 'eu-west-1a' });
  expect([...containers.values()].map(definedNameOf)).toEqual(['portolan', 'web', 'drain']);
});
