/**
 * Records that an operator has told the agent to leave. A supervisor that would restart the agent, and so make it
 * rejoin, can check for this file first (docker/entrypoint.sh).
 */
import { writeFile } from 'node:fs/promises';
import type { Logger } from '../base/interfaces/index.ts';

/** Creates the file that `PORTOLAN_LEAVE_FILE` names, if any. A failure does not prevent the leave. */
export async function createLeaveFile(env: NodeJS.ProcessEnv, logger: Logger): Promise<void> {
  const path = env['PORTOLAN_LEAVE_FILE'];
  if (path === undefined || path === '') return;
  try {
    await writeFile(path, '');
  } catch (error) {
    logger.warn('Cannot record the leave, so the agent rejoins the cluster if it is restarted', { path, error });
  }
}
