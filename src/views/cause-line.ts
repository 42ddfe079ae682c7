/** Finds the line that states the cause of a failure in a program's output. The rules apply to all programs. */
import { findTimeoutNote, isCutAtEnd, shortenMiddle, withoutCutStart } from '../base/lib/index.ts';

/** The maximum length of a line that is examined, in characters. It bounds the time of the patterns. */
const lineLengthMax = 1000;

/** How clearly a line states a failure. A higher rank is clearer. */
export const lineRanks = { other: 0, failureWord: 1, errorMessage: 2, rootCause: 3 } as const;
export type LineRank = (typeof lineRanks)[keyof typeof lineRanks];

/** The texts and names of the operating system's errors, which programs in all languages repeat. */
const systemErrors =
  /connection (?:refused|reset)|permission denied|not permitted|no such (?:file|host|device)|no space left|read-?only (?:file|database)|already in use|too many (?:open|clients|connections)|out of memory|no route to|is unreachable|name or service not known|segmentation fault|illegal instruction|quota exceeded/i;
const errorCodes = /\bE(?:CONN[A-Z]+|ACCES|PERM|NOENT|NOSPC|ROFS|MFILE|ADDR[A-Z]+|NOTFOUND|TIMEDOUT|AI_AGAIN)\b/;
const failureWords =
  /(?:error|exception)\b|\b(?:err|fatal|panic(?:ked)?|emerg|crit(?:ical)?|severe|fail(?:ed|ure|s)?|denied|refused|rejected|expired|cannot|can't|could ?n[o']t|unable|invalid|incompatible|unsupported|unrecognized|unauthori[sz]ed|forbidden|corrupt(?:ed)?|missing|wrong|illegal|malformed|mismatch|unknown(?= [a-z])|no such|problem|killed|aborted|timed out|deadlock|exceeded|exhausted|unavailable|no response|not (?:found|set|defined|allowed|writable)|does(?: not|n't) exist|is required|must be)\b/i;
/** Phrases with a failure word that report no failure, such as `0 failed`, `error=null` and `/error.log`. */
const harmlessPhrases =
  /\b(?:0|no|without) (?:error|fail)\w*|\b(?:err|fail)\w{0,5}"?[=:] ?(?:0|null|<?nil>?|none|false|"")(?![\w.])|[/-]error\b|\berror\.(?:log|html)/gi;
const warningWord = /\bwarn\b|warning\b/i;
/** The status line with which a check in the format of Nagios begins, such as `DISK WARNING - 9% free`. */
const pluginWarning = /\b(?:WARNING|UNKNOWN)\b/;
const httpFailure = /\b[45]\d\d (?:Not|Bad|Internal|Service|Gateway|Unauthorized|Forbidden|Method|Too)\b/;
/** The ways in which a stack trace introduces the exception that has caused the previous one. */
const rootCausePrefix = /^\s*(?:Caused by:|\[cause\]:|--->) \S/;

/** Colour codes and other control sequences of a terminal, without their escape character. */
const controlSequence = /\p{Cc}\[[\d;?]*[a-zA-Z]/gu;
/** The figures of a progress meter. A message may follow them on the same line. */
const progressFigures = /^[\d\s.:kMG-]{50,}/;
/** The frames of a stack trace, and the lines around them that name no cause. */
const traceLine =
  /^\s+(?:at |File "|from \S+:\d|\.\.\. \d+ |\/\S+:\d+)|^\s*(?:#\d+ |\d+: 0x)|^(?:Traceback \(|During handling of|The above exception|Emitted '|Node\.js v\d|goroutine \d)/;
const caretLine = /^\s*[~^]+\s*$/;

export const namesSystemError = (line: string): boolean => systemErrors.test(line) || errorCodes.test(line);

export function rankLine(line: string): LineRank {
  if (rootCausePrefix.test(line)) return lineRanks.rootCause;
  const isSpecific = namesSystemError(line) || httpFailure.test(line);
  if (!isSpecific && !failureWords.test(line.replaceAll(harmlessPhrases, ''))) return lineRanks.other;
  // An indented line is a detail of an earlier one.
  if (/^\s/.test(line)) return lineRanks.failureWord;
  // A message has the form `SOURCE: TEXT`, unlike the advice that often follows it.
  return isSpecific || /[:\]] /.test(line) ? lineRanks.errorMessage : lineRanks.failureWord;
}

/** Returns whether a line is a message, and not part of a stack trace, a table's heading or a decoration. */
export function isMessage(lines: readonly string[], index: number): boolean {
  const line = lines[index]!;
  if (!/[\p{L}\d]/u.test(line) || traceLine.test(line)) return false;
  const isSourceCode = caretLine.test(lines[index + 1] ?? '') && (/^\s/.test(line) || !line.includes(': '));
  if (isSourceCode || (/^\s/.test(line) && /^\s+File "/.test(lines[index - 1] ?? ''))) return false;
  const isTableHeading = line.trim().split(/ {2,}/).length > 4 && !/[\d:]/.test(line);
  return !isTableHeading;
}

/** Returns the lines of a command's output that are messages, without control characters. */
export function listMessages(output: string): readonly string[] {
  const lines = withoutCutStart(output)
    .replaceAll(controlSequence, '')
    .split(/\r\n|[\r\n]/)
    .map((line) => shortenMiddle(line, lineLengthMax))
    .map((line) => line.replaceAll(/(?!\t)\p{Cc}/gu, '').replace(progressFigures, ''));
  if (isCutAtEnd(output) && lines.length > 1) lines.pop();
  return lines.filter((_, index) => isMessage(lines, index)).map((line) => line.trimEnd());
}

/** Returns the distinct messages of a command's output that state a failure or a warning. */
export function listFailureLines(output: string): readonly string[] {
  const lines = listMessages(output).filter((line) => rankLine(line) > lineRanks.other || warningWord.test(line));
  return [...new Set(lines.map((line) => line.trim()))];
}

/**
 * Returns the last of the lines that state a failure most clearly, or "" if the output has no message. If none states a
 * failure, a leading status line is preferred to the details that follow it.
 */
export function findCauseLine(output: string): string {
  const timeout = findTimeoutNote(output);
  if (timeout !== undefined) return timeout;
  let cause = { line: '', rank: lineRanks.other as LineRank };
  const messages = listMessages(output);
  for (const line of messages) {
    const rank = rankLine(line);
    if (rank >= cause.rank) cause = { line: line.trim(), rank };
  }
  if (cause.rank === lineRanks.other && pluginWarning.test(messages[0] ?? '')) return messages[0]!.trim();
  const isCut = withoutCutStart(output) !== output || isCutAtEnd(output);
  return cause.line === '' && isCut ? 'the output is too long, and its message was cut off' : cause.line;
}
