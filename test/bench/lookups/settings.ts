/** The programs that a run compares, and the duration of its measurements. */
import type { Subject } from '../support/subject.ts';
import type { Contestant } from './rows.ts';

export interface Scale {
  readonly rounds: number;
  readonly roundMs: number;
  /**
   * The duration of the warm-up load before the first round of a benchmark row. The warm-up sends requests at twice the
   * normal rate.
   */
  readonly warmUpMs: number;
  /**
   * The duration of the DNS load that fills the cache of a client agent. It must be long enough for the cache to reach
   * its steady state. The rarest name is looked up every 15 s, and cached service instances are refreshed after 30 s.
   */
  readonly cacheFillMs: number;
  /** The number of check intervals before the first round of health checks. */
  readonly checkWarmUpIntervals: number;
}

export const complete: Scale = {
  rounds: 3,
  roundMs: 3_500,
  warmUpMs: 5_000,
  cacheFillMs: 35_000,
  checkWarmUpIntervals: 2,
};
/** The comparison with the previous release has more rounds, so that two disturbed rounds cannot fail it. */
export const regression: Scale = { ...complete, rounds: 5 };
export const quick: Scale = { rounds: 1, roundMs: 1_500, warmUpMs: 1_500, cacheFillMs: 0, checkWarmUpIntervals: 1 };

export interface Program {
  readonly contestant: Contestant;
  readonly subject: Subject;
}

export interface Settings {
  readonly programs: readonly Program[];
  /** The server of the client agents. */
  readonly consul: Subject;
  readonly scale: Scale;
  /** Whether the programs receive their lookups at the same time and share the rate, instead of taking turns. */
  readonly isSimultaneous: boolean;
  /** Whether a server's figures exclude the CPU time of the catalog changes. The subtraction makes them vary more. */
  readonly excludesChanges: boolean;
}

/** Consul's cache affects only the lookups of a client agent, so the other rows omit that variant. */
export const withoutCacheVariant = (programs: readonly Program[]): readonly Program[] =>
  programs.filter(({ contestant }) => contestant !== 'Consul with cache');
