import { expect, test } from 'vitest';
import { regressionSection } from '../../bench/lookups/regression.ts';
import { Results } from '../../bench/lookups/rows.ts';
import { regression } from '../../bench/lookups/settings.ts';

test.each([
  ['passes if it is better', [50], [100], '0.50', true],
  ['passes if it is less than a fifth worse', [119], [100], '1.19', true],
  ['fails if it is a fifth worse', [120], [100], '1.20', false],
  ['passes if one round is disturbed and another is slow for both', [100, 300, 200], [100, 100, 200], '1.00', true],
  ['fails if it is worse in most rounds', [130, 260, 100], [100, 200, 200], '1.30', false],
  ['fails if the previous release lacks a round', [100, 100, 100], [100, 100], 'NaN', false],
  ['fails if nothing was measured', [], [], 'NaN', false],
])('beside the previous release, a row %s', (_, current, previous, ratio, passes) => {
  const results = new Results(['dns']);
  for (const value of current) results.add('dns', 'Portolan', value);
  for (const value of previous) results.add('dns', 'Previous release', value);
  const { cells, withinThreshold } = regressionSection(results, '1.0.0', regression).rows[0]!;
  expect([cells.at(-1), withinThreshold]).toEqual([ratio, passes]);
});
