import { assert as check, boolean, json, jsonValue, property } from 'fast-check';
import { describe, expect, test } from 'vitest';
import { encodeGoJson, type GoJsonError, parseGoJson, parseJsonFile } from '../../../../../src/base/codec/index.ts';

/** Converts a value to what JSON.parse would return, with ordinary prototypes and numbers instead of bigints. */
const plain = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value, (_, field: unknown) => (typeof field === 'bigint' ? Number(field) : field)));

describe('parsing a request', () => {
  test('the request parser agrees with JSON.parse on every JSON text', async () => {
    await check(
      property(json(), (text) => {
        expect(plain(parseGoJson(text))).toEqual(plain(JSON.parse(text)));
      }),
    );
  });

  test.each([
    ['', 'EOF'],
    [' \n\t', 'EOF'],
    ['{', 'unexpected EOF'],
    ['{"a"', 'unexpected EOF'],
    ['{"a":', 'unexpected EOF'],
    ['[1,', 'unexpected EOF'],
    ['"abc', 'unexpected EOF'],
    ['tru', 'unexpected EOF'],
    ['-', 'unexpected EOF'],
    ['1.', 'unexpected EOF'],
    ['{"a":1,}', "invalid character '}' looking for beginning of object key string"],
    ['{a:1}', "invalid character 'a' looking for beginning of object key string"],
    ['x', "invalid character 'x' looking for beginning of value"],
    ['[1,]', "invalid character ']' looking for beginning of value"],
    ["'a'", String.raw`invalid character '\'' looking for beginning of value`],
    ['{"a":1 "b":2}', `invalid character '"' after object key:value pair`],
    ['{"a" 1}', "invalid character '1' after object key"],
    ['[1 2]', "invalid character '2' after array element"],
    ['"a\nb"', String.raw`invalid character '\n' in string literal`],
    ['"\u0000"', String.raw`invalid character '\x00' in string literal`],
    [String.raw`"\x"`, "invalid character 'x' in string escape code"],
    [String.raw`"\u00g0"`, String.raw`invalid character 'g' in \u hexadecimal character escape`],
    ['trux', "invalid character 'x' in literal true (expecting 'e')"],
    ['-a', "invalid character 'a' in numeric literal"],
    ['1.a', "invalid character 'a' after decimal point in numeric literal"],
    ['1ea', "invalid character 'a' in exponent of numeric literal"],
    ['é', "invalid character 'Ã' looking for beginning of value"],
  ])('parsing %j fails with %s', (text, message) => {
    expect(() => parseGoJson(text)).toThrow(expect.objectContaining({ name: 'GoJsonError', message }) as GoJsonError);
  });

  test('an integer above 2^53 is parsed as a bigint, but one with hundreds of digits as the nearest float', () => {
    expect(parseGoJson('18446744073709551616')).toBe(18_446_744_073_709_551_616n);
    expect(parseGoJson('9'.repeat(300))).toBe(Number('9'.repeat(300)));
    expect(parseGoJson(`-${'9'.repeat(400)}`)).toBe(-Infinity);
  });

  test('an error has its offset, line and column', () => {
    try {
      parseGoJson('{\n  "é": x\n}');
      expect.unreachable();
    } catch (error) {
      expect(error).toMatchObject({ offset: 10, line: 2, column: 8 });
    }
  });

  test('only the first value is read', () => {
    expect(plain(parseGoJson('{"a":1} trailing'))).toEqual({ a: 1 });
    expect(parseGoJson('1x')).toBe(1);
  });

  test('the last duplicate key wins', () => {
    expect(plain(parseGoJson('{"a":1,"a":2}'))).toEqual({ a: 2 });
  });

  test('__proto__ is a key like any other', () => {
    const value = parseGoJson('{"__proto__":{"polluted":true}}') as Record<string, unknown>;
    expect(Object.keys(value)).toEqual(['__proto__']);
    expect(({} as Record<string, unknown>)['polluted']).toBeUndefined();
  });

  test('integers beyond 2^53 keep their digits', () => {
    expect(parseGoJson('[18446744073709551615,9007199254740991,9007199254740993,-9007199254740993,1e3]')).toEqual([
      18446744073709551615n,
      9007199254740991,
      9007199254740993n,
      -9007199254740993n,
      1000,
    ]);
  });

  test('invalid UTF-8 and lone surrogates become U+FFFD', () => {
    expect(parseGoJson(Uint8Array.of(0x22, 0xff, 0x22))).toBe('\ufffd');
    expect(parseGoJson(String.raw`"\ud800x"`)).toBe('\ufffdx');
    expect(parseGoJson(String.raw`"\ud83d\ude00"`)).toBe('😀');
  });

  test('JSON with excessive nesting depth is rejected', () => {
    expect(() => parseGoJson('['.repeat(100_000))).toThrow('exceeded max depth');
  });
});

describe('parsing a file', () => {
  test('the file parser agrees with JSON.parse on any JSON text without duplicate keys', async () => {
    await check(
      property(jsonValue(), (value) => {
        const text = JSON.stringify(value);
        expect(plain(parseJsonFile(text))).toEqual(plain(JSON.parse(text)));
      }),
    );
  });

  test('text after the value is rejected', () => {
    expect(plain(parseJsonFile('{"a":1}\r\n\t '))).toEqual({ a: 1 });
    expect(() => parseJsonFile('{"a": 1},\n"b": 2}')).toThrow(
      expect.objectContaining({ message: "invalid character ',' after top-level value", line: 1, column: 9 }) as Error,
    );
  });

  test('the objects and lists of a duplicate key are collected into one list, and a duplicate scalar keeps its last value', () => {
    const text = '{"s": {"a": 1}, "s": {"a": 2}, "t": [1], "t": [2], "u": 1, "u": 2}';
    expect(plain(parseJsonFile(text))).toEqual({ s: [{ a: 1 }, { a: 2 }], t: [1, 2], u: 2 });
  });
});

describe('encoding', () => {
  test.each<[unknown, string]>([
    ['<a>&\u2028\u2029', String.raw`"\u003ca\u003e\u0026\u2028\u2029"`],
    ['\b\f\n\r\t"\\\u0001', String.raw`"\u0008\u000c\n\r\t\"\\\u0001"`],
    [String.raw`\b`, String.raw`"\\b"`],
    ['\\b\\\b\\\\f\0<', String.raw`"\\b\\\u0008\\\\f\u0000\u003c"`],
    ['é😀\u007f', '"é😀\u007f"'],
    ['\ud800', '"\ufffd"'],
    [2n ** 64n - 1n, '18446744073709551615'],
    [Uint8Array.of(1, 2, 255), '"AQL/"'],
    [Buffer.from('hi'), '"aGk="'],
    [-0, '0'],
    [1e21, '1e+21'],
    [{ b: 1, a: undefined, c: null }, '{"b":1,"c":null}'],
    [
      new Map([
        ['b', 1],
        ['a', 2],
      ]),
      '{"a":2,"b":1}',
    ],
    [[undefined, []], '[null,[]]'],
  ])('%o is written as %s', (value, text) => {
    expect(encodeGoJson(value)).toBe(text);
  });

  test('pretty output has four-space indentation, compact empty containers and a final newline', () => {
    expect(encodeGoJson({ a: [1, { b: {} }], c: [] }, { pretty: true })).toBe(
      '{\n    "a": [\n        1,\n        {\n            "b": {}\n        }\n    ],\n    "c": []\n}\n',
    );
    expect(encodeGoJson(true, { pretty: true })).toBe('true\n');
  });

  test('encoded values round-trip', async () => {
    await check(
      property(jsonValue(), boolean(), (value, pretty) => {
        const text = encodeGoJson(value, { pretty });
        expect(encodeGoJson(parseGoJson(text), { pretty })).toBe(text);
        expect(plain(JSON.parse(text))).toEqual(JSON.parse(JSON.stringify(value)));
      }),
    );
  });
});
