/** A model of the rule by which Fabio 1.5 to 1.8 selects instances. `engine/fabio` compares it with a real Fabio. */
import type { HealthCheck } from '../../src/base/model/index.ts';

/**
 * Returns the sorted IDs of the instances that get requests with Fabio's defaults, if they have a route tag.
 * @param checks All checks of one node.
 */
export function routedByFabio(checks: readonly HealthCheck[]): string[] {
  const isCritical = (id: string): boolean => checks.some((it) => it.CheckID === id && it.Status === 'critical');
  if (isCritical('serfHealth') || isCritical('_node_maintenance')) return [];
  const passing = checks.filter(({ ServiceID, Status }) => ServiceID !== '' && Status === 'passing');
  const ids = new Set(passing.map(({ ServiceID }) => ServiceID));
  return [...ids].filter((id) => !isCritical(`_service_maintenance:${id}`)).toSorted();
}
