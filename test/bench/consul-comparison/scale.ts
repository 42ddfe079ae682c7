/** The sizes and durations of the comparison with Consul. */
export interface Scale {
  /** Each figure is the median of this many rounds, in which the programs alternate. */
  readonly rounds: number;
  /**
   * The number of rounds of each read load. There are many short rounds, because a shared machine can run at half speed
   * for seconds.
   */
  readonly loadRounds: number;
  /** The duration of one read load, and of the warm-up before the first one (s). */
  readonly loadS: number;
  readonly warmUpS: number;
  /**
   * The number of measured agent starts. Many are needed, because Consul waits a random time before it elects itself.
   */
  readonly starts: number;
  /** The number of measured runs of each CLI command. */
  readonly commands: number;
  /** The delay from the election to the idle measurement, and the duration of that measurement (ms). */
  readonly settleMs: number;
  readonly idleMs: number;
  readonly watchers: number;
  /** The number of writes in each round. Each write wakes all blocking queries. */
  readonly wakes: number;
  /** The number of services in the large catalog. Each has five instances. */
  readonly services: number;
  /** The cost of one more registration is measured with each of these numbers of existing services. */
  readonly growth: readonly number[];
  /** The number of registrations whose time until a DNS answer is measured. */
  readonly registrations: number;
  /** The duration of one durable write load (s). */
  readonly writesS: number;
}

/** The full benchmark. */
export const complete: Scale = {
  rounds: 3,
  loadRounds: 5,
  loadS: 1,
  warmUpS: 1,
  starts: 21,
  commands: 61,
  settleMs: 8_000,
  idleMs: 15_000,
  watchers: 10_000,
  wakes: 3,
  services: 10_000,
  growth: [1_000, 3_000],
  registrations: 101,
  writesS: 5,
};

/** A smoke test. */
export const quick: Scale = {
  rounds: 1,
  loadRounds: 1,
  loadS: 1,
  warmUpS: 1,
  starts: 1,
  commands: 3,
  settleMs: 1_000,
  idleMs: 2_000,
  watchers: 500,
  wakes: 1,
  services: 500,
  growth: [100, 300],
  registrations: 5,
  writesS: 1,
};
