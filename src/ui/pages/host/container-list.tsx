/** The table of a host's containers beside the details of the selected one. It serves this host and every other. */
import type { ComponentChildren, JSX } from 'preact';
import { useMemo, useRef } from 'preact/hooks';
import {
  absentServicesOf,
  bySeverity,
  type HostView,
  isInMaintenance,
  serviceNameOf,
  severityOf,
} from '../../../views/index.ts';
import {
  FilterBar,
  selectedState,
  type StateFilters,
  useInSelectedState,
  useMatching,
} from '../catalog/filter-bar.tsx';
import { useHeldRows } from '../catalog/use-stable-rows.ts';
import { ContainerDetails, MissingContainer } from './container-details.tsx';
import { type LogAccess, OpenLogs } from './container-logs.tsx';
import { groupKey, groupOf, type HostItem } from './host-items.ts';
import { HostTable } from './host-table.tsx';
import type { RunHistory } from './last-exit.ts';
import { containersWithoutRow } from './other-containers.tsx';

const states: StateFilters<HostItem> = {
  problems: (item) => item.isFailing || ['critical', 'warning', 'none'].includes(severityOf(item)) || item.flaps > 0,
  maintenance: ({ health }) => isInMaintenance(health),
};

export function ContainerList(props: {
  readonly node: string;
  /** The key of the row that the URL selects, or "". */
  readonly selected: string;
  readonly view: HostView;
  readonly items: readonly HostItem[];
  readonly history: RunHistory;
  readonly logs: LogAccess;
  readonly header: ComponentChildren;
  readonly footer?: ComponentChildren;
}): JSX.Element {
  const { node, selected, view, items, history, logs, header, footer } = props;
  const found = useMatching(items, searchTextsOf);
  const withoutRow = useMemo(() => containersWithoutRow(view, items), [view, items]);
  const others = useMatching(withoutRow, (it) => [
    it.name,
    it.image,
    groupKey(groupOf(it)),
    ...absentServicesOf(view, it),
  ]);
  const shown = useInSelectedState(found, states);
  const { rows, containerProps } = useHeldRows(shown, ({ key }) => key, items);
  // If the URL selects no row, the panel shows the row that had the worst health when the page loaded. It keeps showing
  // that row when the health changes.
  const initialKey = useRef<string>(undefined);
  initialKey.current ??= [...items].sort((a, b) => bySeverity(severityOf(a), severityOf(b)))[0]?.key;
  const key = selected || (initialKey.current ?? others[0]?.name ?? '');
  // If the selected port's row no longer exists, the panel shows the first row of the same container.
  const item = items.find((each) => each.key === key) ?? items.find((each) => each.key === key.split('/')[0]);
  return (
    <div class={selected === '' ? 'split' : 'split detail'} {...containerProps}>
      <div class="list">
        {header}
        <FilterBar
          label="Filter containers"
          placeholder="Filter by name, image, project or tag"
          items={found}
          states={states}
          subjectOf={({ container, key: rowKey }) => container?.id ?? rowKey}
        />
        <HostTable
          node={node}
          rows={rows}
          selectedKey={item?.key ?? key}
          view={view}
          others={Object.hasOwn(states, selectedState()) ? [] : others}
        />
        {footer}
      </div>
      <aside id="details" class="panel follows" aria-label="Details" tabIndex={-1}>
        {item === undefined ? (
          <MissingContainer name={key} {...{ node, view, history, logs }} />
        ) : (
          <ContainerDetails line={item} {...{ node, history, logs }} />
        )}
      </aside>
      <OpenLogs isEnabled={logs === 'enabled'} />
    </div>
  );
}

function searchTextsOf(item: HostItem): readonly string[] {
  const { container, service, group, port, absentServices = [] } = item;
  const names = [container?.name ?? '', container?.image ?? '', serviceNameOf(item), ...absentServices];
  return [...names, groupKey(group), port, ...(service?.tags ?? [])];
}
