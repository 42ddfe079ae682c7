/** Describes the problem `duplicate_node_name`, which gossip or a rejected registration can reveal. */
import type { ProblemReport } from '../../base/interfaces/index.ts';

/**
 * The delay before a name conflict is reported, in ms. If the agent has only changed its address or its node ID, the
 * cluster normally notices that within this time, which ends the conflict.
 */
const moveGraceMs = 15_000;

export function duplicateNodeNameProblem(name: string, ownerAddress: string): ProblemReport {
  return {
    code: 'duplicate_node_name',
    cause:
      `The node name ${name} belongs to the live agent at ${ownerAddress}, so this agent does not ` +
      'register its services.',
    remedy:
      'Set a node_name that is unique in any letter case, and restart this agent. If its data directory was copied, ' +
      'also delete that directory or at least its node-id file.',
    graceMs: moveGraceMs,
  };
}
