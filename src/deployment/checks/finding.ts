/** Describes the results of the checks. */
import { type Ground, isError } from '../decisions/severity.ts';
import type { Situation } from '../input/situation.ts';

export interface Finding {
  /**
   * - A `refusal` stops the command before any change.
   * - A `warning` is printed with the plan.
   * - A `reservation` is added to the final summary, which then does not claim that everything is up to date.
   */
  readonly kind: 'refusal' | 'warning' | 'reservation';
  /** It names the cause and the remedy. */
  readonly text: string;
  /** Why a call cannot work. Several checks can find the same obstacle. */
  readonly obstacle?: string;
}

/** A check is a generator, so its result can be read only once. */
export type Findings = Iterable<Finding>;

export const refusal = (text: string): Finding => ({ kind: 'refusal', text });
export const warning = (text: string): Finding => ({ kind: 'warning', text });
export const reservation = (text: string): Finding => ({ kind: 'reservation', text });

export const refusalOrWarning = (isRefused: boolean, text: string): Finding =>
  isRefused ? refusal(text) : warning(text);

/** Returns a finding whose kind depends on its ground and on the command. */
export const findingOn = (situation: Situation, ground: Ground, text: string): Finding =>
  refusalOrWarning(isError(situation, ground), text);

export const refusalsOf = (findings: Findings): readonly Finding[] =>
  [...findings].filter(({ kind }) => kind === 'refusal');

export const hasRefusal = (findings: readonly Finding[]): boolean => refusalsOf(findings).length > 0;

/** Returns each text once, because the sites of a service often have the same finding. */
export const textsOf = (findings: readonly Finding[], kind: Finding['kind']): readonly string[] => [
  ...new Set(findings.flatMap((each) => (each.kind === kind ? each.text : []))),
];
