const named: Readonly<Record<string, string>> = {
  '\u0007': String.raw`\a`,
  '\b': String.raw`\b`,
  '\f': String.raw`\f`,
  '\n': String.raw`\n`,
  '\r': String.raw`\r`,
  '\t': String.raw`\t`,
  '\v': String.raw`\v`,
  '"': String.raw`\"`,
  '\\': String.raw`\\`,
};

/**
 * The maximum length of the quoted text, in characters. Every valid name fits, and escaping a whole request body would
 * block the event loop.
 */
const lengthMax = 8192;

/** Quotes text like Go's `%q`, which many of Consul's error messages use for names and keys. Long text is truncated. */
export function goQuote(text: string): string {
  const shown = text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text;
  const escaped = shown.replaceAll(/["\\]|[^\p{L}\p{M}\p{N}\p{P}\p{S} ]/gu, (c) => {
    if (named[c] !== undefined) return named[c];
    const code = c.codePointAt(0)!;
    if (code < 0x80) return String.raw`\x${code.toString(16).padStart(2, '0')}`;
    return code < 0x10000
      ? String.raw`\u${code.toString(16).padStart(4, '0')}`
      : String.raw`\U${code.toString(16).padStart(8, '0')}`;
  });
  return `"${escaped}"`;
}
