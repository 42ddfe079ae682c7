import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { compileGoRegexpForManyTexts } from '../../../../../src/base/codec/go/regexp/index.ts';
import {
  compileGoRegexp,
  GoRegexpBudgetError,
  GoRegexpError,
  isPortablePattern,
} from '../../../../../src/base/codec/index.ts';

const withDfa = (pattern: string, bytes = 1_000_000) =>
  compileGoRegexpForManyTexts(pattern, { steps: Infinity }, () => bytes);

describe('compileGoRegexp', () => {
  test.each([
    ['', 'anything', true],
    ['b', 'abc', true],
    ['^b', 'abc', false],
    ['^(linux|bsd)$', 'bsd', true],
    ['^(linux|bsd)$', 'bsdx', false],
    ['a.c', 'a\nc', false],
    ['(?s)a.c', 'a\nc', true],
    ['(?i)ABC', 'xabcx', true],
    ['(?i:A)b', 'ab', true],
    ['(?i:A)b', 'aB', false],
    ['a(?i)b|C', 'c', true],
    ['(?m)^b$', 'a\nb\nc', true],
    ['^b$', 'a\nb\nc', false],
    ['(?P<name>x)(?:y)', 'xy', true],
    ['a{2,3}$', 'aa', true],
    ['^a{2,3}$', 'aaaa', false],
    ['^a{2}$', 'aa', true],
    ['^a{2,}?$', 'aaaaa', true],
    ['a{,2}', 'a{,2}', true],
    ['x*', '', true],
    ['^(a*)*$', 'aaab', false],
    ['[^a-c]', 'abc', false],
    ['[]a]', ']', true],
    ['[a-]', '-', true],
    [String.raw`[\d.]+$`, 'v1.2', true],
    ['^[[:alpha:]_]+$', 'ab_C', true],
    ['^[[:^alpha:]]+$', '12', true],
    [String.raw`^\pL+$`, 'äb', true],
    [String.raw`^\p{Greek}$`, 'λ', true],
    [String.raw`^\P{^Greek}$`, 'λ', true],
    [String.raw`\bcat\b`, 'a cat!', true],
    [String.raw`\bcat\b`, 'concat', false],
    [String.raw`\Aa\z`, 'a', true],
    [String.raw`^\Qa.b\E+$`, 'a.bb', true],
    [String.raw`\x41\x{1F600}\101`, 'A😀A', true],
    ['^.$', '😀', true],
    [String.raw`a\.b`, 'axb', false],
    [String.raw`^a\_[\_]$`, 'a__', true],
  ])('the pattern %j applied to %j returns %j', (pattern, text, expected) => {
    expect(compileGoRegexp(pattern)(text)).toBe(expected);
    expect(withDfa(pattern)(text)).toBe(expected);
    expect(isPortablePattern(pattern)).toBe(true);
  });

  const texts = 'a A aa s ſ ς σ Σ 1 a{01} -';
  const matching = (pattern: string): string => texts.split(' ').filter(compileGoRegexp(pattern)).join(' ');

  // The expected results are those of a catalog filter in Consul 1.8.7.
  test.each([
    [String.raw`(?i)\p{Lu}`, 'a A aa s ſ ς σ Σ a{01}'],
    [String.raw`(?i)\P{Ll}`, '1 a{01} -'],
    ['(?i)[[:^lower:]]', 'ς σ Σ 1 a{01} -'],
    [String.raw`(?i)\W`, 'ς σ Σ a{01} -'],
    [String.raw`(?i)^\w$`, 'a A s ſ 1'],
    ['(?i)s', 's ſ'],
    ['(?i)σ', 'ς σ Σ'],
    ['(?)a', 'a aa a{01}'],
    ['^a{01}$', 'a{01}'],
    ['^a(?i)*$', 'a aa'],
    [String.raw`^a\Q\E+$`, 'a aa'],
    [String.raw`\P{^Any}`, texts],
    [String.raw`\p{^Any}`, ''],
    ['(?P<n>a)(?P<n>a)', 'aa'],
  ])('the unusual pattern %j matches %j', (pattern, expected) => {
    expect(matching(pattern)).toBe(expected);
  });

  test.each([
    [String.raw`\p{Uppercase_Letter}`, 'A Σ'],
    [String.raw`\p{Grek}`, 'ς σ Σ'],
    [String.raw`\P{Letter}`, '1 a{01} -'],
    [String.raw`[\p{Dash_Punctuation}s]`, 's -'],
    [String.raw`^[^\p{^Letter}]$`, 'a A s ſ ς σ Σ'],
    ['^[[:-A:]]?$', 'A'],
  ])('the pattern %j, which Consul 1.8 refuses but stored data may contain, matches %j', (pattern, expected) => {
    expect(matching(pattern)).toBe(expected);
    expect(isPortablePattern(pattern)).toBe(true);
  });

  test.each([
    ['(', 'missing closing ): `(`'],
    ['a)', 'unexpected ): `a)`'],
    ['[a', 'missing closing ]: `[a`'],
    ['*a', 'missing argument to repetition operator: `*`'],
    ['a**', 'invalid nested repetition operator: `**`'],
    ['a{1001}', 'invalid repeat count: `{1001}`'],
    ['((a{100}){100})', 'invalid repeat count: `{100}`'],
    ['(?P<n', 'invalid named capture: `(?P<n`'],
    ['(?P<n>a', 'missing closing ): `(?P<n>a`'],
    ['[a[', 'missing closing ]: `[a[`'],
    ['(?i-)', 'invalid or unsupported Perl syntax: `(?i-)`'],
    [String.raw`\xg1`, 'invalid escape sequence: `\\xg1`'],
    [String.raw`\p{Greek`, 'invalid character class range: `\\p{Greek`'],
    [String.raw`\p{Foo}`, 'invalid character class range: `\\p{Foo}`'],
    ['[z-a]', 'invalid character class range: `z-a`'],
    ['[[:constructor:]]', 'invalid character class range: `[:constructor:]`'],
    ['(?=a)', 'invalid or unsupported Perl syntax: `(?=`'],
    [String.raw`\8`, String.raw`invalid escape sequence: ${'`\\8`'}`],
    [String.raw`(a)\1`, String.raw`invalid escape sequence: ${'`\\1`'}`],
    ['a\\', 'trailing backslash at end of expression: ``'],
  ])('the pattern %j is rejected', (pattern, reason) => {
    expect(() => compileGoRegexp(pattern)).toThrow(`error parsing regexp: ${reason}`);
    expect(isPortablePattern(pattern)).toBe(false);
  });

  test('a pattern with catastrophic backtracking takes linear time', () => {
    expect(compileGoRegexp('^(a+)+$')(`${'a'.repeat(5000)}b`)).toBe(false);
  });

  test(
    'compileGoRegexp agrees with JavaScript regular expressions on their common syntax',
    { tags: 'ci' },
    async () => {
      const pattern = fc.letrec<{ tree: string }>((tie) => ({
        tree: fc.oneof(
          { maxDepth: 4 },
          fc.constantFrom('a', 'b', '.', '[ab]', '[^a]', String.raw`\w`, '^', '$', ''),
          fc.tuple(tie('tree'), tie('tree')).map(([a, b]) => a + b),
          fc.tuple(tie('tree'), tie('tree')).map(([a, b]) => `(?:${a}|${b})`),
          fc.tuple(tie('tree'), fc.constantFrom('*', '+', '?', '{1,2}')).map(([a, r]) => `(?:${a})${r}`),
        ),
      })).tree;
      await fc.assert(
        fc.property(
          pattern,
          fc.string({ unit: fc.constantFrom('a', 'b', '-', ' '), maxLength: 8 }),
          (pattern, text) => {
            expect(compileGoRegexp(pattern)(text)).toBe(new RegExp(pattern).test(text));
            // This DFA runs out of memory during some matches.
            expect(withDfa(pattern, 3000)(text)).toBe(new RegExp(pattern).test(text));
          },
        ),
        { numRuns: 500 },
      );
    },
  );

  test('any input either compiles or throws a GoRegexpError', { tags: 'ci' }, async () => {
    const text = fc.string({
      unit: fc.constantFrom(...Array.from(String.raw`ab()[]{}?*+|\^$.-:,01QEpPxi`)),
      maxLength: 24,
    });
    await fc.assert(
      fc.property(text, (pattern) => {
        try {
          compileGoRegexp(pattern)('ab(01');
        } catch (error) {
          expect(error).toBeInstanceOf(GoRegexpError);
        }
      }),
      { numRuns: 3000 },
    );
  });
});

test.each([
  ['case folding of large ranges', `(?i)${String.raw`[B-\x{1E942}]`.repeat(290)}`],
  ['a repeated long group', `(?:${'ab'.repeat(600)}){1000}`],
  ['a repetition after a flag group', `(?:${'ab'.repeat(600)})(?i){1000}`],
  ['a count with a leading zero', `(?:${'ab'.repeat(600)}){1000}(?i){00}`],
  ['nested repetitions of empty groups', `${'('.repeat(13)}${'()'.repeat(1900)}){1000}${')+'.repeat(12)}a`],
  ['many Unicode classes', String.raw`\pL`.repeat(1300)],
  ['many long names of Unicode classes', String.raw`\p{Letter}\p{Number}\p{Symbol}\p{Separator}`],
  ['too many characters', 'a'.repeat(4097)],
])('a pattern with %s is refused before it is compiled', (_, pattern) => {
  expect(() => compileGoRegexp(pattern)).toThrow('expression too large');
});

test('a pattern whose DFA would take long to create is refused only where it gets one', () => {
  const pattern = String.raw`\pL{1000}`.repeat(5);
  expect(() => withDfa(pattern)).toThrow('expression too large');
  expect(compileGoRegexp(pattern)('a')).toBe(false);
});

test.each([
  ['^a|b', 'xb', true],
  ['^*b', 'xb', true],
  ['^{0}b', 'xb', true],
  ['^(?i)?b', 'xb', true],
  [String.raw`^\Q\E?b`, 'xb', true],
  ['(?m)^b', 'x\nb', true],
  ['^(?:a|b)', 'xb', false],
  ['^.{20}$', '😀'.repeat(20), true],
  ['^.{20}$', '😀'.repeat(100), false],
  ['^a{2,}b', `${'a'.repeat(100)}b`, true],
])('the pattern %j, which may be anchored, reads as much of %j as it needs', (pattern, text, expected) => {
  expect([compileGoRegexp(pattern)(text), withDfa(pattern)(text)]).toEqual([expected, expected]);
});

describe('the budget', () => {
  test.each([
    ['a large pattern', '(a?){50}c', 1000],
    ['a long text', '[cd]', 100_000],
    ['a long text and an anchored pattern with a loop', '^.*c', 100_000],
    ['large classes', String.raw`\pL{15}`, 1000],
  ])('a match with %s is refused', (_, pattern, length) => {
    expect(() => compileGoRegexp(pattern, { steps: 50_000 })('a'.repeat(length))).toThrow(GoRegexpBudgetError);
  });

  test('matches share the budget', () => {
    const matches = compileGoRegexp('[cd]', { steps: 10_000 });
    expect(matches('a'.repeat(1000))).toBe(false);
    expect(() => matches('a'.repeat(1000))).toThrow(GoRegexpBudgetError);
  });

  test('an anchored pattern without a loop does not pay for the rest of the text', () => {
    expect(compileGoRegexp('^(web|db)-1', { steps: 5000 })('a'.repeat(100_000))).toBe(false);
  });
});

test('the result stays right when the memory of the DFA is used up', () => {
  const irregular = Array.from({ length: 2000 }, (_, at) => (Math.sin(at * at) > 0 ? 'a' : 'b')).join('');
  expect([irregular, `${irregular}${'a'.repeat(21)}c`].map(withDfa('a.{20}c', 20_000))).toEqual([false, true]);
});
