/** Rewrites the syntax that `re2js` refuses but that stored query templates and binding rules may contain. */
import { RE2Set } from 're2js';
import { type Member, type Token, tokensOf, unicodeNameOf, unicodePropertyOf } from './tokens.ts';

/** The cost of searching all of Unicode for the characters of one class, in instructions that compile in that time. */
const searchCost = 8_000;

/** @param charge is called with the cost of each slow step before that step runs. */
export function translate(pattern: string, charge: (instructions: number) => void): string {
  const ranges = new Map<string, string | undefined>();
  /** Returns the ranges of a Unicode class that only JavaScript knows by this name, such as `\p{Letter}`. */
  const rangesOf = (text: string): string | undefined => {
    const name = unicodeNameOf(text);
    if (name === undefined || ranges.has(text)) return ranges.get(text);
    const property = isKnown(text) ? undefined : unicodePropertyOf(name);
    if (property !== undefined) charge(searchCost);
    ranges.set(text, property && searchRanges(property, text.startsWith('\\P') !== text.includes('^')));
    return ranges.get(text);
  };
  const member = ({ text, low }: Member): string => (low === '[' ? `\\${text}` : (rangesOf(text) ?? text));
  const rewrite = (token: Token): string => {
    const { kind, text } = token;
    // Names of groups are not used, and need not be unique.
    if (kind === 'open' && text.endsWith('>')) return '(';
    // In Go, a count with a leading zero is literal text. The escape makes that visible to the survey.
    if (kind === 'repeat' && /[{,]0\d/.test(text)) return `\\${text}`;
    if (kind === 'class' && rangesOf(text) !== undefined) return `[${rangesOf(text)}]`;
    if (kind !== 'bracket') return text;
    const members = token.members.map(({ text }) => text).join('');
    const start = text.startsWith('[^') ? 2 : 1;
    return text.slice(0, start) + token.members.map(member).join('') + text.slice(start + members.length);
  };
  return Array.from(tokensOf(pattern), rewrite).join('');
}

function isKnown(unicodeClass: string): boolean {
  try {
    new RE2Set().add(unicodeClass);
    return true;
  } catch {
    return false;
  }
}

/** Returns the members of a bracket expression that is equivalent to a Unicode property. */
function searchRanges(property: string, isNegated: boolean): string {
  const units = new Uint16Array(0x8_00_00);
  let at = 0;
  for (let code = 0; code <= 0x10_ff_ff; code++) {
    if (code < 0xd8_00 || (code > 0xdf_ff && code <= 0xff_ff)) units[at++] = code;
    // From the fifth plane on, properties change only at the start and the end of a plane.
    else if (code > 0xff_ff && (code < 0x4_00_00 || ((code + 4) & 0xff_ff) < 0x2_00)) {
      units[at++] = 0xd7_c0 + (code >> 10);
      units[at++] = 0xdc_00 + (code & 0x3_ff);
    }
  }
  const allCharacters = Buffer.from(units.buffer, 0, 2 * at).toString('utf16le');
  const runs = allCharacters.match(new RegExp(`\\${isNegated ? 'P' : 'p'}{${property}}+`, 'gu'));
  const ranges = runs?.map((run) => [Array.from(run.slice(0, 2))[0]!, Array.from(run.slice(-2)).at(-1)!]);
  const escape = (character: string): string => character.replace(/[-:[\\\]^]/, '\\$&');
  // Only the class of surrogates has no character.
  return ranges?.map((range) => range.map(escape).join('-')).join('') ?? '\\x{d800}-\\x{dfff}';
}
