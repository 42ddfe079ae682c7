/** Fetches the failing checks for the service and node lists, whose summary endpoint returns only counts. */
import { useMemo } from 'preact/hooks';
import type { HealthCheck } from '../../../model/index.ts';
import { useLive } from '../../data/live-query.ts';
import { inDatacenter } from '../../router.ts';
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
}

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return groups;
}

export function useFailingChecks(): FailingChecks {
  const critical = useLive<readonly HealthCheck[]>(inDatacenter('/v1/health/state/critical'));
  const warning = useLive<readonly HealthCheck[]>(inDatacenter('/v1/health/state/warning'));
  return useMemo(() => {
    const all = [...(critical.data ?? []), ...(warning.data ?? [])];
    const byInstance = groupBy(
      all.filter(({ ServiceID }) => ServiceID !== ''),
      ({ Node, ServiceID }) => JSON.stringify([Node, ServiceID]),
    );
    const instances = [...byInstance.values()].map((checks) => ({
      ...healthOf(checks),
      node: checks[0]!.Node,
      service: checks[0]!.ServiceName,
    }));
    const ofNodes = groupBy(
      all.filter(({ ServiceID }) => ServiceID === ''),
      ({ Node }) => Node,
    );
    return { instances, ofNodes };
  }, [critical.data, warning.data]);
}
