/** Parses the part of Markdown that the manual uses. It produces no HTML, so that text cannot become markup. */
export type Block =
  | { readonly type: 'heading'; readonly level: number; readonly text: string; readonly anchor: string }
  | { readonly type: 'paragraph' | 'code'; readonly text: string }
  | { readonly type: 'table'; readonly rows: readonly (readonly string[])[] }
  /** `start` is the number of the first item of an ordered list. */
  | { readonly type: 'list'; readonly start: number | undefined; readonly items: readonly (readonly Block[])[] };

type Inline =
  | { readonly type: 'text' | 'code' | 'strong'; readonly text: string }
  | { readonly type: 'link'; readonly text: string; readonly target: string }
  | { readonly type: 'break' };

const listMarker = /^(?:[-*]|(\d+)\.) +/;
const startsBlock = (line: string): boolean => /^(?:#+ |```|\||<!--|\s*$)/.test(line) || listMarker.test(line);

/** Returns the anchor that GitHub generates for a heading. */
const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w\s-]/g, '')
    .replaceAll(/\s/g, '-');

const cellsOf = (row: string): readonly string[] =>
  row
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim().replaceAll('\\|', '|'));

export function parseBlocks(markdown: string): readonly Block[] {
  const lines = markdown.split('\n');
  const blocks: Block[] = [];
  let at = 0;
  const takeWhile = (matches: (line: string) => boolean): readonly string[] => {
    const start = at;
    while (at < lines.length && matches(lines[at]!)) at++;
    return lines.slice(start, at);
  };
  const takeItem = (): readonly Block[] => {
    const first = lines[at++]!;
    const indent = new RegExp(`^ {0,${listMarker.exec(first)![0].length}}`);
    const rest = takeWhile((line) => line === '' || line.startsWith(' ')).map((line) => line.replace(indent, ''));
    return parseBlocks([first.replace(listMarker, ''), ...rest].join('\n'));
  };
  while (at < lines.length) {
    const line = lines[at]!;
    const heading = /^(#+) (.*)/.exec(line);
    const marker = listMarker.exec(line);
    if (line.trim() === '') at++;
    else if (line.startsWith('<!--')) {
      takeWhile((each) => !each.includes('-->'));
      at++;
    } else if (line.startsWith('```')) {
      at++;
      blocks.push({ type: 'code', text: takeWhile((each) => !each.startsWith('```')).join('\n') });
      at++;
    } else if (heading !== null) {
      blocks.push({ type: 'heading', level: heading[1]!.length, text: heading[2]!, anchor: anchorOf(heading[2]!) });
      at++;
    } else if (line.startsWith('|')) {
      // The second row only separates the header from the body.
      const rows = takeWhile((each) => each.startsWith('|')).filter((_, index) => index !== 1);
      blocks.push({ type: 'table', rows: rows.map(cellsOf) });
    } else if (marker !== null) {
      const items = [];
      while (listMarker.test(lines[at] ?? '')) items.push(takeItem());
      blocks.push({ type: 'list', start: marker[1] === undefined ? undefined : Number(marker[1]), items });
    } else {
      at++;
      blocks.push({ type: 'paragraph', text: [line, ...takeWhile((each) => !startsBlock(each))].join(' ') });
    }
  }
  return blocks;
}

/** Matches a code span, bold text, a link or an image, an escaped character, or a line break. */
const inlinePattern = /(`+)(.+?)\1(?!`)|\*\*(.+?)\*\*|!?\[((?:`[^`]*`|[^\]`])+)\]\(([^)\s]+)\)|\\([^\w\s])|<br>/g;
const entities: Readonly<Record<string, string>> = { '&lt;': '<', '&gt;': '>', '&amp;': '&' };

export function parseInline(text: string): readonly Inline[] {
  const parts: Inline[] = [];
  let end = 0;
  const addText = (until: number): void => {
    const plain = text.slice(end, until).replaceAll(/&(?:lt|gt|amp);/g, (entity) => entities[entity]!);
    if (plain !== '') parts.push({ type: 'text', text: plain });
  };
  for (const { 0: all, 2: code, 3: strong, 4: label, 5: target, 6: escaped, index } of text.matchAll(inlinePattern)) {
    addText(index);
    end = index + all.length;
    if (code !== undefined) parts.push({ type: 'code', text: code.trim() });
    else if (strong !== undefined) parts.push({ type: 'strong', text: strong });
    else if (label !== undefined) parts.push({ type: 'link', text: label, target: target! });
    else parts.push(escaped === undefined ? { type: 'break' } : { type: 'text', text: escaped });
  }
  addText(text.length);
  return parts;
}
