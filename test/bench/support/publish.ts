/** Writes a benchmark's report, and copies its results into the manual and the README. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Comparison, withHeadlines, withParts } from './page.ts';
import {
  describeMachine,
  markdownTable,
  originText,
  progress,
  type Section,
  sizingPage,
  writeReport,
} from './report.ts';

const root = resolve(import.meta.dirname, '../../..');

interface Run {
  /** The name of the report in results/. */
  readonly report: string;
  readonly command: string;
  readonly loadAtStart: number;
}

interface Placement {
  readonly section: Section;
  /** The path of the page in the project, and the name in its `<!-- measured: NAME -->`. */
  readonly page: string;
  readonly marker: string;
  /** The figures for the headline table. The section's own table omits them. */
  readonly headlines?: readonly Comparison[];
  /** The text for the same marker in the README. */
  readonly readme?: string;
}

/** @param page the path of the page in the project. */
export function fillPage(
  page: string,
  parts: Readonly<Record<string, string>>,
  headlines: readonly Comparison[] = [],
): void {
  rewrite(page, (text) => withParts(text, parts));
  if (headlines.length > 0) rewrite(sizingPage, (text) => withHeadlines(text, headlines));
}

function rewrite(page: string, change: (text: string) => string): void {
  const path = join(root, page);
  writeFileSync(path, change(readFileSync(path, 'utf8')));
  progress(`updated ${page}`);
}

export function publishSections({ report, command, loadAtStart }: Run, placements: readonly Placement[]): void {
  const machine = describeMachine(loadAtStart);
  const sections = placements.map(({ section }) => section);
  writeReport(join(root, 'test/bench/results'), report, machine, sections, command);
  for (const [index, { section, page, marker, headlines = [], readme }] of placements.entries()) {
    const rows = section.rows.filter(({ cells }) => !headlines.some(({ name }) => name === cells[0]));
    const table = rows.length === 0 ? [] : [markdownTable({ ...section, rows })];
    // Consecutive sections of one page share the description of the run.
    const origin = placements[index + 1]?.page === page ? [] : [originText(machine, command)];
    fillPage(page, { [marker]: [...table, section.method, ...origin].join('\n\n') }, headlines);
    if (readme !== undefined) fillPage('README.md', { [marker]: readme });
  }
}
