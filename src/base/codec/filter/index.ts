export { compileFilter, type Filter, isValidFilter } from './compile.ts';
export type { FilterField, FilterFields } from './field-types.ts';
export { FilterError } from './parser.ts';
