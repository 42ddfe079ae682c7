/** Derives the node name and the node ID of an agent that runs as the sidecar of an ECS task. */
import { type Config, ConfigError, type EcsTaskNode, isEcsTaskSidecar } from '../../base/config/index.ts';
import { ecsTaskSelection, type ProbeDeps, waitForEcsTask } from '../../host/environment/index.ts';
import { ecsTaskEndpoint, EngineError } from '../../base/interfaces/index.ts';
import { hashedNodeId } from './node-id.ts';

/** The interval of a timer that only keeps the process alive, in ms. */
const keepAliveMs = 60_000;

/**
 * Returns the node name and ID for the ECS task, or undefined if the agent is not a task sidecar. Automatic sidecar
 * detection is off if the registrator is disabled. The agent then uses the host name as its node name.
 * @param config The configuration before the sidecar defaults are applied.
 * @throws ConfigError if the task's metadata is unavailable or its network mode is not supported.
 */
export async function findEcsTaskNode(
  config: Config,
  probes: ProbeDeps,
  print: (line: string) => void,
): Promise<EcsTaskNode | undefined> {
  const { enabled, dockerHosts } = config.registrator;
  const selection = await ecsTaskSelection(probes, isEcsTaskSidecar(config) ? ecsTaskEndpoint : dockerHosts[0]);
  if (selection === undefined || (selection === 'automatic' && enabled === false)) return undefined;
  // Without this interval, Node.js would exit during the retries. The clock's timers do not keep the process alive, and
  // the agent has no open listener yet.
  const keepAlive = setInterval(() => undefined, keepAliveMs);
  try {
    const task = await waitForEcsTask(probes, selection, ({ message }) => print(`==> ${message}; retrying`));
    return task && { name: `ecs-${task.id}`, id: hashedNodeId(task.arn) };
  } catch (error) {
    throw error instanceof EngineError ? new ConfigError(error.message) : error;
  } finally {
    clearInterval(keepAlive);
  }
}
