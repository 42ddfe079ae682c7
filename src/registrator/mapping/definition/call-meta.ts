/** Builds the metadata that tells other hosts how a service is called by name. */
import { callMetaKeys } from '../../../model/index.ts';
import { composeLabels, labelsOf } from '../../engine/container-facts.ts';
import type { Translation } from '../translation.ts';
import type { ContainerContext, ServiceDraft } from './definition-inputs.ts';

/** Returns the pairs, the most important one first. */
export function callMeta(
  { facts, settings }: ContainerContext,
  { baseName, shortName, applied }: ServiceDraft,
  translation: Translation | undefined,
): Record<string, string> {
  const pairs = [
    [callMetaKeys.clusterPort, translation?.clusterPort?.toString()],
    [callMetaKeys.access, translation?.isPublished === false ? settings.clusterPortAccess : undefined],
    [callMetaKeys.baseName, baseName],
    [callMetaKeys.sharedName, applied.flag('shared_name')?.value === true ? 'true' : undefined],
    [callMetaKeys.project, labelsOf(facts.inspect)[composeLabels.project]],
    [callMetaKeys.shortName, shortName],
  ] as const;
  return Object.fromEntries(pairs.flatMap(([key, value]) => (value ? [[key, value]] : [])));
}
