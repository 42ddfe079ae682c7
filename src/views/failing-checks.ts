/** Groups the failing checks of a datacenter for the service and node lists, whose summaries have only counts. */
import { groupBy } from '../base/lib/index.ts';
import { type DetailedCheck, type HealthCheck, isDowngraded } from '../base/model/index.ts';
import { type DisplayedHealth, healthOf } from './instance-health.ts';

export interface FailingChecks {
  /** The instances with a failing check of their own. */
  readonly instances: readonly FailingInstance[];
  /** The failing node-level checks, by node name. */
  readonly ofNodes: ReadonlyMap<string, readonly HealthCheck[]>;
}

export interface FailingInstance extends DisplayedHealth {
  readonly node: string;
  readonly service: string;
  /** Set if its HEALTHCHECK is in its start period. */
  readonly awaitsHealthcheck?: true;
}

/** @param checks The checks that are critical or have a warning. */
export function failingChecks(checks: readonly DetailedCheck[]): FailingChecks {
  const byInstance = groupBy(
    checks.filter((check) => check.ServiceID !== '' && !isDowngraded(check)),
    ({ Node, ServiceID }) => JSON.stringify([Node, ServiceID]),
  );
  const instances = [...byInstance.values()].map((own) => ({
    ...healthOf(own),
    node: own[0]!.Node,
    service: own[0]!.ServiceName,
    ...(own.some((check) => check.isStarting) && { awaitsHealthcheck: true as const }),
  }));
  const ofNodes = groupBy(
    checks.filter(({ ServiceID }) => ServiceID === ''),
    ({ Node }) => Node,
  );
  return { instances, ofNodes };
}
