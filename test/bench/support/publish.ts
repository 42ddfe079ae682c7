/** Writes a benchmark's report, and copies its tables into the manual and its headline into the README. */
import { join, resolve } from 'node:path';
import {
  describeMachine,
  fillPage,
  machineText,
  markdownTable,
  progress,
  type Section,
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
  /** The text for the same marker in the README. */
  readonly headline?: string;
}

export function publishSections({ report, command, loadAtStart }: Run, placements: readonly Placement[]): void {
  const machine = describeMachine(loadAtStart);
  const sections = placements.map(({ section }) => section);
  writeReport(join(root, 'test/bench/results'), report, machine, sections, command);
  for (const [index, { section, page, marker, headline }] of placements.entries()) {
    // Consecutive sections of one page share the description of the machine.
    const origin = placements[index + 1]?.page === page ? [] : [machineText(machine, command)];
    const text = [markdownTable(section), section.method, ...origin].join('\n\n');
    fillPage(join(root, page), { [marker]: text });
    if (headline !== undefined) fillPage(join(root, 'README.md'), { [marker]: headline });
    progress(`updated ${page}${headline === undefined ? '' : ' and README.md'}`);
  }
}
