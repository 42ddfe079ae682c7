/** Describes the checks that keep an instance in DNS without evidence from its service. */
import type { DetailedCheck } from '../base/model/index.ts';
import { formatTime } from './format.ts';

type Checks = readonly Pick<DetailedCheck, 'Status' | 'caveat'>[];

export const networkCheckAdvice = 'A network check, such as SERVICE_CHECK_HTTP, would notice a failure meanwhile.';

/** Returns since when Docker has given no result for one of the checks, in wall-clock ms. A failed instance has no such time. */
export function unverifiedSinceMs(checks: Checks): number | undefined {
  if (checks.some(({ Status }) => Status === 'critical')) return undefined;
  const times = checks.flatMap(({ caveat }) => (caveat?.kind === 'unverified' ? caveat.sinceMs : []));
  return times.length === 0 ? undefined : Math.min(...times);
}

export function describeUnverified(sinceMs: number, nowMs: number): string {
  return `unverified since ${formatTime(sinceMs, nowMs)}: Docker gives no result; a network check would notice a failure`;
}

/** Returns a note of a few words if one of the checks may not reach the server behind a published port, and "" otherwise. */
export function proxyNote(checks: Checks): string {
  if (checks.some(({ caveat }) => caveat?.kind === 'listener')) return 'the check cannot connect, but the port listens';
  const mayReachProxy = checks.some(({ caveat }) => caveat?.kind === 'proxy');
  return mayReachProxy ? "the check may reach only Docker's proxy" : '';
}
