/** Watches the summary and the failing checks of the datacenter. All pages that list services or nodes share them. */
import { useMemo } from 'preact/hooks';
import type { SummaryView } from '../../http/index.ts';
import type { HealthCheck } from '../../base/model/index.ts';
import { checkDetailsIn, type FailingChecks, failingChecks } from '../../views/index.ts';
import { datacenter, inDatacenter } from '../router.ts';
import { useHostReports } from './host-reports.ts';
import { type Live, useLive } from './live-query.ts';

export function useSummary(): ReturnType<typeof useLive<SummaryView>> {
  return useLive<SummaryView>(`/v1/internal/ui/summary?dc=${encodeURIComponent(datacenter.value)}`);
}

const useChecks = (state: 'critical' | 'warning'): Live<readonly HealthCheck[]> =>
  useLive(inDatacenter(`/v1/health/state/${state}`));

/** Withholds the summary until the failing checks have arrived too, because without them every row looks healthy. */
export function useSummaryWithChecks(): Live<SummaryView> {
  const summary = useSummary();
  const missing = [useChecks('critical'), useChecks('warning')].find(({ data }) => data === undefined);
  if (missing === undefined) return summary;
  return { error: summary.error ?? missing.error, stale: summary.stale ?? missing.stale };
}

/** The result is complete only below a component that waits for {@link useSummaryWithChecks}. */
export function useFailingChecks(): FailingChecks {
  const [critical, warning] = [useChecks('critical').data, useChecks('warning').data];
  const { reports } = useHostReports(['problems', ''], critical);
  return useMemo(
    () => failingChecks([...(critical ?? []), ...(warning ?? [])].map(checkDetailsIn(reports))),
    [critical, warning, reports],
  );
}
