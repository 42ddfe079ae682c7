/**
 * Converts a task definition to the request with which the ECS agent creates a container. The fields follow
 * amazon-ecs-agent 1.105 (`createContainer` in `agent/engine`, and `dockerConfig` and `dockerHostConfig` in
 * `agent/api/task`). CPU shares, memory reservations and log drivers are omitted, because Portolan reads none of them.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { region } from '../cloudformation.ts';
import { repository } from '../engine/images/base-images.ts';
import { ecsLabelsOf, type TaskIdentity } from './ecs-documents.ts';

export interface ContainerDefinition {
  readonly name: string;
  readonly image: string;
  /** The default is true. */
  readonly essential?: boolean;
  readonly entryPoint?: readonly string[];
  readonly command?: readonly string[];
  readonly user?: string;
  readonly readonlyRootFilesystem?: boolean;
  readonly linuxParameters?: {
    readonly initProcessEnabled?: boolean;
    readonly capabilities?: { readonly drop: readonly string[] };
  };
  /** The times are in seconds. */
  readonly healthCheck?: {
    readonly command: readonly string[];
    readonly interval?: number;
    readonly timeout?: number;
    readonly retries?: number;
    readonly startPeriod?: number;
  };
  readonly memory?: number;
  readonly ulimits?: readonly { readonly name: string; readonly softLimit: number; readonly hardLimit: number }[];
  readonly stopTimeout?: number;
  readonly dependsOn?: readonly { readonly containerName: string; readonly condition?: string }[];
  readonly dnsServers?: readonly string[];
  readonly dockerLabels?: Readonly<Record<string, string>>;
  readonly environment?: readonly { readonly name: string; readonly value: string }[];
  readonly secrets?: readonly { readonly name: string; readonly valueFrom: string }[];
  readonly portMappings?: readonly {
    readonly containerPort: number;
    readonly hostPort?: number;
    readonly protocol?: string;
  }[];
  readonly mountPoints?: readonly {
    readonly sourceVolume: string;
    readonly containerPath: string;
    readonly readOnly?: boolean;
  }[];
}

export interface TaskDefinition {
  readonly family: string;
  /** ECS assigns it at the registration. The default is 1. */
  readonly revision?: number;
  readonly networkMode: string;
  readonly taskRoleArn?: string;
  /** The containers are started in this order, so each must follow those that it depends on. */
  readonly containerDefinitions: readonly ContainerDefinition[];
  readonly volumes?: readonly { readonly name: string; readonly host?: { readonly sourcePath: string } }[];
}

/** What the ECS agent adds to the definition of one container. */
export interface Placement {
  readonly cluster: string;
  readonly taskArn: string;
  /** The last part of the container's metadata URLs. */
  readonly endpointId: string;
  /** The host directory of the container's metadata file, unless `ECS_ENABLE_CONTAINER_METADATA` is off. */
  readonly metadataDirectory: string | undefined;
  readonly cgroupParent?: string;
  /** The contents of Parameter Store, for `secrets`. */
  readonly parameters: ReadonlyMap<string, string>;
  /** The test machine's limit on open files, which no container can exceed. */
  readonly openFilesMax: number;
  /** Chooses the host port of a mapping that has none. */
  readonly dynamicPort?: () => number;
}

export const taskEndpointAddress = '169.254.170.2';
export const credentialsPath = '/v2/credentials/7e6d';
export const metadataFileName = 'ecs-container-metadata.json';
const nsPerSecond = 1e9;

/** Reads a shipped task definition, after replacing texts in it. */
export async function shippedDefinition(
  name: string,
  replacements: Readonly<Record<string, string>>,
): Promise<TaskDefinition> {
  let text = await readFile(join(repository, `ecs/task-definition-${name}.json`), 'utf8');
  for (const [before, after] of Object.entries(replacements)) text = text.replaceAll(before, after);
  return JSON.parse(text) as TaskDefinition;
}

export const identityOf = ({ family, revision = 1 }: TaskDefinition, cluster: string, arn: string): TaskIdentity => ({
  arn,
  cluster,
  family,
  revision: String(revision),
});

/** Returns the body of `POST /containers/create`. */
export function createRequestOf(task: TaskDefinition, container: ContainerDefinition, placement: Placement): object {
  const { healthCheck: check, linuxParameters } = container;
  // An awsvpc task gets a simulated instance to itself, as on Fargate, so its network interface is the host's.
  const isAwsvpc = task.networkMode === 'awsvpc';
  // Docker gets a number for a dynamic port too, so it cannot tell it from a fixed one.
  const ports = (isAwsvpc ? [] : (container.portMappings ?? [])).map(
    ({ containerPort, hostPort, protocol = 'tcp' }) =>
      [
        `${containerPort}/${protocol}`,
        [{ HostIp: '', HostPort: String(hostPort || placement.dynamicPort!()) }],
      ] as const,
  );
  return {
    Image: container.image,
    Entrypoint: container.entryPoint,
    Cmd: container.command,
    User: container.user,
    Env: Object.entries(variablesOf(task, container, placement)).map(([name, value]) => `${name}=${value}`),
    ExposedPorts: Object.fromEntries(ports.map(([port]) => [port, {}])),
    Labels: {
      ...container.dockerLabels,
      ...ecsLabelsOf(identityOf(task, placement.cluster, placement.taskArn), container.name),
    },
    Healthcheck: check && {
      Test: check.command,
      Interval: (check.interval ?? 30) * nsPerSecond,
      Timeout: (check.timeout ?? 5) * nsPerSecond,
      Retries: check.retries ?? 3,
      StartPeriod: (check.startPeriod ?? 0) * nsPerSecond,
    },
    HostConfig: {
      NetworkMode: isAwsvpc ? 'host' : task.networkMode,
      PortBindings: Object.fromEntries(ports),
      Binds: bindsOf(task, container, placement),
      Dns: container.dnsServers,
      Init: linuxParameters?.initProcessEnabled,
      CapDrop: linuxParameters?.capabilities?.drop,
      ReadonlyRootfs: container.readonlyRootFilesystem,
      Memory: (container.memory ?? 0) * 1024 * 1024,
      CgroupParent: placement.cgroupParent,
      Ulimits: container.ulimits?.map(({ name, softLimit, hardLimit }) => ({
        Name: name,
        Soft: Math.min(softLimit, placement.openFilesMax),
        Hard: Math.min(hardLimit, placement.openFilesMax),
      })),
    },
  };
}

const metadataMountOf = ({ endpointId }: Placement): string => `/opt/ecs/metadata/${endpointId}`;

function variablesOf(task: TaskDefinition, container: ContainerDefinition, placement: Placement): object {
  const { endpointId, metadataDirectory, parameters } = placement;
  const own: Record<string, string | undefined> = Object.fromEntries([
    ...(container.environment ?? []).map(({ name, value }) => [name, value] as const),
    ...(container.secrets ?? []).map(({ name, valueFrom }) => [name, parameters.get(valueFrom)] as const),
  ]);
  const hasRegion = 'AWS_REGION' in own || 'AWS_DEFAULT_REGION' in own;
  return {
    ...own,
    AWS_EXECUTION_ENV: 'AWS_ECS_EC2',
    ...(!hasRegion && { AWS_REGION: region, AWS_DEFAULT_REGION: region }),
    ...(task.taskRoleArn !== undefined && { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: credentialsPath }),
    ECS_AGENT_URI: `http://${taskEndpointAddress}/api/${endpointId}`,
    ECS_CONTAINER_METADATA_URI: `http://${taskEndpointAddress}/v3/${endpointId}`,
    ECS_CONTAINER_METADATA_URI_V4: `http://${taskEndpointAddress}/v4/${endpointId}`,
    ...(metadataDirectory !== undefined && {
      ECS_CONTAINER_METADATA_FILE: `${metadataMountOf(placement)}/${metadataFileName}`,
    }),
  };
}

function bindsOf(task: TaskDefinition, container: ContainerDefinition, placement: Placement): string[] {
  const binds = (container.mountPoints ?? []).map(({ sourceVolume, containerPath, readOnly }) => {
    const { host } = task.volumes!.find(({ name }) => name === sourceVolume)!;
    const source = host?.sourcePath ?? `ecs-${task.family}-${sourceVolume}-${placement.taskArn.slice(-20)}`;
    return `${source}:${containerPath}${readOnly === true ? ':ro' : ''}`;
  });
  const { metadataDirectory } = placement;
  return metadataDirectory === undefined ? binds : [...binds, `${metadataDirectory}:${metadataMountOf(placement)}`];
}
