/**
 * Confirms leadership for consistent reads. A leadership check succeeds when a majority has responded to a heartbeat
 * that was sent after the check began. Each check gets the next round number, and one heartbeat confirms all rounds up
 * to the current one. Checks that arrive while heartbeats are in flight therefore share the next heartbeats.
 */
import { quorumOf } from '../configuration.ts';

interface PendingCheck {
  readonly id: number;
  readonly number: number;
}

export class LeaderVerification {
  #round = 0;
  #pending: PendingCheck[] = [];
  /** For each voter, the latest check round that it has confirmed. */
  readonly #confirmedRounds = new Map<string, number>();

  /** The latest check round, which a heartbeat sent now would confirm. */
  get round(): number {
    return this.#round;
  }

  /** Returns whether `voter` needs a heartbeat to confirm a pending check. */
  needsHeartbeat(voter: string): boolean {
    return this.#pending.length > 0 && (this.#confirmedRounds.get(voter) ?? 0) < this.#round;
  }

  request(id: number): void {
    this.#pending.push({ id, number: ++this.#round });
  }

  /** Records that `voter` responded to a heartbeat that was sent in the given round. */
  recordResponse(voter: string, number: number): void {
    this.#confirmedRounds.set(voter, Math.max(number, this.#confirmedRounds.get(voter) ?? 0));
  }

  /**
   * Removes and returns the checks that a majority has confirmed.
   * @param others The IDs of the other voters.
   */
  takeConfirmed(others: readonly string[], selfVotes: boolean): readonly number[] {
    const voters = others.length + (selfVotes ? 1 : 0);
    const rounds = others.map((id) => this.#confirmedRounds.get(id) ?? 0);
    if (selfVotes) rounds.push(this.#round);
    const through = rounds.toSorted((a, b) => b - a)[quorumOf(voters) - 1] ?? 0;
    const confirmed = this.#pending.filter(({ number }) => number <= through);
    this.#pending = this.#pending.filter(({ number }) => number > through);
    return confirmed.map(({ id }) => id);
  }

  /** Removes and returns all pending checks. It is called when leadership is lost. */
  takeAll(): readonly number[] {
    const all = this.#pending.map(({ id }) => id);
    this.#pending = [];
    return all;
  }
}
