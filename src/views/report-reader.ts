/** Polls the reports of all hosts for an overview, and transfers only those that have changed since the last poll. */
import type { HostReportsView } from '../base/model/index.ts';

/**
 * Returns the complete view.
 * @param previous The last result for the same selection.
 * @param request Reads `/v1/internal/ui/hosts` with `?since=`. The value "" asks for all reports.
 */
export async function readChangedReports(
  previous: HostReportsView | undefined,
  request: (since: string) => Promise<HostReportsView>,
): Promise<HostReportsView> {
  const { unchanged = [], ...view } = await request(previous?.cursor ?? '');
  const known = new Map(previous?.hosts.map((report) => [report.node, report]));
  // An unchanged report can become visible, as when the token gains a permission.
  if (unchanged.some(({ node }) => !known.has(node))) return await request('');
  const kept = unchanged.map((state) => ({ ...known.get(state.node)!, ...state }));
  return { ...view, hosts: [...view.hosts, ...kept].sort((a, b) => (a.node < b.node ? -1 : 1)) };
}
