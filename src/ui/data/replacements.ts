/** Finds out whether the containers that have exited on a host have been replaced. */
import { useMemo } from 'preact/hooks';
import { type HasSuccessor, type HostReport, successorsIn } from '../../base/model/index.ts';
import { isExitOfTask } from '../../views/index.ts';
import { useHostReports } from './host-reports.ts';

/** ECS can replace a task on any host, so the other hosts' reports are read if a container of a task has exited. */
export function useSuccessors(host: Pick<HostReport, 'containers' | 'exits'> | undefined): HasSuccessor {
  const hasTaskExit = host?.exits.some((exit) => isExitOfTask(exit, host.containers)) === true;
  const { reports } = useHostReports(hasTaskExit ? ['problems', ''] : undefined, undefined);
  return useMemo(() => successorsIn(host === undefined ? reports : [host, ...reports]), [host, reports]);
}
