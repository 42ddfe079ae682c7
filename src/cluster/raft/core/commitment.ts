/**
 * Computes the commit index. An entry is committed when it is durable on a majority of voters and belongs to the
 * leader's current term. An older entry on a majority can still be overwritten by a leader of an intermediate term
 * (Raft paper, §5.4.2), so it is committed only together with a later entry.
 */
import { quorumOf } from '../configuration.ts';

/**
 * Returns the highest commit index that the voters' logs allow.
 * @param matches The last index that is known to be durable on each voter, including the leader.
 * @param ownTermStart The index of the first entry of the leader's term.
 * @param current The current commit index.
 */
export function commitIndexFor(matches: readonly number[], ownTermStart: number, current: number): number {
  if (matches.length === 0) return current;
  const ascending = matches.toSorted((a, b) => a - b);
  const quorumIndex = ascending[ascending.length - quorumOf(ascending.length)]!;
  return quorumIndex >= ownTermStart ? Math.max(current, quorumIndex) : current;
}
