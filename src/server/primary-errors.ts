/** What is told when a call had to be passed to the primary datacenter and got no answer there. Pure. */
import { CallError } from '../model/index.ts';
import { callEnd, refusalText } from '../rpc/index.ts';
import { wasSentToNobody } from './forwarding.ts';

/** Which of several servers was tried is chance, and no part of the reason. */
const unreachable = /dial tcp \S+:(\d+): (.+)/;

/** Why the servers of a datacenter cannot be reached; undefined when `error` is about something else. */
export function unreachableReason(error: unknown, datacenter: string): string | undefined {
  const text = refusalText(error instanceof Error ? error.message : String(error));
  if (wasSentToNobody(error)) {
    return `${text}: gossip knows no live server of ${datacenter}; see primary_datacenter, retry_join_wan and port 8302`;
  }
  const [, port, why] = unreachable.exec(text) ?? [];
  return port && `port ${port} of the servers of ${datacenter} cannot be reached: ${why}`;
}

/**
 * The failure of a call that was made here and belongs to the primary, for who made it: nothing else says that another
 * datacenter is concerned. What the primary itself refuses stays as it is.
 */
export function failureOfPrimary(error: unknown, primary: string): unknown {
  const end = callEnd(error);
  const options = { cause: error instanceof CallError ? error.cause : error };
  if (end === 'away' || wasSentToNobody(error)) {
    return new CallError(
      `the primary datacenter ${primary} is out of reach, and this is kept there: nothing was changed. ` +
        `Try again when "portolan catalog datacenters -detailed" shows that it answers ` +
        `(${unreachableReason(error, primary) ?? (error as Error).message})`,
      options,
    );
  }
  if (end === 'lost' || end === 'timeout') {
    return new CallError(
      `the primary datacenter ${primary} did not answer, and this is kept there: a change may have been made. ` +
        `Look before you try again (${refusalText((error as Error).message)})`,
      options,
    );
  }
  return error;
}
