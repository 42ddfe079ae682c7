/** Reads the containers, services and checks of the agent's own host. */
import { computed } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import type { AgentSelf, RegistratorView, TimelineView } from '../../../http/index.ts';
import type { HasSuccessor, HealthCheck, NodeService, TimelineEvent } from '../../../base/model/index.ts';
import { hostView, type HostView, localReportOf } from '../../../views/index.ts';
import { now } from '../../components/live-time.ts';
import { type Live, useLive } from '../../data/live-query.ts';
import { useSuccessors } from '../../data/replacements.ts';
import { currentServices, type HostItem, hostItems } from './host-items.ts';

/** How often the rows are built again, in ms, so that a "flapping" label disappears even if no new event arrives. */
const flapRecheckMs = 30_000;
const flapClock = computed(() => now.value - (now.value % flapRecheckMs));

export const timelinePath = '/v1/agent/timeline?checks&pauses';

export interface Host {
  readonly registrator: RegistratorView;
  readonly hasSuccessor: HasSuccessor;
  readonly view: HostView;
  readonly items: readonly HostItem[];
  readonly services: readonly NodeService[];
  readonly events: readonly TimelineEvent[];
}

/**
 * Combines the responses of four agent endpoints. It returns no data until all have arrived, so that the rows do not
 * change right after they first appear.
 */
export function useHost(): Live<Host> {
  const registrator = useLive<RegistratorView>('/v1/agent/registrator');
  const timeline = useLive<TimelineView>(timelinePath);
  const checks = useLive<Readonly<Record<string, HealthCheck>>>('/v1/agent/checks');
  const services = useLive<Readonly<Record<string, NodeService>>>('/v1/agent/services');
  const nodeAddress = useLive<AgentSelf>('/v1/agent/self').data?.Member.Addr ?? '';
  // The checks and services endpoints do not support blocking queries, so they are refreshed after each event.
  useEffect(() => {
    checks.refresh();
    services.refresh();
  }, [timeline.data]);
  const nowMs = flapClock.value;
  const report = useMemo(
    () => localReportOf(registrator.data, timeline.data?.events ?? []),
    [registrator.data, timeline.data],
  );
  const hasSuccessor = useSuccessors(report);
  const data = useMemo(() => {
    if (!registrator.data || !timeline.data || !checks.data || !services.data) return undefined;
    const { events } = timeline.data;
    const Services = currentServices(Object.values(services.data), registrator.data.engines);
    const node = { Address: nodeAddress, Services, Checks: Object.values(checks.data) };
    const view = hostView(node, report, { nowMs, hasSuccessor });
    const items = hostItems(view, events, nowMs);
    return { registrator: registrator.data, hasSuccessor, view, items, services: Services, events };
  }, [registrator.data, timeline.data, checks.data, services.data, nodeAddress, nowMs, hasSuccessor]);
  const all = [registrator, timeline, checks, services];
  const error = all.find((each) => each.error !== undefined)?.error;
  const stale = all.find((each) => each.stale !== undefined)?.stale;
  return { data, stale, isFiltered: services.isFiltered, ...(error && { error }) };
}
