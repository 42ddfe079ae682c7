/** How much is measured. */
export interface Extent {
  /** Each figure of a load is the median of so many, the programs taking turns. */
  readonly rounds: number;
  /** The same for reads: many short ones, because the speed of a shared machine may halve for some seconds. */
  readonly loadRounds: number;
  /** Length of one load of reads, and of the one before them that does not count (s). */
  readonly loadS: number;
  readonly warmUpS: number;
  /** Many, because Consul waits a random time before it elects itself. */
  readonly starts: number;
  /** Runs of each command. */
  readonly commands: number;
  /** From leader to the look at the idle agent, and its length (ms). */
  readonly settleMs: number;
  readonly idleMs: number;
  readonly watchers: number;
  /** In each round. */
  readonly wakes: number;
  /** Names in the big catalog; five instances of each. */
  readonly services: number;
  /** Among how many services of one agent another one is registered. */
  readonly growth: readonly number[];
  /** The same of ours alone: Consul would need many minutes to get there. */
  readonly growthOfOurs: number;
  /** Length of a load of durable writes (s). */
  readonly writesS: number;
}

/** Ten minutes beside Consul, and about five for each further program. */
export const complete: Extent = {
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
  growthOfOurs: 20_000,
  writesS: 10,
};

/** Says whether it works, in two minutes. */
export const quick: Extent = {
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
  growthOfOurs: 500,
  writesS: 1,
};
