/** Writes the comparison with Consul into the benchmark page. */
import { cellsOf } from '../support/page.ts';
import { fillPage } from '../support/publish.ts';
import { benchmarkPage, markdownTable } from '../support/report.ts';
import type { Figure, FigureComparison } from './figures.ts';

/** @param method the paragraphs that describe the method and the run. */
export function publishComparison(method: string, comparisons: readonly FigureComparison[]): void {
  const rowsOf = (name: Figure['table']): FigureComparison[] => comparisons.filter(({ table }) => table === name);
  const tables = (['writes', 'resources'] as const).map((name) => [
    name,
    markdownTable({
      columns: ['Benchmark', 'Portolan', 'Consul', 'Ratio'],
      rows: rowsOf(name).map((comparison) => ({ cells: cellsOf(comparison) })),
    }),
  ]);
  fillPage(benchmarkPage, { method, ...Object.fromEntries(tables) }, rowsOf('headlines'));
}
