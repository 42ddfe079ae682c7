/** What the ledger knows about one container. The other files of the ledger each apply one kind of rule to it. */
import type { ExitCause, TimelineEvent } from '../../base/model/index.ts';
import type { Identity } from './inputs.ts';
import type { Ending } from './runs.ts';
import type { RunSeries } from './series.ts';

/** The maximum number of service names of a container. */
const servicesMax = 8;

/** The events that can explain the end of the current run. Times are monotonic, in ms, or on the engine's clock. */
interface CurrentRun {
  startMs?: number;
  engineStartMs?: number;
  stopMs?: number;
  engineStopMs?: number;
  killMs?: number;
  memoryMs?: number;
  /** The wall-clock times of the kills for lack of memory. The kernel may kill only a child, so that no exit follows. */
  memoryKills?: readonly number[];
}

/** Times are on the engine's clock, in ms. They and `ending` are set when the container ends or is asked to stop. */
export interface StoredRun {
  readonly ending?: Ending;
  readonly startedMs?: number;
  readonly exitedMs?: number;
  readonly services?: readonly string[];
  /** The wall-clock times of its last consecutive failures, so that a restart of the agent does not end a loop. */
  readonly failedAt?: readonly number[];
}

export interface Entry {
  readonly id: string;
  identity: Identity;
  /** The names of its last services. Only a container that has had one, or is deployed, is expected to run. */
  services: readonly string[];
  /** The start of its last run on the engine's clock, if it is deployed. */
  deployedStartMs?: number;
  current: CurrentRun;
  readonly series: RunSeries;
  /** What an earlier process has stored. It applies until this process knows more. */
  stored?: StoredRun | undefined;
  /** The monotonic time of its last event or of its last inspection while it ran, in ms. */
  activeMs: number;
}

export type NewEvent = Omit<TimelineEvent, 'index' | 'at'> & { readonly at?: number };

/** A new event, or a correction of the container's last exit. */
export type LedgerChange = { readonly id: string } & (
  | { readonly event: NewEvent; readonly isRepetition?: boolean }
  | { readonly correction: { readonly cause: ExitCause; readonly exitCode?: number } }
);

export function setServices(entry: Entry, names: readonly string[]): void {
  if (names.length > 0) entry.services = [...new Set(names)].slice(0, servicesMax);
}

export function eventOf(kind: TimelineEvent['kind'], { identity: { name, image } }: Entry): NewEvent {
  // Compose adds an ID to the name of a container that it replaces, as in `3f2a…_shop-web-1`.
  return { kind, container: name.replace(/^[\da-f]{12}_/, ''), service: '', serviceId: '', image };
}
