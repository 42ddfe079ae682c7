/** Builds the rows of the service list from the catalog summary and the failing checks. */
import type { ServiceSummary } from '../model/index.ts';
import { type Availability, availabilityOf } from './availability.ts';
import { type FailingChecks, groupBy } from './failing-checks.ts';
import { count, formatList } from './format.ts';
import { bySeverity, isHealthy } from './health-states.ts';

export interface ServiceRow extends Availability {
  readonly name: string;
  readonly tags: readonly string[];
  readonly instances: number;
  /** Where the service runs, such as `6 on 3 nodes`. */
  readonly placement: string;
  /** The cause of the worst failure, or "". */
  readonly line: string;
}

/** Returns the rows with problems first. */
export function serviceRows(services: readonly ServiceSummary[], failing: FailingChecks): readonly ServiceRow[] {
  const byService = groupBy(failing.instances, ({ service }) => service);
  const nodeCause = failing.ofNodes.size === 0 ? '' : `Failing nodes: ${formatList([...failing.ofNodes.keys()])}`;
  const rows = services.map(({ Name, Tags, Nodes, Instances, Critical, Warning, Unchecked }): ServiceRow => {
    const failures = byService.get(Name) ?? [];
    // The summary counts instances in maintenance mode as critical. It can be older or newer than the checks.
    const stopping = Math.min(Critical, failures.filter(({ state }) => state === 'stopping').length);
    const critical = Critical - stopping;
    const availability = availabilityOf({ all: Instances, critical, warning: Warning, stopping, unchecked: Unchecked });
    const worstState = critical > 0 ? 'critical' : Warning > 0 ? 'warning' : 'stopping';
    const worst = failures.find(({ state }) => state === worstState);
    // If none of the service's own checks explains its state, the cause is a node check.
    const line = worst === undefined ? nodeCause : `${worst.node}: ${worst.line || worst.label}`;
    return {
      ...availability,
      name: Name,
      tags: Tags,
      instances: Instances,
      placement: `${Instances.toLocaleString('en')} on ${count(Nodes, 'node')}`,
      line: isHealthy(availability.state) ? '' : line,
    };
  });
  return rows.sort((a, b) => bySeverity(a.state, b.state));
}
