/** Describes what endangers a service's data, apart from a changed mount. guard.ts decides what follows from it. */

export interface Risk {
  /** It says what would be lost, and how to avoid that. */
  readonly text: string;
  /**
   * - A `new` risk is one that the plan creates. It needs a confirmation.
   * - An `existing` one is there with or without the plan, so it only causes a warning.
   * - A `certain` one starts a known store twice, although one command avoids that. No confirmation allows it.
   */
  readonly kind: 'new' | 'existing' | 'certain';
}

export const newRisk = (text: string): Risk => ({ kind: 'new', text });
export const existingRisk = (text: string): Risk => ({ kind: 'existing', text });
export const certainRisk = (text: string): Risk => ({ kind: 'certain', text });

export const riskOf = (isNew: boolean, text: string): Risk => (isNew ? newRisk(text) : existingRisk(text));
