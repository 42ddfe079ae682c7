/**
 * Blocking queries that many ask alike between two writes are asked once. The first of them goes to its endpoint, the
 * others only stand beside it, and all get the same bytes when its answer is there. When the one that was asked for all goes
 * away, the next is asked for the rest.
 *
 * An answer that says only that the time is over is for those whose own time is over. For the others the oldest of them is
 * asked anew, for what is left of its time. One of a lower index than they know says more: the state was replaced, and what
 * they know of it is void.
 */
import type { ServerResponse } from 'node:http';
import type { Clock } from '../../interfaces/index.ts';
import type { Question } from './raw-request.ts';
import type { WholeAnswer } from './raw-response.ts';
import type { Recall, RememberedAnswers } from './response-cache.ts';

/** A connection whose question may stand beside another one. */
export interface Bystander {
  /** What it stands beside, null for nothing. Kept here, as all of thousands come and go at once. */
  beside: Flight | null;
  /** Writes an answer; the question is settled. */
  answer(bytes: Buffer): void;
  /** Lets the parser have the question. */
  ask(question: Question): void;
  /** Closes the connection. */
  end(): void;
}

/** A question that is asked for all who stand beside it. */
export class Flight {
  readonly question: Question;
  readonly waitMs: number;
  /** In force when it was asked. */
  readonly edition: number;
  /** When the client that was asked for all began to wait (monotonic ms). */
  readonly sinceMs: number;
  /** When each began to wait, in the order in which they came. */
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
  /** Those that others may still join. */
  readonly #open = new Map<string, Flight>();
  readonly #asked = new WeakMap<Recall, Flight>();
  /** Those that are not answered yet. */
  readonly #flights = new Set<Flight>();
  #ended = false;

  constructor(parts: { readonly answers: Pick<RememberedAnswers, 'edition'>; readonly clock: Clock }) {
    this.#answers = parts.answers;
    this.#clock = parts.clock;
  }

  /** A query that may block is about to be asked: others may join it. */
  begin(recall: Recall, response: ServerResponse): void {
    const { text, waitedMs, isLeft } = recall.question;
    if (recall.index === 0 || recall.kind !== 'cluster') return;
    // Nobody joins one of another edition any more; and who is left has others behind it, whose time is over before that of
    // newer ones.
    if (!isLeft && this.#open.get(text)?.edition === recall.edition) return;
    const flight = new Flight(recall, this.#clock.monotonicMs() - waitedMs);
    this.#open.set(text, flight);
    this.#asked.set(recall, flight);
    this.#flights.add(flight);
    // Also after its answer, when there is nothing left to do.
    response.once('close', () => this.#settle(recall, null));
  }

  /** @returns whether the question stands beside the same one of somebody else from now on. */
  join(bystander: Bystander, bytes: Buffer): boolean {
    if (this.#open.size === 0) return false;
    const flight = this.#open.get(bytes.toString('latin1'));
    // In another edition the answer may have been made before a write that this client has seen, or its token may be gone.
    if (flight === undefined || flight.edition !== this.#answers.edition('cluster')) return false;
    this.#stand(flight, bystander, this.#clock.monotonicMs());
    return true;
  }

  /** Whether others wait for the same answer. */
  isShared(recall: Recall): boolean {
    return (this.#asked.get(recall)?.bystanders.size ?? 0) > 0;
  }

  /** @returns the question of one who leaves, undefined when it does not stand beside another. */
  leave(bystander: Bystander): Question | undefined {
    const flight = bystander.beside;
    const sinceMs = flight?.bystanders.get(bystander);
    if (flight === null || sinceMs === undefined) return undefined;
    flight.bystanders.delete(bystander);
    bystander.beside = null;
    return this.#questionOf(flight, sinceMs);
  }

  /** The answer has been made, from the state as it is: who asks from now on may have to hear of a later one. */
  close(recall: Recall): void {
    const flight = this.#asked.get(recall);
    if (flight === undefined) return;
    const { text } = flight.question;
    if (this.#open.get(text) === flight) this.#open.delete(text);
  }

  /**
   * @param answer null for one that only the client can have whom it was made for.
   * @returns how long each of the others has waited that it was given to (ms).
   */
  answer(recall: Recall, answer: WholeAnswer | null): readonly number[] {
    return this.#settle(recall, answer);
  }

  /** The server stops: nobody is told anything any more. */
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
      // The first of them is asked, and opens a flight for the others.
      const before = this.#open.get(text);
      bystander.ask(this.#questionOf(flight, sinceMs));
      const opened = this.#open.get(text);
      if (opened !== before) next = opened;
    }
    return waitsMs;
  }
}
