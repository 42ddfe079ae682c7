/**
 * Renders the screen of `top`, which is a split table with the details of the selected row below or beside it. The
 * functions are pure and return one line for each screen row.
 */
import { clockOf } from '../../views/index.ts';
import {
  type Coast,
  cutLine,
  isWide,
  joined,
  type Line,
  type Marks,
  padLine,
  say,
  timeline,
  widthOfLine,
} from '../host-view/index.ts';
import { listingOf, shownOf, type TopState } from './state.ts';

export interface ScreenOptions {
  readonly columns: number;
  readonly rows: number;
  readonly marks: Marks;
  readonly nowMs: number;
}

/**
 * The minimum screen width for the side-by-side layout, and the list's width at that size, in cells. Both panes grow
 * with the screen.
 */
const besideFrom = 140;
const listWidthFrom = 81;
/** The minimum height of the details pane below the list, if the screen is tall enough. */
const asideRowsMin = 9;
/** The maximum number of lines of state and check output below the list. The Enter key shows all of them. */
const headLinesMax = 5;

const keys = {
  narrow: 'j k move   enter why   l what happened   d dig   c curl   / find   ? keys   q',
  wide: 'j k move   enter open   l what happened   d copy dig   c copy curl   e copy compose lines   s services   n nodes   / find   ? keys   q quit',
  cluster: 'j k move   enter why   d dig   c curl   s services   n nodes   esc this host   q',
  open: 'j k scroll   enter back   l what happened   d dig   c curl   q',
  typing: 'enter keep   esc all',
};

const keyList: readonly (readonly [string, string])[] = [
  ['j  k', 'next, previous line; arrows and pages, too'],
  ['enter', 'all about the line, or back'],
  ['l', 'what happened on this host'],
  ['d', 'copy the dig line'],
  ['c', 'copy the curl line'],
  ['e', 'copy lines for the compose file'],
  ['s  n', 'services, nodes of the cluster'],
  ['/', 'find container, image, service, tag, state'],
  ['esc', 'back, and all lines again'],
  ['q', 'quit; Ctrl-C, too'],
];

export function drawScreen(state: TopState, options: ScreenOptions): readonly Line[] {
  const { columns, rows, marks } = options;
  const head = header(state, options);
  const foot = footer(state, columns);
  const silent = state.host.silent.map((text): Line => [say(text, 'warning')]);
  const room = Math.max(0, rows - 2 - silent.length);
  const body = state.isOpen
    ? opened(state, options, room)
    : columns >= besideFrom
      ? beside(state, options, room)
      : below(state, options, room);
  const filled = [...body.slice(0, room), ...Array.from({ length: Math.max(0, room - body.length) }, (): Line => [])];
  return [head, ...silent, ...filled, foot].slice(0, rows).map((line) => cutLine(line, columns, marks.more));
}

function header(state: TopState, { columns, nowMs, marks }: ScreenOptions): Line {
  const { lost } = state;
  const { title, matter } = listingOf(state);
  const right: Line =
    lost === undefined
      ? [say(`live  ${clockOf(nowMs, nowMs)}`)]
      : [say(`${lost.isRefusal ? 'Refused' : 'No answer'} since ${clockOf(lost.sinceMs, nowMs)}`, 'critical')];
  const left: Line = [say(title, 'strong'), say('   '), ...matter(isWide(columns))];
  const width = columns - widthOfLine(right) - 2;
  return [...padLine(cutLine(left, width, marks.more), width), say('  '), ...right];
}

function footer(state: TopState, columns: number): Line {
  const { note, isTyping, isOpen, filter, list } = state;
  if (note !== '') return [say(note, 'strong')];
  if (isTyping) return [say(`/${filter}_`, 'strong'), say(`   ${keys.typing}`)];
  const ofList = list !== 'host' ? keys.cluster : columns >= besideFrom ? keys.wide : keys.narrow;
  const usual = isOpen ? keys.open : ofList;
  if (filter === '') return [say(usual)];
  const listing = listingOf(state);
  const { length } = shownOf(state, listing).places;
  return [say(`/${filter}`, 'strong'), say(`  ${length} of ${listing.entries.length}, esc for all   ${usual}`)];
}

/** Renders at most `room` rows of the list, including the selected row with its marker. */
function list(
  state: TopState,
  { marks, nowMs }: ScreenOptions,
  width: number,
  room: number,
): { readonly coast: Coast; readonly listed: readonly Line[] } {
  const listing = listingOf(state);
  const { places, at } = shownOf(state, listing);
  // Rows outside this range cannot be visible.
  const part = [Math.max(0, at - room), at + room + 1] as const;
  const coast = listing.draw(places, { marks, width, nowMs, part });
  const selected = coast.rows.findIndex((row) => row.at === at);
  const drawn = coast.rows.map(({ line }, index): Line => {
    const [first, ...rest] = line;
    const shown =
      index === selected && first !== undefined ? [say('>', 'strong'), say(first.text.slice(1)), ...rest] : line;
    return state.lost === undefined ? shown : shown.map(({ text }) => say(text, 'dim'));
  });
  const above = Math.max(0, Math.min(selected - Math.floor(room / 2), drawn.length - room));
  return { coast, listed: drawn.slice(above, above + Math.max(0, room)) };
}

/** Returns the hint that replaces the list while the host has no containers. */
function firstSteps({ host, list }: TopState): readonly Line[] | undefined {
  if (list !== 'host' || host.view.lines.length > 0) return undefined;
  // The engine error is already shown above and must be fixed first.
  if (host.silent.length > 0) return [];
  return host.isRegistering
    ? [[], [say('Start one:')], [], [say('  docker run -d --name hello -p 8080:80 nginx')]]
    : [[], [say('This agent registers no containers; its option -registrator makes it.')]];
}

function below(state: TopState, options: ScreenOptions, room: number): readonly Line[] {
  const { columns, marks } = options;
  const steps = state.aside === 'why' ? firstSteps(state) : undefined;
  if (steps !== undefined) return steps;
  // Three rows are used by a blank line, the column headings and the separator.
  const left = room - 3;
  const asideRows = left >= 2 * asideRowsMin ? asideRowsMin : Math.floor(left / 2);
  const { coast, listed } = list(state, options, columns, Math.max(1, left - asideRows));
  const rule = say(
    marks.rule.repeat(coast.shore) + marks.under + marks.rule.repeat(Math.max(0, columns - coast.shore - 1)),
  );
  const free = left - listed.length;
  return [[], coast.head, ...listed, [rule], ...clipped(aside(state, options, columns, false), free, options)];
}

function beside(state: TopState, options: ScreenOptions, room: number): readonly Line[] {
  const { columns, marks } = options;
  const width = listWidthFrom + Math.floor((columns - besideFrom) / 2);
  const { coast, listed } = list(state, options, width, room - 2);
  const steps = firstSteps(state);
  const left = steps ?? [coast.head, ...listed];
  const right = clipped(aside(state, options, columns - width - 2, true), room - 1, options);
  const shore: Line = steps === undefined ? [say(' '.repeat(coast.shore)), say(marks.coast)] : [];
  const line = Array.from(marks.rule.repeat(columns));
  line[width] = marks.over;
  if (steps === undefined) line[coast.shore] = marks.over;
  const body = Array.from({ length: room - 1 }, (_, row): Line => {
    const land = padLine(cutLine(left[row] ?? shore, width, marks.more), width);
    return [...land, say(`${marks.coast} `), ...(right[row] ?? [])];
  });
  return [[say(line.join(''))], ...body];
}

function opened(state: TopState, options: ScreenOptions, room: number): readonly Line[] {
  const lines = aside(state, options, options.columns, true);
  return [[], ...lines.slice(state.above, state.above + room - 1)];
}

/** Limits the scroll offset so that the view does not scroll past the last line. */
export function scrolled(state: TopState, options: ScreenOptions): TopState {
  if (state.above === 0) return state;
  const { length } = aside(state, options, options.columns, true);
  // Three rows are used by the header, a blank line and the key help.
  return { ...state, above: Math.max(0, Math.min(state.above, length - options.rows + 3 + state.host.silent.length)) };
}

/** Renders the details pane. */
function aside(state: TopState, { nowMs }: ScreenOptions, width: number, isAiry: boolean): readonly Line[] {
  const { host } = state;
  if (state.aside === 'log') return timeline(host.events, nowMs);
  if (state.aside === 'keys') return keyList.map(([key, text]) => [say(key.padEnd(7), 'strong'), say(text)]);
  const listing = listingOf(state);
  const { places, at } = shownOf(state, listing);
  const { events, askedAt } = host;
  const sections = listing.entries[places[at] ?? -1]?.explain({ events, askedAt, nowMs, width }) ?? [];
  const [head = [], ...rest] = sections;
  return joined([isAiry ? head : head.slice(0, headLinesMax), ...rest], isAiry);
}

/** Truncates `lines` to the available rows and shows how many were omitted. */
function clipped(lines: readonly Line[], room: number, { marks }: ScreenOptions): readonly Line[] {
  // With a single row, one line of content is more useful than the count.
  if (lines.length <= room || room <= 1) return lines.slice(0, Math.max(0, room));
  const more = lines.length - room + 1;
  return [...lines.slice(0, room - 1), [say(`${marks.more} ${more} more lines: enter`, 'dim')]];
}
