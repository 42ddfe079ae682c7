/**
 * Defines the maintenance reason that `portolan drain` and the web UI set. The reason includes the time of the drain,
 * so that the registrator can end the maintenance mode when the container restarts or another container takes over the
 * service ID. It reaches its readers as the notes of a check, so it is a wire format.
 *
 * A service has one maintenance check. If it is both drained and in maintenance mode, the notes have the reason of the
 * maintenance mode, and then that of the drain on a new line. Each of the two ends without the other.
 */

const prefix = 'Drained with "portolan drain" at ';

/**
 * Formats the maintenance reason of a drain.
 * @param note The operator's reason, or "".
 */
export function drainReason(atMs: number, note = ''): string {
  return `${prefix}${new Date(atMs).toISOString()}${note === '' ? '' : `: ${note}`}`;
}

/** The two reasons that the notes of a maintenance check can hold. Undefined means that the mode is off. */
interface MaintenanceReasons {
  readonly maintenance: string | undefined;
  readonly drain: string | undefined;
}

/** @param notes Undefined if the service has no maintenance check. */
export function splitMaintenanceNotes(notes: string | undefined): MaintenanceReasons {
  if (notes?.startsWith(prefix) === true) return { maintenance: undefined, drain: notes };
  const at = notes?.indexOf(`\n${prefix}`) ?? -1;
  if (notes === undefined || at === -1) return { maintenance: notes, drain: undefined };
  return { maintenance: notes.slice(0, at), drain: notes.slice(at + 1) };
}

/**
 * Returns the notes of a service's maintenance check after a request, or undefined if the check is to be removed. A mode
 * that is already on keeps its reason. A request to disable ends the drain if it gives a drain's reason, or if there is
 * nothing else to end.
 */
export function notesAfterRequest(notes: string | undefined, enable: boolean, reason: string): string | undefined {
  const [current, given] = [splitMaintenanceNotes(notes), splitMaintenanceNotes(reason)];
  if (!enable)
    return given.drain !== undefined || current.maintenance === undefined ? current.maintenance : current.drain;
  return [current.maintenance ?? given.maintenance, current.drain ?? given.drain]
    .filter((each) => each !== undefined)
    .join('\n');
}

/** Returns the arguments of {@link drainReason}, or undefined if the notes have no drain. An unreadable time is 0. */
export function parseDrainReason(notes: string): { readonly atMs: number; readonly note: string } | undefined {
  const { drain } = splitMaintenanceNotes(notes);
  if (drain === undefined) return undefined;
  const [start = '', ...note] = drain.split(': ');
  return { atMs: Date.parse(start.split(' ').at(-1)!) || 0, note: note.join(': ') };
}

/** Returns the reason of a drain that began before the container started at `startedAt`, if the notes have one. */
export function obsoleteDrainIn(notes: string | undefined, startedAt: string): string | undefined {
  const { drain } = splitMaintenanceNotes(notes);
  const at = drain?.slice(prefix.length).split(': ', 1)[0] ?? '';
  return Date.parse(at) < Date.parse(startedAt) ? drain : undefined;
}
