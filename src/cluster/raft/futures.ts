/**
 * Tracks the promises of pending Raft requests. A request is keyed by its ID until it is appended to the log, and then
 * by its log index until it is applied locally.
 */
import { rejectionError } from './errors.ts';
import type { LogEntry } from './log-entry.ts';

/** The result of a request. */
export interface ApplyResult {
  readonly index: number;
  /** What the state machine returned. */
  readonly result: unknown;
}

interface PendingRequest {
  readonly resolve: (applied: ApplyResult) => void;
  readonly reject: (error: Error) => void;
}

interface InFlight extends PendingRequest {
  readonly term: number;
}

export class Futures {
  readonly #byId = new Map<number, PendingRequest>();
  readonly #byIndex = new Map<number, InFlight>();
  /** The IDs of requests that resolve as soon as they are accepted. */
  readonly #untilAccepted = new Set<number>();

  get size(): number {
    return this.#byId.size + this.#byIndex.size;
  }

  /** Resolves with the result of request `id`. @param untilAccepted Whether to resolve as soon as it is accepted. */
  wait(id: number, untilAccepted = false): Promise<ApplyResult> {
    if (untilAccepted) this.#untilAccepted.add(id);
    return new Promise((resolve, reject) => this.#byId.set(id, { resolve, reject }));
  }

  /** Records that the request was appended at `index` in `term`. */
  accepted(id: number, index: number, term: number): void {
    if (this.#untilAccepted.has(id)) {
      this.done(id, index);
      return;
    }
    const pending = this.#take(id);
    if (pending !== undefined) this.#byIndex.set(index, { resolve: pending.resolve, reject: pending.reject, term });
  }

  rejected(id: number, reason: Error): void {
    this.#take(id)?.reject(reason);
  }

  done(id: number, index: number): void {
    this.#take(id)?.resolve({ index, result: undefined });
  }

  /**
   * Settles the request at an applied index. If the term differs, another leader has overwritten the request's entry.
   */
  applied(entry: LogEntry, result: unknown): void {
    const pending = this.#byIndex.get(entry.Index);
    if (pending === undefined) return;
    this.#byIndex.delete(entry.Index);
    if (pending.term === entry.Term) pending.resolve({ index: entry.Index, result });
    else pending.reject(rejectionError('leadership lost'));
  }

  /** Rejects the appended requests for whose log index `isLost` returns true, because their outcome is unknown. */
  abort(reason: Error, isLost: (index: number) => boolean): void {
    for (const [index, { reject }] of this.#byIndex) {
      if (!isLost(index)) continue;
      this.#byIndex.delete(index);
      reject(reason);
    }
  }

  abortAll(reason: Error): void {
    const pending = [...this.#byId.values(), ...this.#byIndex.values()];
    this.#byId.clear();
    this.#byIndex.clear();
    this.#untilAccepted.clear();
    for (const { reject } of pending) reject(reason);
  }

  #take(id: number): PendingRequest | undefined {
    const pending = this.#byId.get(id);
    this.#byId.delete(id);
    this.#untilAccepted.delete(id);
    return pending;
  }
}
