// Tests tables, wrapping and colours.
import { describe, expect, test } from 'vitest';
import { formatTable, paint, widthOf, wrap } from '../../../src/cli/text-formatting.ts';

describe('a table', () => {
  test('each table column is as wide as its widest cell, and the last column is not padded', () => {
    expect(
      formatTable([
        ['Node', 'ID', 'DC'],
        ['a', 'long-id', 'dc1'],
        ['longer', '', 'x'],
      ]),
    ).toBe('Node    ID       DC\na       long-id  dc1\nlonger           x');
  });

  test('a table measures its columns in terminal cells and ignores colour escape sequences', () => {
    const green = paint('grün', 'green', true);
    const lines = formatTable([green, 'abcd', '😀cd', '日本', 'e\u0301'].map((cell) => [cell, '|'])).split('\n');
    expect(lines).toEqual([`${green}  |`, 'abcd  |', '😀cd  |', '日本  |', 'e\u0301     |']);
  });

  test('the last cell of a short row does not widen its column', () => {
    expect(formatTable([['a', 'b', 'c'], ['a long note']])).toBe('a  b  c\na long note');
  });
});

test.each([
  ['fullwidth letters', 'ＡＢ', 4],
  ['halfwidth katakana', 'ｱｲ', 2],
  ['a kana with a combining mark', 'か\u3099', 2],
  ['a flag', '🇩🇪', 2],
  ['the symbols of the host table', '●│…', 3],
  ['a zero-width space', 'a\u200bb', 2],
])('the width of %s is that on a terminal', (_name, text, cells) => {
  expect(widthOf(text)).toBe(cells);
});

test('a paragraph wraps at 80 columns, including the indentation', () => {
  const lines = wrap('word '.repeat(40).trim(), 6);
  expect(lines.join(' ').split(/\s+/).filter(Boolean)).toHaveLength(40);
  for (const line of lines) {
    expect(line.length).toBeLessThanOrEqual(80);
    expect(line).toMatch(/^ {6}\S/);
  }
  expect(wrap('x'.repeat(100), 2)).toEqual([`  ${'x'.repeat(100)}`]);
});
