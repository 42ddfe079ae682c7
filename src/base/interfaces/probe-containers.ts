/** Names the short-lived containers with which `doctor` and the agent examine another container's network. */

/** @param uuid A random UUID. */
export const probeContainerName = (uuid: string): string => `portolan-doctor-${uuid.slice(0, 8)}`;

/** These containers are not the user's, so no list and no timeline shows them. */
export const isProbeContainerName = (name: string): boolean => /^portolan-doctor-[\da-f]{8}$/.test(name);
