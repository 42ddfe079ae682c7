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

/** Returns whether an instance passes only because its port listens, while its check cannot connect. */
export const hasBlockedCheck = (checks: Checks): boolean =>
  checks.some(({ caveat }) => caveat?.kind === 'listener') && checks.every(({ Status }) => Status !== 'critical');

export const blockedCheckText = 'unverified: the agent cannot connect from its bridge, but the port listens';
export const blockedCheckRemedy = `Let the host's firewall accept connections from the agent's bridge. If Docker has "userland-proxy": false, run the agent on the host's network.`;

/** Returns why the status of an instance that has not failed is unverified, if it is. */
export function describeUnverified(checks: Checks, nowMs: number): string | undefined {
  if (hasBlockedCheck(checks)) return blockedCheckText;
  const sinceMs = unverifiedSinceMs(checks);
  if (sinceMs === undefined) return undefined;
  return `unverified since ${formatTime(sinceMs, nowMs)}: Docker gives no result; a network check would notice a failure`;
}

/** Returns a note of a few words if one of the checks may reach only the proxy of a published port, and "" otherwise. */
export function proxyNote(checks: Checks): string {
  const mayReachProxy = checks.some(({ caveat }) => caveat?.kind === 'proxy');
  return mayReachProxy ? "the check may reach only Docker's proxy" : '';
}
