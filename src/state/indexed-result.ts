/** What a query says, and the index it says it at; 1 or more. */
export interface Answer<T> {
  readonly index: number;
  readonly result: T;
}
