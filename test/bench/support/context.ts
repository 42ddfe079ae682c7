/** The settings that every measurement receives. */
export interface Context {
  /** The project's folder. */
  readonly root: string;
  /** A private copy of the measured bundle, so that a concurrent build cannot replace it. */
  readonly bundle: string;
  /** The bundle of another build, which the comparison with Consul also measures and prints to the console. */
  readonly former: string | undefined;
  /** Runs fewer repetitions as a smoke test. The results should not be quoted. */
  readonly quick: boolean;
  /** The Node.js binaries that run the agent. The comparison with Consul uses all, and publishes the first. */
  readonly nodes: readonly string[];
}
