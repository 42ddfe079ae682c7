/** The Raft errors that callers distinguish. Messages match hashicorp/raft where it has an equivalent. */
import type { RejectionReason } from './core/actions.ts';

export type RaftErrorCode =
  | 'not-leader'
  | 'leadership-lost'
  | 'leadership-transfer'
  | 'restore-in-progress'
  | 'queue-full'
  | 'shutdown'
  | 'already-bootstrapped'
  | 'nothing-new'
  | 'snapshot-in-progress'
  | 'invalid';

export class RaftError extends Error {
  readonly code: RaftErrorCode;

  constructor(code: RaftErrorCode, message: string) {
    super(message);
    this.name = 'RaftError';
    this.code = code;
  }
}

/**
 * Converts a rejection to an error. With `leadership-lost`, the command may still be committed. With every other code,
 * it was not appended to the log.
 */
export function rejectionError(reason: RejectionReason): RaftError {
  if (typeof reason !== 'string') return new RaftError('invalid', reason.invalid);
  switch (reason) {
    case 'not leader':
      return new RaftError('not-leader', 'node is not the leader');
    case 'leadership lost':
      return new RaftError('leadership-lost', 'leadership lost while committing log');
    case 'leadership transfer in progress':
      return new RaftError('leadership-transfer', 'leadership transfer in progress');
    case 'restore in progress':
      return new RaftError('restore-in-progress', 'a snapshot is being restored');
    case 'already bootstrapped':
      return new RaftError('already-bootstrapped', 'bootstrap only works on new clusters');
    case 'no target':
      return new RaftError('invalid', 'cannot find peer to transfer leadership to');
    case 'transfer timed out':
      return new RaftError('leadership-transfer', 'leadership transfer timeout');
    case 'too many changes':
      return new RaftError('queue-full', 'too many membership changes are pending');
  }
}

export const shutdownError = (): RaftError => new RaftError('shutdown', 'raft is already shutdown');
