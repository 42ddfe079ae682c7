/**
 * Defines the maintenance reason that `portolan drain` and the web UI set. The reason includes the time of the drain,
 * so that the registrator can end the maintenance mode when the container restarts or another container takes over the
 * service ID.
 */

const prefix = 'Drained with "portolan drain" at ';

/**
 * Formats the maintenance reason of a drain.
 * @param note The operator's reason, or "".
 */
export function drainReason(atMs: number, note = ''): string {
  return `${prefix}${new Date(atMs).toISOString()}${note === '' ? '' : `: ${note}`}`;
}

export function isDrainReason(reason: string): boolean {
  return reason.startsWith(prefix);
}

/** Returns whether `reason` describes a drain that began before the container started at `startedAt`. */
export function isObsoleteDrain(reason: string | undefined, startedAt: string): boolean {
  if (reason === undefined || !isDrainReason(reason)) return false;
  return Date.parse(reason.slice(prefix.length).split(': ', 1)[0]!) < Date.parse(startedAt);
}
