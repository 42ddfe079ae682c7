/**
 * Decides which errors fail a committed command and which stop the server. A command may fail only if it fails on every
 * server, because a server that skips a command that the others apply would hold a different state.
 */
import { CallError } from '../../base/model/index.ts';

/** A committed command that failed because it is malformed or exposed a bug. It changed nothing. */
export class CommandFaultError extends CallError {
  constructor(command: string, cause: Error) {
    super(`the ${command} command was not applied: ${cause.message}`, { cause });
  }
}

/**
 * The error codes with which Node.js reports a memory or string length limit as a plain `Error` instead of a
 * `RangeError`.
 */
const exhaustionCodes: ReadonlySet<unknown> = new Set(['ERR_STRING_TOO_LONG', 'ERR_MEMORY_ALLOCATION_FAILED']);

/**
 * Returns the error to report for a command that failed and was rolled back. A command depends only on the state, so it
 * normally fails in the same way on every server. Running out of stack or memory is the exception, because it affects
 * only this process. V8 reports both with a `RangeError`, which is returned unchanged and stops the server.
 */
export function commandFailure(command: string, error: unknown): unknown {
  if (error instanceof CallError || !(error instanceof Error)) return error;
  const isExhaustion = error instanceof RangeError || ('code' in error && exhaustionCodes.has(error.code));
  return isExhaustion ? error : new CommandFaultError(command, error);
}
