/** Selects the recent errors in the caller's log. Only they show a failure after the connection, such as a rejected login. */
import type { DockerEngine } from '../../../base/interfaces/index.ts';
import { redactPublishedText } from '../../../base/lib/index.ts';

/** The number of lines that are read from the end of the log. It reaches past a long stack trace. */
export const linesRead = 200;
/** The maximum age of a line, in ms. A caller that still fails repeats its error within it. */
const ageMsMax = 300_000;
/** The limits of what is quoted from one container, in lines and in characters per line. */
const errorsMax = 3;
const lengthMax = 300;
/** The time limit of the request, in ms. The result is only a hint. */
const timeoutMs = 3_000;

/** Scripts test `loggedErrorCount`, so this rule stays as it is, whatever counts as evidence of a failing container. */
const errorWords = /(?:error|exception)\b|\b(?:err|fatal|panic|failed|denied|refused|expired|cannot|can't|unable)\b/i;

interface LoggedError {
  readonly atMs: number;
  readonly text: string;
}

export interface LoggedErrors {
  readonly count: number;
  /** Whether the user has asked for the texts. A line can hold a secret in any form, so they are otherwise hidden. */
  readonly isQuoted: boolean;
  /** The newest come first. Lines that differ only in numbers are listed once. */
  readonly latest: readonly LoggedError[];
}

/** Finds no errors if the log cannot be read. */
export async function readLoggedErrors(
  engine: DockerEngine,
  container: string,
  nowMs: number,
  isQuoted: boolean,
): Promise<LoggedErrors> {
  const logs = await engine.logs?.(container, linesRead, AbortSignal.timeout(timeoutMs)).catch(() => undefined);
  const errors = (logs?.lines ?? [])
    .filter(({ time, text }) => nowMs - Date.parse(time) < ageMsMax && errorWords.test(text))
    .map(({ time, text }) => ({ atMs: Date.parse(time), text: redactPublishedText(text).slice(0, lengthMax) }));
  const distinct = new Map(errors.map((error) => [error.text.replaceAll(/\d+/g, ''), error]));
  const latest = [...distinct.values()]
    .sort((a, b) => b.atMs - a.atMs)
    .slice(0, errorsMax)
    .map(({ atMs, text }) => ({ atMs, text: isQuoted ? text : '<hidden>' }));
  return { count: errors.length, isQuoted, latest };
}
