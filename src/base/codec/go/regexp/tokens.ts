/** Splits a pattern into tokens, so that it can be checked before `re2js` spends time on it. */

type TokenKind = 'quote' | 'flags' | 'open' | 'close' | 'or' | 'repeat' | 'bracket' | 'class' | 'assert' | 'char';

export type Token = { readonly text: string } & (
  | { readonly kind: Exclude<TokenKind, 'bracket'> }
  | { readonly kind: 'bracket'; readonly members: readonly Member[] }
);

/** A class or a range in a bracket expression. A single character has no `high`. */
export interface Member {
  readonly text: string;
  readonly low: string | undefined;
  readonly high: string | undefined;
}

const character = String.raw`\\x\{[\da-fA-F]+\}|\\x[\da-fA-F]{2}|\\[0-7]{1,3}|\\?.`;
const namedClass = String.raw`\\[pP](?:\{\^?\w+\}|[^{])|\\[dDsSwW]`;
const syntax: Readonly<Record<TokenKind, string>> = {
  quote: String.raw`\\Q.*?(?:\\E|$)`,
  flags: String.raw`\(\?[imsU]*(?:-[imsU]+)?\)`,
  open: String.raw`\((?:\?(?:P?<\w+>|[imsU]*(?:-[imsU]+)?:))?`,
  close: String.raw`\)`,
  or: String.raw`\|`,
  repeat: String.raw`(?:[*+?]|\{(?=[\d,]{1,30}\})\d+(?:,\d*)?\})\??`,
  bracket: String.raw`\[\^?`,
  class: namedClass,
  assert: String.raw`[$^]|\\[AzbB]`,
  char: character,
};
const kinds = Object.keys(syntax) as TokenKind[];
const tokenPattern = new RegExp(kinds.map((kind) => `(${syntax[kind]})`).join('|'), 'suy');
const memberPattern = new RegExp(
  String.raw`\[:\^?\w{1,19}:\]|${namedClass}|(${character})(?:-(?!\])(${character}))?`,
  'suy',
);

/** Every input has tokens. A bracket expression that is not closed ends with the pattern. */
export function* tokensOf(pattern: string): Generator<Token> {
  for (let at = 0; at < pattern.length;) {
    const start = at;
    const take = (expression: RegExp): RegExpExecArray => {
      expression.lastIndex = at;
      const match = expression.exec(pattern)!;
      at = expression.lastIndex;
      return match;
    };
    const match = take(tokenPattern);
    const kind = kinds[match.indexOf(match[0], 1) - 1]!;
    if (kind !== 'bracket') {
      yield { kind, text: match[0] };
      continue;
    }
    const members: Member[] = [];
    while (at < pattern.length && (pattern[at] !== ']' || members.length === 0)) {
      const [text, low, high] = take(memberPattern);
      members.push({ text, low, high });
    }
    yield { kind, text: pattern.slice(start, ++at), members };
  }
}

const controlCodes: Readonly<Record<string, number>> = { a: 7, f: 12, n: 10, r: 13, t: 9, v: 11 };

/** Returns the code point of a character or an escape sequence, or NaN if the sequence is invalid. */
export function codeOf(text: string): number {
  if (!text.startsWith('\\')) return text.codePointAt(0)!;
  if (/^\\(?:0|[1-7][0-7])/.test(text)) return Number.parseInt(text.slice(1), 8);
  if (/^\\[^\dA-Za-z\u0080-\uffff]$/.test(text)) return text.charCodeAt(1);
  const code = controlCodes[text.slice(1)] ?? Number.parseInt(/^\\x\{?(.+)/.exec(text)?.[1] ?? '', 16);
  return code <= 0x10_ff_ff ? code : Number.NaN;
}

/** Returns the name in a Unicode class such as `\pL` or `\P{^Greek}`, or undefined for any other text. */
export function unicodeNameOf(text: string): string | undefined {
  return /^\\[pP](?:\{\^?)?([^{][^}]*)/.exec(text)?.[1];
}

/** Returns the general category or script of this name as JavaScript writes it (`Script=Grek`), if there is one. */
export function unicodePropertyOf(name: string): string | undefined {
  if (!/^\w+$/.test(name)) return undefined;
  return [`General_Category=${name}`, `Script=${name}`].find((property) => {
    try {
      return new RegExp(`\\p{${property}}`, 'u').unicode;
    } catch {
      return false;
    }
  });
}
