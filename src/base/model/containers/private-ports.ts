/** What the registrator, the kernel's table and `doctor` must agree on about private ports. */

/** Docker's name for the host's network. No other network can have it, so it stands for the hosts' own programs. */
export const hostNetwork = 'host';

/**
 * A host's connection from one of these ports reaches a private cluster port directly, as it does by name. `doctor` tests
 * each instance in this way. The ports are above Linux's ephemeral range.
 */
export const probeSourcePorts = { first: 65_280, last: 65_535 } as const;
