/** Converts a host row to the data that `-format=json` prints. */
import {
  type DeployedContainer,
  isBroken,
  portWaitIn,
  readServiceMeta,
  withoutUnusedPorts,
} from '../../base/model/index.ts';
import {
  bySeverity,
  faultLabelOf,
  type HostRow,
  severityOf,
  type State,
  stateName,
  unusedLabel,
  worstOf,
} from '../../views/index.ts';
import type { Host } from './fetch-host.ts';
import { addressOf } from './row-field-formatting.ts';

/**
 * A deployed container that fails makes the exit code 1, so its rows have the fault. It gets a row if it has no service.
 * @param deployed The deployed containers that count for the exit code.
 */
export function toJsonRows(rows: readonly HostRow[], deployed: readonly DeployedContainer[]): readonly object[] {
  const broken = deployed.filter(isBroken);
  const faults = new Map(broken.map(({ id, fault }) => [id, { fault }]));
  const listed = new Set(rows.map(({ container }) => container?.id));
  return [
    ...sortByState(rows).map((row) => ({ ...toJsonRow(row), ...(row.container && faults.get(row.container.id)) })),
    ...broken.filter(({ id }) => !listed.has(id)).map(rowOfBroken),
  ];
}

/** A list shows a starting container after the failures. In JSON, its state is `critical`, so it is sorted with them. */
function sortByState(rows: readonly HostRow[]): readonly HostRow[] {
  const worstIn = (group: readonly HostRow[]): State =>
    worstOf(group.map((row) => (row.health.isStarting ? row.health.state : severityOf(row))));
  const groups = [...Map.groupBy(rows, ({ container, key }) => container?.id ?? key).values()];
  return groups.sort((a, b) => bySeverity(worstIn(a), worstIn(b))).flat();
}

/** The planner also needs the verdicts on containers without a service. */
export function toVerdictRows({ view, containers }: Pick<Host, 'view' | 'containers'>): readonly object[] {
  const listed = new Set(view.rows.map(({ container }) => container?.id));
  const others = containers.filter(({ id, compose }) => compose !== undefined && !listed.has(id));
  return [
    ...view.rows.map(toVerdictRow),
    ...others.map(({ name, verdict }) => ({ container: name, address: null, verdict })),
  ];
}

/** The planner takes any critical check for a failure, and connects to each private port whose checks pass. */
function toVerdictRow(row: HostRow): object {
  if (portWaitIn(row.checks) !== 'unused') return toJsonRow(row);
  return { ...toJsonRow({ ...row, checks: withoutUnusedPorts(row.checks) }), privateTo: undefined };
}

function rowOfBroken({ name, image, project, state, startedMs, exitedMs, exitCode, fault }: DeployedContainer): object {
  const hasExited = state === 'exited';
  const timeOf = (ms: number): string | null => (ms === 0 ? null : new Date(ms).toISOString());
  return {
    container: name,
    image,
    started: hasExited ? null : timeOf(startedMs),
    port: '',
    service: null,
    address: null,
    tags: [],
    state: 'critical',
    since: hasExited ? timeOf(exitedMs) : null,
    reason: `this container of the application ${project} ${faultLabelOf(fault!)}${hasExited ? ` (exit code ${exitCode})` : ''}`,
    checks: [],
    fault,
  };
}

/**
 * A service without a check is `passing`, because scripts expect that state for every discoverable service. They can
 * recognize it by its empty `checks`. Maintenance mode is a critical check, and is reported as such.
 */
function jsonStateOf({ health: { state, isUnused } }: HostRow): string {
  if (isUnused) return unusedLabel;
  return state === 'unchecked' ? 'passing' : state === 'stopping' ? 'critical' : stateName(state);
}

export function toJsonRow(line: HostRow): object {
  const { container, port, service, meta, since, checks, skipped } = line;
  const { clusterPort, privateTo } = readServiceMeta(meta);
  return {
    container: container?.name ?? null,
    image: container?.image ?? null,
    started: container?.startedAt || null,
    port,
    service: service?.name ?? null,
    address: skipped === undefined ? addressOf(line) : null,
    ...(clusterPort !== undefined && { clusterPort }),
    ...(privateTo && { privateTo }),
    tags: service?.tags ?? [],
    state: jsonStateOf(line),
    since: since === undefined ? null : new Date(since).toISOString(),
    reason: skipped?.reason ?? null,
    ...(container?.warnings && { warnings: container.warnings }),
    ...(container?.verdict && { verdict: container.verdict }),
    checks: checks.map(({ CheckID, Name, Status, Output, Notes }) => ({
      id: CheckID,
      name: Name,
      status: Status,
      output: Output,
      notes: Notes,
    })),
  };
}
