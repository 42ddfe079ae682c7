/**
 * The notes with which a registrator reports a container's state in a check. A standalone registrator has no other way to
 * tell its agent, or its own next process, so their first words are a wire format and must not change.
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

/** @param checks The checks of one instance in the catalog. */
export function stateNoteIn(
  checks: readonly { readonly CheckID: string; readonly Output: string }[],
): StateNoteKind | undefined {
  return stateNoteKindOf(
    checks.find(({ CheckID }) => /:container$|^portolan-container-state:/.test(CheckID))?.Output ?? '',
  );
}
