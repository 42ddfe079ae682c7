/** Gives the plans of all commands one form. */
import { type PreparationStep, type Step, stepsForVersion } from '../script/step.ts';
import type { Examination } from './examination.ts';

export interface Plan {
  /** If there is a refusal, there are no steps. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
  /** The service, the host, the action and the images, in the order of the steps. */
  readonly rows: readonly (readonly string[])[];
  /** The path, the host and the number of bytes of each file or directory that is copied. */
  readonly copies: readonly (readonly string[])[];
  /** Each volume or relative path, its host, and what it holds. */
  readonly paths: readonly (readonly string[])[];
  readonly steps: readonly (Step | PreparationStep)[];
}

export function planOf(
  { report, situation: { refusals, warnings } }: Pick<Examination, 'report' | 'situation'>,
  steps: Plan['steps'],
): Plan {
  return {
    refusals: [...new Set(refusals)],
    warnings: [...new Set(warnings)],
    rows: [],
    copies: [],
    paths: [],
    steps: refusals.length > 0 ? [] : stepsForVersion(steps, report.version),
  };
}
