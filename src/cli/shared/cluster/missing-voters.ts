/**
 * Compares the voters with an agent's member list. Only servers report missing voters, and only the leader notices an
 * unreachable one, but `doctor` must give the same verdict on every host.
 */
import { findServerShortage, type Member, missingVotersTexts } from '../../../base/model/index.ts';
import type { DisplayedProblem } from '../../../views/index.ts';

/**
 * @param members the complete member list.
 * @param voters the Raft addresses of the voters.
 */
export function missingVotersProblem(
  members: readonly Member[],
  voters: readonly string[],
): DisplayedProblem | undefined {
  const shortage = findServerShortage(members, voters);
  if (shortage === undefined) return undefined;
  const stopped = shortage.missing.map(({ Name }) => Name);
  const texts = missingVotersTexts(voters, shortage.running, shortage.expected, stopped);
  return { code: 'voters_missing', severity: 'warning', subject: '', ...texts };
}
