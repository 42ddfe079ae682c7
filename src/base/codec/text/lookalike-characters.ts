/**
 * Detects lookalike and invisible characters that web pages, word processors and phones substitute for ASCII. A parser
 * would accept them as ordinary text or fail for no visible reason, so error messages name them.
 */

type Kind = { readonly name: string; readonly fix: string };

const kinds: readonly (readonly [characters: string, kind: Kind])[] = [
  ['\u00a0\u2007\u202f', { name: 'a no-break space', fix: 'replace it with a regular space' }],
  ['\u200b\u200c\u200d\u2060\ufeff\u00ad', { name: 'an invisible character', fix: 'delete it' }],
  [
    '\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2008\u2009\u200a\u3000',
    { name: 'a wide or narrow space', fix: 'replace it with a regular space' },
  ],
  ['\u2028\u2029\u0085', { name: 'a line separator', fix: 'replace it with a regular newline' }],
  ['“”„‟″«»', { name: 'a typographic quote', fix: 'replace it with "' }],
  ['‘’‚‛′', { name: 'a typographic quote', fix: 'replace it with \' or "' }],
  ['‐‑‒–—−', { name: 'a typographic dash', fix: 'replace it with -' }],
  ['\u001b', { name: 'the start of a terminal colour code', fix: 'delete everything up to and including the next m' }],
  ['\u0000', { name: 'a zero byte', fix: 'delete it' }],
  ['：', { name: 'a full-width colon', fix: 'replace it with :' }],
  ['，', { name: 'a full-width comma', fix: 'replace it with ,' }],
];

/** A backtick is reported only if a parser fails on it, because it is a normal character inside strings. */
const fence: Kind = { name: 'a Markdown backtick', fix: 'remove the Markdown formatting around the text' };

const byCharacter: ReadonlyMap<string, Kind> = new Map(
  kinds.flatMap(([characters, kind]) => Array.from(characters, (character) => [character, kind] as const)),
);

const lookalikePattern = new RegExp(`[${[...byCharacter.keys()].join('')}]`, 'u');

/** Describes a lookalike character and its replacement. Returns undefined for an ordinary character. */
export function describeLookalike(character: string): string | undefined {
  const kind = character === '`' ? fence : byCharacter.get(character);
  if (kind === undefined) return undefined;
  const code = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0');
  return `${kind.name} (U+${code}): ${kind.fix}`;
}

/** Returns the index of the first lookalike character at or after `start`, or -1. */
export function findLookalike(text: string, start = 0): number {
  const found = lookalikePattern.exec(text.slice(start));
  return found === null ? -1 : start + found.index;
}

/**
 * Returns whether `text` is enclosed in one pair of typographic quotes. It returns false for a sentence that contains
 * several quotations.
 */
export function hasTypographicQuotes(text: string): boolean {
  return /^[“”„‟″«»‘’‚‛′][^“”„‟″«»]*[“”„‟″«»‘’‚‛′"']$/su.test(text);
}
