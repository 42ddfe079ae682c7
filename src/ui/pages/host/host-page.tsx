/** The page for the agent's own host, with its containers, their services and the reasons for each registration. */
import { computed } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import type { AgentSelf, RegistratorView, TimelineView } from '../../../http/index.ts';
import type { HealthCheck, NodeService, TimelineEvent } from '../../../model/index.ts';
import { bySeverity, severityOf, hostView, type HostView } from '../../../views/index.ts';
import { now } from '../../components/live-time.ts';
import { Loaded } from '../../components/loaded.tsx';
import { type Live, useLive } from '../../data/live-query.ts';
import {
  FilterBar,
  filterText,
  inSelectedState,
  matchesTerms,
  selectedState,
  type StateFilters,
  termsOf,
} from '../catalog/filter-bar.tsx';
import { useHeldRows } from '../catalog/use-stable-rows.ts';
import { ContainerDetails, MissingContainer } from './container-details.tsx';
import { EmptyHost } from './empty-host.tsx';
import { EmptyTask } from './empty-task.tsx';
import { flappingServices, groupKey, type HostItem, hostItems, serviceNameOf, tagsOf } from './host-items.ts';
import { HostTable } from './host-table.tsx';
import { HostTitle, isEngineDown, isTaskSidecar } from './host-title.tsx';

/** How often flapping is recomputed, in ms, so that a "flapping" label disappears even if no new event arrives. */
const flapRecheckMs = 30_000;
const flapClock = computed(() => now.value - (now.value % flapRecheckMs));

const states: StateFilters<HostItem> = {
  problems: (item) => ['critical', 'warning', 'none'].includes(severityOf(item)) || item.flaps > 0,
  maintenance: ({ state }) => state === 'stopping',
};

interface Host {
  readonly registrator: RegistratorView;
  readonly view: HostView;
  readonly items: readonly HostItem[];
  readonly events: readonly TimelineEvent[];
}

export function HostPage({ node, selected }: { readonly node: string; readonly selected: string }): JSX.Element {
  return (
    <Loaded
      live={useHost()}
      title="This host"
      what="view this host's containers"
      needs={[{ resource: 'agent' }, { resource: 'service' }]}
      isEmpty={({ items }) => items.length === 0}
    >
      {(host) => <Containers node={node} selected={selected} host={host} />}
    </Loaded>
  );
}

/**
 * Combines the responses of four agent endpoints. It returns no data until all have arrived, so that the rows do not
 * change right after they first appear.
 */
function useHost(): Live<Host> {
  const registrator = useLive<RegistratorView>('/v1/agent/registrator');
  const timeline = useLive<TimelineView>('/v1/agent/timeline');
  const checks = useLive<Readonly<Record<string, HealthCheck>>>('/v1/agent/checks');
  const services = useLive<Readonly<Record<string, NodeService>>>('/v1/agent/services');
  const nodeAddress = useLive<AgentSelf>('/v1/agent/self').data?.Member.Addr ?? '';
  // The checks and services endpoints do not support blocking queries, so they are refreshed after each event.
  useEffect(() => {
    checks.refresh();
    services.refresh();
  }, [timeline.data]);
  const nowMs = flapClock.value;
  const data = useMemo(() => {
    if (!registrator.data || !timeline.data || !checks.data || !services.data) return undefined;
    const { events } = timeline.data;
    const { engines } = registrator.data;
    const containers = engines.flatMap((engine) => engine.containers);
    // A container's services get their rows from the container list, so they are filtered out of the services response.
    // That response can be older than the list, and would otherwise add rows for a container that was removed.
    const listedEngines = new Set<string | undefined>(
      engines.flatMap(({ status, error }) => (error === undefined ? status.engineId : [])),
    );
    const others = Object.values(services.data).filter(({ Meta }) => !listedEngines.has(Meta?.['portolan-engine']));
    const view = hostView({
      containers,
      services: others,
      checks: Object.values(checks.data),
      events,
      nodeAddress,
    });
    const items = hostItems(view.rows, flappingServices(events, nowMs));
    return { registrator: registrator.data, view, items, events };
  }, [registrator.data, timeline.data, checks.data, services.data, nodeAddress, nowMs]);
  const all = [registrator, timeline, checks, services];
  const error = all.find((each) => each.error !== undefined)?.error;
  const stale = all.find((each) => each.stale !== undefined)?.stale;
  return { data, stale, isFiltered: services.isFiltered, ...(error && { error }) };
}

function Containers(props: { readonly node: string; readonly selected: string; readonly host: Host }): JSX.Element {
  const { node, selected, host } = props;
  const { registrator, view, items, events } = host;
  const filter = filterText();
  const found = useMemo(() => {
    const terms = termsOf(filter);
    return items.filter((item) => matchesTerms(terms, searchTextsOf(item)));
  }, [items, filter]);
  const shown = useMemo(() => inSelectedState(found, states), [found, selectedState()]);
  const { rows, containerProps } = useHeldRows(shown, ({ key }) => key, items);
  // If the URL selects no row, the panel shows the row that had the worst health when the page loaded. It keeps showing
  // that row when the health changes.
  const initialKey = useRef<string>(undefined);
  initialKey.current ??= [...items].sort((a, b) => bySeverity(severityOf(a), severityOf(b)))[0]?.key;
  const key = selected || (initialKey.current ?? '');
  // If the selected port's row no longer exists, the panel shows the first row of the same container.
  const item = items.find((each) => each.key === key) ?? items.find((each) => each.key === key.split('/')[0]);
  const title = <HostTitle node={node} registrator={registrator} view={view} />;
  if (items.length === 0 && selected === '') {
    if (isEngineDown(registrator)) return title;
    if (isTaskSidecar(registrator)) return <EmptyTask title={title} />;
    const { ipv4, ipv6 } = registrator.hostAddress;
    return <EmptyHost title={title} address={ipv4 ?? ipv6 ?? 'ADDRESS'} />;
  }
  return (
    <div class={selected === '' ? 'split' : 'split detail'} {...containerProps}>
      <div class="list">
        {title}
        <FilterBar
          label="Filter containers"
          placeholder="Filter by name, image, project or tag"
          items={found}
          states={states}
        />
        <HostTable node={node} rows={rows} selectedKey={item?.key ?? key} view={view} />
      </div>
      <aside id="details" class="panel follows" aria-label="Details" tabIndex={-1}>
        {item === undefined ? (
          <MissingContainer name={key} node={node} exclusion={view.excluded.find(({ name }) => name === key)} />
        ) : (
          <ContainerDetails line={item} node={node} events={events} hasLogs={registrator.settings.exposeLogs} />
        )}
      </aside>
    </div>
  );
}

function searchTextsOf(item: HostItem): readonly string[] {
  const { container, group, port } = item;
  return [container?.name ?? '', container?.image ?? '', serviceNameOf(item), groupKey(group), port, ...tagsOf(item)];
}
