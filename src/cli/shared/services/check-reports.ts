/** Reads the details of a service's checks, for a command that has not read the hosts' reports. */
import type { AgentClient } from '../../../api-client/index.ts';
import type { HostReportsView, ReceivedHostReport } from '../../../base/model/index.ts';
import type { AgentSelf, RegistratorView } from '../../../http/index.ts';

/** The time limit of each request, in ms. The details only improve a message. */
const timeoutMs = 3_000;

/** Omits what the token, the agent or its servers do not provide. The agent's own details come last, and prevail. */
export async function readCheckReports(
  agent: AgentClient,
  name: string,
): Promise<readonly Pick<ReceivedHostReport, 'node' | 'checks'>[]> {
  const read = <T>(path: string, query = {}): Promise<T | undefined> =>
    agent.json<T>('GET', path, { query, timeoutMs }).catch(() => undefined);
  const [view, self, registrator] = await Promise.all([
    read<HostReportsView>('/v1/internal/ui/hosts', { name }),
    read<AgentSelf>('/v1/agent/self'),
    read<RegistratorView>('/v1/agent/registrator'),
  ]);
  const own = self && registrator?.checks ? [{ node: self.Config.NodeName, checks: registrator.checks }] : [];
  return [...(view?.hosts ?? []), ...own];
}
