/** Compiles and classifies the `filter` parameter on the agent. */
import { compileFilter, FilterError, isValidFilter } from '../../base/codec/index.ts';
import type { Clock } from '../../base/interfaces/index.ts';
import { type FilterFields, filterFieldTables } from '../../base/model/index.ts';
import { HttpError } from '../response.ts';

const always = (): boolean => true;

/** Compiles a filter. The empty filter matches every record. @throws HttpError if it is invalid. */
export function localFilter(clock: Clock, expression: string, fields: FilterFields): (record: object) => boolean {
  return expression === '' ? always : withFilterErrors(() => compileFilter(expression, fields, clock));
}

/** @throws HttpError if the filter is invalid or takes too long. */
export function withFilterErrors<T>(filter: () => T): T {
  try {
    return filter();
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    throw new HttpError(500, `Failed to create boolean expression evaluator: ${error.message}`);
  }
}

/**
 * Returns whether a filter is valid only for the records of other endpoints. An endpoint that has no filter in Consul
 * 1.8 ignores such a filter, because clients send it when they reuse their options. A filter that is valid for no
 * endpoint is a mistake and still fails.
 * @param own the field tables that the endpoint supports.
 */
export function isFilterOfOtherEndpoint(expression: string, ...own: readonly FilterFields[]): boolean {
  return expression !== '' && !isValidFilter(expression, ...own) && isValidFilter(expression, ...filterFieldTables);
}
