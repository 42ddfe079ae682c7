/** Writes the comparison with Consul into the benchmark page and its chart. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { barChart, relativeTitle } from '../support/chart.ts';
import { fillPage, markdownTable } from '../support/report.ts';
import { cellsOf, type Comparison, type Figure } from './figures.ts';

/** @param method the paragraphs that describe the hardware and the method. */
export function publishComparison(root: string, method: string, comparisons: readonly Comparison[]): void {
  const table = (name: Figure['table']): string =>
    markdownTable({
      columns: ['Benchmark', 'Portolan', 'Consul', 'Ratio'],
      rows: comparisons.filter(({ figure }) => figure.table === name).map((each) => ({ cells: cellsOf(each) })),
    });
  fillPage(join(root, 'docs/reference/benchmarks.md'), {
    method,
    reads: table('reads'),
    writes: table('writes'),
    latency: table('latency'),
    resources: table('resources'),
  });
  const bars = comparisons.map(({ figure, portolan, consul }) => ({
    name: figure.name,
    value: figure.lowerIsBetter === true ? consul / portolan : portolan / consul,
  }));
  writeFileSync(join(root, 'docs/images/benchmarks.svg'), barChart({ title: relativeTitle, bars }));
}
