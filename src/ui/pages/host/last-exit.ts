/** Collects what is known about the last exit of a container. The function is pure. */
import type { ExitCause, HostReport, TimelineEvent } from '../../../base/model/index.ts';
import type { ContainerExplanation } from '../../../host/registrator/index.ts';

/** What a host knows about earlier runs. Another host's report has no events. */
export type RunHistory = Pick<HostReport, 'exits' | 'deployed'> & { readonly events: readonly TimelineEvent[] };

/** A field is undefined if it is unknown. */
export interface LastExit {
  readonly exitCode: number | undefined;
  /** The wall-clock time in ms. */
  readonly at?: number | undefined;
  readonly cause?: ExitCause | undefined;
  readonly restarts: number | undefined;
  readonly startError?: string;
  /** Docker's own fact that the kernel has killed a process of the run. Only the agent decides whether that was the cause. */
  readonly wasOutOfMemory?: true;
}

/**
 * Returns undefined for a container in its first run.
 * @param container It is undefined if the container has been removed.
 */
export function lastExitOf(
  name: string,
  container: ContainerExplanation | undefined,
  { exits, deployed = [], events }: RunHistory,
): LastExit | undefined {
  const { id, state, verdict, startError } = container ?? {};
  const run = container?.run ?? deployed.find((each) => each.id === id);
  const restarts = run?.restarts;
  // The exit code of a failed start is Docker's own, and its time is that of an earlier run.
  if (startError !== undefined) return { exitCode: run?.exitCode, restarts, startError };
  const isUp = state === 'running' || state === 'paused';
  if (state === 'created' || (isUp && restarts === 0)) return undefined;
  const exit = exits.findLast((each) => (id === undefined ? each.container === name : each.id === id));
  // An event from before the container's creation is that of a predecessor with the same name.
  const createdMs = container?.run?.createdMs ?? 0;
  const event = events.findLast((each) => each.kind === 'ended' && each.container === name && each.at >= createdMs);
  // The event keeps its cause when a user stops or removes a container that has crashed.
  const seen = event ?? exit;
  if (isUp && restarts === undefined && exit === undefined) return undefined;
  // Docker resets the exit code at each start.
  const ended = isUp ? undefined : run;
  const exitCode = ended?.exitCode ?? seen?.exitCode ?? verdict?.exit?.code ?? container?.exitCode;
  const at = run?.exitedMs || seen?.at;
  if (exitCode === undefined && at === undefined) return undefined;
  const wasOutOfMemory = verdict?.exit?.wasOutOfMemory ?? (!isUp && container?.run?.wasOutOfMemory);
  const cause = event?.cause ?? exit?.causeBeforeRemoval ?? exit?.cause;
  return { exitCode, at, cause, restarts, ...(wasOutOfMemory && { wasOutOfMemory }) };
}
