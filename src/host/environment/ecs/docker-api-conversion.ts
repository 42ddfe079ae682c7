/** Converts a response of the task metadata endpoint (version 4) to the documents of the Docker Engine API. */
import type { ContainerHealth, ContainerInspect, EcsTaskIdentity } from '../../../base/interfaces/index.ts';
import { addressOf, isObject, type JsonObject, objectsOf, textOf } from './json-fields.ts';

/** The maximum number of containers in a response. ECS allows ten in a task definition and adds a few of its own. */
const containersMax = 100;
/** A task ID is 32 hexadecimal digits or a UUID. It becomes part of the node name, so it must suit a DNS label. */
const taskIdPattern = /\/([\da-z-]{1,59})$/i;

/**
 * Thrown if the ECS task has no network interface of its own. The ports of such a task cannot be derived from its
 * metadata.
 */
export class UnsupportedNetworkModeError extends Error {}

export interface TaskSnapshot {
  readonly identity: EcsTaskIdentity;
  /** The containers of the task definition, by their full ID. On Fargate, all IDs in a task have the same prefix. */
  readonly containers: ReadonlyMap<string, ContainerInspect>;
}

/**
 * Converts a task metadata response to a snapshot of the task's containers. An incomplete response is rejected as a
 * whole, because the agent would otherwise deregister the running containers that it omits.
 * @throws Error that names the invalid field.
 */
export function snapshotOf(task: JsonObject, ownContainerId: string): TaskSnapshot {
  const arn = textOf(task['TaskARN']) ?? '';
  const id = taskIdPattern.exec(arn)?.[1];
  if (id === undefined) throw new Error('the response has no valid TaskARN');
  const entries = objectsOf(task['Containers']);
  if (entries.length > containersMax) throw new Error(`the response has more than ${containersMax} containers`);
  if (!entries.some(({ DockerId }) => DockerId === ownContainerId)) {
    throw new Error("the response does not list the agent's own container");
  }

  const networks = entries.flatMap(({ Networks }) => objectsOf(Networks));
  const address = addressOf(networks.filter(({ NetworkMode }) => NetworkMode === 'awsvpc'));
  if (address === undefined) {
    const mode = networks.map(({ NetworkMode }) => textOf(NetworkMode)).find((each) => each && each !== 'awsvpc');
    if (mode === undefined) throw new Error('the response has no address for the task');
    throw new UnsupportedNetworkModeError(
      `the task uses the network mode ${JSON.stringify(mode)}, but the task sidecar requires "awsvpc"; change networkMode in the task definition, or run one agent with the Docker socket on each container instance`,
    );
  }

  const containers = new Map<string, ContainerInspect>();
  for (const entry of entries) {
    const containerId = textOf(entry['DockerId']);
    // Skip containers that are not created yet, which have no ID, and ECS's internal containers, whose type is not
    // NORMAL.
    if (containerId === undefined || (entry['Type'] ?? 'NORMAL') !== 'NORMAL') continue;
    containers.set(containerId, inspectOf(containerId, entry, task, arn));
  }
  return { identity: { arn, id, ownContainerId, address, zone: textOf(task['AvailabilityZone']) }, containers };
}

/**
 * Builds the Docker inspect response for a container. It reports the host network mode, because all containers of an
 * awsvpc task share the task's network interface.
 */
function inspectOf(id: string, container: JsonObject, task: JsonObject, arn: string): ContainerInspect {
  const [name, status] = [textOf(container['Name']), textOf(container['KnownStatus'])];
  if (name === undefined || status === undefined) throw new Error('a container has no Name or no KnownStatus');
  const { Labels: labels, Health: health, ExitCode: exitCode, RestartCount: restartCount } = container;
  return {
    Id: id,
    Name: `/${name}`,
    RestartCount: typeof restartCount === 'number' ? restartCount : 0,
    IsStopRequested: task['DesiredStatus'] === 'STOPPED' || container['DesiredStatus'] === 'STOPPED',
    State: {
      Status: status === 'RUNNING' ? 'running' : status === 'STOPPED' ? 'exited' : 'created',
      Running: status === 'RUNNING',
      StartedAt: textOf(container['StartedAt']) ?? '',
      FinishedAt: textOf(container['FinishedAt']) ?? '',
      ...(typeof exitCode === 'number' ? { ExitCode: exitCode } : {}),
      Health: isObject(health) ? healthOf(health) : null,
    },
    Config: {
      Image: textOf(container['Image']) ?? '',
      Labels: {
        ...stringValuesOf(labels),
        ...stringValuesOf({
          'com.amazonaws.ecs.cluster': task['Cluster'],
          'com.amazonaws.ecs.task-definition-version': task['Revision'],
        }),
        'com.amazonaws.ecs.task-arn': arn,
        'com.amazonaws.ecs.container-name': name,
        'com.amazonaws.ecs.task-definition-family': textOf(task['Family']) ?? '',
      },
    },
    HostConfig: { NetworkMode: 'host' },
  };
}

/**
 * Converts an ECS health status to Docker's. Until the check has a result, ECS omits the status or reports `UNKNOWN`,
 * and both become `starting`.
 */
function healthOf({ status, output }: JsonObject): ContainerHealth {
  const text = textOf(output);
  return {
    Status: status === 'HEALTHY' ? 'healthy' : status === 'UNHEALTHY' ? 'unhealthy' : 'starting',
    Log: text === undefined ? [] : [{ Output: text }],
  };
}

function stringValuesOf(value: unknown): Record<string, string> {
  const entries = Object.entries(isObject(value) ? value : {});
  return Object.fromEntries(entries.filter((entry): entry is [string, string] => typeof entry[1] === 'string'));
}
