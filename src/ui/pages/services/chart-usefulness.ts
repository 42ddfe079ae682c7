/** Decides whether the chart of services is shown. */
import { groupBy, type ServiceRow } from '../../../views/index.ts';

/** The minimum number of services for the chart. With fewer, the list shows them all at a glance. */
const servicesMin = 25;
/** The minimum share of the services whose number of instances differs from the most common one. */
const variedShareMin = 0.1;

/** The list begins with the failing services, so the chart adds only their sizes. Equal sizes would give a flat line. */
export function tellsMoreThanList(services: readonly Pick<ServiceRow, 'instances'>[]): boolean {
  if (services.length < servicesMin) return false;
  // A service without instances is drawn as one with a single instance.
  const bySize = groupBy(services, ({ instances }) => Math.max(1, instances));
  const mostCommon = Math.max(...[...bySize.values()].map(({ length }) => length));
  return services.length - mostCommon >= variedShareMin * services.length;
}
