/** Recognizes the containers of `portolan deploy`, and reads what tells whether they run as expected. */
import type { ContainerInspect } from '../../base/interfaces/index.ts';
import { composeLabels, labelsOf, shortId } from './engine/container-facts.ts';
import { workerLabel } from './mapping/ports/derived-ports.ts';

export interface DeploymentFacts {
  readonly imageId: string;
  /** Wall-clock times in ms since 1970, or 0. */
  readonly createdMs: number;
  readonly startedMs: number;
  readonly exitedMs: number;
  readonly exitCode: number;
  readonly wasOutOfMemory: boolean;
  readonly restarts: number;
  /** Whether Docker restarts it after any exit that was not requested. */
  readonly restartsAlways: boolean;
  /** Whether it may be a job, for which the exit code 0 is a success. */
  readonly mayComplete: boolean;
  /** The status of its HEALTHCHECK. */
  readonly health?: string;
  /** Its `pids_limit`. A limit of 1 is omitted, because it is meant to be reached. */
  readonly processLimit?: number;
}

/**
 * A deployment gives Compose its files on the standard input or from its temporary directory. Compose lists them in a
 * label that it does not compare, whereas a label of our own would replace the running containers.
 */
export const areFilesOfDeployment = (configFiles = ''): boolean =>
  /(?:^|\/)-(?:,|$)|\/portolan\.\w{6}\//.test(configFiles);

export const isDeployed = (labels: Readonly<Record<string, string>>): boolean =>
  areFilesOfDeployment(labels[composeLabels.configFiles]) && labels[composeLabels.oneOff]?.toLowerCase() !== 'true';

/** Docker writes the year 1 for an event that has not happened. */
const timeMsOf = (text = ''): number => Math.max(0, Date.parse(text) || 0);

export function deploymentFactsOf(inspect: ContainerInspect): DeploymentFacts {
  const { State: state = {} } = inspect;
  const restartsAlways = ['always', 'unless-stopped'].includes(inspect.HostConfig?.RestartPolicy?.Name ?? '');
  const health = state.Health?.Status;
  const processLimit = inspect.HostConfig?.PidsLimit ?? 0;
  return {
    imageId: shortId(inspect.Image?.replace(/^sha256:/, '') ?? ''),
    createdMs: timeMsOf(inspect.Created),
    startedMs: timeMsOf(state.StartedAt),
    exitedMs: timeMsOf(state.FinishedAt),
    exitCode: state.ExitCode ?? 0,
    wasOutOfMemory: state.OOMKilled === true,
    restarts: inspect.RestartCount ?? 0,
    restartsAlways,
    mayComplete: !restartsAlways && !isServer(inspect),
    ...(health && health !== 'none' && { health }),
    ...(processLimit > 1 && { processLimit }),
  };
}

/** A job can inherit a port and a HEALTHCHECK from a server's image, but that check then never passes. */
function isServer(inspect: ContainerInspect): boolean {
  const labels = labelsOf(inspect);
  if (Object.keys(inspect.HostConfig?.PortBindings ?? {}).length > 0) return true;
  const wasHealthy = inspect.State?.Health?.Log?.some(({ ExitCode }) => ExitCode === 0) === true;
  return 'SERVICE_CLUSTER_PORTS' in labels && (!(workerLabel in labels) || wasHealthy);
}
