/** Converts a host row to the data that `-format=json` prints. */
import { readServiceMeta } from '../../base/lib/index.ts';
import { type HostRow, stateName } from '../../views/index.ts';
import { addressOf, metaOf, nameOf, tagsOf } from './row-field-formatting.ts';

export function toJsonRow(line: HostRow): object {
  const { container, port, state, since, checks, skipped } = line;
  const { clusterPort, privateTo } = readServiceMeta(metaOf(line));
  return {
    container: container?.name ?? null,
    image: container?.image ?? null,
    started: container?.startedAt || null,
    port,
    service: nameOf(line) || null,
    address: skipped === undefined ? addressOf(line) : null,
    ...(clusterPort !== undefined && { clusterPort }),
    ...(privateTo && { privateTo }),
    tags: tagsOf(line),
    // A service without a check is reported as `passing`, because scripts expect that state for every discoverable
    // service. Scripts can recognize such a service by its empty `checks` list.
    // Maintenance mode is a critical check, and is reported as such.
    state: state === 'unchecked' ? 'passing' : state === 'stopping' ? 'critical' : stateName(state),
    since: since === undefined ? null : new Date(since).toISOString(),
    reason: skipped?.reason ?? null,
    ...(container?.warnings && { warnings: container.warnings }),
    checks: checks.map(({ CheckID, Name, Status, Output, Notes }) => ({
      id: CheckID,
      name: Name,
      status: Status,
      output: Output,
      notes: Notes,
    })),
  };
}
