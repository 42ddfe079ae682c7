/** Watches the datacenter summary. All pages that list services or nodes share this one query. */
import type { SummaryView } from '../../http/index.ts';
import type { ServiceSummary } from '../../model/index.ts';
import type { State } from '../../views/index.ts';
import { datacenter } from '../router.ts';
import { useLive } from './live-query.ts';

export function useSummary(): ReturnType<typeof useLive<SummaryView>> {
  return useLive<SummaryView>(`/v1/internal/ui/summary?dc=${encodeURIComponent(datacenter.value)}`);
}

export function stateOfSummary({ Critical, Warning }: Pick<ServiceSummary, 'Critical' | 'Warning'>): State {
  return Critical > 0 ? 'critical' : Warning > 0 ? 'warning' : 'passing';
}
