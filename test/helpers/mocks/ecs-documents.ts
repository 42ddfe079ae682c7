/**
 * Builds what the ECS agent adds to a container, and its responses about a task. All mocks of ECS use these functions,
 * and test/unit/ecs-mocks.test.ts compares them with recordings of the real agent.
 */
import { randomBytes } from 'node:crypto';
import type { ContainerInspect } from '../../../src/base/interfaces/index.ts';

export const pauseName = '~internal~ecs~pause';
export const zone = 'eu-west-1a';

export interface TaskIdentity {
  readonly arn: string;
  readonly cluster: string;
  readonly family: string;
  readonly revision: string;
}

export interface TaskState extends TaskIdentity {
  readonly desiredStatus: string;
  readonly knownStatus: string;
  /** The address of an awsvpc task. */
  readonly address?: string | undefined;
  readonly containers: readonly ContainerInspect[];
}

export const ecsLabelsOf = ({ arn, cluster, family, revision }: TaskIdentity, name: string) => ({
  'com.amazonaws.ecs.cluster': cluster,
  'com.amazonaws.ecs.container-name': name,
  'com.amazonaws.ecs.task-arn': arn,
  'com.amazonaws.ecs.task-definition-family': family,
  'com.amazonaws.ecs.task-definition-version': revision,
});

export const dockerNameOf = ({ family, revision }: TaskIdentity, name: string): string =>
  `ecs-${family}-${revision}-${name.replaceAll(/[^A-Za-z0-9-]/g, '')}-${randomBytes(10).toString('hex')}`;

/** Returns the host's directory that is mounted writable with `ECS_ENABLE_CONTAINER_METADATA`. */
export const metadataDirectoryOf = ({ arn, cluster }: TaskIdentity, name: string): string =>
  `/var/lib/ecs/data/metadata/${cluster}/${arn.split('/').at(-1)}/${name}`;

export const definedNameOf = ({ Config }: ContainerInspect): string =>
  Config!.Labels!['com.amazonaws.ecs.container-name']!;

const unlessEmpty = <T>(list: readonly T[] = []): readonly T[] | undefined => (list.length > 0 ? list : undefined);

function portsOf({ HostConfig, NetworkSettings }: ContainerInspect) {
  const ports = HostConfig?.NetworkMode === 'host' ? HostConfig.PortBindings : NetworkSettings?.Ports;
  return unlessEmpty(
    Object.entries(ports ?? {}).flatMap(([port, bindings]) =>
      (bindings ?? []).map(({ HostIp, HostPort }) => ({
        ContainerPort: Number.parseInt(port, 10),
        Protocol: port.split('/')[1],
        HostPort: Number(HostPort),
        HostIp: HostIp || undefined,
      })),
    ),
  );
}

function describeContainer(container: ContainerInspect, { address }: TaskState) {
  const mounts: readonly { readonly Name?: string; readonly Source?: string; readonly Destination?: string }[] =
    container.Mounts ?? [];
  return {
    DockerId: container.Id,
    DockerName: container.Name!.slice(1),
    Name: definedNameOf(container),
    Image: container.Config!.Image,
    ImageID: container.Image,
    CreatedAt: container.Created,
    StartedAt: container.State!.StartedAt,
    Networks: address === undefined ? undefined : [{ NetworkMode: 'awsvpc', IPv4Addresses: [address] }],
    Volumes: unlessEmpty(mounts.map(({ Name, Source, Destination }) => ({ DockerName: Name, Source, Destination }))),
  };
}

/** The body of the introspection API's status 404. */
export const unknownTask = { Arn: '', KnownStatus: '', Family: '', Version: '', Containers: null };

export function introspectionOf(task: TaskState): object {
  return {
    Arn: task.arn,
    DesiredStatus: task.desiredStatus,
    KnownStatus: task.knownStatus,
    Family: task.family,
    Version: task.revision,
    Containers: task.containers
      .filter((container) => definedNameOf(container) !== pauseName)
      .map((container) => ({
        ...describeContainer(container, task),
        Ports: portsOf(container)?.map(({ HostIp: _address, ...port }) => port),
      })),
  };
}

const knownStatuses: Readonly<Record<string, string>> = { created: 'CREATED', running: 'RUNNING', exited: 'STOPPED' };

export function containerMetadataOf(container: ContainerInspect, task: TaskState): object {
  const common = describeContainer(container, task);
  const { Status = '', Health, ExitCode } = container.State!;
  const attached = Object.entries(container.NetworkSettings?.Networks ?? {});
  return {
    ...common,
    Ports: portsOf(container),
    Labels: container.Config!.Labels,
    ...(common.Name === pauseName
      ? { Type: 'CNI_PAUSE', DesiredStatus: 'RESOURCES_PROVISIONED', KnownStatus: 'RESOURCES_PROVISIONED' }
      : { Type: 'NORMAL', DesiredStatus: task.desiredStatus, KnownStatus: knownStatuses[Status] }),
    ...(Status === 'exited' && { ExitCode }),
    ...(Health && { Health: Health.Status === 'starting' ? {} : { status: Health.Status?.toUpperCase() } }),
    Networks:
      common.Networks ??
      attached.map(([NetworkMode, network]) => ({ NetworkMode, IPv4Addresses: [network?.IPAddress] })),
  };
}

/** Returns the task metadata (version 4), without the limits, the containers' ARNs and the details of the VPC. */
export function taskMetadataOf(task: TaskState): object {
  return {
    Cluster: task.cluster,
    TaskARN: task.arn,
    Family: task.family,
    Revision: task.revision,
    DesiredStatus: task.desiredStatus,
    KnownStatus: task.knownStatus,
    AvailabilityZone: zone,
    LaunchType: 'EC2',
    Containers: task.containers.map((container) => containerMetadataOf(container, task)),
  };
}
