/**
 * The parts of the registrator's notes that other programs recognize. The notes reach them in checks and host reports,
 * also from agents of other versions, so these parts are a wire format and must not change.
 */

/** The first words of the output of the check that reports a container's state. */
export const stateNotePrefixes = {
  paused: 'the container is paused',
  restartLoop: 'restart loop',
  stopping: 'the container is stopping',
} as const;

type StateNoteKind = keyof typeof stateNotePrefixes;
const stateNoteKinds = Object.keys(stateNotePrefixes) as readonly StateNoteKind[];

/** Returns the state that the output of that check reports, or undefined if it reports another one. */
export function stateNoteKindOf(output: string): StateNoteKind | undefined {
  return stateNoteKinds.find((kind) => output.startsWith(stateNotePrefixes[kind]));
}

/** The warning about a container whose last probe is much older than its interval. */
export const stoppedHealthcheckNote =
  "Docker has stopped running the container's HEALTHCHECK, so its status may be outdated until the container restarts";

/** Returns the end of a note about a misspelled label. */
export const labelSuggestion = (label: string): string => `did you mean ${label}?`;

/** Returns whether a note suggests a label that sets the service's name. */
export const suggestsNameLabel = (note: string): boolean => /[._]name\?/i.test(note);

/** The first words of the note about a check whose target is on a bridge that the agent is not attached to. */
export const separateNetworkNotePrefix = 'the agent is not attached to the network';

export const isSeparateNetworkNote = (note: string): boolean => note.startsWith(separateNetworkNotePrefix);

/** The first words of the reason why a container that fails `registrator.label_selector` is skipped. */
export const selectorReasonPrefix = 'the label selector';

/** Returns whether the agent's label selector excludes a container whose fault is only a failed check. */
export function hasForeignCheckFault(container: {
  readonly skipped: readonly { readonly reason: string }[];
  readonly verdict?: { readonly fault?: string } | undefined;
}): boolean {
  const { skipped, verdict } = container;
  return verdict?.fault !== 'restart-loop' && skipped.some(({ reason }) => reason.startsWith(selectorReasonPrefix));
}
