/** Recognizes the containers of `portolan deploy`, and reads what tells whether they run as expected. */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { mayBeJob, type RunFacts } from '../../containers/index.ts';
import { composeLabels, labelsOf, shortId } from '../container/container-facts.ts';
import { generalVariablesOf } from '../labels/parse.ts';
import { isIgnored } from '../mapping/container-filter.ts';
import { workerLabel } from '../mapping/cluster-ports/derived-ports.ts';
import { runFactsOf } from '../engine/run-facts.ts';

export interface DeploymentFacts extends RunFacts {
  readonly imageId: string;
  /** Whether it may be a job, for which the exit code 0 is a success. */
  readonly mayComplete: boolean;
  /** Its `pids_limit`. A limit of 1 is omitted, because such a container always reaches it. */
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

export function deploymentFactsOf(inspect: ContainerInspect, labelNamespace: string): DeploymentFacts {
  const processLimit = inspect.HostConfig?.PidsLimit ?? 0;
  return {
    ...runFactsOf(inspect),
    imageId: shortId(inspect.Image?.replace(/^sha256:/, '') ?? ''),
    mayComplete: mayBeJob(inspect.HostConfig?.RestartPolicy?.Name, acceptsCalls(inspect, labelNamespace)),
    ...(processLimit > 1 && { processLimit }),
  };
}

/** A job can inherit a port and a HEALTHCHECK from a server's image, but that check then never passes. */
function acceptsCalls(inspect: ContainerInspect, labelNamespace: string): boolean {
  if (Object.keys(inspect.HostConfig?.PortBindings ?? {}).length > 0) return true;
  const general = generalVariablesOf(inspect, labelNamespace);
  if (general.nonEmpty('cluster_ports') === undefined || isIgnored(general)) return false;
  const wasHealthy = inspect.State?.Health?.Log?.some(({ ExitCode }) => ExitCode === 0) === true;
  return !(workerLabel in labelsOf(inspect)) || wasHealthy;
}
