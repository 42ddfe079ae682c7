/** What the checks say that are in trouble, for lists whose own data only counts them. */
import { useMemo } from 'preact/hooks';
import type { HealthCheck } from '../../model/index.ts';
import { count, gist } from '../../views/index.ts';
import { datacenter } from '../router.ts';
import { useLive } from './live-query.ts';

export interface TroubleLine {
  /** How many instances are concerned. */
  readonly many: string;
  /** The first check's first line; for a service also where, when all of it is on one node. */
  readonly line: string;
}

/** By the name of the service, or of the node, that the checks are about. */
export function useTrouble(column: 'ServiceName' | 'Node'): ReadonlyMap<string, TroubleLine> {
  const dc = encodeURIComponent(datacenter.value);
  const critical = useLive<readonly HealthCheck[]>(`/v1/health/state/critical?dc=${dc}`);
  const warning = useLive<readonly HealthCheck[]>(`/v1/health/state/warning?dc=${dc}`);
  return useMemo(() => {
    // Critical first, so that it stands before warnings about the same.
    const by = new Map<string, HealthCheck[]>();
    for (const check of [...(critical.data ?? []), ...(warning.data ?? [])]) {
      const list = by.get(check[column]);
      if (list === undefined) by.set(check[column], [check]);
      else list.push(check);
    }
    return new Map([...by].map(([name, checks]) => [name, lineOf(checks, column)]));
  }, [critical.data, warning.data, column]);
}

function lineOf(checks: readonly HealthCheck[], column: 'ServiceName' | 'Node'): TroubleLine {
  const first = checks[0]!;
  const nodes = new Set(checks.map(({ Node }) => Node));
  const instances = new Set(checks.map(({ Node, ServiceID }) => `${Node}/${ServiceID}`)).size;
  const where = column === 'ServiceName' && checks.length > 1 && nodes.size === 1 ? `; all on ${first.Node}` : '';
  const what = column === 'Node' ? `${first.ServiceName || first.Name}: ` : '';
  return { many: count(instances, 'instance'), line: what + gist(first) + where };
}
