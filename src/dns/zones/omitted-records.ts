/** What DNS cannot hold is left out of answers, and the log says so. */
import type { Logger } from '../../interfaces/index.ts';
import { DnsFormatError, type Name, parseName } from '../wire/name.ts';

/** Told of each record that cannot be written and is left out. */
export type LeaveOut = (error: DnsFormatError) => void;

export function leavingOut(logger: Logger): LeaveOut {
  return (error) =>
    logger.warn('A record was left out of DNS answers because it cannot be written', { error: error.message });
}

/** The name, or null when DNS cannot hold it; then the record that would carry it is left out. */
export function nameOrNull(text: string, leaveOut: LeaveOut): Name | null {
  try {
    return parseName(text);
  } catch (error) {
    if (!(error instanceof DnsFormatError)) throw error;
    leaveOut(error);
    return null;
  }
}
