/**
 * Simulates the ECS agent of one instance: it runs task definitions on Docker and serves introspection. The behavior
 * follows amazon-ecs-agent 1.105 (`ecs-agent/introspection/v1/response.go` and `agent/engine/dependencygraph`).
 */
import { randomBytes } from 'node:crypto';
import { accountId, region } from '../../../helpers/cloudformation.ts';
import type { TestEngine } from '../../../helpers/engine/dockerd.ts';
import { roleCredentials } from './aws-mock.ts';
import type { MockResponse } from './namespace-sockets.ts';

interface ContainerDefinition {
  readonly name: string;
  readonly image: string;
  readonly entryPoint?: readonly string[];
  readonly command?: readonly string[];
  readonly user?: string;
  readonly readonlyRootFilesystem?: boolean;
  readonly linuxParameters?: {
    readonly initProcessEnabled?: boolean;
    readonly capabilities?: { readonly drop: readonly string[] };
  };
  /** The mock supports only `NONE`, which turns off the image's health check. */
  readonly healthCheck?: { readonly command: readonly string[] };
  readonly memory?: number;
  readonly stopTimeout?: number;
  readonly dependsOn?: readonly { readonly containerName: string }[];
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
  readonly networkMode: string;
  /** The containers are started in this order, so each must follow those that it depends on. */
  readonly containerDefinitions: readonly ContainerDefinition[];
  readonly volumes?: readonly { readonly name: string; readonly host: { readonly sourcePath: string } }[];
}

export interface Task {
  readonly arn: string;
  readonly definition: TaskDefinition;
  /** The Docker IDs, by container name. */
  readonly containers: Map<string, string>;
  desiredStatus: 'RUNNING' | 'STOPPED';
  knownStatus: 'PENDING' | 'RUNNING' | 'STOPPED';
}

const defaultStopTimeoutS = 30;
const credentialsPath = '/v2/credentials/task';

export class EcsAgentMock {
  /** Whether ECS has accepted the instance. */
  isRegistered = true;
  readonly #engine: TestEngine;
  readonly #cluster: string;
  readonly #parameters: ReadonlyMap<string, string>;
  readonly #tasks: Task[] = [];
  #cgroupDriver: string | undefined;

  /** @param parameters The contents of Parameter Store, for the `secrets` of task definitions. */
  constructor(engine: TestEngine, cluster: string, parameters: ReadonlyMap<string, string>) {
    this.#engine = engine;
    this.#cluster = cluster;
    this.#parameters = parameters;
  }

  async runTask(definition: TaskDefinition): Promise<Task> {
    const arn = `arn:aws:ecs:${region}:${accountId}:task/${this.#cluster}/${randomBytes(16).toString('hex')}`;
    const task: Task = { arn, definition, containers: new Map(), desiredStatus: 'RUNNING', knownStatus: 'PENDING' };
    this.#tasks.push(task);
    this.#cgroupDriver ??= await this.#engine.docker('info', '--format', '{{.CgroupDriver}}');
    const isSystemd = this.#cgroupDriver === 'systemd';
    const cgroup = `--cgroup-parent=${isSystemd ? '' : '/'}ecstasks.slice`;
    for (const container of definition.containerDefinitions) {
      const id = await this.#engine.docker('create', cgroup, ...this.#dockerArguments(task, container));
      task.containers.set(container.name, id);
      await this.#engine.docker('start', id);
    }
    task.knownStatus = 'RUNNING';
    return task;
  }

  /**
   * Stops a task as ECS does: sets its desired status to STOPPED, and then stops each container as soon as the
   * containers that depend on it have exited.
   */
  async stopTask(task: Task): Promise<void> {
    task.desiredStatus = 'STOPPED';
    const { containerDefinitions } = task.definition;
    const stop = async ({ name, stopTimeout = defaultStopTimeoutS }: ContainerDefinition): Promise<void> => {
      const dependents = containerDefinitions.filter(({ dependsOn }) =>
        dependsOn?.some(({ containerName }) => containerName === name),
      );
      await Promise.all(
        dependents.map((dependent) => this.#engine.docker('wait', task.containers.get(dependent.name)!)),
      );
      await this.#engine.docker('stop', '-t', String(stopTimeout), task.containers.get(name)!);
    };
    await Promise.all(containerDefinitions.map(stop));
    task.knownStatus = 'STOPPED';
  }

  /** Handles a request to the introspection API or to the endpoint for task credentials. */
  handle(url: string): MockResponse {
    const { pathname, searchParams } = new URL(url, 'http://localhost');
    if (pathname === credentialsPath) return [200, roleCredentials];
    if (pathname === '/v1/metadata') {
      const arn = `arn:aws:ecs:${region}:${accountId}:container-instance/${this.#cluster}/1`;
      return [200, JSON.stringify({ Cluster: this.#cluster, ContainerInstanceArn: this.isRegistered ? arn : null })];
    }
    if (pathname !== '/v1/tasks') return [404, ''];
    const tasks = this.#tasks.map(({ arn, definition, containers, desiredStatus, knownStatus }) => ({
      Arn: arn,
      DesiredStatus: desiredStatus,
      KnownStatus: knownStatus,
      Family: definition.family,
      Version: '1',
      Containers: [...containers].map(([Name, DockerId]) => ({ DockerId, Name })),
    }));
    const id = searchParams.get('dockerid');
    if (id === null) return [200, JSON.stringify({ Tasks: tasks })];
    const task = tasks.find(({ Containers }) => Containers.some(({ DockerId }) => DockerId === id));
    return task === undefined ? [404, ''] : [200, JSON.stringify(task)];
  }

  #dockerArguments({ arn, definition }: Task, container: ContainerDefinition): readonly string[] {
    const labels = {
      ...container.dockerLabels,
      'com.amazonaws.ecs.cluster': this.#cluster,
      'com.amazonaws.ecs.container-name': container.name,
      'com.amazonaws.ecs.task-arn': arn,
      'com.amazonaws.ecs.task-definition-family': definition.family,
      'com.amazonaws.ecs.task-definition-version': '1',
    };
    const variables = [
      { name: 'AWS_EXECUTION_ENV', value: 'AWS_ECS_EC2' },
      { name: 'AWS_REGION', value: region },
      { name: 'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', value: credentialsPath },
      ...(container.environment ?? []),
      ...(container.secrets ?? []).map(({ name, valueFrom }) => ({ name, value: this.#parameters.get(valueFrom) })),
    ];
    const [program, ...programArguments] = container.entryPoint ?? [];
    return [
      `--name=ecs-${definition.family}-1-${container.name}-${randomBytes(10).toString('hex')}`,
      `--network=${definition.networkMode}`,
      `--user=${container.user ?? ''}`,
      `--memory=${container.memory ?? 0}m`,
      `--read-only=${container.readonlyRootFilesystem ?? false}`,
      `--init=${container.linuxParameters?.initProcessEnabled ?? false}`,
      ...(container.linuxParameters?.capabilities?.drop ?? []).map((name) => `--cap-drop=${name}`),
      ...(container.healthCheck?.command[0] === 'NONE' ? ['--no-healthcheck'] : []),
      ...(container.dnsServers ?? []).map((address) => `--dns=${address}`),
      ...Object.entries(labels).map(([name, value]) => `--label=${name}=${value}`),
      ...variables.map(({ name, value }) => `--env=${name}=${value}`),
      ...(container.portMappings ?? []).map(
        ({ containerPort, hostPort, protocol = 'tcp' }) => `--publish=${hostPort || ''}:${containerPort}/${protocol}`,
      ),
      ...(container.mountPoints ?? []).map(({ sourceVolume, containerPath, readOnly }) => {
        const source = definition.volumes!.find(({ name }) => name === sourceVolume)!.host.sourcePath;
        return `--volume=${source}:${containerPath}:${readOnly === true ? 'ro' : 'rw'}`;
      }),
      // The Docker CLI accepts only the program as the entry point, so its arguments precede the command.
      ...(program === undefined ? [] : [`--entrypoint=${program}`]),
      container.image,
      ...programArguments,
      ...(container.command ?? []),
    ];
  }
}
