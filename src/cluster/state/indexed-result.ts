/** The result of a query with its index, which is at least 1. */
export interface IndexedResult<T> {
  readonly index: number;
  readonly result: T;
}
