/**
 * Fetches the output of failing checks for the service and node lists, whose summary endpoint returns only check
 * counts.
 */
import { useMemo } from 'preact/hooks';
import type { HealthCheck } from '../../model/index.ts';
import { count, summarizeOutput } from '../../views/index.ts';
import { datacenter } from '../router.ts';
import { useLive } from './live-query.ts';

export interface FailureSummary {
  /** The number of affected instances, as text. */
  readonly instanceCount: string;
  /**
   * The first line of the first check's output. For a service it also names the node if several failing checks are all
   * on that node.
   */
  readonly line: string;
}

/** Summarizes the failing checks by service name or by node name. */
export function useFailingChecks(column: 'ServiceName' | 'Node'): ReadonlyMap<string, FailureSummary> {
  const dc = encodeURIComponent(datacenter.value);
  const critical = useLive<readonly HealthCheck[]>(`/v1/health/state/critical?dc=${dc}`);
  const warning = useLive<readonly HealthCheck[]>(`/v1/health/state/warning?dc=${dc}`);
  return useMemo(() => {
    // Critical checks come first, so that they take precedence over warnings for the same name.
    const byName = new Map<string, HealthCheck[]>();
    for (const check of [...(critical.data ?? []), ...(warning.data ?? [])]) {
      const list = byName.get(check[column]);
      if (list === undefined) byName.set(check[column], [check]);
      else list.push(check);
    }
    return new Map([...byName].map(([name, checks]) => [name, summarize(checks, column)]));
  }, [critical.data, warning.data, column]);
}

function summarize(checks: readonly HealthCheck[], column: 'ServiceName' | 'Node'): FailureSummary {
  const first = checks[0]!;
  const nodes = new Set(checks.map(({ Node }) => Node));
  const instances = new Set(checks.map(({ Node, ServiceID }) => `${Node}/${ServiceID}`)).size;
  const where = column === 'ServiceName' && checks.length > 1 && nodes.size === 1 ? `; all on ${first.Node}` : '';
  const what = column === 'Node' ? `${first.ServiceName || first.Name}: ` : '';
  return { instanceCount: count(instances, 'instance'), line: what + summarizeOutput(first) + where };
}
