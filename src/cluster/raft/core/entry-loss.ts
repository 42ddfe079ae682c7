/**
 * The rules for a server that knows that its log has lost entries. It may have acknowledged them, so it votes as if it
 * still had them, and does not campaign. It never gives them up by itself. The wait ends in one of these ways:
 *
 * - The files are put back, or a leader sends the entries again. Nothing is lost.
 * - The operator accepts the loss. The server then still lets the voter with the most complete log win.
 * - A majority of other voters elects a leader that replaces the entries. The loss is then reported until the operator
 *   accepts it, or restores a snapshot.
 */
import { type Server, votersOf } from '../configuration.ts';
import { comparePositions, latestOf, type LogPosition } from '../log-entry.ts';
import type { IndexedConfiguration } from './configuration-history.ts';
import type { LogTerms } from './log-terms.ts';

export interface IndexRange {
  readonly from: number;
  readonly through: number;
}

export interface LossRecord {
  /** The position that the log had reached. Files that prove no later position raise no further loss. */
  readonly reached: LogPosition;
  /** The committed configuration at that time, if it is known. The remaining log may have an older one or none. */
  readonly configuration?: IndexedConfiguration | undefined;
  /** The position that a candidate's log must have, until the entries are back or the loss is accepted. */
  readonly awaited?: LogPosition | undefined;
  /**
   * The highest term that the awaited entry can have. It is set if only a file's name proves that entry, in which case
   * the term of `awaited` is the lowest.
   */
  readonly termMax?: number | undefined;
  /** The entries without which the cluster has continued. */
  readonly lost?: IndexRange | undefined;
}

export interface LossStatus {
  /** The entries that this server waits for. `unheard` lists the voters that may have them. */
  readonly missing:
    | (IndexRange & { readonly unheard: readonly Server[]; readonly areVotersKnown: boolean })
    | undefined;
  readonly lost: IndexRange | undefined;
}

/** Returns the record after the discovery that a log which had reached `reached` has become shorter. */
export function withLoss(
  record: LossRecord | undefined,
  reached: LogPosition,
  configuration: IndexedConfiguration | undefined,
  termMax?: number,
): LossRecord {
  return {
    reached: latestOf([reached, record?.reached ?? reached]),
    configuration: configuration ?? record?.configuration,
    awaited: latestOf([reached, record?.awaited ?? reached]),
    termMax: termMax ?? record?.termMax,
    lost: record?.lost,
  };
}

export class EntryLoss {
  readonly #id: string;
  readonly #terms: LogTerms;
  /** Called with each new record, which must be durable before the next vote. */
  readonly #save: (record: LossRecord | undefined) => void;
  /** The end of each voter's log in its latest election message, by ID. `atMs` is monotonic. */
  readonly #heard = new Map<string, { readonly last: LogPosition; readonly atMs: number }>();
  #record: LossRecord | undefined;

  constructor(
    id: string,
    terms: LogTerms,
    record: LossRecord | undefined,
    save: (record: LossRecord | undefined) => void,
  ) {
    this.#id = id;
    this.#terms = terms;
    this.#record = record;
    this.#save = save;
  }

  get record(): LossRecord | undefined {
    return this.#record;
  }

  /** The position that this server waits for, if the local log does not have it. */
  get missing(): LogPosition | undefined {
    return this.#isLackedBy(this.#terms.last) ? this.#record!.awaited : undefined;
  }

  /**
   * The ID of the voter with the most complete log, if this server has accepted a loss and has less. The operator accepts
   * on one server after the other, and the first two must not discard entries that the third still has.
   */
  get preferredVoter(): string | undefined {
    if (this.missing !== undefined || !this.#isShorterThanBefore) return undefined;
    const [best] = [...this.#heard].toSorted(([, a], [, b]) => comparePositions(b.last, a.last));
    return best !== undefined && comparePositions(best[1].last, this.#terms.last) > 0 ? best[0] : undefined;
  }

  /** Whether this server must not campaign. */
  get isWaiting(): boolean {
    return this.missing !== undefined || this.preferredVoter !== undefined;
  }

  /** Returns the position that a candidate with this last entry needs for this server's vote. */
  requiredOf(candidate: LogPosition): LogPosition {
    if (this.missing !== undefined) return this.#awaitedFor(candidate);
    const { preferredVoter } = this;
    return preferredVoter === undefined ? this.#terms.last : this.#heard.get(preferredVoter)!.last;
  }

  /** Returns the configuration for elections. It is `latest`, unless a later one was among the lost entries. */
  electorate(latest: IndexedConfiguration): IndexedConfiguration {
    const record = this.#record;
    if (record?.configuration === undefined || record.configuration.index <= latest.index) return latest;
    return this.#isShorterThanBefore ? record.configuration : latest;
  }

  status(latest: IndexedConfiguration): LossStatus | undefined {
    const { missing } = this;
    const lost = this.#record?.lost;
    if (missing === undefined) return lost && { missing, lost };
    const voters = votersOf(this.electorate(latest).configuration);
    const unheard = this.#possibleHolders(voters);
    return { missing: { ...rangeAfter(this.#terms.last, missing), unheard, areVotersKnown: voters.length > 0 }, lost };
  }

  /** Records that the entries up to `reached` have become unreadable. */
  found(reached: LogPosition, configuration: IndexedConfiguration): void {
    this.#update(withLoss(this.#record, reached, configuration));
  }

  /** Records that a voter's log ends at `last` or earlier. */
  heard(id: string, last: LogPosition, nowMs: number): void {
    if (this.#record !== undefined) this.#heard.set(id, { last, atMs: nowMs });
  }

  /** Forgets the positions that were heard up to this time, because their voters have stopped or have had a leader. */
  forgetVoters(throughMs: number): void {
    for (const [id, { atMs }] of this.#heard) if (atMs <= throughMs) this.#heard.delete(id);
  }

  /** Ends the wait when the log is committed and durable up to `index`, which is at or beyond the awaited position. */
  committedThrough(index: number): void {
    const record = this.#record;
    const term = record && this.#terms.term(index);
    if (record === undefined || term === undefined) return;
    const hasPassed = (position: LogPosition): boolean => comparePositions({ index, term }, position) >= 0;
    if (record.awaited !== undefined && !this.#isLackedBy({ index, term })) {
      const lost = merged(record.lost, this.#replaced(this.#awaitedFor({ index, term })));
      this.#update({ ...record, awaited: undefined, termMax: undefined, lost });
    }
    const { awaited, lost, reached } = this.#record!;
    if (awaited === undefined && lost === undefined && hasPassed(reached)) this.#update(undefined);
  }

  /** Ends the wait and the report. The position stays until the log has passed it, because the files still prove it. */
  accept(): void {
    const record = this.#record;
    if (record !== undefined) this.#update({ reached: record.reached, configuration: record.configuration });
  }

  /** A restore after the loss has replaced the state to which the entries belonged. */
  restored(snapshot: LogPosition): void {
    if (this.#record !== undefined && comparePositions(snapshot, this.#record.reached) > 0) this.accept();
  }

  get #isShorterThanBefore(): boolean {
    return this.#record !== undefined && comparePositions(this.#terms.last, this.#record.reached) < 0;
  }

  #possibleHolders(voters: readonly Server[]): readonly Server[] {
    return voters.filter(({ ID }) => {
      const last = this.#heard.get(ID)?.last;
      return ID !== this.#id && (last === undefined || !this.#isLackedBy(last));
    });
  }

  #isLackedBy(last: LogPosition): boolean {
    return this.#record?.awaited !== undefined && comparePositions(last, this.#awaitedFor(last)) < 0;
  }

  /** Returns the awaited position with the possible term that is closest to that of `last`. */
  #awaitedFor(last: LogPosition): LogPosition {
    const { awaited, termMax = 0 } = this.#record!;
    return { index: awaited!.index, term: Math.max(awaited!.term, Math.min(last.term, termMax)) };
  }

  /** Returns the entries up to `awaited` that a later leader has replaced. A snapshot is assumed to contain them. */
  #replaced(awaited: LogPosition): IndexRange | undefined {
    const terms = this.#terms;
    let kept = Math.min(awaited.index, terms.last.index);
    while ((terms.term(kept) ?? 0) > awaited.term) kept--;
    return kept < awaited.index ? { from: kept + 1, through: awaited.index } : undefined;
  }

  #update(record: LossRecord | undefined): void {
    this.#record = record;
    this.#save(record);
  }
}

/** A log with uncommitted entries of an earlier term can be longer than the one that it is behind. */
function rangeAfter(last: LogPosition, reached: LogPosition): IndexRange {
  return { from: Math.min(last.index + 1, reached.index), through: reached.index };
}

function merged(a: IndexRange | undefined, b: IndexRange | undefined): IndexRange | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return { from: Math.min(a.from, b.from), through: Math.max(a.through, b.through) };
}
