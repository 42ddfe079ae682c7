import { expect, test } from 'vitest';
import { nodeFilterFields } from '../../../../src/base/model/index.ts';
import { filterOf } from '../../../../src/cluster/server/result-filter.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

// test/e2e/slow-patterns.test.ts shows that the cache releases filters with regular expressions.
test.each(['Node == "a"', 'Node matches "^a+b$"'])('the filter %s is compiled once for repeated requests', (filter) => {
  const clock = new VirtualClock();
  expect(filterOf(clock, filter, nodeFilterFields)).toBe(filterOf(clock, filter, nodeFilterFields));
});
