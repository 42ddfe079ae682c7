/** Reports the conditions under which calls by name work only in part. */
import type { ProblemReporter } from '../../base/interfaces/index.ts';

type Subject =
  | 'range'
  | 'networks'
  | 'userland-proxy'
  | 'max_names'
  | 'kernel'
  | 'elements'
  | 'docker-filter'
  | 'docker-rules'
  | 'bridge-ports'
  | 'private-callers'
  | 'routing'
  | 'missing-route'
  | 'protected-networks'
  | `token in ${string}`
  | `datacenter ${string}`;

export function reportLimit(
  problems: ProblemReporter,
  subject: Subject,
  report: { readonly cause: string; readonly remedy: string; readonly graceMs?: number } | false,
): void {
  if (report === false) problems.clear('virtual_addresses_limited', subject);
  else problems.raise({ code: 'virtual_addresses_limited', subject, ...report });
}
