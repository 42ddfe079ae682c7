import type { State } from '../../views/index.ts';

/** One row of the service list. */
export interface ServiceRow {
  readonly name: string;
  readonly tags: readonly string[];
  /** The number of nodes that run the service. */
  readonly nodes: number;
  readonly instances: number;
  readonly state: State;
}
