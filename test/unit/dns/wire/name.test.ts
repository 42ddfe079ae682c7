import { describe, expect, test } from 'vitest';
import { DnsFormatError, labelsOf, parseName, readName, rootName } from '../../../../src/dns/wire/name.ts';

const wire = (hex: string): Buffer => Buffer.from(hex, 'hex');

describe('names', () => {
  test('names keep their letter case and have special bytes escaped', () => {
    const { name, end } = readName(wire('0157036f2e400261e900ff'), 0);
    expect(name.text).toBe('W.o\\.\\@.a\\233.');
    expect(end).toBe(10);
    expect(labelsOf(name)).toEqual(['W', 'o\\.\\@', 'a\\233']);
    expect(Buffer.from(name.wire).toString('hex')).toBe('0157036f2e400261e900');
  });

  test.each(['a.b.c.', 'x\\.y.z.', 'q\\007\\255.w.'])(
    'names round-trip from text to wire format and back: %s',
    (text) => {
      const name = parseName(text);
      expect(readName(name.wire, 0).name).toEqual(name);
    },
  );

  test('a missing final dot is added, even after an escaped dot', () => {
    expect(parseName('a.b').text).toBe('a.b.');
    expect(parseName('a\\.').text).toBe('a\\..');
    expect(parseName('.')).toBe(rootName);
  });

  test('pointers are followed, and the name ends after the first pointer', () => {
    const { name, end } = readName(wire('0161000162c000'), 3);
    expect(name.text).toBe('b.a.');
    expect(end).toBe(7);
  });

  test.each([
    ['a pointer to itself', 'c000'],
    ['a pointer loop', '0161c000'],
    ['a label past the end', '0561'],
    ['a missing terminator', '0161'],
    ['half a pointer', 'c0'],
    ['an unknown label type', '4161'],
    ['256 bytes', `${'3f'.padEnd(128, '61').repeat(4)}00`],
  ])('a name with %s is rejected', (_, hex) => {
    expect(() => readName(wire(hex), 0)).toThrow(DnsFormatError);
  });

  test.each(['a..b', '.a', 'l'.repeat(64), 'abcdefg.'.repeat(32)])('the name %s cannot be encoded', (text) => {
    expect(() => parseName(text)).toThrow(DnsFormatError);
  });

  test('the maximum length is 255 bytes on the wire', () => {
    const text = `${`${'a'.repeat(63)}.`.repeat(3)}${'b'.repeat(61)}.`;
    expect(parseName(text).wire).toHaveLength(255);
    expect(() => parseName(`b${text}`)).toThrow(DnsFormatError);
  });
});
