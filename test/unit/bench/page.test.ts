import { expect, test } from 'vitest';
import { withHeadlines, withParts } from '../../bench/support/page.ts';

const otherRows = ['| [Start with a check (ms)](#checks) | 1 | 2 | 0.50 |', '| Start (ms) | 3 | 4 | 0.75 |'];
const table = [...otherRows, '| [Start (ms)](#method) | 5 | 5 | 1.00 |'].join('\n');

test('a headline replaces the values of its own row, and keeps the link', () => {
  expect(withHeadlines(table, [{ name: 'Start (ms)', portolan: 300, consul: 80 }]).split('\n')).toEqual([
    ...otherRows,
    '| [Start (ms)](#method) | 300 | 80.0 | 3.75 |',
  ]);
});

test('a headline without a row is an error', () => {
  expect(() => withHeadlines(table, [{ name: 'Stop (ms)', portolan: 1, consul: 1 }])).toThrow('no row "Stop (ms)"');
});

const part = (name: string, text: string): string => `<!-- measured: ${name} -->\n\n${text}\n\n<!-- end -->\n`;

test('a part replaces only the text of its own marker', () => {
  expect(withParts(part('a', 'old') + part('b', 'old'), { a: '$& new' })).toBe(part('a', '$& new') + part('b', 'old'));
});

test('a part without a marker is an error', () => {
  expect(() => withParts(part('a', 'old'), { b: 'new' })).toThrow('<!-- measured: b -->');
});
