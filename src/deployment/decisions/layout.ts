/** The decisions from which the checks and the steps start. */
import type { Situation } from '../input/situation.ts';
import type { Call } from './calls/calls.ts';
import type { Placement } from './placement/placement.ts';

/** Where the services run after a deployment, and which calls then pass between hosts. */
export interface Layout {
  readonly situation: Situation;
  readonly placements: readonly Placement[];
  readonly calls: readonly Call[];
}
