/**
 * Compares the voters with an agent's member list. Only servers report missing voters, and only the leader notices an
 * unreachable one, but `doctor` must give the same verdict on every host.
 */
import { parseConsulServer } from '../../../cluster/gossip/index.ts';
import { hostPort } from '../../../base/lib/index.ts';
import { type Member, memberStatus, missingVotersTexts } from '../../../base/model/index.ts';
import type { DisplayedProblem } from '../../../views/index.ts';

/**
 * @param members the complete member list.
 * @param voters the Raft addresses of the voters.
 */
export function missingVotersProblem(
  members: readonly Member[],
  voters: readonly string[],
): DisplayedProblem | undefined {
  const running = members
    .flatMap((member) => parseConsulServer(member) ?? [])
    .filter(({ status }) => status === memberStatus.alive);
  const addresses = new Set(running.map(({ address, port }) => hostPort(address, port)));
  const expected = Math.max(voters.length, ...running.map(({ expect }) => expect));
  const failed = voters.filter((address) => !addresses.has(address));
  if (voters.length - failed.length >= expected) return undefined;
  return { code: 'voters_missing', severity: 'warning', subject: '', ...missingVotersTexts(voters, failed, expected) };
}
