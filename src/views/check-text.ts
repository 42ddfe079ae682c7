/** Describes a health check in a few words. */
import { checkAdvicePrefix } from '../base/lib/index.ts';
import type { HealthCheck } from '../base/model/index.ts';

/** The number of characters that {@link quoteOutput} keeps from the start, and from the end, of a long output. */
const quotedLength = 200;

/** Matches the IDs of the checks whose status the registrator sets, such as the mirror of Docker's HEALTHCHECK. */
const managedId = /^service:.*:(?:health|container|labels|note(?:-\w+)?)$|^portolan-container-state:/s;

/**
 * Returns the type of a check, such as `http`. It is "" for a check that the registrator manages. Such a check is
 * stored as a TTL check, but the user never configured a TTL.
 */
export function checkTypeName({ CheckID, Type }: Pick<HealthCheck, 'CheckID' | 'Type'>): string {
  return Type === 'ttl' && managedId.test(CheckID) ? '' : Type;
}

/** Returns a short summary of a check's output, or says what kind of check it is if it has no output. */
export function summarizeOutput(check: Pick<HealthCheck, 'CheckID' | 'Name' | 'Output' | 'Type'>): string {
  const { Output: output } = check;
  const http = /^HTTP \w+ \S+: (\d{3} [^\n]*?)(?: Output:|\n|$)/.exec(output)?.[1];
  if (http !== undefined) return http;
  if (/^TCP connect \S+: Success/.test(output)) return 'TCP connection succeeded';
  const type = checkTypeName(check);
  if (type === 'docker' && output.trim() === '') return 'no output from the command';
  return output.split('\n').find((line) => line.trim() !== '') ?? (type === '' ? check.Name : `${type} check`);
}

export const networkCheckTypes: ReadonlySet<string> = new Set(['http', 'tcp', 'udp', 'grpc', 'h2ping']);

/** Returns the advice that the agent has added to a connection error. A response body or a command's output has none. */
export function adviceOf({ Type, Output }: Pick<HealthCheck, 'Output' | 'Type'>): string | undefined {
  return networkCheckTypes.has(Type) && !Output.startsWith('HTTP ') ? Output.split(checkAdvicePrefix)[1] : undefined;
}

/** Returns a check's output as one line. A command often prints its cause last, as curl does after its progress meter. */
export function quoteOutput(check: Pick<HealthCheck, 'CheckID' | 'Name' | 'Output' | 'Type'>): string {
  const isSummarized = check.Output.startsWith('HTTP ') || check.Output.trim() === '' || adviceOf(check) !== undefined;
  const [, method, path] = /^HTTP (\w+) \w+:\/\/[^/\s]+(\/[^?\s]*)\S*: \d{3} /.exec(check.Output) ?? [];
  const text = (isSummarized ? `${summarizeOutput(check)}${path ? ` for ${method} ${path}` : ''}` : check.Output)
    .trim()
    .replaceAll(/\s+/g, (space) => (space.includes('\n') ? '; ' : ' '));
  return text.length > 2 * quotedLength ? `${text.slice(0, quotedLength)} … ${text.slice(-quotedLength)}` : text;
}
