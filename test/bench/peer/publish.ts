/** Writes the comparison with Consul into the benchmark page, its chart and the README. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { barChart, relativeTitle } from '../support/chart.ts';
import { markdownTable } from '../support/report.ts';
import { cellsOf, type Comparison, type Figure } from './figures.ts';

const headlines: Readonly<Record<NonNullable<Figure['headline']>, string>> = {
  kv: 'Throughput of one repeated key/value read (higher is better)',
  health: 'Throughput of one repeated health query (higher is better)',
  dns: 'Throughput of one repeated DNS query (higher is better)',
  writes: 'Throughput of durable writes (higher is better)',
  wake: 'Time to notify 10,000 blocking queries (lower is better)',
  start: 'Startup time (lower is better)',
  memory: 'Memory of a small server (lower is better)',
};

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
  fillPage(join(root, 'README.md'), { headlines: headlineTable(comparisons) });
  const bars = comparisons.map(({ figure, portolan, consul }) => ({
    name: figure.name,
    value: figure.lowerIsBetter === true ? consul / portolan : portolan / consul,
  }));
  writeFileSync(join(root, 'docs/images/benchmarks.svg'), barChart({ title: relativeTitle, bars }));
}

function headlineTable(comparisons: readonly Comparison[]): string {
  const rows = Object.entries(headlines).map(([key, label]) => {
    const ratios = comparisons
      .filter(({ figure }) => figure.headline === key)
      .map(({ portolan, consul }) => portolan / consul);
    const range = new Set([Math.min(...ratios), Math.max(...ratios)].map((ratio) => `${ratio.toFixed(1)}×`));
    return { cells: [label, [...range].join(' to ')] };
  });
  return markdownTable({ columns: ['Benchmark', 'Portolan relative to Consul'], rows });
}

/** Replaces the text between each `<!-- measured: NAME -->` and the next `<!-- end -->`. */
function fillPage(path: string, parts: Readonly<Record<string, string>>): void {
  let page = readFileSync(path, 'utf8');
  for (const [name, text] of Object.entries(parts)) {
    const marker = `<!-- measured: ${name} -->`;
    if (!page.includes(marker)) throw new Error(`${path} does not contain the marker ${marker}`);
    page = page.replace(new RegExp(`${marker}[^]*?<!-- end -->`), () => `${marker}\n\n${text}\n\n<!-- end -->`);
  }
  writeFileSync(path, page);
}
