/** Creates the Docker or ECS client for the commands that read containers directly instead of through an agent. */
import { runsInContainer } from '../../../host/address/index.ts';
import { EcsTaskEngine, ecsTaskSelection } from '../../../host/environment/index.ts';
import type { Clock, DockerEngine, Logger, Metrics, Random } from '../../../base/interfaces/index.ts';
import { DockerodeEngine } from '../../../platform/docker/dockerode-engine.ts';
import { engineEndpoint } from '../../../platform/docker/endpoint-resolution.ts';
import { readOwnSocketTables } from '../../../platform/net/process-socket-tables.ts';
import { createProbeDeps } from '../../../platform/probe-dependencies.ts';
import { orCliError } from '../../command.ts';

/**
 * Returns a client of the Docker daemon, or of the task metadata in an ECS task without a daemon.
 * @param dockerHost Overrides `DOCKER_HOST`.
 * @throws CliError if the address cannot be used.
 */
export async function createContainerEngine(
  env: NodeJS.ProcessEnv,
  dockerHost: string | undefined,
  deps: { readonly clock: Clock; readonly random: Random; readonly logger: Logger; readonly metrics: Metrics },
): Promise<DockerEngine> {
  const probes = { ...createProbeDeps(deps.clock, null), variables: env };
  const isTask = (await ecsTaskSelection(probes, dockerHost)) !== undefined;
  const isInContainer = await runsInContainer(probes);
  return orCliError(() =>
    isTask
      ? new EcsTaskEngine({ ...probes, readOwnSocketTables })
      : new DockerodeEngine({ ...deps, isInContainer, endpoint: engineEndpoint(env, dockerHost) }),
  );
}
