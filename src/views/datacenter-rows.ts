/** Builds the rows of the datacenter list, with reachability, leader and replication status. The functions are pure. */
import type { DatacenterView } from '../http/index.ts';
import { clockOf, some } from './format.ts';
import type { State } from './health-states.ts';

export interface DatacenterLine {
  readonly name: string;
  /** `warning` means that the datacenter is reachable, but replication is behind or a server is unhealthy. */
  readonly state: State;
  /** The number of healthy servers, such as `3 of 3`, or "" if ACLs hide the servers. */
  readonly servers: string;
  /** The leader, such as `host-1 leads`. */
  readonly leader: string;
  /** The replication status, such as `up to date with dc1`. */
  readonly copy: string;
  /** The raw error message, or "" if there is none. */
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
  // Consul servers report only one kind of replicated data, and its status is only as recent as their last replication
  // round.
  const [only] = Copies.length === 1 ? Copies : [];
  const subject = only === undefined ? '' : `${only.What} `;
  if (behind.length === 0) {
    const heardMs = Date.parse(only?.LastSuccess ?? '');
    const when = heardMs > 0 ? ` at ${clockOf(heardMs, nowMs)}` : '';
    return `${subject}up to date${primary === undefined ? '' : ` with ${primary}`}${when}`;
  }
  const what = behind.length === Copies.length && subject === '' ? 'all' : some(behind.map(({ What }) => What));
  const times = behind.map(({ LastSuccess }) => Date.parse(LastSuccess)).filter((ms) => ms > 0);
  // A newly elected leader has no time of the last successful replication.
  return times.length < behind.length ? `${what} may be old` : `${what} as of ${clockOf(Math.min(...times), nowMs)}`;
}

/** Summarizes the datacenters with one sentence for each kind of problem and its consequence. */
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
