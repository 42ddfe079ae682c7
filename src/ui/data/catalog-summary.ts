/** Watches the summary and the failing checks of the datacenter. All pages that list services or nodes share them. */
import { useMemo } from 'preact/hooks';
import type { SummaryView } from '../../http/index.ts';
import type { HealthCheck } from '../../model/index.ts';
import { type FailingChecks, failingChecks } from '../../views/index.ts';
import { datacenter, inDatacenter } from '../router.ts';
import { useLive } from './live-query.ts';

export function useSummary(): ReturnType<typeof useLive<SummaryView>> {
  return useLive<SummaryView>(`/v1/internal/ui/summary?dc=${encodeURIComponent(datacenter.value)}`);
}

export function useFailingChecks(): FailingChecks {
  const critical = useLive<readonly HealthCheck[]>(inDatacenter('/v1/health/state/critical')).data;
  const warning = useLive<readonly HealthCheck[]>(inDatacenter('/v1/health/state/warning')).data;
  return useMemo(() => failingChecks([...(critical ?? []), ...(warning ?? [])]), [critical, warning]);
}
