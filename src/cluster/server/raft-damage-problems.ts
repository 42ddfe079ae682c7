/** Explains damage to a server's Raft files to the operator: lost entries, and a log that was repaired. */
import type { ProblemReport } from '../../base/interfaces/index.ts';
import { shellQuote } from '../../base/lib/index.ts';
import { type IndexRange, type RaftHealth, recoveryAdvice } from '../raft/index.ts';

/** How long a repair is reported, in ms. An operator then sees the result of a nightly clean-up on the next day. */
const repairReportMs = 24 * 60 * 60 * 1000;

/** The advice for a server that cannot repair its damaged files. */
export const unsavedStateAdvice =
  'Do not restart this server: its files are damaged, and its memory may have the only copy of the data. Run ' +
  '"portolan snapshot save -stale - > FILE" on it now, with FILE on another disk.';

type Loss = NonNullable<RaftHealth['loss']>;

export interface DamageContext {
  readonly dataDir: string;
  /** Returns the node name of the server with this ID. */
  readonly nameOf: (id: string) => string;
}

/** Explains why a server that waits for lost entries has no leader. Returns undefined if it waits for none. */
export function explainMissingEntries(
  loss: Loss | undefined,
  { dataDir, nameOf }: DamageContext,
): Pick<ProblemReport, 'cause' | 'remedy'> | undefined {
  if (loss?.missing === undefined) return undefined;
  const { unheard, areVotersKnown } = loss.missing;
  const cause =
    `The Raft files of this server have lost ${describeRange(loss.missing)}. That may include acknowledged writes, so ` +
    'this server helps to elect no leader that lacks them.';
  if (!areVotersKnown) {
    return {
      cause: `${cause} The list of the servers was lost too.`,
      remedy:
        'If files of raft/log were only moved or compressed, stop this server and put them back. ' +
        `Start the other servers, and this one repairs itself. If none of them has the data, ${recoveryAdvice}.`,
    };
  }
  const holders = unheard.map(({ ID, Address }) => `${nameOf(ID)} at ${Address}`).join(', ');
  return {
    cause: unheard.length === 0 ? cause : `${cause} These voters may still have them: ${holders}.`,
    remedy:
      'Start the other voters with their data directories, and this server repairs itself. Only if their data is gone ' +
      `for good, accept the loss by creating a file on this server: ${acceptanceCommand(loss, dataDir)}`,
  };
}

/** Reports the entries without which the cluster has continued. */
export function lostEntryProblems(loss: Loss | undefined, { dataDir }: DamageContext): readonly ProblemReport[] {
  if (loss?.lost === undefined) return [];
  const { from, through } = loss.lost;
  const cause =
    `The Raft files of this server have lost ${describeRange(loss.lost)}, and no other voter had a copy. The cluster ` +
    'has continued without these writes, although they may have been acknowledged.';
  const remedy =
    'If files of raft/log were only moved or compressed, stop this server at once and put them back, which discards ' +
    'newer writes. If a backup is newer than the remaining data, restore it with "portolan snapshot restore - < FILE". Otherwise ' +
    'repeat the lost writes. Usual causes are a clean-up of *.log files, or a copy of a running server. To clear this ' +
    `problem, create a file on this server: ${acceptanceCommand(loss, dataDir)}`;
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

function describeRange({ from, through }: IndexRange): string {
  return from === through ? `the log entry ${from}` : `the log entries ${from} to ${through}`;
}

function acceptanceCommand({ acceptanceFile }: Loss, dataDir: string): string {
  return `touch ${shellQuote(`${dataDir}/raft/${acceptanceFile}`)}`;
}
