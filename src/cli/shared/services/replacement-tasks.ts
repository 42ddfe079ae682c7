/** Looks on all hosts for the tasks with which ECS has replaced the failed tasks of this host. */
import type { AgentClient } from '../../../api-client/index.ts';
import { type HostReport, type HostReportsView, isFailedExit } from '../../../base/model/index.ts';
import type { RegistratorView } from '../../../http/index.ts';
import { isExitOfTask } from '../../../views/index.ts';

/** The time limit of a lookup, in ms. It is short, because `ps` must stay useful while the servers are down. */
const timeoutMs = 2_000;
/** The maximum number of names to look up. `doctor -cluster` examines all of them. */
const namesMax = 8;

/** Returns the reports about the services of the failed tasks. A failure stays listed if they cannot be read. */
export async function fetchReplacementReports(
  agent: AgentClient,
  registrator: RegistratorView | undefined,
): Promise<readonly HostReport[]> {
  const containers = registrator?.engines.flatMap((engine) => engine.containers) ?? [];
  const names = (registrator?.exits ?? [])
    .filter((exit) => isFailedExit(exit.cause) && isExitOfTask(exit, containers))
    .flatMap(({ services }) => services.slice(0, 1));
  const read = async (name: string): Promise<readonly HostReport[]> =>
    (await agent.json<HostReportsView>('GET', '/v1/internal/ui/hosts', { query: { name }, timeoutMs })).hosts;
  return (await Promise.all([...new Set(names)].slice(0, namesMax).map((name) => read(name).catch(() => [])))).flat();
}
