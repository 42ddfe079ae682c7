import { expect, test } from 'vitest';
import { nodeFilterFields } from '../../../../src/base/model/index.ts';
import { filterOf } from '../../../../src/cluster/server/result-filter.ts';

// test/e2e/slow-patterns.test.ts shows that the cache releases filters with regular expressions.
test.each(['Node == "a"', 'Node matches "^a+b$"'])('the filter %s is compiled once for repeated requests', (filter) => {
  expect(filterOf(filter, nodeFilterFields)).toBe(filterOf(filter, nodeFilterFields));
});
