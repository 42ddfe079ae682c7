/**
 * The longest list that is frozen against accidental changes. Longer lists stay unfrozen, because V8 processes a list
 * item by item to freeze it and to copy it afterwards, which blocks the event loop for 25 ms at 100,000 items.
 */
const frozenItemsMax = 1000;

/** Freezes a list if it is short. @param list must be owned by the caller and must not change afterwards. */
export function frozenList<T>(list: readonly T[]): readonly T[] {
  return list.length > frozenItemsMax ? list : Object.freeze(list);
}
