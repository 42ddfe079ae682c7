/** What every measurement is given. */
export interface Context {
  /** The project's folder. */
  readonly root: string;
  /** The bundle under measurement, a copy of its own that no build replaces meanwhile. */
  readonly bundle: string;
  /** The bundle of an earlier build, which the comparison with Consul runs beside it with the last of the nodes. */
  readonly former: string | undefined;
  /** Fewer repetitions: to see whether it works, not to quote. */
  readonly quick: boolean;
  /** The Node.js that the measured agent runs with; the comparison with Consul takes several, the first being told of. */
  readonly nodes: readonly string[];
}
