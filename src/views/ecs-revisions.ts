/** Shows the progress of a deployment in ECS, from the metadata of a service's instances. */
import { groupBy } from '../base/lib/index.ts';
import { type CheckServiceNode, ecsMetaKeys, type NodeService } from '../base/model/index.ts';
import { formatList } from './format.ts';
import { healthOf, isDiscoverable } from './instance-health.ts';

/** Returns the task definition as ECS writes it, such as `shop:7`, or "" if it is unknown. */
export function revisionOf({ Meta }: Pick<NodeService, 'Meta'>): string {
  const { [ecsMetaKeys.family]: family, [ecsMetaKeys.revision]: revision = '' } = Meta ?? {};
  return family && revision ? `${family}:${revision}` : revision;
}

/** Counts the instances of each revision, the newest first. Returns "" if no instance has one. */
export function describeRevisions(instances: readonly Pick<CheckServiceNode, 'Service' | 'Checks'>[]): string {
  const groups = [...groupBy(instances, ({ Service }) => revisionOf(Service))];
  if (groups.every(([revision]) => revision === '')) return '';
  const counts = groups
    .sort(([a], [b]) => b.localeCompare(a, 'en', { numeric: true }))
    .map(([revision, own]) => {
      const available = own.filter(({ Checks }) => isDiscoverable(healthOf(Checks).state));
      return `${revision || 'unknown'} (${available.length} of ${own.length} available)`;
    });
  return `ECS ${counts.length === 1 ? 'revision' : 'revisions'}: ${formatList(counts)}`;
}
