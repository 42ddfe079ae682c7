/** The display states of a service and their sort order, with problems first. */
export type State = 'passing' | 'unchecked' | 'warning' | 'critical' | 'stopping' | 'none';

/** Returns whether a service is discoverable and has no known problem. This includes services without a check. */
export const isHealthy = (state: State): boolean => state === 'passing' || state === 'unchecked';

const stateNames: Readonly<Partial<Record<State, string>>> = { unchecked: 'no check', none: 'not registered' };
export const stateName = (state: State): string => stateNames[state] ?? state;

/** Converts a check status to a display state. */
export function stateOf(status: string): State {
  return status === 'critical' || status === 'warning' ? status : 'passing';
}

const ranks: Readonly<Record<State, number>> = {
  critical: 0,
  none: 1,
  warning: 2,
  stopping: 3,
  unchecked: 4,
  passing: 4,
};
export const bySeverity = (a: State, b: State): number => ranks[a] - ranks[b];

export function worstOf(states: readonly State[]): State {
  return [...states].sort(bySeverity)[0] ?? 'passing';
}
