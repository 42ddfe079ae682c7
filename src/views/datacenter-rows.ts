/** Of several datacenters: which answer, who leads them, and how old what they have of the primary is. Pure. */
import type { DatacenterView } from '../http/index.ts';
import { clockOf, some } from './format.ts';
import type { State } from './health-states.ts';

export interface DatacenterLine {
  readonly name: string;
  /** `warning`: all is found, but something there is older than in the primary, or a server is ill. */
  readonly state: State;
  /** `3 of 3`; "" where the servers may not be seen. */
  readonly servers: string;
  /** `host-1 leads`. */
  readonly leader: string;
  /** What it has of the primary, in words: `up to date with dc1`. */
  readonly copy: string;
  /** The error behind the trouble, as programs say it; "" without. */
  readonly why: string;
}

export function datacenterLines(all: readonly DatacenterView[], nowMs: number): readonly DatacenterLine[] {
  const primary = all.find(({ Primary }) => Primary)?.Name;
  return all.map((one) => {
    const { Name: name, Error: why, Leader, Servers, Healthy } = one;
    if (why !== '') return { name, state: 'critical', servers: '', leader: 'does not answer', copy: '', why };
    const behind = (one.Copies ?? []).filter(({ Error }) => Error !== '');
    const isIll = behind.length > 0 || Healthy < Servers;
    return {
      name,
      state: Leader === '' ? 'critical' : isIll ? 'warning' : 'passing',
      servers: Servers === 0 ? '' : `${Healthy} of ${Servers}`,
      leader: Leader === '' ? 'nobody leads' : `${Leader} leads`,
      copy: copyOf(one, primary, nowMs),
      why: behind[0]?.Error ?? '',
    };
  });
}

function copyOf({ Primary, Copies }: DatacenterView, primary: string | undefined, nowMs: number): string {
  if (Primary) return 'the primary';
  if (Copies === null) return 'not told by its servers';
  if (Copies.length === 0) return 'on its own';
  const behind = Copies.filter(({ Error }) => Error !== '');
  // Servers of Consul tell of one thing alone, and know only how it was when they last heard news, or that there are none.
  const [only] = Copies.length === 1 ? Copies : [];
  const subject = only === undefined ? '' : `${only.What} `;
  if (behind.length === 0) {
    const heardMs = Date.parse(only?.LastSuccess ?? '');
    const when = heardMs > 0 ? ` at ${clockOf(heardMs, nowMs)}` : '';
    return `${subject}up to date${primary === undefined ? '' : ` with ${primary}`}${when}`;
  }
  const what = behind.length === Copies.length && subject === '' ? 'all' : some(behind.map(({ What }) => What));
  const times = behind.map(({ LastSuccess }) => Date.parse(LastSuccess)).filter((ms) => ms > 0);
  // Who was elected a moment ago does not know how old its copy is.
  return times.length < behind.length ? `${what} may be old` : `${what} as of ${clockOf(Math.min(...times), nowMs)}`;
}

/** What is the matter, in a sentence each; what it costs stands in it. */
export function datacentersInWords(all: readonly DatacenterView[]): string {
  const names = (which: (one: DatacenterView) => boolean): readonly string[] =>
    all.filter(which).map(({ Name }) => Name);
  const silent = names(({ Error }) => Error !== '');
  const headless = names(({ Error, Leader }) => Error === '' && Leader === '');
  const old = names(({ Copies }) => (Copies ?? []).some(({ Error }) => Error !== ''));
  const told = [
    silent.length > 0 &&
      `${some(silent)} ${silent.length === 1 ? 'does' : 'do'} not answer: services there are not found.`,
    headless.length > 0 && `Nobody leads ${some(headless)}: nothing can be written there.`,
    old.length > 0 && `${some(old)} ${old.length === 1 ? 'goes' : 'go'} on with older policies and settings.`,
  ].filter((text) => text !== false);
  return told.length > 0 ? told.join(' ') : `All ${all.length} answer.`;
}
