/** Compares the measurements of this build with those of the previous release. */
import type { Section } from '../support/report.ts';
import { median } from '../support/stats.ts';
import { type Results, rows, showRounds } from './rows.ts';
import type { Scale } from './settings.ts';

/** A row fails from this ratio to the previous release. Two copies of one build differ by up to 12% in CPU time. */
const regressionRatio = 1.2;

/**
 * Returns the median of the rounds' ratios, or NaN if a measurement is missing. Both releases run each round at the
 * same time, so a change of the machine's speed does not affect that round's ratio.
 */
function ratioOf(current: readonly number[], previous: readonly number[]): number {
  return current.length === previous.length ? median(current.map((value, at) => value / previous[at]!)) : Number.NaN;
}

export function regressionSection(results: Results, previousVersion: string, { rounds, roundMs }: Scale): Section {
  return {
    title: `Lookups beside version ${previousVersion}`,
    method:
      'The catalog and the requests are those of the comparison with Consul. Both releases run at the same ' +
      "time, and each receives lookups at half the rate. A server's figure includes the CPU time of the catalog changes. " +
      `A ratio of CPU times is the median of the ratios in ${rounds} rounds of ${roundMs / 1000} s, or of one check interval. ` +
      `Memory is the median of samples of the resident set size. The benchmark fails if a ratio is ${regressionRatio} or more.`,
    columns: ['Benchmark', 'This build', previousVersion, 'Ratio'],
    rows: results.selected.map((row) => {
      const { label, unit } = rows[row];
      const [current, previous] = [results.roundsOf(row, 'Portolan'), results.roundsOf(row, 'Previous release')];
      const ratio = ratioOf(current, previous);
      return {
        cells: [`${label} (${unit})`, showRounds(current), showRounds(previous), ratio.toFixed(2)],
        withinThreshold: ratio < regressionRatio,
      };
    }),
    data: results.values,
  };
}
