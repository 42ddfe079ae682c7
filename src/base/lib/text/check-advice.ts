/** Separates a network check's error from the agent's advice. Readers of other versions look for it, so it must not change. */
export const checkAdvicePrefix = '\nHint: ';
