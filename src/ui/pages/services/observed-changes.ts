/**
 * Notes the changes of state that an open page sees as they happen. They are the only times for an instance whose host
 * sends no report, such as one on a Consul agent, because the catalog has no timestamps.
 */
import type { State } from '../../../views/index.ts';

export type ObservedChanges = ReadonlyMap<string, { readonly state: State; readonly sinceMs: number | undefined }>;

/**
 * @param states The current state of each instance.
 * @param atMs The time of the change. It is undefined after a gap, in which any instance may have changed and changed back.
 */
export function observeChanges(
  previous: ObservedChanges,
  states: readonly (readonly [instance: string, state: State])[],
  atMs: number | undefined,
): ObservedChanges {
  return new Map(
    states.map(([instance, state]) => {
      const before = atMs === undefined ? undefined : previous.get(instance);
      return [instance, before?.state === state ? before : { state, sinceMs: before && atMs }];
    }),
  );
}
