/**
 * Extends the rows of the host page with their Compose project or ECS task and whether a check is flapping, and
 * sorts them.
 */
import type { RegistratorView } from '../../../http/index.ts';
import { type NodeService, readServiceMeta, type TimelineEvent } from '../../../base/model/index.ts';
import type { ContainerExplanation } from '../../../host/registrator/index.ts';
import {
  bySeverity,
  type HostRow,
  type HostView,
  selectableRows,
  serviceIdOf,
  severityOf,
  type State,
  worstOf,
  groupBy,
} from '../../../views/index.ts';

export interface Group {
  readonly kind: 'Compose project' | 'ECS task';
  readonly name: string;
}

export interface HostItem extends HostRow {
  readonly group: Group | undefined;
  /** Whether its container is one of the failing ones. */
  readonly isFailing: boolean;
  /** The number of recent status changes if a check is flapping, and otherwise 0. */
  readonly flaps: number;
}

/** The length of a task ID as the ECS console abbreviates it. */
const taskIdLength = 8;
const byName = new Intl.Collator('en', { numeric: true }).compare;

export const groupKey = (group: Group | undefined): string =>
  group === undefined ? '' : `${group.name} ${group.kind}`;

export function groupOf(container: ContainerExplanation | undefined): Group | undefined {
  const { ecs, compose } = container ?? {};
  if (ecs !== undefined) return { kind: 'ECS task', name: `${ecs.family} ${ecs.task.slice(0, taskIdLength)}`.trim() };
  return compose && { kind: 'Compose project', name: compose.project };
}

/**
 * Omits the services of containers that their engine no longer lists. The services response can be older than that list,
 * and would otherwise add rows for them. The rows of the listed containers need the metadata of their services.
 */
export function currentServices(services: readonly NodeService[], engines: RegistratorView['engines']): NodeService[] {
  const listedEngines = new Set<string | undefined>(
    engines.flatMap(({ status, error }) => (error === undefined ? status.engineId : [])),
  );
  const containers = engines.flatMap((engine) => engine.containers);
  const listedIds = new Set(containers.flatMap((container) => container.services.map(({ id }) => id)));
  return services.filter(({ ID, Meta }) => listedIds.has(ID) || !listedEngines.has(readServiceMeta(Meta).engine));
}

/**
 * Sorts the groups, and the containers within each, with failures first and then by name. Ungrouped rows follow the
 * groups of the same severity. The rows of a container stay together.
 */
export function hostItems(view: HostView, events: readonly TimelineEvent[] = [], nowMs = 0): readonly HostItem[] {
  const flapping = new Map(
    events.flatMap(({ serviceId, flapping: it }) => (it && it.until > nowMs ? [[serviceId, it.changes]] : [])),
  );
  const failingIds = new Set<string | undefined>(view.failing.map(({ id }) => id));
  const items = selectableRows(view).map((row): HostItem => {
    const flaps = (row.service && flapping.get(row.service.id)) ?? 0;
    return { ...row, flaps, isFailing: failingIds.has(row.container?.id), group: groupOf(row.container) };
  });
  const nameOf = (item: HostItem): string => item.container?.name ?? serviceIdOf(item);
  const byGroupSeverity = compareByWorst(items, ({ group }) => groupKey(group));
  const byContainerSeverity = compareByWorst(items, nameOf);
  return items.sort(
    (a, b) =>
      byGroupSeverity(a, b) ||
      Number(a.group === undefined) - Number(b.group === undefined) ||
      byName(groupKey(a.group), groupKey(b.group)) ||
      byContainerSeverity(a, b) ||
      byName(nameOf(a), nameOf(b)),
  );
}

/** Compares items by the worst failure among the items with the same key. A start or maintenance moves no row. */
function compareByWorst(
  items: readonly HostItem[],
  keyOf: (item: HostItem) => string,
): (a: HostItem, b: HostItem) => number {
  const worst = new Map<string, State>();
  for (const [key, own] of groupBy(items, keyOf))
    worst.set(
      key,
      worstOf(
        own.map((item) => (item.isFailing ? 'critical' : severityOf(item))).filter((state) => state !== 'stopping'),
      ),
    );
  return (a, b) => bySeverity(worst.get(keyOf(a))!, worst.get(keyOf(b))!);
}
