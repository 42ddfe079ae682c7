import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { resolveLink } from '../../../../src/ui/pages/manual/link-target.ts';
import { type Block, parseBlocks, parseInline } from '../../../../src/ui/pages/manual/markdown.ts';

const docs = join(import.meta.dirname, '../../../../docs');
const pages = [...readdirSync(docs, { recursive: true, encoding: 'utf8' }), '../CHANGELOG.md'].filter((name) =>
  name.endsWith('.md'),
);

test('headings, tables and nested lists are parsed, and comments are dropped', () => {
  const text =
    '## Key/Value\n<!-- a\nb -->\n| A |\n| --- |\n| `x\\|y` |\n\n2. one\n   two\n\n   ```sh\n   # ls\n   ```\n3. three\n\nend';
  expect(parseBlocks(text)).toEqual([
    { type: 'heading', level: 2, text: 'Key/Value', anchor: 'keyvalue' },
    { type: 'table', rows: [['A'], ['`x|y`']] },
    {
      type: 'list',
      start: 2,
      items: [
        [
          { type: 'paragraph', text: 'one two' },
          { type: 'code', text: '# ls' },
        ],
        [{ type: 'paragraph', text: 'three' }],
      ],
    },
    { type: 'paragraph', text: 'end' },
  ]);
});

test('code spans, links and line breaks are parsed, and other HTML stays text', () => {
  expect(parseInline('`[a](b)`<br>[`c[]`](d.md#e) <i>')).toEqual([
    { type: 'code', text: '[a](b)' },
    { type: 'break' },
    { type: 'link', text: '`c[]`', target: 'd.md#e' },
    { type: 'text', text: ' <i>' },
  ]);
});

test.each([
  ['guides/cluster.md', '../README.md#start', { type: 'page', page: 'README.md#start' }],
  ['guides/cluster.md', '../../README.md', { type: 'file', path: 'README.md' }],
  ['operations/upgrade.md', '../../CHANGELOG.md#0100', { type: 'page', page: 'CHANGELOG.md#0100' }],
  ['CHANGELOG.md', '#0100', { type: 'page', page: 'CHANGELOG.md#0100' }],
  ['CHANGELOG.md', 'docs/installation.md#npm', { type: 'page', page: 'installation.md#npm' }],
  ['CHANGELOG.md', 'ecs/README.md#draining', { type: 'file', path: 'ecs/README.md' }],
])('a link from %s to %s is resolved as in the repository', (file, target, expected) => {
  expect(resolveLink(target, file)).toEqual(expected);
});

function proseOf(block: Block): readonly string[] {
  if (block.type === 'list') return block.items.flat().flatMap(proseOf);
  return block.type === 'table' ? block.rows.flat() : block.type === 'code' ? [] : [block.text];
}

test('the web UI can display every code block and link of the manual', () => {
  const unparsed = pages.flatMap((page) =>
    parseBlocks(readFileSync(join(docs, page), 'utf8'))
      .flatMap(proseOf)
      .flatMap(parseInline)
      .flatMap((part) => (part.type === 'text' && /```|\]\(\S+\.md/.test(part.text) ? [`${page}: ${part.text}`] : [])),
  );
  expect(unparsed).toEqual([]);
});
