import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { HclError, isJsonInHcl, parseHclOrJson, SourcePositions } from '../../../../../src/base/codec/index.ts';

/** A leading comment keeps a text that starts with a brace from being read as JSON. */
const parseHcl = (text: string, positions?: SourcePositions) =>
  parseHclOrJson(isJsonInHcl(text) ? `/**/${text}` : text, positions && { positions }) as Record<string, unknown>;

describe('HCL', () => {
  test.each([
    ['', {}],
    ['a = 1', { a: 1 }],
    ['a = 0x1F b = -3 c = 1.5e2 d = 010', { a: 31, b: -3, c: 150, d: 8 }],
    ['a = true, b = false,', { a: true, b: false }],
    ['"quoted key" = "v"', { 'quoted key': 'v' }],
    ['a-b.c = "v"', { 'a-b.c': 'v' }],
    [String.raw`a = "x\n\"\\\u00e9\x41"`, { a: 'x\n"\\éA' }],
    ['a = "${ x("y") }"', { a: '${ x("y") }' }],
    ['a = ["x", 1, [true],]', { a: ['x', 1, [true]] }],
    ['a = []', { a: [] }],
    ['# c\n// c\n/* c\n c */ a = 1 # c', { a: 1 }],
    ['a = 1\na = 2', { a: 2 }],
    ['ports { http = 1 }', { ports: [{ http: 1 }] }],
    ['ports = { http = 1 }', { ports: [{ http: 1 }] }],
    ['s { a = 1 } s { a = 2 }', { s: [{ a: 1 }, { a: 2 }] }],
    ['service "web" "x" { port = 1 }', { service: [{ web: [{ x: [{ port: 1 }] }] }] }],
    ['checks = [{ a = 1 }, { a = 2 }]', { checks: [{ a: 1 }, { a: 2 }] }],
    ['a = <<EOF\n one\n  two\nEOF\nb = 1', { a: ' one\n  two\n', b: 1 }],
    ['a = <<-EOF\n    one\n      two\n    EOF\n', { a: 'one\n  two\n' }],
    ['a = <<EOF\nEOF', { a: '' }],
    // These cases have an indented closing marker. With `<<`, the marker's indentation is appended to the text. With
    // `<<-`, that indentation is removed from all lines, but only if all lines start with it.
    ['a = <<EOF\none\n  EOF\n', { a: 'one\n  ' }],
    ['a = <<-EOF\n    one\n    two\n  EOF\n', { a: '  one\n  two\n' }],
    ['a = <<-EOF\n    one\n\n    two\n  EOF\n', { a: '    one\n\n    two\n' }],
    ['a = <<EOF\r\none\r\ntwo\r\nEOF\r\nb = "x"\r\n', { a: 'one\ntwo\n', b: 'x' }],
    ['a = ["x"]\na = ["y", "z"]', { a: ['x', 'y', 'z'] }],
    ['s = [{ a = 1 }] s { a = 2 } s = [{ a = 3 }]', { s: [{ a: 1 }, { a: 2 }, { a: 3 }] }],
    ['a = "x"\na = 7', { a: '7' }],
    ['a = [, "x",, "y",]', { a: ['x', 'y'] }],
    ['a = .5 b = 1.', { a: 0.5, b: 1 }],
    ['# a \u2028 b\na = 1', { a: 1 }],
    ['{', undefined],
  ])('the text %j is parsed or rejected as expected', (text, expected) => {
    if (expected === undefined) expect(() => parseHcl(text)).toThrow(HclError);
    else expect(JSON.parse(JSON.stringify(parseHcl(text)))).toEqual(expected);
  });

  test.each([
    ['ports {\n  http = 1\n ', 'At 3:3: object expected closing RBRACE got: EOF'],
    ['a', "At 1:3: key 'a' expected start of object ('{') or assignment ('=')"],
    ['a "b"', 'At 1:6: nested object expected: LBRACE got: EOF'],
    ['a = [1 2]', 'At 1:8: error parsing list, expected comma or list end, got: NUMBER'],
    ['a = [1.5', 'At 1:10: error parsing list, expected comma or list end, got: EOF'],
    ['a = [1', 'At 1:9: error parsing list, expected comma or list end, got: EOF'],
    ['a = "x', 'At 1:5: literal not terminated'],
    ['a = <<EOF\nx\n', 'At 1:5: heredoc not terminated'],
    ['a = 1\n/* x', 'At 2:1: comment not terminated'],
    ['a = ;', 'At 1:5: illegal character'],
    ['a =\u00a01', 'At 1:4: illegal character U+00A0'],
    ['# a\rb = 1\r', 'At 1:4: a comment ends with CR alone: end each line with LF or CRLF'],
    ['a = 1\n// a\rb = 1\n', 'At 2:5: a comment ends with CR alone: end each line with LF or CRLF'],
    ['a = “x”', 'At 1:5: illegal character “ (U+201C)'],
    ['a {}\na = 1', "At 2:5: key 'a' is defined twice, and only one definition is a list or block"],
    ['a = 1\na {}', "At 2:3: key 'a' is defined twice, and only one definition is a list or block"],
    ['a = }', 'At 1:5: unknown token: RBRACE }'],
    ['= 1', 'At 1:1: expected: IDENT | STRING got: ASSIGN'],
    ['a = 1\n}', 'At 2:1: unexpected token: RBRACE'],
    [String.raw`a = "\q"`, 'At 1:6: illegal char escape'],
  ])('the text %j is rejected with: %s', (text, message) => {
    const [line, column] = positionOf(message);
    expect(() => parseHcl(text)).toThrow(expect.objectContaining({ name: 'HclError', message, line, column }));
  });

  test.each([
    ['a = "x', 'unterminated-string'],
    ['a {', 'missing-brace'],
    ['a = 1\n}', 'extra-brace'],
    ['a = [1 2]', 'missing-comma'],
    ['a = ;', undefined],
  ])('the error for %j has the code %s', (text, code) => {
    expect(() => parseHcl(text)).toThrow(expect.objectContaining({ code }));
  });

  test('JSON is parsed as in HCL 1, with duplicate keys merged and trailing commas allowed', () => {
    const text = '{"a": ["x",], "b": {"c": 1}, "a": ["y"], "b": {"d": 2},}';
    expect(JSON.parse(JSON.stringify(parseHclOrJson(text)))).toEqual({ a: ['x', 'y'], b: [{ c: 1 }, { d: 2 }] });
  });

  test('the parser records the source position of every value, including after CRLF and in merged lists', () => {
    const positions = new SourcePositions();
    const object = parseHcl('a = 1\r\nt = ["x"]\r\n  t = [\r\n "yy"]\r\na = 02', positions);
    expect(positions.of(object, 'a')).toEqual({ line: 5, column: 5 });
    expect(positions.sourceText(object, 'a')).toBe('02');
    expect(positions.of(object['t'] as object, 0)).toEqual({ line: 2, column: 6 });
    expect(positions.of(object['t'] as object, 1)).toEqual({ line: 4, column: 2 });
    expect(positions.repeated).toEqual([
      { key: 'a', isSameValue: false, first: { line: 1, column: 5 }, last: { line: 5, column: 5 } },
    ]);
  });

  test('the parser records a position for each key of a large object, and the last position for a duplicate key', () => {
    const positions = new SourcePositions();
    const lines = Array.from({ length: 100 }, (_, i) => `k${i} = ${i}`);
    const object = parseHcl([...lines, 'k7 = 8', ...lines.map((line) => `x${line}`)].join('\n'), positions);
    expect(positions.repeated).toEqual([
      { key: 'k7', isSameValue: false, first: { line: 8, column: 6 }, last: { line: 101, column: 6 } },
    ]);
    expect(['k0', 'k7', 'k99', 'xk99'].map((key) => positions.of(object, key)?.line)).toEqual([1, 101, 100, 201]);
    expect(positions.of(object, 'k100')).toBeUndefined();
  });

  test('__proto__ and constructor are ordinary keys', () => {
    expect(Object.keys(parseHcl('__proto__ = 1\nconstructor { a = 1 }'))).toEqual(['__proto__', 'constructor']);
  });

  test.each(['a = '.concat('['.repeat(5000)), 'a {'.repeat(5000), `a ${'"b" '.repeat(5000)} {}`])(
    'nesting deeper than 128 levels is rejected: %.10s…',
    (text) => {
      expect(() => parseHcl(text)).toThrow('nested deeper than 128 levels');
    },
  );

  test('any input either parses or throws an HclError', { tags: 'ci' }, async () => {
    const token = fc.constantFrom(
      ...'a b = { } [ ] , . + - "x" " 1 0x 1.5 true <<E <<-E E # // /* */ \\ ${'.split(' '),
      ' ',
      '\n',
      '"x\\',
    );
    await fc.assert(
      fc.property(fc.array(token, { maxLength: 25 }), (tokens) => {
        try {
          parseHcl(tokens.join(''));
        } catch (error) {
          expect(error).toBeInstanceOf(HclError);
        }
      }),
      { numRuns: 5000 },
    );
  });

  test('generated HCL round-trips', async () => {
    const scalar = fc.oneof(fc.string(), fc.boolean(), fc.integer());
    const value = fc.oneof(scalar, fc.array(scalar));
    const document = fc.dictionary(fc.string({ unit: fc.constantFrom('a', 'b', '_'), minLength: 1 }), value);
    const quote = (text: unknown): string => JSON.stringify(text).replaceAll('$', String.raw`\u0024`);
    await fc.assert(
      fc.property(document, (object) => {
        const text = Object.entries(object)
          .map(([key, v]) => `${key} = ${quote(v)}`)
          .join('\n');
        expect({ ...parseHcl(text) }).toEqual({ ...object });
      }),
    );
  });
});

function positionOf(message: string): [number, number] {
  const [, line, column] = /^At (\d+):(\d+): /.exec(message)!;
  return [Number(line), Number(column)];
}
