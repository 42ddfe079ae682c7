import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Thresholds } from '../../../../../src/host/checks/core/thresholds.ts';
import type { CheckStatus } from '../../../../../src/base/model/index.ts';

const letters: Record<string, CheckStatus> = { p: 'passing', w: 'warning', c: 'critical' };

/**
 * Returns one character per result: `y` if the thresholds allow the result to set the check's status, and `-`
 * otherwise.
 */
function counted(successBeforePassing: number, failuresBeforeCritical: number, results: string): string {
  const thresholds = new Thresholds({ successBeforePassing, failuresBeforeCritical });
  return Array.from(results, (letter) => (thresholds.evaluate(letters[letter]!).meetsThreshold ? 'y' : '-')).join('');
}

test.each([
  ['without thresholds, every result sets the status', 0, 0, 'pcwcp', 'yyyyy'],
  ['a failure as the first result sets the status at once', 3, 3, 'c', 'y'],
  ['a success as the first result sets the status at once', 3, 3, 'p', 'y'],
  ['failures set the status from the third consecutive failure on', 3, 3, 'pcccc', 'y--yy'],
  ['a success resets the failure count', 0, 3, 'pccpccc', 'y--y--y'],
  ['warning and passing both count as success', 3, 0, 'cpwp', 'y--y'],
  ['successes set the status from the third consecutive success on', 3, 1, 'ccppcppp', 'yy--y--y'],
])('%s (%i, %i, %s)', (_name, success, failures, results, expected) => {
  expect(counted(success, failures, results)).toBe(expected);
});

test('the success and failure thresholds apply only after a check has both succeeded and failed', async () => {
  const arbitrary = fc.array(fc.constantFrom('p', 'w', 'c'), { minLength: 1, maxLength: 40 });
  await fc.assert(
    fc.property(arbitrary, fc.nat(4), fc.nat(4), (list, success, failures) => {
      const results = list.join('');
      const kind = (letter: string): boolean => letter === 'c';
      const expected = list.map((letter, index) => {
        let inARow = 0;
        for (let at = index; at >= 0 && kind(list[at]!) === kind(letter); at--) inARow++;
        const first = inARow === index + 1;
        return first || inARow >= (kind(letter) ? failures : success) ? 'y' : '-';
      });
      expect(counted(success, failures, results)).toBe(expected.join(''));
    }),
  );
});

test('consecutive failures set the status to warning at failures_before_warning and to critical at failures_before_critical', () => {
  const statuses = (failuresBeforeWarning: number): string[] => {
    const thresholds = new Thresholds({ successBeforePassing: 0, failuresBeforeCritical: 4, failuresBeforeWarning });
    return Array.from('pccccpc', (letter) => {
      const { meetsThreshold, isWarning } = thresholds.evaluate(letters[letter]!);
      return meetsThreshold ? (isWarning ? 'warning' : letter) : '-';
    });
  };
  expect(statuses(2)).toEqual(['p', '-', 'warning', 'warning', 'c', 'p', '-']);
  expect(statuses(0)).toEqual(['p', '-', '-', '-', 'c', 'p', '-']);
});
