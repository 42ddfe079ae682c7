/** Describes a health check in a few words. */
import {
  findTimeoutNote,
  httpBodyIn,
  httpRequestIn,
  httpStatusIn,
  isHttpResponseOutput,
  isTcpSuccessOutput,
  shortenMiddle,
  splitHttpOutput,
} from '../base/lib/index.ts';
import { awaitsResult, checkTypeName, type DetailedCheck, type HealthCheck, runsCommand } from '../base/model/index.ts';
import { findCauseLine, listMessages } from './cause-line.ts';

/** The maximum length of a command's line in a list, and of the output in a finding, in characters. */
const summaryLengthMax = 240;
const quotedLengthMax = 400;
/** A finding quotes all messages of a command if there are at most this many. */
const quotedLinesMax = 3;

type DescribedCheck = Pick<HealthCheck, 'CheckID' | 'Name' | 'Output' | 'Type'> &
  Partial<Pick<DetailedCheck, 'Status' | 'hasResult' | 'isStarting' | 'advice'>>;

/** Returns whether the output is what a command or a HEALTHCHECK has printed. */
const isPrinted = (check: DescribedCheck): boolean =>
  runsCommand(check) || (checkTypeName(check) === '' && check.CheckID.endsWith(':health'));

/** Returns the first line or the HTTP status of a check's output, or says what kind of check it is if it has no output. */
export function firstLineOf(check: DescribedCheck): string {
  const { Output: output } = check;
  const http = httpStatusIn(output);
  if (http !== undefined) return http;
  if (isTcpSuccessOutput(output)) return 'TCP connection succeeded';
  return output.split('\n').find((line) => line.trim() !== '') ?? describeSilentCheck(check);
}

function describeSilentCheck(check: DescribedCheck): string {
  const type = checkTypeName(check);
  if (type === 'docker') return 'no output from the command';
  return type === '' ? check.Name : `${type} check`;
}

/** Like {@link firstLineOf}, but for a failed command, it returns the line that states the cause. Lists show this line. */
export function summarizeOutput(check: DescribedCheck): string {
  const { Output: output, Status: status } = check;
  if (status === 'critical' && output === '' && !['', 'maintenance'].includes(checkTypeName(check))) {
    if (!awaitsResult(check)) return 'no output';
    return check.Type === 'ttl' ? 'the TTL check has not been reported as passing' : 'no output yet';
  }
  if (!isPrinted(check) || httpStatusIn(output) !== undefined || isTcpSuccessOutput(output)) return firstLineOf(check);
  const line = status === 'passing' && !check.isStarting ? listMessages(output)[0] : findCauseLine(output);
  return line ? shortenMiddle(line.trim(), summaryLengthMax) : describeSilentCheck(check);
}

/** Returns the output for a detail view. The body of a passing HTTP check is omitted unless it is JSON or one short line. */
export function displayedOutput({ Status, Output }: Pick<HealthCheck, 'Status' | 'Output'>): string {
  const response = splitHttpOutput(Output);
  if (response === undefined || Status !== 'passing') return Output;
  const text = response.body.trim();
  // A long body is truncated, so only its start can show that it is JSON.
  if (/^[{[]/.test(text)) return Output;
  return text === '' || text.length > summaryLengthMax || /\n|<\//.test(text) ? response.summary : Output;
}

export const networkCheckTypes: ReadonlySet<string> = new Set(['http', 'tcp', 'udp', 'grpc', 'h2ping']);

/** Returns the cause in a check's output as one line, with more context than a list has room for. */
export function quoteOutput(check: DescribedCheck): string {
  const text = describeResponse(check) ?? describeOutput(check);
  const line = text.trim().replaceAll(/\s+/g, (space) => (space.includes('\n') ? '; ' : ' '));
  return shortenMiddle(line, quotedLengthMax);
}

/** The body of a health endpoint often names the part that has failed. A web page is omitted. */
function describeResponse(check: DescribedCheck): string | undefined {
  const { Output: output } = check;
  if (!isHttpResponseOutput(output) || isPrinted(check)) return undefined;
  const { method, path } = httpRequestIn(output);
  const body = httpBodyIn(output);
  const cause = body.includes('</') ? '' : findCauseLine(body);
  const status = summarizeOutput(check);
  return `${status}${path ? ` for ${method} ${path}` : ''}${status.includes(cause) ? '' : `, with the response: ${cause}`}`;
}

function describeOutput(check: DescribedCheck): string {
  const { Output: printed, advice } = check;
  if (!isPrinted(check)) return printed.trim() === '' || advice !== undefined ? summarizeOutput(check) : printed;
  const messages = listMessages(printed);
  const isShort = messages.length > 0 && messages.length <= quotedLinesMax && findTimeoutNote(printed) === undefined;
  return isShort ? messages.join('\n') : findCauseLine(printed) || summarizeOutput(check);
}
