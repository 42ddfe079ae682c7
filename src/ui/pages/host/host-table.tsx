/** The table of the host page, with a heading for each Compose project and ECS task. */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { ContainerExplanation } from '../../../host/registrator/index.ts';
import {
  capitalize,
  count,
  formatList,
  hostPort,
  type HostRow,
  type HostView,
  selectableRows,
  serviceNameOf,
  shortImage,
  shownStateOf,
  summarizeWarnings,
} from '../../../views/index.ts';
import { age } from '../../components/live-time.ts';
import { nameWidthPx } from '../../components/name-width.ts';
import { Row, SplitTable } from '../../components/split-table.tsx';
import { DividerIcon, StatusIcon } from '../../components/status-icon.tsx';
import { navigate, pageUrl } from '../../router.ts';
import { removedHealth } from '../catalog/health-cell.tsx';
import { namedCells, NamedRow } from '../catalog/named-row.tsx';
import { DirectAddress } from '../catalog/private-ports.tsx';
import { type Heading, headingPx, HeadingRow, withHeadings } from '../catalog/row-groups.tsx';
import type { HeldRow } from '../catalog/stable-row-order.ts';
import { NoMatchRow, twoLineRowPx, VirtualRows } from '../catalog/shared-row-components.tsx';
import { TagSummary } from '../catalog/tags-and-metadata.tsx';
import { groupKey, groupOf, type HostItem } from './host-items.ts';
import { OtherContainers } from './other-containers.tsx';

export const hostColumns = namedCells('Service and container', 'Health', 'Address', 'Image and tags');

/** At this width, the stylesheet shows the panel beside the table instead of replacing it. */
const sideBySide = matchMedia('(width > 60rem)');

export function HostTable(props: {
  readonly node: string;
  readonly rows: readonly HeldRow<HostItem>[];
  readonly selectedKey: string;
  readonly view: HostView;
  /** The containers without a row that match the filter. */
  readonly others: readonly ContainerExplanation[];
}): JSX.Element {
  const { node, rows, selectedKey, view, others } = props;
  const entries = useMemo(() => withHeadings(rows, ({ group }) => groupKey(group)), [rows]);
  const heights = useMemo(() => entries.map((entry) => ('items' in entry ? headingPx : twoLineRowPx)), [entries]);
  const widthPx = useMemo(
    () =>
      nameWidthPx(
        selectableRows(view).map((row) => serviceNameOf(row) || failureNameOf(row)),
        view.rows.map((row) => `${shortNameOf(row)}, up 00 days`),
      ),
    [view],
  );
  return (
    <SplitTable
      kind="named host two-lines"
      nameWidthPx={widthPx}
      label="Containers and their services, by project, with failures first"
      head={hostColumns}
    >
      <VirtualRows rows={entries} heights={heights}>
        {(entry) =>
          'items' in entry ? (
            <GroupRow key={entry.key} heading={entry} view={view} />
          ) : (
            <ItemRow key={entry.key} row={entry} node={node} isSelected={entry.key === selectedKey} />
          )
        }
      </VirtualRows>
      {rows.length + others.length === 0 && view.rows.length + view.containers.length + view.failing.length > 0 && (
        <NoMatchRow what="containers" />
      )}
      <OtherContainers node={node} view={view} containers={others} />
    </SplitTable>
  );
}

function GroupRow(props: { readonly heading: Heading<HostItem>; readonly view: HostView }): JSX.Element {
  const { first, items } = props.heading;
  const { group } = first;
  const failing = new Set(items.flatMap(({ isFailing, container }) => (isFailing ? container!.id : []))).size;
  const critical = items.filter(({ isFailing, health }) => !isFailing && shownStateOf(health) === 'critical').length;
  const containers = props.view.containers.filter((each) => groupKey(groupOf(each)) === groupKey(group)).length;
  const faults = [failing > 0 && `${failing} failing`, critical > 0 && `${critical} critical`].filter(Boolean);
  return (
    <HeadingRow title={group?.name ?? 'Other'}>
      {group && `${group.kind}, ${count(containers, 'container')}`}{' '}
      {faults.length > 0 && <b class="crit">{faults.join(', ')}</b>}
    </HeadingRow>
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

/** Returns the container's name without the part that repeats the heading of its Compose project or ECS task. */
function shortNameOf({ container }: HostRow): string {
  if (container === undefined) return '';
  const { name, compose, ecs } = container;
  if (compose !== undefined && name.startsWith(`${compose.project}-`)) return name.slice(compose.project.length + 1);
  // The ECS agent names a container `ecs-FAMILY-REVISION-NAME-HASH`.
  const prefix = `ecs-${ecs?.family}-`;
  return name.startsWith(prefix) ? name.slice(prefix.length).replace(/^\d+-|-[\da-f]{20}$/g, '') : name;
}

/** Shows the short name. Screen readers and the browser's search get the full name. */
function ContainerName({ item }: { readonly item: HostItem }): JSX.Element {
  const { name } = item.container!;
  const short = shortNameOf(item);
  const at = name.lastIndexOf(short);
  return (
    <span title={name}>
      <span class="sr">{name.slice(0, at)}</span>
      {short}
      <span class="sr">{name.slice(at + short.length)}</span>
    </span>
  );
}

interface ItemRowProps {
  readonly row: HeldRow<HostItem>;
  readonly node: string;
  readonly isSelected: boolean;
}

function UnregisteredRow({ row: { item, isRemoved, key }, node, isSelected }: ItemRowProps): JSX.Element {
  const name = (
    <>
      <b>
        <ContainerName item={item} />
      </b>
      {item.port !== '' && (
        <small>
          <span class="narrow-only">, </span>port {item.port}
        </small>
      )}
    </>
  );
  // If the container has a port, the reason why that is not registered matters more than a warning.
  const warning = isRemoved || !item.skipped!.meant ? '' : summarizeWarnings(item);
  const explanation = (
    <>
      {item.isFailing && !isRemoved && <DividerIcon state="critical" />}
      <StatusIcon state="none" />{' '}
      <RowLink node={node} rowKey={key}>
        Not registered
      </RowLink>
      {warning === '' ? (
        <small>{isRemoved ? 'Removed' : capitalize(item.skipped!.reason)}</small>
      ) : (
        <small title={warning}>
          <b class="warn">Warning:</b> {warning}
        </small>
      )}
    </>
  );
  const cells = [
    { place: 'source', children: name },
    { place: 'port' },
    { place: 'name wide last', children: explanation },
  ];
  return <Row on={isSelected} cells={cells} />;
}

const failureNameOf = (row: HostRow): string => formatList(row.absentServices ?? []) || shortNameOf(row);

/** The row of a failing container that has no service, such as a worker or one that has crashed. */
function FailureRow({ row: { item, isRemoved, key }, node, isSelected }: ItemRowProps): JSX.Element {
  const { name, image } = item.container!;
  return (
    <NamedRow
      isSelected={isSelected}
      name={
        <RowLink node={node} rowKey={key}>
          {failureNameOf(item)}
        </RowLink>
      }
      note={item.absentServices?.length ? <ContainerName item={item} /> : <span title={name}>no service</span>}
      health={isRemoved ? { ...removedHealth, label: 'no longer failing' } : item.health}
      third=""
      last={<small title={image}>{shortImage(image)}</small>}
    />
  );
}

function ItemRow(props: ItemRowProps): JSX.Element {
  const { row, node, isSelected } = props;
  const { item, isRemoved, key } = row;
  const { container, port, meta, since } = item;
  if (item.failure !== undefined) return <FailureRow {...props} />;
  if (item.skipped !== undefined) return <UnregisteredRow {...props} />;
  const health = isRemoved ? removedHealth : item.health;
  const service = item.service!;
  // The time of the last change is known only for the results of checks.
  const hasAge = since !== undefined && ['passing', 'warning', 'critical'].includes(health.state);
  return (
    <NamedRow
      isSelected={isSelected}
      name={
        <RowLink node={node} rowKey={key}>
          {service.name}
        </RowLink>
      }
      note={
        container === undefined ? (
          'no container'
        ) : (
          <>
            <ContainerName item={item} />
            {container.startedAt !== '' && !isRemoved && `, up ${age(Date.parse(container.startedAt))}`}
          </>
        )
      }
      health={health.state === 'unchecked' ? { ...health, line: 'always discoverable' } : health}
      detail={hasAge ? age(since) : ''}
      isFlapping={item.flaps > 0 && !isRemoved}
      warning={isRemoved ? '' : summarizeWarnings(item)}
      third={
        <>
          {service.address !== '' && <DirectAddress address={hostPort(service.address, service.port)} meta={meta} />}
          {container !== undefined && port !== '' && <small>container port {port}</small>}
        </>
      }
      last={
        <>
          <small title={container?.image}>{shortImage(container?.image ?? '')}</small>
          <TagSummary tags={service.tags} />
        </>
      }
    />
  );
}
