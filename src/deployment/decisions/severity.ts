/** Decides whether a finding stops a deployment or only warns. This is the only file that depends on strict mode. */
import type { Situation } from '../input/situation.ts';

/**
 * How certain it is that a finding breaks the application.
 * - `declared`: The file cannot work as it is written.
 * - `derivation`: A precaution that is part of the block `x-portolan`.
 * - `guess`: The file may work, and may have worked before.
 * - `hint`: The file probably works.
 */
export type Certainty = 'declared' | 'derivation' | 'guess' | 'hint';

/** With `--no-strict`, a guess only warns, and so does each finding of a `rollout`. The protection of data does not depend on it. */
export function isError({ request, project }: Situation, certainty: Certainty): boolean {
  if (certainty === 'hint') return false;
  if (request.isStrict) return true;
  if (request.service !== undefined) return false;
  return certainty === 'declared' || (certainty === 'derivation' && project.block !== undefined);
}
