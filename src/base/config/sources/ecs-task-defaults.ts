/** Defines the settings that an agent has by default when it runs as the sidecar of an ECS task. */
import { ecsTaskEndpoint } from '../../interfaces/index.ts';
import type { Config } from '../config.ts';
import type { RawConfig } from '../keys/table.ts';
import { ConfigError } from '../schema/types-and-merging.ts';

/**
 * The time for which other agents keep the node of an ended task in their member lists. It is short, because a task
 * never returns under the same name.
 */
const reconnectTimeout = '5m';

/** The node identity that is derived from the task. */
export interface EcsTaskNode {
  readonly name: string;
  readonly id: string;
}

/**
 * Returns the default settings of a task sidecar.
 * @param given The user's settings, which override the result.
 * @throws ConfigError if `ecs-task` is combined with other Docker hosts.
 */
export function ecsTaskDefaults({ name, id }: EcsTaskNode, isServer: boolean, given: RawConfig): RawConfig {
  const hosts = given.registrator?.docker_hosts ?? [];
  if (hosts.length > 1) {
    throw new ConfigError(
      `registrator.docker_hosts cannot combine "${ecsTaskEndpoint}" with other Docker hosts. Remove the others`,
      'registrator.docker_hosts',
    );
  }
  return {
    node_name: name,
    // Only a client agent gets its node ID from the task. A server keeps the ID that is stored in its data directory,
    // because its Raft log belongs to that ID.
    ...(isServer ? {} : { node_id: id, advertise_reconnect_timeout: reconnectTimeout }),
    registrator: {
      enabled: true,
      ...(hosts.length === 0 ? { docker_hosts: [ecsTaskEndpoint] } : {}),
      hostname: name,
      deregister_on_stop: given.registrator?.drain_on_stop !== false,
    },
  };
}

export function isEcsTaskSidecar({ registrator }: Config): boolean {
  return registrator.dockerHosts.includes(ecsTaskEndpoint);
}
