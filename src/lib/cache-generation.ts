/**
 * How long a remembered answer holds. HTTP and DNS keep the bytes of answers by the bytes of their questions; whether one
 * of them is still what would be said is told here alone, for both.
 *
 * Each answer belongs to an edition, the one in force when its question came, and may be given again while that edition
 * is in force. So whoever remembers takes the edition first, reads then, and keeps nothing when it has changed meanwhile.
 * What an edition does not know of must not be remembered: the time, other datacenters, other agents. Who asks is known by
 * the token among the bytes of the question, and what a token may is part of the replicated state.
 */
export class Validity {
  readonly #isOn: () => boolean;
  readonly #answersReads: (allowStale: boolean) => boolean;
  readonly #rights: (() => number | undefined) | undefined;
  #ofCluster = 0;
  #ofAgent = 0;

  constructor(parts: {
    /** Whether answers are to be remembered. */
    readonly isOn: () => boolean;
    /** Whether this agent would answer a read of the replicated state at this moment, asking nobody. */
    readonly answersReads: (allowStale: boolean) => boolean;
    /** With ACLs: a number that grows when a token may have other rights; undefined while others say what tokens may. */
    readonly rights?: () => number | undefined;
  }) {
    this.#isOn = parts.isOn;
    this.#answersReads = parts.answersReads;
    this.#rights = parts.rights;
  }

  /**
   * The edition of answers from the replicated state.
   * @param allowStale whether the question is content with what a follower knows.
   * @returns undefined while nothing may be remembered or given from memory.
   */
  ofCluster(allowStale: boolean): number | undefined {
    if (!this.#isOn() || !this.#answersReads(allowStale)) return undefined;
    return this.#withRights(this.#ofCluster);
  }

  /** The same of answers about what is registered with this agent. */
  ofAgent(): number | undefined {
    return this.#isOn() ? this.#withRights(this.#ofAgent) : undefined;
  }

  /** Neither number ever falls, so their sum is the same only while both are. */
  #withRights(edition: number): number | undefined {
    if (this.#rights === undefined) return edition;
    const rights = this.#rights();
    return rights === undefined ? undefined : edition + rights;
  }

  /** The replicated state was written to or replaced, or another server leads. */
  readonly clusterChanged = (): void => {
    this.#ofCluster++;
  };

  /** A registration with this agent, or the state of one, is another. */
  readonly agentChanged = (): void => {
    this.#ofAgent++;
  };

  /** Settings or tokens are others: every answer may be. */
  readonly allChanged = (): void => {
    this.#ofCluster++;
    this.#ofAgent++;
  };
}
