/** The interface to the ECS agent of a container instance, which knows facts about tasks that Docker does not. */

export interface TaskAddress {
  readonly ipv4?: string;
  readonly ipv6?: string;
}

export interface EcsAgent {
  /** Returns the address of a container's awsvpc task, or undefined if it is not known yet. */
  taskAddress(containerId: string, signal: AbortSignal): Promise<TaskAddress | undefined>;
  /**
   * Returns the IDs of the containers whose task ECS has decided to stop.
   * @throws Error if the ECS agent gives no valid response.
   */
  stoppingContainers(signal: AbortSignal): Promise<ReadonlySet<string>>;
}
