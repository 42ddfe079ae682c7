/** Types that describe which fields of a record a filter expression can select. */

/**
 * The type of one selectable field: a scalar, a string list, a map of strings or string lists, or a struct, struct list
 * or struct map with nested fields.
 */
export type FilterField =
  | 'string'
  | 'bool'
  | 'int'
  | 'strings'
  | 'string-map'
  | 'strings-map'
  /**
   * With `isZeroIfAbsent`, an absent struct is compared as if all its fields were empty. Otherwise it never matches.
   */
  | { readonly struct: FilterFields; readonly isZeroIfAbsent?: boolean }
  | { readonly list: FilterFields }
  | { readonly map: FilterFields };

export type FilterFields = Readonly<Record<string, FilterField>>;
