/**
 * Coalesces identical blocking queries that arrive between two writes. The first request (the leader of a flight) goes
 * to its endpoint. The others wait and receive the same response bytes. If the leader's client disconnects, the next
 * waiter becomes the leader.
 *
 * A timeout response goes only to waiters whose own wait time has expired. The oldest remaining waiter then runs as the
 * new leader for the rest of its wait time. A response with an index below the requested one goes to all waiters,
 * because it means that the state was replaced and their data is invalid.
 */
import type { ServerResponse } from 'node:http';
import type { Clock } from '../../interfaces/index.ts';
import type { Question } from './raw-request.ts';
import type { WholeAnswer } from './raw-response.ts';
import type { Recall, RememberedAnswers } from './response-cache.ts';

/** A connection whose request can wait for the response to an identical request. */
export interface Bystander {
  /**
   * The flight that the connection has joined, or null. It is stored here because thousands of waiters join and leave
   * at once.
   */
  beside: Flight | null;
  /** Writes the response, which completes the request. */
  answer(bytes: Buffer): void;
  /** Passes the request to the HTTP parser. */
  ask(question: Question): void;
  /** Closes the connection. */
  end(): void;
}

/** A blocking query in progress whose response is shared with its waiters. */
export class Flight {
  readonly question: Question;
  readonly waitMs: number;
  /** The cache generation when the query started. */
  readonly edition: number;
  /** When the leader's client began to wait (monotonic ms). */
  readonly sinceMs: number;
  /** The time at which each waiter began to wait, in arrival order. */
  readonly bystanders = new Map<Bystander, number>();

  constructor({ question, waitMs, edition }: Recall, sinceMs: number) {
    this.question = question;
    this.waitMs = waitMs;
    this.edition = edition;
    this.sinceMs = sinceMs;
  }
}

export class SharedQueries {
  readonly #answers: Pick<RememberedAnswers, 'edition'>;
  readonly #clock: Clock;
  /** The flights that still accept waiters, by request text. */
  readonly #open = new Map<string, Flight>();
  readonly #asked = new WeakMap<Recall, Flight>();
  /** The flights that have no response yet. */
  readonly #flights = new Set<Flight>();
  #ended = false;

  constructor(parts: { readonly answers: Pick<RememberedAnswers, 'edition'>; readonly clock: Clock }) {
    this.#answers = parts.answers;
    this.#clock = parts.clock;
  }

  /** Opens a flight for a blocking query that is about to run. */
  begin(recall: Recall, response: ServerResponse): void {
    const { text, waitedMs, isLeft } = recall.question;
    if (recall.index === 0 || recall.kind !== 'cluster') return;
    // Start a new flight if the open one is from an older cache generation, or if this request inherits waiters, whose
    // wait times expire before those of newer requests.
    if (!isLeft && this.#open.get(text)?.edition === recall.edition) return;
    const flight = new Flight(recall, this.#clock.monotonicMs() - waitedMs);
    this.#open.set(text, flight);
    this.#asked.set(recall, flight);
    this.#flights.add(flight);
    // This also fires after a normal response, when it has no effect.
    response.once('close', () => this.#settle(recall, null));
  }

  /** Adds a waiter to the open flight of an identical request. Returns false if there is none. */
  join(bystander: Bystander, bytes: Buffer): boolean {
    if (this.#open.size === 0) return false;
    const flight = this.#open.get(bytes.toString('latin1'));
    // In an older generation, the response may predate a write that this client has seen, or the token may have been
    // deleted.
    if (flight === undefined || flight.edition !== this.#answers.edition('cluster')) return false;
    this.#stand(flight, bystander, this.#clock.monotonicMs());
    return true;
  }

  /** Returns whether other requests are waiting for this response. */
  isShared(recall: Recall): boolean {
    return (this.#asked.get(recall)?.bystanders.size ?? 0) > 0;
  }

  /** Removes a waiter from its flight and returns its request, or undefined if it was not waiting. */
  leave(bystander: Bystander): Question | undefined {
    const flight = bystander.beside;
    const sinceMs = flight?.bystanders.get(bystander);
    if (flight === null || sinceMs === undefined) return undefined;
    flight.bystanders.delete(bystander);
    bystander.beside = null;
    return this.#questionOf(flight, sinceMs);
  }

  /** Closes a flight to new waiters once its response is computed, because later requests may need newer state. */
  close(recall: Recall): void {
    const flight = this.#asked.get(recall);
    if (flight === undefined) return;
    const { text } = flight.question;
    if (this.#open.get(text) === flight) this.#open.delete(text);
  }

  /**
   * Delivers the leader's response to the waiters.
   * @param answer null if the response cannot be shared.
   * @returns the wait time of each waiter that received the response (ms).
   */
  answer(recall: Recall, answer: WholeAnswer | null): readonly number[] {
    return this.#settle(recall, answer);
  }

  /** Closes all waiting connections without a response when the server stops. */
  end(): void {
    this.#ended = true;
    for (const { bystanders } of this.#flights) {
      for (const bystander of bystanders.keys()) bystander.end();
      bystanders.clear();
    }
    this.#flights.clear();
    this.#open.clear();
  }

  #stand(flight: Flight, bystander: Bystander, sinceMs: number): void {
    flight.bystanders.set(bystander, sinceMs);
    bystander.beside = flight;
  }

  #questionOf({ question }: Flight, sinceMs: number): Question {
    return { ...question, waitedMs: this.#clock.monotonicMs() - sinceMs, isLeft: true };
  }

  #settle(recall: Recall, answer: WholeAnswer | null): readonly number[] {
    const waitsMs: number[] = [];
    const flight = this.#asked.get(recall);
    if (flight === undefined) return waitsMs;
    this.close(recall);
    this.#asked.delete(recall);
    this.#flights.delete(flight);
    if (this.#ended) return waitsMs;
    const nowMs = this.#clock.monotonicMs();
    const isTimeOver = nowMs - flight.sinceMs >= flight.waitMs && (answer === null || answer.index >= recall.index);
    const rest: [Bystander, number][] = [];
    for (const [bystander, sinceMs] of flight.bystanders) {
      bystander.beside = null;
      const waitedMs = nowMs - sinceMs;
      if (answer !== null && (!isTimeOver || waitedMs >= flight.waitMs)) {
        bystander.answer(answer.bytes);
        waitsMs.push(waitedMs);
      } else rest.push([bystander, sinceMs]);
    }
    flight.bystanders.clear();
    const { text } = flight.question;
    let next: Flight | undefined;
    for (const [bystander, sinceMs] of rest) {
      if (next !== undefined) {
        this.#stand(next, bystander, sinceMs);
        continue;
      }
      // The first remaining waiter runs its request, which opens a flight for the others.
      const before = this.#open.get(text);
      bystander.ask(this.#questionOf(flight, sinceMs));
      const opened = this.#open.get(text);
      if (opened !== before) next = opened;
    }
    return waitsMs;
  }
}
