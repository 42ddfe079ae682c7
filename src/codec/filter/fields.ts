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
  | { readonly struct: FilterFields }
  | { readonly list: FilterFields }
  | { readonly map: FilterFields };

export type FilterFields = Readonly<Record<string, FilterField>>;
