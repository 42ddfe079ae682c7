/**
 * Helpers for the check that reports a container's state. A service has that check only while its container is paused,
 * stopping, in a restart loop or has exited.
 *
 * A stop in progress and a restart loop are inferred from history, so they can be wrong. An operator clears them by
 * deregistering the check, which `portolan drain -undo` does. This works with every agent and needs no other route.
 */
import { commandLine } from '../../../base/lib/index.ts';
import { type HealthCheck, type NodeService, portWaitCheckId, restoredCheckPrefix } from '../../../base/model/index.ts';
import type { CatalogInstance, RegisteredService } from '../backend-interface.ts';
import { managedCheckId } from '../mapping/checks/checks.ts';
import type { DesiredService } from '../mapping/definition/desired-service.ts';
import { ownershipOf } from '../mapping/ownership-metadata.ts';

export const stoppedNote = 'the container was stopped';

const clearCommand = (...containers: readonly string[]): string =>
  commandLine('portolan drain', { '-undo': true }, containers);

export function isStateCheckId(checkId: string, serviceId: string): boolean {
  return checkId === managedCheckId.state(serviceId) || checkId === managedCheckId.fallbackState(serviceId);
}

/** Returns false for an alias, whose only check mirrors its main service. */
export function hasStateCheck({ id, managed }: DesiredService): boolean {
  return managed.some(({ checkId }) => isStateCheckId(checkId, id));
}

/** Returns the output of the check that reports the container's state, or undefined if there is no such check. */
export function stateCheckOutput({ id, checks }: Pick<RegisteredService, 'id' | 'checks'>): string | undefined {
  return (checks.get(managedCheckId.state(id)) ?? checks.get(managedCheckId.fallbackState(id)))?.output;
}

/**
 * Returns whether a check observes the service. The registrator's remarks do not count, nor does the check of an alias,
 * which follows its main service.
 */
export function hasHealthCheck({ id, checks }: Pick<RegisteredService, 'id' | 'checks'>): boolean {
  const isRemark = (checkId: string): boolean =>
    isStateCheckId(checkId, id) ||
    checkId === managedCheckId.labels(id) ||
    (checkId.startsWith(managedCheckId.note(id, '')) && checkId !== portWaitCheckId(id)) ||
    checkId === restoredCheckPrefix + id;
  return [...checks].some(([checkId, { type }]) => type !== 'alias' && !isRemark(checkId));
}

/** Returns whether a service could count as healthy by its checks although its container has ended. */
export function needsEndMark(service: RegisteredService): boolean {
  const isMarked = [...service.checks].some(
    ([id, { status }]) => isStateCheckId(id, service.id) && status === 'critical',
  );
  return !isMarked && hasHealthCheck(service);
}

/** Adds to the description of an inferred state when it ends and how to clear it. */
export function withClearAdvice(note: string, end: string, containerName: string): string {
  return `${note}; this state ends ${end}, or with "${clearCommand(containerName)}"`;
}

/** Returns whether the check reports a state that an operator can clear. */
export function reportsInferredState({ CheckID, ServiceID, Output }: HealthCheck): boolean {
  return isStateCheckId(CheckID, ServiceID) && Output.includes(clearCommand());
}

/** Converts an entry of a health query. */
export function catalogInstanceOf(entry: {
  readonly Service: NodeService;
  readonly Checks: readonly HealthCheck[];
}): CatalogInstance {
  const { ID, Meta } = entry.Service;
  return {
    container: ownershipOf({ meta: Meta ?? {} })?.container,
    isAvailable: entry.Checks.every(({ CheckID, Status }) => Status !== 'critical' && !isStateCheckId(CheckID, ID)),
  };
}
