/** Builds the metadata that describes the ECS task of a service. None of it needs a running ECS agent. */
import { ecsClusterName, ecsMetaKeys } from '../../../../base/model/index.ts';
import { ecsLabels, isInEcsTask, labelsOf } from '../../container/container-facts.ts';
import { namesByEcsFamily } from '../../options/options.ts';
import type { ContainerContext } from './definition-inputs.ts';

/** Returns the known pairs, the most important one first. */
export function ecsMeta({ facts: { inspect }, settings }: ContainerContext): Record<string, string> {
  const { engine } = settings;
  const isEnabled = namesByEcsFamily(settings) || engine.taskAddress !== undefined;
  if (!isEnabled || !isInEcsTask(inspect)) return {};
  const labels = labelsOf(inspect);
  const pairs = [
    [ecsMetaKeys.taskArn, labels[ecsLabels.task]],
    [ecsMetaKeys.revision, labels[ecsLabels.revision]],
    [ecsMetaKeys.family, labels[ecsLabels.family]],
    [ecsMetaKeys.cluster, ecsClusterName(labels[ecsLabels.cluster] ?? '')],
    [ecsMetaKeys.zone, engine.ecsZone],
  ] as const;
  return Object.fromEntries(pairs.flatMap(([key, value]) => (value ? [[key, value]] : [])));
}
