/** Explains damage to a server's Raft files to the operator: lost entries, and a log that was repaired or replaced. */
import type { ProblemReport } from '../../base/interfaces/index.ts';
import { shellQuote } from '../../base/lib/index.ts';
import { type IndexRange, type RaftHealth, recoveryAdvice } from '../raft/index.ts';

/** How long a repair is reported, in ms. An operator then sees the result of a nightly clean-up on the next day. */
const repairReportMs = 24 * 60 * 60 * 1000;

/** The number of kept files that a report names. */
const namedFilesMax = 5;

/** The advice for a running server whose log another program has replaced. */
export const replacedLogAdvice =
  'The next start uses the new files. First save the current state with "portolan snapshot save -stale - > FILE" on ' +
  'this server, because its memory may have the only copy. Then stop it. If you have unpacked a copy of the data ' +
  'directory, move all contents of the directory elsewhere and unpack the copy again. Then start the server. ' +
  'If a single server should keep the newer writes, run "portolan snapshot restore - < FILE" afterwards.';

/** The advice for a server that waits for lost entries, and whose log was put back while it was running. */
export const returnedLogAdvice = 'If you have put the lost files back, restart this server, which then uses them.';

/** The advice for a server that cannot repair its damaged files. */
export const unsavedStateAdvice =
  'Do not restart this server: its files are damaged, and its memory may have the only copy of the data. Run ' +
  '"portolan snapshot save -stale - > FILE" on it now, with FILE on another disk.';

/** Explains why a server has no leader if it has kept only its term, so that no file proves a loss. */
export const missingLogExplanation = {
  cause:
    'This server has no Raft log, but its term shows that it has been in contact with a cluster, so it does not ' +
    'bootstrap a new one. No leader has sent it a log.',
  remedy:
    'Start the other servers. Check retry_join and the problems that they report. ' +
    `If none of them has the data, ${recoveryAdvice}.`,
};

type Loss = NonNullable<RaftHealth['loss']>;

export interface DamageContext {
  readonly dataDir: string;
  /** The user that the agent runs as. It is undefined on a system without user IDs. */
  readonly userId: number | undefined;
  /** Returns the node name of the server with this ID. */
  readonly nameOf: (id: string) => string;
}

/** Explains why a server that waits for lost entries has no leader. Returns undefined if it waits for none. */
export function explainMissingEntries(
  loss: Loss | undefined,
  context: DamageContext,
): Pick<ProblemReport, 'cause' | 'remedy'> | undefined {
  if (loss?.missing === undefined) return undefined;
  const { unheard, areVotersKnown } = loss.missing;
  const cause =
    `The Raft files of this server have lost ${describeRange(loss.missing)}. That may include acknowledged writes, so ` +
    'this server does not campaign, and votes only for a server that has them.';
  const putBack =
    'If files of raft/log were moved or compressed, stop this server, put them back with the same owner, and start it. ' +
    'Overwrite files of the same name.';
  if (!areVotersKnown) {
    return {
      cause: `${cause} The list of the servers was lost too.`,
      remedy: `${putBack} Start the other servers, and this one repairs itself. If none of them has the data, ${recoveryAdvice}.`,
    };
  }
  const accept =
    'Only if no copy is left, accept the loss on each server that reports it. The cluster then continues without these ' +
    'writes, and you can restore a backup with "portolan snapshot restore - < FILE". If all ACL tokens are lost, run ' +
    `"portolan acl bootstrap" at once, because any client can. To accept the loss, create ${describeAcceptanceFile(loss, context)}`;
  if (unheard.length === 0) return { cause: `${cause} No other voter has them.`, remedy: `${putBack} ${accept}` };
  const holders = unheard.map(({ ID, Address }) => `${context.nameOf(ID)} at ${Address}`).join(', ');
  return {
    cause: `${cause} These voters may still have them: ${holders}.`,
    remedy: `Start the other voters with their data directories, and this server repairs itself. ${putBack} ${accept}`,
  };
}

/** Explains why a server has no leader although the operator has accepted its loss. */
export function explainPreferredVoter(name: string): Pick<ProblemReport, 'cause' | 'remedy'> {
  return {
    cause: `This server has accepted a loss of Raft entries, and waits for the election of ${name}, whose log is more complete.`,
    remedy: `Run "portolan doctor" on ${name}, and accept its loss too if it reports one.`,
  };
}

/** Reports the entries without which the cluster has continued. */
export function lostEntryProblems(loss: Loss | undefined, context: DamageContext): readonly ProblemReport[] {
  if (loss?.lost === undefined) return [];
  const { from, through } = loss.lost;
  const cause =
    `The Raft files of this server have lost ${describeRange(loss.lost)}. The cluster has continued without these ` +
    'writes, although they may have been acknowledged.';
  const remedy =
    'If a backup is newer than the remaining data, restore it with "portolan snapshot restore - < FILE". Otherwise ' +
    'repeat the lost writes. Keep any moved or compressed files of raft/log, but do not put them back, because they ' +
    `contradict the newer writes. To clear this problem, create ${describeAcceptanceFile(loss, context)}`;
  return [{ code: 'raft_entries_lost', subject: `${from}-${through}`, cause, remedy }];
}

export function repairProblems(
  repairedAtMs: number | undefined,
  nowMs: number,
  { dataDir }: DamageContext,
): readonly ProblemReport[] {
  if (repairedAtMs === undefined || nowMs - repairedAtMs > repairReportMs) return [];
  const cause =
    `Files in ${dataDir}/raft were emptied, cut or deleted while this server was running. It has saved its state ` +
    'again from memory. A stopped server would have lost its recent writes.';
  const remedy =
    'Exclude the data directory from clean-ups, because its *.log files hold data. If none ran, check the disk. This ' +
    'warning ends after a day or with a restart.';
  return [{ code: 'raft_log_damaged', subject: dataDir, cause, remedy }];
}

export function keptFileProblems(names: readonly string[], { dataDir }: DamageContext): readonly ProblemReport[] {
  if (names.length === 0) return [];
  const more = names.length > namedFilesMax ? ` and ${names.length - namedFilesMax} more` : '';
  const cause =
    `This server has found log files that do not fit its other data, and has renamed them in ${dataDir}/raft/log: ` +
    `${names.slice(0, namedFilesMax).join(', ')}${more}. They were put back, or remain from damage or a crash, and ` +
    'may have writes that the current state lacks.';
  const remedy =
    'If you wanted to restore a copy of the data directory, stop the server and unpack the copy into an empty ' +
    'directory. Otherwise, move the renamed files elsewhere, which ends this warning. The server does not need them.';
  return [{ code: 'raft_files_renamed', subject: dataDir, cause, remedy }];
}

function describeRange({ from, through }: IndexRange): string {
  return from === through ? `the log entry ${from}` : `the log entries ${from} to ${through}`;
}

/** It names the user, because root cannot write to the directory in a container without the capability DAC_OVERRIDE. */
function describeAcceptanceFile({ acceptanceFile }: Loss, { dataDir, userId }: DamageContext): string {
  const how =
    userId === undefined
      ? ''
      : `. Run this after "docker exec -u ${userId} CONTAINER", or with sudo if the agent is not in a container`;
  return `a file on this server${how}: touch ${shellQuote(`${dataDir}/raft/${acceptanceFile}`)}`;
}
