/** Keeps what the inspection of a stopped container has shown, until an event or a reconnection may have changed it. */
import type { ContainerSummary } from '../../../base/interfaces/index.ts';
import { mayHaveStartError } from './start-error.ts';

/**
 * A failed start can cause no event, and leave the list entry unchanged. For each list, this many of the containers to
 * which that can happen are therefore inspected again, in turn.
 */
const rechecksMax = 3;

export const isListedAsStopped = ({ State = '' }: ContainerSummary): boolean =>
  ['created', 'exited', 'dead'].includes(State);

export function listedExitCode({ Status = '' }: ContainerSummary): number | undefined {
  const digits = /^\w+ \((\d+)\)/.exec(Status)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

const fingerprintOf = (summary: ContainerSummary): string =>
  JSON.stringify([summary.Names, summary.State, listedExitCode(summary)]);

export class StoppedContainerCache<T> {
  /** The entries by full container ID, in the order of their inspections. */
  readonly #entries = new Map<string, { readonly fingerprint: string; readonly result: Promise<T> }>();

  /** Drops the entries that a new list does not confirm, so the cache is never larger than the list. */
  retain(listed: Iterable<ContainerSummary>): void {
    const summaries = new Map([...listed].map((summary) => [summary.Id, summary]));
    let rechecks = 0;
    for (const [id, { fingerprint }] of this.#entries) {
      const summary = summaries.get(id);
      const hasChanged = summary === undefined || fingerprintOf(summary) !== fingerprint;
      if (hasChanged || (mayHaveStartError(summary) && rechecks++ < rechecksMax)) this.#entries.delete(id);
    }
  }

  /** Calls `inspect` unless the container is stopped and has an entry. A failure is not kept. */
  get(summary: ContainerSummary, inspect: () => Promise<T>): Promise<T> {
    if (!isListedAsStopped(summary)) return inspect();
    const known = this.#entries.get(summary.Id);
    if (known !== undefined) return known.result;
    // The entry is stored before the response arrives, so that an event during the request invalidates it.
    const result = inspect();
    this.#entries.set(summary.Id, { fingerprint: fingerprintOf(summary), result });
    result.catch(() => this.invalidate(summary.Id));
    return result;
  }

  invalidate(id: string): void {
    this.#entries.delete(id);
  }

  clear(): void {
    this.#entries.clear();
  }
}
