/** Reads the facts about a container's run from its inspection. */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { restartsAlways, type RunFacts, stopSignalOf } from '../../containers/index.ts';
import { isExitUnconfirmed } from '../container/inferred-state.ts';

/** Docker writes the year 1 for an event that has not happened. */
const timeMsOf = (text = ''): number => Math.max(0, Date.parse(text) || 0);

export function runFactsOf(inspect: ContainerInspect): RunFacts {
  const { State: state = {} } = inspect;
  const health = state.Health?.Status;
  const { Name: policy, MaximumRetryCount: retries = 0 } = inspect.HostConfig?.RestartPolicy ?? {};
  const restarts = inspect.RestartCount ?? 0;
  return {
    createdMs: timeMsOf(inspect.Created),
    startedMs: timeMsOf(state.StartedAt),
    exitedMs: timeMsOf(state.FinishedAt),
    exitCode: state.ExitCode ?? 0,
    wasOutOfMemory: state.OOMKilled === true,
    restarts,
    restartsAlways: restartsAlways(policy),
    ...(policy === 'on-failure' && (retries === 0 || restarts < retries) && { restartsOnFailure: true }),
    stopSignal: stopSignalOf(inspect),
    ...(health && health !== 'none' && { health }),
    ...(isExitUnconfirmed(inspect) && { isExitUnconfirmed: true }),
  };
}
