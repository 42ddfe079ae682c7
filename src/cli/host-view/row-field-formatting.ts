/** Formats the fields of a host row for the terminal. A host row is one line of `ps`: a container port or a service. */
import { count, countMisconfigured, countStates, type HostRow, hostPort, summarizeHost } from '../../views/index.ts';
import type { Host } from './fetch-host.ts';
import { type Line, styled, type TextStyle } from './styled-text.ts';

export const addressOf = ({ service }: HostRow): string => hostPort(service?.address ?? '', service?.port ?? 0);

export const styleOf = (state: string): TextStyle | undefined =>
  state === 'critical' || state === 'warning' ? state : undefined;

/** Matches skip reasons that complete the sentence "port N is …", such as "not published". */
const portReason = /^(?:not published|published|bound) /;

/** Returns why the row is not registered, as a sentence without a full stop. */
export function reasonOf({ skipped }: HostRow): string {
  if (skipped === undefined) return '';
  const { port, reason } = skipped;
  if (port === '') return reason;
  return portReason.test(reason) ? `port ${port} is ${reason}` : `port ${port}: ${reason}`;
}

/** Summarizes the host's health as counts, or as a sentence if the terminal is wide. */
export function healthSummary(
  { view, isWithoutEngine, engineErrors }: Pick<Host, 'view' | 'isWithoutEngine' | 'engineErrors'>,
  isWide: boolean,
): Line {
  const { critical, warning, none, starting, stopping, unused, passing, unchecked } = countStates(view);
  const failing = view.failing.length;
  const others = (
    [
      [critical, 'critical'],
      [warning, 'warning'],
      [none, 'not registered'],
      [countMisconfigured(view), 'misconfigured'],
      [starting, 'starting'],
      [stopping, 'in maintenance'],
      [passing, 'passing'],
      [unchecked, 'no check'],
      [unused, 'unused'],
    ] as const
  )
    .flatMap(([number, label]) => (number > 0 ? `${number} ${label}` : []))
    .join(', ');
  const counts = failing === 0 ? others : `${count(failing, 'container')} failing${others && `; others: ${others}`}`;
  const text =
    isWide || counts === ''
      ? summarizeHost(view, !isWithoutEngine, !isWithoutEngine && engineErrors.length > 0)
      : counts;
  const words = `${text.slice(0, 1).toLowerCase()}${text.slice(1)}`.split(/\b(critical|warning|failing)\b/);
  return words.map((word) => styled(word, word === 'failing' ? 'critical' : styleOf(word)));
}
