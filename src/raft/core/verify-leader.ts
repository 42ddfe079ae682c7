/**
 * Confirms leadership for consistent reads. A check succeeds when a majority has responded to a heartbeat that was sent
 * after the check began. Checks that arrive while heartbeats are in flight share the next round of heartbeats.
 */
import { quorumOf } from '../configuration.ts';

interface Question {
  readonly id: number;
  readonly number: number;
}

export class Verification {
  #asked = 0;
  #questions: Question[] = [];
  /** For each voter, the latest check round that it has confirmed. */
  readonly #answered = new Map<string, number>();

  /** The latest check round, which a heartbeat sent now would confirm. */
  get newest(): number {
    return this.#asked;
  }

  /** Returns whether `voter` needs a heartbeat to confirm a pending check. */
  wants(voter: string): boolean {
    return this.#questions.length > 0 && (this.#answered.get(voter) ?? 0) < this.#asked;
  }

  ask(id: number): void {
    this.#questions.push({ id, number: ++this.#asked });
  }

  /** Records that `voter` responded to a heartbeat that was sent in the given round. */
  answer(voter: string, number: number): void {
    this.#answered.set(voter, Math.max(number, this.#answered.get(voter) ?? 0));
  }

  /**
   * Removes and returns the checks that a majority has confirmed.
   * @param others The IDs of the other voters.
   */
  takeProven(others: readonly string[], selfVotes: boolean): readonly number[] {
    const voters = others.length + (selfVotes ? 1 : 0);
    const answers = others.map((id) => this.#answered.get(id) ?? 0);
    if (selfVotes) answers.push(this.#asked);
    const through = answers.toSorted((a, b) => b - a)[quorumOf(voters) - 1] ?? 0;
    const proven = this.#questions.filter(({ number }) => number <= through);
    this.#questions = this.#questions.filter(({ number }) => number > through);
    return proven.map(({ id }) => id);
  }

  /** Removes and returns all pending checks. It is called when leadership is lost. */
  takeAll(): readonly number[] {
    const all = this.#questions.map(({ id }) => id);
    this.#questions = [];
    return all;
  }
}
