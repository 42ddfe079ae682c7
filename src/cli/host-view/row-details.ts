/**
 * Renders the details of one host row: its state, check output, preceding events, and the source of each value with the
 * setting that changes it. The functions are pure and return sections, so that a caller with little space can omit the
 * blank lines between them.
 */
import type { HealthCheck, TimelineEvent } from '../../model/index.ts';
import type { Setting } from '../../registrator/index.ts';
import {
  applyLine,
  type AskedAt,
  capital,
  clockOf,
  curlLine,
  digLine,
  happened,
  type HostLine,
  justBefore,
  shell,
  snippetOf,
  span,
} from '../../views/index.ts';
import { addressOf, nameOf, reasonOf, toneOf } from './host-row.ts';
import { type Line, printable, say, widthOf, wrapped } from './styled-text.ts';

export interface ExplanationOptions {
  readonly events: readonly TimelineEvent[];
  readonly askedAt: AskedAt;
  readonly nowMs: number;
  /** The maximum line width, in cells. Lines meant for copying are never wrapped. */
  readonly width: number;
}

/** The maximum width of wrapped text, in cells, even on a wider terminal. */
const textWidthMax = 100;
/** The minimum width of the reason column, in cells. */
const becauseWidthMin = 20;
/** A value wider than this, in cells, gets its own line so that it does not push the reason column to the right. */
const valueWidthMax = 32;

export type Section = readonly Line[];

export function explanation(line: HostLine, options: ExplanationOptions): readonly Section[] {
  const width = Math.min(options.width, textWidthMax);
  const sections =
    line.skipped === undefined ? registered(line, options, width) : notRegistered(line, line.skipped.set, width);
  const notes = (line.container?.notes ?? []).flatMap((note) => paragraph(`${capital(note)}.`, width));
  return [...sections, notes].filter(({ length }) => length > 0);
}

const paragraph = (text: string, width: number, indent = 0): Line[] =>
  wrapped(printable(text), width - indent).map((part) => [say(`${' '.repeat(indent)}${part}`)]);

const copied = (text: string): Line[] => text.split('\n').map((part) => [say(`  ${part}`)]);

function registered(line: HostLine, { events, askedAt, nowMs }: ExplanationOptions, width: number): Section[] {
  const { state, since, checks, service, own } = line;
  const name = nameOf(line);
  const at = since === undefined ? '' : ` since ${clockOf(since, nowMs)}, ${span(nowMs - since)}`;
  const head: Line = [say(`${name} is `), say(state, toneOf(state)), say(at)];
  const before = state === 'passing' ? [] : justBefore(service?.id ?? own?.ID ?? '', events);
  const earlier = before.flatMap(({ event, seconds }) =>
    paragraph(`${seconds} s earlier: ${event.container || event.service} ${happened(event)}`, width, 2),
  );
  const said = checks.flatMap((check) => saidBy(check, checks.length > 1, width));
  const decisions =
    service === undefined
      ? [
          ['address', addressOf(line) || 'that of the node', 'registered over the API'],
          ['tags', (own?.Tags ?? []).join(',') || 'none', 'registered over the API'],
        ]
      : service.decisions.map(({ what, value, because, set }) => {
          const [setting] = set;
          const isTold = setting === undefined || because.includes(setting.name);
          const change = isTold ? '' : `; ${assignment(setting).replace(/=.*/, '')} changes it`;
          return [what.replace(/^check .*/, 'check'), value || 'none', `${because}${change}`];
        });
  const ask = [digLine(name, askedAt), curlLine(name, askedAt)].filter((each) => each !== undefined);
  return [[head, ...said, ...earlier], table(decisions, width), ask.map((each) => [say(each)])];
}

/** Formats a check's output, with the check's name if the service has several checks. */
function saidBy({ Name, Status, Output }: HealthCheck, isNamed: boolean, width: number): Line[] {
  const lines = Output.trim()
    .split(/\r\n|\r|\n/)
    .flatMap((part) => paragraph(part, width, 2));
  const output = Output.trim() === '' ? [[say('  nothing', 'dim')]] : lines;
  return isNamed ? [[say(`  ${Name}, `), say(Status, toneOf(Status)), say(':')], ...output] : output;
}

/** Formats rows of field, value and reason. Long reasons wrap within their column. */
function table(rows: readonly (readonly string[])[], width: number): Line[] {
  const cells = rows.map((row) => row.map(printable));
  const widthAt = (column: number): number =>
    Math.max(...cells.map((row) => widthOf(row[column]!)).map((width) => (width > valueWidthMax ? 0 : width)));
  const [whatWidth, valueWidth] = [widthAt(0), widthAt(1)];
  const left = 2 + whatWidth + 2 + valueWidth + 2;
  return cells.flatMap(([what = '', value = '', because = '']) => {
    const pad = (text: string, to: number): string => text + ' '.repeat(Math.max(0, to - widthOf(text)));
    const start = `  ${pad(what, whatWidth)}  ${pad(value, valueWidth)}  `;
    const isLong = widthOf(value) > valueWidth;
    const [first = '', ...rest] = wrapped(because, Math.max(width - left, becauseWidthMin));
    const below = (isLong ? [first, ...rest] : rest).map((text): Line => [say(' '.repeat(left)), say(text, 'dim')]);
    return [[say(start), ...(isLong ? [] : [say(first, 'dim')])], ...below];
  });
}

function notRegistered(line: HostLine, set: readonly Setting[], width: number): Section[] {
  const container = line.container!;
  const [best, ...others] = set;
  const head = paragraph(`${container.name} is not registered: ${reasonOf(line)}.`, width);
  if (best === undefined) return [head, paragraph(`${capital(line.skipped!.hint)}.`, width)];
  const effect = best.effect ?? 'changes it';
  const apply = applyLine(container);
  const isInFile = apply !== undefined && best.what !== 'flag' && best.container === undefined;
  const where = isInFile
    ? `In its compose file, this ${effect}:`
    : best.what === 'flag'
      ? `In the agent's configuration, this ${effect}:`
      : `As an option of docker run, this ${effect}; start ${best.container ?? container.name} anew with it:`;
  const instead = others.flatMap((setting) =>
    paragraph(`${assignment(setting)} instead ${setting.effect ?? 'changes it, too'}.`, width),
  );
  const then: Line[] = isInFile ? [[say(`Then: ${apply}`)]] : [];
  return [head, paragraph(where, width), copied(snippetOf(best, container)), then, instead];
}

/** Formats a setting in short form, such as `SERVICE_INTERNAL=true`. */
function assignment({ what, name, value = 'VALUE', key }: Setting): string {
  switch (what) {
    case 'label':
      return `${name}=${shell(value)}`;
    case 'port':
      return `--publish ${value}:${name.replace(/\/tcp$/, '')}`;
    case 'network':
      return `--network ${shell(name)}`;
    case 'flag':
      return `${key ?? name}=${shell(value)}`;
  }
}

/** Concatenates the sections, optionally separated by blank lines. */
export function joined(sections: readonly Section[], isAiry: boolean): Line[] {
  return sections.flatMap((section, index) => (isAiry && index > 0 ? [[], ...section] : section));
}
