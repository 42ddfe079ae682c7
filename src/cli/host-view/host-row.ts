/** Accessors that format a host row for the terminal. */
import { countStates, type HostLine, type HostView, hostPort, sentenceOf } from '../../views/index.ts';
import { type Line, say, type Tone } from './styled-text.ts';

export const nameOf = ({ service, own }: HostLine): string => service?.name ?? own?.Service ?? '';
export const addressOf = ({ service, own }: HostLine): string =>
  hostPort(service?.address ?? own?.Address ?? '', service?.port ?? own?.Port ?? 0);
export const tagsOf = ({ service, own }: HostLine): readonly string[] => service?.tags ?? own?.Tags ?? [];

export const toneOf = (state: string): Tone | undefined =>
  state === 'critical' || state === 'warning' ? state : undefined;

/** Matches skip reasons that can follow "port N is". */
const aboutPort = /^(?:not published|published|bound) /;

/** Returns why the row is not registered, as a sentence without a full stop. */
export function reasonOf({ skipped }: HostLine): string {
  if (skipped === undefined) return '';
  const { port, reason } = skipped;
  if (port === '') return reason;
  return aboutPort.test(reason) ? `port ${port} is ${reason}` : `port ${port}: ${reason}`;
}

/** Summarizes the host's health as counts, or as a sentence if the terminal is wide. */
export function matterOf(view: HostView, isRegistering: boolean, isWide: boolean): Line {
  const { critical, warning, none, passing } = countStates(view);
  const counts = [
    ...(critical > 0 ? [`${critical} critical`] : []),
    ...(warning > 0 ? [`${warning} warning`] : []),
    ...(none > 0 ? [`${none} not registered`] : []),
    ...(passing > 0 ? [`${passing} passing`] : []),
  ];
  const text = isWide || counts.length === 0 ? sentenceOf(view, isRegistering) : counts.join(', ');
  const words = `${text.slice(0, 1).toLowerCase()}${text.slice(1)}`.split(/\b(critical|warning)\b/);
  return words.map((word) => say(word, toneOf(word)));
}
