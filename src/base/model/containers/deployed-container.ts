/** A container that `portolan deploy` has created. It is expected to run until it is removed, with or without a port. */

export interface DeployedContainer {
  /** The container's short ID. */
  readonly id: string;
  readonly name: string;
  readonly project: string;
  /** The service in the Compose file. */
  readonly service: string;
  readonly image: string;
  readonly imageId: string;
  /** The state that `portolan app ps` prints. */
  readonly state: string;
  /** The wall-clock times of the last start and the last exit, in ms since 1970, or 0. */
  readonly startedMs: number;
  readonly exitedMs: number;
  readonly exitCode: number;
  readonly restarts: number;
  /** The names under which its ports are registered. */
  readonly registeredAs: readonly string[];
  /** Why the container does not do its work. */
  readonly fault?: DeployedFault;
  /** Set while a deployment of its project is in progress, and may be the reason for its state. */
  readonly isReleasing?: boolean;
}

/**
 * - `check-failing`: One of the agent's checks is critical, so the catalog has the details.
 * - `unhealthy`: Its HEALTHCHECK fails, and no check in the catalog shows that.
 * - `exited`: A server has ended by itself with exit code 0.
 * - `interrupted`: It was running when Docker or the host went down, and has not started since.
 */
export type DeployedFault =
  | 'restart-loop'
  | 'check-failing'
  | 'unhealthy'
  | 'process-limit'
  | 'start-failed'
  | 'crashed'
  | 'out-of-memory'
  | 'killed'
  | 'exited'
  | 'interrupted'
  | 'stopped'
  | 'paused'
  | 'not-started';

/** Returns whether a user's command has caused the state, which is therefore only a warning. */
export const isDeliberate = (fault: DeployedFault | undefined): boolean =>
  fault === 'stopped' || fault === 'paused' || fault === 'not-started';

export const isBroken = ({ fault }: Pick<DeployedContainer, 'fault'>): boolean =>
  fault !== undefined && !isDeliberate(fault);

/** Returns the service's name in the cluster, such as `shop-db`. */
export const deployedNameOf = ({ project, service }: Pick<DeployedContainer, 'project' | 'service'>): string =>
  `${project}-${service}`;

/** A session or a key would need permissions that deploy.token lacks. It may write this kind of config entry. */
export const deploymentLockKind = 'service-defaults';

export const deploymentLockName = (project: string, datacenter: string): string =>
  `${project}-portolan-deployment-${datacenter}`;
