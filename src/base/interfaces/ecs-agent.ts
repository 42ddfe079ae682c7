/** Defines the facts about ECS tasks that only the ECS agent knows, and the interface to that agent. */

export interface TaskAddress {
  readonly ipv4?: string;
  readonly ipv6?: string;
}

/**
 * The special value of the Docker host setting that makes the agent read containers from the metadata of its own ECS
 * task instead of from an engine.
 */
export const ecsTaskEndpoint = 'ecs-task';

/** The ECS task that this process runs in. */
export interface EcsTaskIdentity {
  readonly arn: string;
  /** The last part of the ARN. */
  readonly id: string;
  readonly ownContainerId: string;
  readonly address: TaskAddress;
  readonly zone?: string | undefined;
}

export interface EcsAgent {
  /** Returns the address of a container's awsvpc task, or undefined if it is not known yet. */
  taskAddress(containerId: string, signal: AbortSignal): Promise<TaskAddress | undefined>;
  /** Returns the Availability Zone of the container instance, or undefined if it is unknown. It sends no request. */
  zone(): Promise<string | undefined>;
  /**
   * Returns the IDs of the containers whose task ECS has decided to stop.
   * @throws Error if the ECS agent gives no valid response.
   */
  stoppingContainers(signal: AbortSignal): Promise<ReadonlySet<string>>;
}
