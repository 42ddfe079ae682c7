/** Formats the output of `app ps`. */
import { type ApplicationRow, describeImage, formatDuration } from '../../../views/index.ts';
import { escapeControls, formatTable } from '../../text-formatting.ts';

export function formatApplicationTable(rows: readonly ApplicationRow[], nowMs: number): string {
  const cellsOf = ({ service, host, container, image, imageId, startedAt, state, notes }: ApplicationRow): string[] => [
    service,
    host ?? '-',
    container ?? '-',
    describeImage({ image, imageId }),
    startedAt === null ? '-' : `${formatDuration(nowMs - Date.parse(startedAt))} ago`,
    notes.length === 0 ? state : `${state} (${notes.join(', ')})`,
  ];
  return escapeControls(
    formatTable([['SERVICE', 'HOST', 'CONTAINER', 'IMAGE', 'STARTED', 'STATE'], ...rows.map(cellsOf)]),
  );
}
