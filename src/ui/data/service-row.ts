import type { State } from '../../views/index.ts';

/** What a list shows of a service. */
export interface ServiceLine {
  readonly name: string;
  readonly tags: readonly string[];
  /** On how many nodes. */
  readonly nodes: number;
  readonly instances: number;
  readonly state: State;
}
