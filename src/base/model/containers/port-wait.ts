/**
 * Identifies the critical check that keeps a container's service out of DNS until its port listens. The check's name
 * states what the closed port means, so every reader of the catalog gets that as a value.
 */

export const portWaitNames = {
  /** The container has just started. */
  starting: 'Port not open yet',
  /** Another port of the container works, or nothing says that the container serves this one. It is no failure. */
  unused: 'Unused port',
  /** The container should serve the port by now. */
  failing: 'Port not open',
} as const;

export type PortWaitState = keyof typeof portWaitNames;

/**
 * The check is stored in the data directory. Its ID has the form of a note, which every release removes when it does not
 * apply, so a rollback leaves no service critical.
 */
export const portWaitCheckId = (serviceId: string): string => `service:${serviceId}:note-00`;

const statesByName: ReadonlyMap<string, PortWaitState> = new Map(
  (Object.keys(portWaitNames) as PortWaitState[]).map((state) => [portWaitNames[state], state]),
);

/** For a record that lacks the check's ID, such as an event of the timeline. */
export const portWaitNamed = (checkName: string): PortWaitState | undefined => statesByName.get(checkName);

/** Returns undefined for any other check. */
export function portWaitOf(check: { readonly CheckID: string; readonly Name: string }): PortWaitState | undefined {
  return check.CheckID.endsWith(':note-00') ? portWaitNamed(check.Name) : undefined;
}
