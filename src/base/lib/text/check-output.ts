/**
 * Writes and reads the fixed parts of a check's output. The catalog has no other field for them, and the output may come
 * from Consul or from an agent of another version. These texts are therefore a wire format, and must not change.
 */

const httpPrefix = 'HTTP ';
const httpStatus = /^HTTP \w+ \S+: (\d{3} [^\n]*?)(?: Output:|\n|$)/;
const httpRequest =
  /^HTTP (?<method>\w+) (?<scheme>\w+):\/\/[^/\s]+?(?::(?<port>\d+))?(?<path>\/[^?\s]*)?(?:\?\S*)?: \d{3} /;
const httpBody = / Output: (.*)/s;
const httpSummaryAndBody = /^(HTTP \w+ \S+: \d{3} [^\n]*?) Output:(.*)/s;

interface HttpResponse {
  readonly method: string;
  readonly url: string;
  /** The status code, the reason phrase and any note about redirects. */
  readonly status: string;
  readonly body?: string;
}

export function httpResponseOutput({ method, url, status, body }: HttpResponse): string {
  return `${httpPrefix}${method} ${url}: ${status}${body === undefined ? '' : ` Output: ${body}`}`;
}

export const isHttpResponseOutput = (output: string): boolean => output.startsWith(httpPrefix);

export const httpStatusIn = (output: string): string | undefined => httpStatus.exec(output)?.[1];

export const httpBodyIn = (output: string): string => httpBody.exec(output)?.[1] ?? '';

/** Returns the method and the parts of the URL of a request that has got a response. */
export function httpRequestIn(
  output: string,
): Readonly<Partial<Record<'method' | 'scheme' | 'port' | 'path', string>>> {
  return httpRequest.exec(output)?.groups ?? {};
}

/** Separates the request and its status from the body. Returns undefined for any other output. */
export function splitHttpOutput(output: string): { readonly summary: string; readonly body: string } | undefined {
  const [, summary, body = ''] = httpSummaryAndBody.exec(output) ?? [];
  return summary === undefined ? undefined : { summary, body };
}

/** @param failure Why the check fails although it has connected. */
export function connectOutput(protocol: 'TCP' | 'TCP+TLS' | 'UDP', target: string, failure?: string): string {
  return `${protocol} connect ${target}: ${failure ?? 'Success'}`;
}

export const isTcpSuccessOutput = (output: string): boolean => /^TCP connect \S+: Success/.test(output);

/** @param duration The timeout in Go's format. */
export const timeoutNote = (duration: string): string => `Timed out (${duration}) running check`;

/** Returns the note with which the agent or Docker begins the output of a command that took too long. */
export function findTimeoutNote(output: string): string | undefined {
  return /^(?:Timed out \(\S+\) running check|Health check exceeded timeout \(\S+\))/.exec(output)?.[0];
}

/** Marks `end` as the end of a longer output. */
export function withCutStart(end: string, bytesKept: number, bytesTotal: number): string {
  return `Captured ${bytesKept} of ${bytesTotal} bytes\n...\n${end}`;
}

/** Removes that mark, and the incomplete line that follows it. */
export const withoutCutStart = (output: string): string =>
  output.replace(/^Captured \d+ of \d+ bytes\n\.\.\.\n(?:.*\n(?=.))?/, '');

/** Marks `start` as the start of a longer output. */
export function withCutEnd(start: string, bytesKept: number, bytesTotal: number): string {
  return `${start} ... (captured ${bytesKept} of ${bytesTotal} bytes)`;
}

/** The size from which Docker cuts the output of a HEALTHCHECK is 4,096 bytes. Redaction can shorten it a little. */
const cutLengthMin = 3000;

/** Returns whether a long output has that mark, or the dots with which Docker ends one. */
export const isCutAtEnd = (output: string): boolean =>
  output.length >= cutLengthMin && /\.\.\.(?: \(captured \d+ of \d+ bytes\))?$/.test(output.slice(-100));
