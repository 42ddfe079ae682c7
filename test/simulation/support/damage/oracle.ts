/**
 * Knows which writes were acknowledged, and judges the reads. Each write creates a key of its own, so a correct state is
 * a sequence of keys in which every key always follows the same predecessor.
 */
import type { DirEntry } from '../../../../src/base/model/index.ts';
import { comparePositions, type LogPosition } from '../../../../src/cluster/raft/log-entry.ts';
import type { AppliedEntry } from '../server-cluster.ts';

export const keyPrefix = 'key/';
/** A server applies an entry before it has synced it. This is an upper bound of the difference, in ms. */
const syncMsMax = 200;

interface Report {
  readonly from: number;
  readonly through: number;
  /** The write that the report claims to be the last lost one, if it makes such a claim. */
  readonly lastWrite: Write | undefined;
}

export interface Write {
  readonly key: string;
  readonly value: string;
  position?: LogPosition;
  predecessor?: string;
  /** The servers with intact files that have this write, and since when, in ms. */
  readonly holders: Map<string, number>;
  /** Whether the operator has taken a step that knowingly gives it up. */
  isGivenUp: boolean;
  isLost: boolean;
}

export class Oracle {
  readonly counts = { reads: 0, 'lost with a report': 0, 'lost without a trace': 0, 'lost by a recovery': 0 };
  readonly #writes = new Map<string, Write>();
  readonly #acknowledged: Write[] = [];
  readonly #reports = new Map<string, Report>();
  #awaitingReport: Write[] = [];
  /** The number of writes that were acknowledged before the first damage of this round. */
  #acknowledgedBeforeDamage: number | undefined;
  /** The writes that existed when a damaged server started, and which of them it has lost without a trace. */
  #gaps: { readonly writes: ReadonlySet<Write>; isForgotten(position: LogPosition): boolean }[] = [];
  /** The highest index in the log files that were put back in this round. */
  #returnedIndex = 0;
  readonly #fail: (what: string) => void;

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.length;
  }

  createWrite(): Write {
    const key = `${keyPrefix}${this.#writes.size}`;
    const write = { key, value: `value of ${key};`, holders: new Map(), isGivenUp: false, isLost: false };
    this.#writes.set(key, write);
    return write;
  }

  acknowledge(write: Write): void {
    this.#acknowledged.push(write);
  }

  isAcknowledged(key: string): boolean {
    return this.#acknowledged.some((write) => write.key === key);
  }

  /** Returns whether a damaged server has lost this write without a trace, and it is after `committed`. */
  isUnproven(key: string, committed: LogPosition): boolean {
    const write = this.#writes.get(key)!;
    return this.#isForgotten(write) && comparePositions(write.position!, committed) > 0;
  }

  recordReturnedFile(lastIndex: number): void {
    this.#returnedIndex = Math.max(this.#returnedIndex, lastIndex);
  }

  /** @param holder the server that has applied the entry, unless its files are damaged. */
  recordApplied({ Index, Term, Data }: AppliedEntry, holder: string | undefined, nowMs: number): void {
    const key = /value of (.*?);/.exec(Buffer.from(Data ?? []).toString('latin1'))?.[1];
    const write = this.#writes.get(key ?? '');
    if (write === undefined) return;
    write.position ??= { index: Index, term: Term };
    if (holder !== undefined && !write.holders.has(holder)) write.holders.set(holder, nowMs);
  }

  /** Records that a server has stopped, and may not have synced its latest entries. */
  recordStop(server: string, nowMs: number): void {
    for (const { holders } of this.#writes.values()) {
      if ((holders.get(server) ?? 0) > nowMs - syncMsMax) holders.delete(server);
    }
  }

  /** Records that a server's copy of the writes can no longer be relied on. */
  recordDamage(server: string): void {
    this.#acknowledgedBeforeDamage ??= this.#acknowledged.length;
    for (const { holders } of this.#writes.values()) holders.delete(server);
  }

  /** Records that a server with intact files has these keys. */
  recordCopy(server: string, entries: readonly DirEntry[], nowMs: number): void {
    for (const { Key } of entries) {
      const { holders } = this.#writes.get(Key)!;
      if (!holders.has(server)) holders.set(server, nowMs);
    }
  }

  /** Records the start of a damaged server whose log had reached `lastIndex`, and whose files prove `proofs`. */
  recordDamagedStart(lastIndex: number, proofs: readonly LogPosition[]): void {
    this.#gaps.push({
      writes: new Set(this.#writes.values()),
      isForgotten: ({ index, term }) =>
        index <= lastIndex && !proofs.some((proof) => proof.index >= index && proof.term >= term),
    });
  }

  /** Records a step that is known to lose writes, except those that one of the `kept` servers has intact. */
  recordRecovery(kept: readonly string[] = []): void {
    for (const write of this.#writes.values()) write.isGivenUp ||= !kept.some((server) => write.holders.has(server));
  }

  /** @param isCertain whether the problem states that the cluster has continued without the entries that it names. */
  recordReport(text: string, isCertain: boolean): void {
    const [range, first, last = first] = /lost the log entr(?:y|ies) (\d+)(?: to (\d+))?/.exec(text) ?? [];
    if (range === undefined) return this.#fail(`a report of a loss names no entries: ${text}`);
    if (this.#reports.has(range)) return;
    const [from, through] = [Number(first), Number(last)];
    // A later write may have reused the index of a lost entry.
    const earlier = this.#acknowledged.slice(0, isCertain ? (this.#acknowledgedBeforeDamage ?? 0) : 0);
    const lastWrite = this.#hasLostWrites ? undefined : earlier.find(({ position }) => position!.index === through);
    this.#reports.set(range, { from, through, lastWrite });
  }

  /** @param acknowledgedBefore the number of acknowledged writes that the read must contain. It is 0 for a stale read. */
  checkRead(server: string, entries: readonly DirEntry[], acknowledgedBefore: number): void {
    this.counts.reads++;
    let predecessor = 'nothing';
    for (const { Key, Value } of entries.toSorted((a, b) => a.CreateIndex - b.CreateIndex)) {
      const write = this.#writes.get(Key);
      if (write?.value !== Buffer.from(Value ?? []).toString()) return this.#fail(`${server} serves a wrong ${Key}`);
      write.predecessor ??= predecessor;
      if (write.predecessor !== predecessor) {
        return this.#fail(
          `${server} serves ${Key} after ${predecessor}, but it was written after ${write.predecessor}`,
        );
      }
      predecessor = Key;
    }
    const keys = new Set<string>(entries.map(({ Key }) => Key));
    for (const write of this.#acknowledged.slice(0, acknowledgedBefore)) {
      if (!write.isLost && !keys.has(write.key)) this.#judgeLoss(server, write);
    }
  }

  /** Compares the reports with the losses. Call it when every server has all remaining writes. */
  endRound(): void {
    const reports = [...this.#reports.values()];
    for (const { key, position } of this.#awaitingReport) {
      const { index } = position!;
      // If an older file has overwritten the entry, no file shows where the loss begins.
      const covers = ({ from, through }: Report): boolean =>
        (from <= index || index <= this.#returnedIndex) && index <= through;
      if (reports.some(covers)) this.counts['lost with a report']++;
      else this.#fail(`${key} at index ${index} is lost without a report, although the files proved it`);
    }
    for (const { lastWrite, through } of reports) {
      // An entry that was correctly reported as lost may have been put back since.
      if (through <= this.#returnedIndex) continue;
      if (lastWrite?.isLost === false) this.#fail(`entry ${through} is reported as lost, but ${lastWrite.key} exists`);
    }
    this.#awaitingReport = [];
    this.#acknowledgedBeforeDamage = undefined;
    this.#gaps = [];
    this.#returnedIndex = 0;
    this.#reports.clear();
    for (const write of this.#writes.values()) write.isGivenUp = false;
  }

  get #hasLostWrites(): boolean {
    return this.#acknowledged.some(({ isLost }) => isLost);
  }

  #isForgotten(write: Write): boolean {
    return this.#gaps.some((gap) => gap.writes.has(write) && gap.isForgotten(write.position!));
  }

  #judgeLoss(server: string, write: Write): void {
    write.isLost = true;
    if (write.isGivenUp) {
      this.counts['lost by a recovery']++;
    } else if (this.#isForgotten(write)) {
      this.counts['lost without a trace']++;
    } else if (write.holders.size > 0) {
      const holders = [...write.holders.keys()].join(' and ');
      this.#fail(
        `${server} serves no ${write.key} (index ${write.position!.index}), although ${holders} had it intact`,
      );
    } else {
      this.#awaitingReport.push(write);
    }
  }
}
