/**
 * Logs uncaught exceptions, so that operators find the cause of a crash in the log. The process still exits, because
 * its state is unknown after an unexpected error and start-up performs the recovery.
 */
import type { EventEmitter } from 'node:events';
import type { Logger } from '../base/interfaces/index.ts';

/** Logs fatal errors without handling them. @returns a function that removes the listener. */
export function logCrashes(source: Pick<EventEmitter, 'on' | 'off'>, logger: Logger): () => void {
  const log = (error: unknown, origin: string): void => {
    logger.error('the agent is exiting because of an unexpected error. Restart it and report this log line as a bug', {
      origin,
      error,
      ...(error instanceof Error ? { stack: error.stack } : {}),
    });
  };
  // Unlike `uncaughtException`, this event leaves the exit code and the stack trace on stderr unchanged. Node.js also
  // emits it for unhandled rejections.
  source.on('uncaughtExceptionMonitor', log);
  return () => {
    source.off('uncaughtExceptionMonitor', log);
  };
}
