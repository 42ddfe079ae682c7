/**
 * Defines the maintenance reason that `portolan drain` sets. The reason includes the time of the drain, so that the
 * registrator can end the maintenance mode when the container restarts or another container takes over the service ID.
 */

const prefix = 'Drained with "portolan drain" at ';

/** The web UI writes the same format (`src/ui/pages/catalog/maintenance.ts`). @param note The operator's reason, or "". */
export function drainReason(atMs: number, note = ''): string {
  return `${prefix}${new Date(atMs).toISOString()}${note === '' ? '' : `: ${note}`}`;
}

export function isDrainReason(reason: string): boolean {
  return reason.startsWith(prefix);
}

/** Returns whether the maintenance reason belongs to a drain that preceded the given start of a container. */
export function isObsoleteDrain(reason: string | undefined, startedAt: string): boolean {
  if (reason === undefined || !isDrainReason(reason)) return false;
  return Date.parse(reason.slice(prefix.length).split(': ', 1)[0]!) < Date.parse(startedAt);
}
