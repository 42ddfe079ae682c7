/** Consul's protocols and Docker's API carry durations in nanoseconds, whereas Portolan computes in milliseconds. */
export const nsPerMs = 1e6;
