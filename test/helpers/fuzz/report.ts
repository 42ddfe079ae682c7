/** Collects the failures and statistics of a run. */

/** The longest time for which a request may keep the main thread busy, in ms of CPU time. */
export const stallMsMax = 250;
/** The maximum number of failures that the report keeps. */
const failuresMax = 30;
const excerptLength = 700;

/**
 * Matches the messages of JavaScript's built-in errors, and the log lines that the agent writes when it catches an
 * unexpected exception.
 */
const internalError =
  /because of an internal error|invariant violated|Cannot (?:read|set|convert|destructure|mix) |is not (?:a function|iterable|defined)|Invalid (?:string|array|typed array|time) (?:length|value)|Maximum call stack|is out of range\. It must|The "\w+" argument must|cannot be converted to a BigInt|Failed to run a check|cannot apply|cannot (?:take|finish) |failed to take up|was cut off|could not be compressed|\(node:\d+\) |PROBE forbidden/;

/** The start and the end of a text, with control characters escaped. */
export function excerpt(text: string): string {
  const half = excerptLength / 2;
  const short =
    text.length > excerptLength ? `${text.slice(0, half)}…(${text.length} characters)…${text.slice(-half)}` : text;
  return short.replaceAll(/\p{Cc}/gu, (character) => JSON.stringify(character).slice(1, -1));
}

export class Report {
  readonly failures: string[] = [];
  readonly counts = new Map<string, { sent: number; accepted: number }>();
  /** The latest error response of each route. The report prints it for routes that accepted few inputs. */
  readonly refusals = new Map<string, string>();
  longestStallMs = 0;
  /** Receives the description of each stall that exceeds the limit. */
  onStall = (description: string): void => this.fail(description);
  inputs = 0;
  /** The seed and size of the current round. Failure messages start with it, so that the round can be repeated. */
  position = '';

  count(route: string, isAccepted: boolean): void {
    const count = this.counts.get(route) ?? { sent: 0, accepted: 0 };
    count.sent++;
    if (isAccepted) count.accepted++;
    this.counts.set(route, count);
    this.inputs++;
  }

  fail(message: string): void {
    if (this.failures.length === failuresMax) return;
    this.failures.push(`${this.position}: ${message}`);
    print(`FAILURE ${this.failures.at(-1)}`);
  }

  /** Fails if a response or log line shows an internal exception. */
  scan(text: string, describeSource: () => string): void {
    if (internalError.test(text)) this.fail(`internal error: ${excerpt(text)}\n  ${describeSource()}`);
  }

  stalled(stallMs: number, describeSuspects: () => string): void {
    this.longestStallMs = Math.max(this.longestStallMs, stallMs);
    if (stallMs > stallMsMax) this.onStall(`a stall of ${stallMs} ms of CPU time during:\n  ${describeSuspects()}`);
  }

  get acceptedShare(): number {
    return [...this.counts.values()].reduce((sum, { accepted }) => sum + accepted, 0) / this.inputs;
  }

  table(): string {
    const rows = [...this.counts].toSorted(([a], [b]) => a.localeCompare(b));
    const percent = (share: number): string => `${Math.round(100 * share)}%`.padStart(4);
    const lines = rows.map(
      ([route, { sent, accepted }]) =>
        `${percent(accepted / sent)} of ${String(sent).padStart(7)}  ${route}${accepted < sent / 4 ? ` (${this.refusals.get(route)})` : ''}`,
    );
    return [
      'Accepted inputs:',
      ...lines,
      `${percent(this.acceptedShare)} of ${String(this.inputs).padStart(7)}  in total`,
    ].join('\n');
  }
}

/**
 * Writes directly to standard output, because the test runner buffers `console.log` and would delay the progress lines.
 */
export function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
