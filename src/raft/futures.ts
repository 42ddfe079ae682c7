/**
 * Tracks the promises of pending Raft requests. A request is keyed by its ID until it is appended to the log, and then
 * by its log index until it is applied locally.
 */
import { refusalError } from './errors.ts';
import type { LogEntry } from './log-entry.ts';

/** The result of a request. */
export interface Applied {
  readonly index: number;
  /** What the state machine returned. */
  readonly result: unknown;
}

interface Waiting {
  readonly resolve: (applied: Applied) => void;
  readonly reject: (error: Error) => void;
}

interface InFlight extends Waiting {
  readonly term: number;
}

export class Futures {
  readonly #byId = new Map<number, Waiting>();
  readonly #byIndex = new Map<number, InFlight>();
  /** The IDs of requests that resolve as soon as they are accepted. */
  readonly #untilAccepted = new Set<number>();

  get size(): number {
    return this.#byId.size + this.#byIndex.size;
  }

  /** Resolves with the result of request `id`. @param untilAccepted Whether to resolve as soon as it is accepted. */
  wait(id: number, untilAccepted = false): Promise<Applied> {
    if (untilAccepted) this.#untilAccepted.add(id);
    return new Promise((resolve, reject) => this.#byId.set(id, { resolve, reject }));
  }

  /** Records that the request was appended at `index` in `term`. */
  accepted(id: number, index: number, term: number): void {
    if (this.#untilAccepted.has(id)) {
      this.done(id, index);
      return;
    }
    const waiting = this.#take(id);
    if (waiting !== undefined) this.#byIndex.set(index, { ...waiting, term });
  }

  refused(id: number, reason: Error): void {
    this.#take(id)?.reject(reason);
  }

  done(id: number, index: number): void {
    this.#take(id)?.resolve({ index, result: undefined });
  }

  /**
   * Settles the request at an applied index. If the term differs, another leader has overwritten the request's entry.
   */
  applied(entry: LogEntry, result: unknown): void {
    const waiting = this.#byIndex.get(entry.Index);
    if (waiting === undefined) return;
    this.#byIndex.delete(entry.Index);
    if (waiting.term === entry.Term) waiting.resolve({ index: entry.Index, result });
    else waiting.reject(refusalError('leadership lost'));
  }

  /** Rejects the requests whose entries have an unknown outcome. */
  abort(reason: Error, isLost: (index: number) => boolean): void {
    for (const [index, { reject }] of this.#byIndex) {
      if (!isLost(index)) continue;
      this.#byIndex.delete(index);
      reject(reason);
    }
  }

  abortAll(reason: Error): void {
    const waiting = [...this.#byId.values(), ...this.#byIndex.values()];
    this.#byId.clear();
    this.#byIndex.clear();
    this.#untilAccepted.clear();
    for (const { reject } of waiting) reject(reason);
  }

  #take(id: number): Waiting | undefined {
    const waiting = this.#byId.get(id);
    this.#byId.delete(id);
    this.#untilAccepted.delete(id);
    return waiting;
  }
}
