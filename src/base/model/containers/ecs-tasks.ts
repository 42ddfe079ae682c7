/** Recognizes the containers and services of ECS tasks, and words the advice about them. */

/** The keys of a service's metadata that describe its task. They are not reserved, so a user may set them too. */
export const ecsMetaKeys = {
  taskArn: 'ecs_task_arn',
  cluster: 'ecs_cluster',
  family: 'ecs_family',
  revision: 'ecs_revision',
  zone: 'ecs_zone',
} as const;

/** Clauses that replace advice to use Docker or Compose. ECS loses track of a container that a user starts or removes. */
export const ecsAdvice = {
  seeStatus: 'ECS starts and stops this container; see the status of its task in ECS',
  replaceTask: 'replace the task in ECS',
  deployRevision: 'deploy a new revision of the task definition',
  mapPort: 'add it to portMappings in the task definition',
} as const;

/**
 * The ECS agent names a container `ecs-FAMILY-REVISION-NAME-HASH`. That name is the only evidence in the record of an
 * exit, and in the service ID of an agent that adds no metadata.
 */
export function belongsToEcsTask({ name, ecs }: { readonly name: string; readonly ecs?: object }): boolean {
  return ecs !== undefined || (name.startsWith('ecs-') && /-\d+-/.test(name) && /-[\da-f]{20}$/.test(name));
}

/** Returns the name of a cluster that is given by its name or its ARN. */
export const ecsClusterName = (cluster: string): string => cluster.slice(cluster.lastIndexOf('/') + 1);

/** Returns the cluster of a service's task. Its name is unique only within its `scope`, which is a region and an account. */
export function ecsClusterOf(
  meta: Readonly<Record<string, string>> | null | undefined,
): { readonly name: string; readonly scope: string } | undefined {
  const [, scope, inArn] =
    /^arn:[^:]+:ecs:([^:]+:\d+):task\/(?:([^/]+)\/)?/.exec(meta?.[ecsMetaKeys.taskArn] ?? '') ?? [];
  // The short format of a task's ARN lacks the cluster.
  const cluster = inArn ?? meta?.[ecsMetaKeys.cluster];
  return scope === undefined || !cluster ? undefined : { name: ecsClusterName(cluster), scope };
}
