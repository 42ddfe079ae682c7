/** Names the hosts that may have a container although their reports do not list it. */
import type { ReceivedHostReport } from '../base/model/index.ts';
import { count, formatList } from './format.ts';

/** Returns a sentence, or "" if the reports of all running agents are complete. */
export function describeIncompleteReports(reports: readonly ReceivedHostReport[]): string {
  const hosts = reports.flatMap(({ node, status, engineErrors, omittedContainers }) => {
    if (status !== 'alive') return [];
    if (engineErrors.length > 0) return `${node} (its containers cannot be listed)`;
    return omittedContainers > 0 ? `${node} (${count(omittedContainers, 'container')} omitted)` : [];
  });
  if (hosts.length === 0) return '';
  return hosts.length === 1
    ? `The report of ${hosts[0]} is incomplete.`
    : `The reports of ${formatList(hosts)} are incomplete.`;
}
