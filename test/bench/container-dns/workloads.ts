/** The workloads of the container DNS benchmark, which its two processes share. */

/** The rate of each workload. `besideFlood` runs while another client asks for new names in a zone that never responds. */
export const queriesPerSecond = { service: 1000, virtual: 1000, repeated: 1000, new: 700, slow: 10, besideFlood: 50 };
export type Workload = keyof typeof queriesPerSecond;
export const workloads = Object.keys(queriesPerSecond) as Workload[];

/** The number of services, and of the outside names that are looked up repeatedly. */
export const repeatedNames = 20;
export const upstreamPort = 5353;

export interface Measurement {
  /** The position of the resolver in the arguments. */
  readonly resolver: number;
  readonly workload: Workload;
  readonly lookups: number;
  readonly failed: number;
  /** The resolver's CPU time per lookup, in µs. */
  readonly cpuUs: number;
  readonly upstreamQueries: number;
}
