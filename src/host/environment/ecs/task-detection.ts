/** Decides whether a process reads its containers from the metadata of its ECS task instead of a Docker daemon. */
import { ecsTaskEndpoint, type EcsTaskIdentity, sleep } from '../../../base/interfaces/index.ts';
import type { ProbeDeps } from '../probe-dependencies.ts';
import { UnsupportedNetworkModeError } from './docker-api-conversion.ts';
import { TaskMetadata, type TaskMetadataDeps } from './task-metadata.ts';

const dockerSocketPath = '/var/run/docker.sock';
/** The delay between two attempts to read the task's identity, in ms. */
const retryMs = 1_000;
/**
 * The total time for which reading the task's identity is retried, in ms. The process then exits, so that ECS can
 * replace the task.
 */
const waitMaxMs = 60_000;

type DetectionDeps = TaskMetadataDeps & Pick<ProbeDeps, 'fileExists'>;

/**
 * Returns `explicit` if the Docker host is `ecs-task`, and `automatic` in an ECS task that has no Docker daemon.
 * @param dockerHost The configured Docker host, which overrides `DOCKER_HOST`.
 */
export async function ecsTaskSelection(
  { variables, fileExists }: DetectionDeps,
  dockerHost: string | undefined,
): Promise<'explicit' | 'automatic' | undefined> {
  const given = dockerHost || variables['DOCKER_HOST'];
  if (given) return given === ecsTaskEndpoint ? 'explicit' : undefined;
  if (!variables['ECS_CONTAINER_METADATA_URI_V4'] || variables['DOCKER_CONTEXT']) return undefined;
  return (await fileExists(dockerSocketPath)) ? undefined : 'automatic';
}

/**
 * Reads the identity of the process's task, with retries. Returns undefined if the selection is automatic and the task
 * does not use awsvpc networking. Such a task is not a sidecar: it runs an agent for the whole host, but lacks the
 * Docker socket.
 * @param onRetry Called for the first failure.
 * @throws EngineError
 */
export async function waitForEcsTask(
  deps: TaskMetadataDeps,
  selection: 'explicit' | 'automatic',
  onRetry: (error: Error) => void,
): Promise<EcsTaskIdentity | undefined> {
  const { clock } = deps;
  const metadata = new TaskMetadata(deps);
  const { signal } = new AbortController();
  const deadlineMs = clock.monotonicMs() + waitMaxMs;
  for (let attempt = 1; ; attempt++) {
    try {
      return (await metadata.read(signal)).identity;
    } catch (error) {
      const isUnsupported = (error as Error).cause instanceof UnsupportedNetworkModeError;
      if (isUnsupported && selection === 'automatic') return undefined;
      if (isUnsupported || clock.monotonicMs() >= deadlineMs) throw error;
      if (attempt === 1) onRetry(error as Error);
    }
    await sleep(clock, retryMs);
  }
}
