/** The table of the host page, with a heading for each Compose project and ECS task. */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { capitalize, count, formatList, hostPort, type HostView, summarizeWarnings } from '../../../views/index.ts';
import { CopyButton } from '../../components/copy-button.tsx';
import { age } from '../../components/live-time.ts';
import { type Cell, Row, SplitTable } from '../../components/split-table.tsx';
import { DividerIcon, StatusIcon } from '../../components/status-icon.tsx';
import { navigate, pageUrl } from '../../router.ts';
import { HealthCell, removedHealth } from '../catalog/health-cell.tsx';
import type { HeldRow } from '../catalog/stable-row-order.ts';
import { NoMatchRow, twoLineRowPx, VirtualRows, WideRow } from '../catalog/shared-row-components.tsx';
import { TagSummary } from '../catalog/tags-and-metadata.tsx';
import { type Group, groupKey, type HostItem, serviceNameOf, tagsOf } from './host-items.ts';

export const hostColumns: readonly Cell[] = [
  { place: 'source', children: 'Container' },
  { place: 'port', children: 'Port' },
  { place: 'name', children: 'Service' },
  { place: 'addr', children: 'Address' },
  { place: 'health', children: 'Health' },
];

const headingPx = 37;
/**
 * Matches the registry host at the start of an image name. It is removed, because a narrow cell would otherwise show
 * only the host.
 */
const registryPrefix = /^[^/]*[.:][^/]*\//;
/** At this width, the stylesheet shows the panel beside the table instead of replacing it. */
const sideBySide = matchMedia('(width > 60rem)');

interface Heading {
  readonly key: string;
  readonly group: Group | undefined;
  readonly items: HostItem[];
}

/** Inserts a heading wherever the group changes. Ungrouped rows at the top need none. */
function withHeadings(rows: readonly HeldRow<HostItem>[]): readonly (Heading | HeldRow<HostItem>)[] {
  const entries: (Heading | HeldRow<HostItem>)[] = [];
  let heading: Heading | undefined;
  for (const row of rows) {
    const { group } = row.item;
    if (groupKey(group) !== groupKey(heading?.group)) {
      heading = { key: `heading ${row.key}`, group, items: [] };
      entries.push(heading);
    }
    if (!row.isRemoved) heading?.items.push(row.item);
    entries.push(row);
  }
  return entries;
}

export function HostTable(props: {
  readonly node: string;
  readonly rows: readonly HeldRow<HostItem>[];
  readonly selectedKey: string;
  readonly view: HostView;
}): JSX.Element {
  const { node, rows, selectedKey, view } = props;
  const entries = useMemo(() => withHeadings(rows), [rows]);
  const heights = useMemo(() => entries.map((entry) => ('items' in entry ? headingPx : twoLineRowPx)), [entries]);
  return (
    <SplitTable
      kind="host two-lines"
      label="Containers and their services, sorted by project and name"
      head={hostColumns}
    >
      <VirtualRows rows={entries} heights={heights}>
        {(entry) =>
          'items' in entry ? (
            <HeadingRow key={entry.key} heading={entry} />
          ) : (
            <ItemRow key={entry.key} row={entry} node={node} isSelected={entry.key === selectedKey} />
          )
        }
      </VirtualRows>
      {rows.length === 0 && view.rows.length > 0 && <NoMatchRow what="containers" />}
      <OtherContainers view={view} />
    </SplitTable>
  );
}

function HeadingRow({ heading: { group, items } }: { readonly heading: Heading }): JSX.Element {
  const critical = items.filter(({ state }) => state === 'critical').length;
  const containers = new Set(items.flatMap(({ container }) => container?.name ?? [])).size;
  const facts = [group?.kind, containers > 0 && count(containers, 'container')].filter(Boolean).join(', ');
  return (
    <Row
      kind="group"
      cells={[
        { place: 'source', children: <h2 title={group?.name}>{group?.name ?? 'Other'}</h2> },
        { place: 'port' },
        {
          place: 'name wide last',
          children: (
            <small>
              {facts} {critical > 0 && <b class="crit">{critical} critical</b>}
            </small>
          ),
        },
      ]}
    />
  );
}

function OtherContainers({ view: { excluded, stoppedCount } }: { readonly view: HostView }): JSX.Element | null {
  if (excluded.length === 0 && stoppedCount === 0) return null;
  return (
    <WideRow>
      <div class="muted">
        {excluded.length > 0 && (
          <details>
            <summary>Ignored containers: {formatList(excluded.map(({ name }) => name))}</summary>
            <ul>
              {excluded.map(({ name, reason }) => (
                <li key={name}>
                  {name}: {reason}
                </li>
              ))}
            </ul>
          </details>
        )}
        {stoppedCount > 0 && `${count(stoppedCount, 'container')} not running`}
      </div>
    </WideRow>
  );
}

/**
 * The link of a row. Focusing it selects the row. Enter moves the focus into the details panel, because tabbing there
 * would select each remaining row on the way.
 */
function RowLink(props: { readonly node: string; readonly rowKey: string; readonly children: string }): JSX.Element {
  const target = pageUrl('nodes', props.node, 'containers', ...props.rowKey.split('/')) + location.search;
  const select = (): void => {
    if (sideBySide.matches) navigate(target, { replace: true });
  };
  const enterPanel = ({ detail: clicks }: MouseEvent): void => {
    if (clicks === 0) document.getElementById('details')?.focus({ preventScroll: true });
  };
  return (
    <a class="go" href={target} title={props.children} onFocus={select} onClick={enterPanel}>
      {props.children}
    </a>
  );
}

function containerCell({ container, isFirst }: HostItem, isRemoved: boolean): Cell {
  if (container === undefined) return { place: 'source', children: <small>no container</small> };
  const { name, image, startedAt } = container;
  return {
    place: 'source',
    children: (
      <>
        <b class={isFirst ? '' : 'narrow-only'}>{name}</b>
        {isFirst && (
          <small>
            <span class="narrow-only">, </span>
            {image.replace(registryPrefix, '')}
            {startedAt !== '' && !isRemoved && <span class="up">, up {age(Date.parse(startedAt))}</span>}
          </small>
        )}
      </>
    ),
  };
}

function ItemRow(props: {
  readonly row: HeldRow<HostItem>;
  readonly node: string;
  readonly isSelected: boolean;
}): JSX.Element {
  const { row, node, isSelected } = props;
  const { item, isRemoved, key } = row;
  const { port, skipped, service, own, since } = item;
  if (skipped !== undefined) {
    const portText = port !== '' && (
      <>
        <span class="narrow-only">port </span>
        {port}
      </>
    );
    const reason = isRemoved ? 'Removed' : capitalize(skipped.reason);
    const explanation = (
      <>
        <StatusIcon state="none" />{' '}
        <RowLink node={node} rowKey={key}>
          Not registered
        </RowLink>
        <small>{reason}</small>
      </>
    );
    // The `only` class keeps the port visible in narrow layouts, because an unregistered port has no address.
    const cells = [
      containerCell(item, isRemoved),
      { place: 'port only', children: portText },
      { place: 'name wide last', children: explanation },
    ];
    return <Row on={isSelected} cells={cells} />;
  }
  const health = isRemoved ? removedHealth : item.health;
  const address = service?.address ?? own!.Address;
  // The time of the last change is known only for the results of checks.
  const hasAge = since !== undefined && ['passing', 'warning', 'critical'].includes(health.state);
  return (
    <Row
      on={isSelected}
      cells={[
        containerCell(item, isRemoved),
        { place: 'port', children: port },
        {
          place: 'name',
          children: (
            <>
              <DividerIcon state={health.state} />
              <RowLink node={node} rowKey={key}>
                {serviceNameOf(item)}
              </RowLink>
              {item.warnings.length > 0 && !isRemoved ? (
                <small title={summarizeWarnings(item)}>
                  <b class="warn">Warning:</b> {summarizeWarnings(item)}
                </small>
              ) : (
                <TagSummary tags={tagsOf(item)} />
              )}
            </>
          ),
        },
        {
          place: 'addr',
          children: address !== '' && <CopyButton text={hostPort(address, service?.port ?? own!.Port)} />,
        },
        {
          place: 'health',
          children: (
            <HealthCell
              health={health.state === 'unchecked' ? { ...health, line: 'always discoverable' } : health}
              detail={hasAge ? age(since) : ''}
              isFlapping={item.flaps > 0 && !isRemoved}
            />
          ),
        },
      ]}
    />
  );
}
