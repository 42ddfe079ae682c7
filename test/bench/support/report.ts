/**
 * Writes benchmark reports as terminal tables, Markdown and JSON. Progress goes to stderr, so stdout contains only the
 * report.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg, release, totalmem } from 'node:os';
import { join } from 'node:path';
import { bundle } from '../../helpers/agents/bundle.ts';

/** The page with the methods and the results, by its path in the project. */
export const benchmarkPage = 'test/bench/results/README.md';
/** The page of the manual that has the headline table. */
export const sizingPage = 'docs/operations/sizing.md';

export interface Row {
  readonly cells: readonly string[];
  /**
   * False if the result is worse than its regression threshold, and undefined if the row has no threshold. The report
   * tables do not show this field.
   */
  readonly withinThreshold?: boolean;
}

export interface Section {
  readonly title: string;
  /** A description of the measurement method, in one or two sentences. */
  readonly method: string;
  readonly columns: readonly string[];
  readonly rows: readonly Row[];
  /** Image files in the report's folder. */
  readonly images?: readonly { readonly file: string; readonly title: string }[];
  /** The raw measurements from which the table was built. */
  readonly data: unknown;
}

export interface Machine {
  readonly date: string;
  /** The version of the measured agent, and the commit from which it was built. */
  readonly version: string;
  readonly revision: string;
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGib: number;
  readonly kernel: string;
  readonly node: string;
  /** The one-minute load average. A value well above 0 at the start means that the machine had other work. */
  readonly loadAtStart: number;
  readonly loadAtEnd: number;
}

export function describeMachine(loadAtStart: number): Machine {
  const build = execFileSync(process.execPath, [bundle, 'version'], { encoding: 'utf8' });
  return {
    date: new Date().toISOString().slice(0, 10),
    version: /^Portolan v(\S+)/m.exec(build)?.[1] ?? 'unknown',
    revision: /^Revision (.+)$/m.exec(build)?.[1] ?? 'unknown',
    cpu: cpus()[0]?.model.replaceAll(/\((?:R|TM)\)| Processor/g, '') ?? 'unknown',
    cores: cpus().length,
    memoryGib: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    node: process.version,
    loadAtStart,
    loadAtEnd: loadavg()[0] ?? 0,
  };
}

export function progress(text: string): void {
  process.stderr.write(`bench: ${text}\n`);
}

/** Formats a number with two decimals below 10, one below 100, and none above. */
export function show(value: number, unit = ''): string {
  const text = Math.abs(value) < 100 ? value.toFixed(Math.abs(value) < 10 ? 2 : 1) : Math.round(value).toString();
  return unit === '' ? text : `${text} ${unit}`;
}

/** Formats an integer with thousands separators. */
export const count = (value: number): string => value.toLocaleString('en');

export function printSection(section: Section): void {
  const color = process.stdout.isTTY && (process.env['NO_COLOR'] ?? '') === '';
  const paint = (code: number, text: string): string => (color ? `\u001b[${code}m${text}\u001b[0m` : text);
  const widths = widthsOf(section);
  const line = (cells: readonly string[]): string =>
    cells.map((cell, at) => (at === 0 ? cell.padEnd(widths[at]!) : cell.padStart(widths[at]!))).join('  ');
  const lines = section.rows.map(({ cells }) => line(cells));
  process.stdout.write(
    ['', paint(1, section.title), section.method, '', paint(2, line(section.columns)), ...lines, ''].join('\n'),
  );
}

/** Prints each result that is worse than its regression threshold, and makes the process fail if there is one. */
export function checkThresholds(sections: readonly Section[]): void {
  for (const { title, rows } of sections) {
    for (const { cells } of rows.filter(({ withinThreshold }) => withinThreshold === false)) {
      progress(`possible regression in "${title}": ${cells[0]}`);
      process.exitCode = 1;
    }
  }
}

/**
 * Writes `<name>.md` and `<name>.json`.
 * @param command the command that repeats the measurement.
 */
export function writeReport(
  dir: string,
  name: string,
  machine: Machine,
  sections: readonly Section[],
  command = 'npm run bench',
): void {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, `${name}.md`), markdown(machine, sections, command));
  writeFileSync(join(dir, `${name}.json`), `${JSON.stringify({ machine, sections }, null, 2)}\n`);
}

function markdown(machine: Machine, sections: readonly Section[], command: string): string {
  const parts = ['# Benchmark report', originText(machine, command), `The agent's revision was ${machine.revision}.`];
  for (const section of sections) {
    parts.push(
      `## ${section.title}`,
      section.method,
      markdownTable(section),
      ...(section.images ?? []).map(({ file, title }) => `![${title}](${file})`),
    );
  }
  return `${parts.join('\n\n')}\n`;
}

/**
 * Describes a run. The hardware is omitted if the introduction of the benchmark page states the same.
 * @param page the text of the benchmark page.
 */
export function originText(
  machine: Machine,
  command: string,
  page = readFileSync(join(import.meta.dirname, '../../..', benchmarkPage), 'utf8'),
): string {
  const { date, version, cpu, cores, memoryGib, kernel, node, loadAtStart, loadAtEnd } = machine;
  const hardware = `The machine had ${cores} CPU cores (${cpu}), ${memoryGib} GiB of memory, Linux ${kernel} and Node.js ${node}.`;
  const introduction = page.split('<!-- measured:')[0]!;
  return [
    `\`${command}\` measured Portolan ${version} on ${date}.`,
    ...(introduction.includes(hardware) ? [] : [hardware]),
    `The load average was ${loadAtStart.toFixed(1)} before the run and ${loadAtEnd.toFixed(1)} after it.`,
  ].join(' ');
}

/** Renders a Markdown table whose first column is aligned left and whose other columns are aligned right. */
export function markdownTable({ columns, rows }: Pick<Section, 'columns' | 'rows'>): string {
  const rule = columns.map((_, at) => (at === 0 ? '---' : '---:'));
  return [columns, rule, ...rows.map(({ cells }) => cells)].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

function widthsOf({ columns, rows }: Section): readonly number[] {
  return columns.map((column, at) => Math.max(3, column.length, ...rows.map(({ cells }) => cells[at]!.length)));
}
