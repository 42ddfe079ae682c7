/**
 * V8 copies a long list item by item to freeze it, and again whenever a frozen one is copied: 25 ms for 100,000 items, for
 * which the event loop waits. So only short ones are kept from being changed by mistake.
 */
const frozenItemsMax = 1000;

/** @param list is nobody else's, and must not change any more. */
export function frozenList<T>(list: readonly T[]): readonly T[] {
  return list.length > frozenItemsMax ? list : Object.freeze(list);
}
