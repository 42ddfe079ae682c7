/** Detects the systemd journal, and marks lines with the priority under which it stores them. */
import { fstatSync } from 'node:fs';
import type { LogLevel } from '../../base/interfaces/index.ts';

/** The syslog priorities as prefixes, which the journal removes. Lines without one have the priority `info`. */
export const journalPrefixes: Readonly<Record<LogLevel, string>> = {
  trace: '<7>',
  debug: '<7>',
  info: '',
  warn: '<4>',
  error: '<3>',
};

/**
 * Returns whether a file descriptor is connected to the journal. `JOURNAL_STREAM` alone does not show that, because a
 * process with redirected output inherits it.
 */
export function isJournal(descriptor: number, variables: NodeJS.ProcessEnv): boolean {
  const stream = variables['JOURNAL_STREAM'];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** Gives each line that is not empty the priority `err`. */
export function asJournalError(text: string): string {
  return text.replaceAll(/^(?=.)/gm, journalPrefixes.error);
}
