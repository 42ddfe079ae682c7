/** Selects the recent errors in a container's log. Only they show a failure after the connection, such as a rejected login. */
import type { DockerEngine } from '../../../base/interfaces/index.ts';
import { redactUrls } from '../../../base/lib/index.ts';

/** The number of lines that are read from the end of the log. It reaches past a long stack trace. */
const linesRead = 200;
/** The maximum age of a line, in ms. A caller that still fails repeats its error within it. */
const ageMsMax = 300_000;
/** The limits of what is quoted from one container, in lines and in characters per line. */
const errorsMax = 3;
const lengthMax = 300;
/** The time limit of the request, in ms. The result is only a hint. */
const timeoutMs = 3_000;

const errorWords = /(?:error|exception)\b|\b(?:err|fatal|panic|failed|denied|refused|expired|cannot|can't|unable)\b/i;

export interface LoggedError {
  readonly atMs: number;
  readonly text: string;
}

/** Returns the newest first, and nothing if the log cannot be read. Lines that differ only in numbers count as one. */
export async function readLoggedErrors(
  engine: DockerEngine,
  container: string,
  nowMs: number,
): Promise<readonly LoggedError[]> {
  const logs = await engine.logs?.(container, linesRead, AbortSignal.timeout(timeoutMs)).catch(() => undefined);
  const errors = (logs?.lines ?? [])
    .filter(({ time, text }) => nowMs - Date.parse(time) < ageMsMax && errorWords.test(text))
    .map(({ time, text }) => ({ atMs: Date.parse(time), text: redactUrls(text).slice(0, lengthMax) }));
  const distinct = new Map(errors.map((error) => [error.text.replaceAll(/\d+/g, ''), error]));
  return [...distinct.values()].sort((a, b) => b.atMs - a.atMs).slice(0, errorsMax);
}
