/** Tells the containers of different workloads apart, although they can share an image and a service name. */

/** The definition from which an orchestrator has created a container. */
export interface Workload {
  readonly compose?: { readonly project: string; readonly service: string };
  /** `ecs:FAMILY/CONTAINER` or `swarm:SERVICE`. */
  readonly taskTemplate?: string;
}

/** Compose writes the project into the images that it builds, but these labels only into its containers. */
const composeContainerLabels = ['com.docker.compose.oneoff', 'com.docker.compose.container-number'];

export const isCreatedByCompose = (labels: Readonly<Record<string, string>>): boolean =>
  composeContainerLabels.some((label) => label in labels);

export const isSameComposeService = ({ compose: a }: Workload, { compose: b }: Workload): boolean =>
  a !== undefined && a.project === b?.project && a.service === b.service;

/** Returns false unless both workloads are known. */
export function areDifferentWorkloads(a: Workload, b: Workload): boolean {
  // The task decides, because a container inherits the Compose labels of an image that Compose has built.
  if (a.taskTemplate !== undefined && b.taskTemplate !== undefined) return a.taskTemplate !== b.taskTemplate;
  return isKnown(a) && isKnown(b) && !isSameComposeService(a, b);
}

const isKnown = ({ compose, taskTemplate }: Workload): boolean => compose !== undefined || taskTemplate !== undefined;
