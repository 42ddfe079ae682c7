/** Measures a pattern without compiling it. `re2js` cannot be interrupted while it compiles or matches. */
import { codeOf, type Member, type Token, tokensOf, unicodeNameOf, unicodePropertyOf } from './tokens.ts';

/** The maximum length of a pattern, in characters. */
export const patternLengthMax = 4096;

export interface Survey {
  /** The size of the program: one for each character and operator and two for each group, times their repetitions. */
  readonly instructions: number;
  /** The time for building the character classes, in instructions that compile in the same time. */
  readonly classCost: number;
  /** The number of ranges in all character classes, times their repetitions. */
  readonly ranges: number;
  /** Whether a match can begin only at the start of the text. It is false in case of doubt. */
  readonly isAnchored: boolean;
  /** The length of the start of a text that determines the result, in UTF-16 units. It may be infinite. */
  readonly lengthMax: number;
  /** Whether the tokens are in a valid order, with repetitions and groups within {@link portableLimits}. */
  readonly isWellFormed: boolean;
}

/** These limits are part of the format of the Raft log. See {@link isPortablePattern}. */
const portableLimits = { instructions: 5_000, depth: 200, repetitions: 1000 };
/** The cost of one Unicode class, in instructions, and the number of ranges in the largest ones. */
const unicodeClassCost = 200;
const unicodeClassRanges = 750;
/** The number of characters of a range whose other cases are found in the time of one instruction. */
const foldedPerInstruction = 20;
/** The last code point that has another case. */
const foldedCodeMax = 0x1_e9_43;
/** A `^` at the start of a pattern that is neither repeated nor in multi-line mode. */
const leadingAnchor = /^(?:\(\?[is]+\))?\^(?!(?:\(\?[-imsU]*\)|\\Q\\E)*[*+?{])/;
const posixClass = /^\[:\^?(?:alnum|alpha|ascii|blank|cntrl|digit|graph|lower|print|punct|space|upper|word|xdigit):\]$/;

interface Size {
  instructions: number;
  ranges: number;
  /** The largest product of the counts of nested repetitions. */
  repetitions: number;
}

export function surveyOf(pattern: string): Survey {
  const outerGroups: Size[] = [];
  let group: Size = { instructions: 3, ranges: 0, repetitions: 1 };
  /** The item to which a repetition would apply. It is added to `group` when the next item begins. */
  let item: Size = { instructions: 0, ranges: 0, repetitions: 1 };
  const begin = (instructions: number): void => {
    group.instructions += item.instructions;
    group.ranges += item.ranges;
    group.repetitions = Math.max(group.repetitions, item.repetitions);
    item = { instructions, ranges: 0, repetitions: 1 };
  };
  let classCost = 0;
  let mayFold = false;
  let isRepeatable = false;
  let isWellFormed = true;
  let isAnchored = leadingAnchor.test(pattern);
  let hasLoop = false;
  for (const token of tokensOf(pattern)) {
    const { kind, text } = token;
    const quoted = kind === 'quote' ? Array.from(text.slice(2).replace(/\\E$/, '')).length : undefined;
    if (kind === 'flags' || kind === 'open') mayFold ||= /^\(\?[msU]*i/.test(text);
    if (kind === 'or' && outerGroups.length === 0) isAnchored = false;
    if (kind === 'repeat') {
      const [min, max] = boundsOf(text);
      const optional = max === Infinity ? 1 : Math.max(0, max - min);
      item.instructions = Math.min(min * item.instructions + optional * (item.instructions + 1), 2 ** 32);
      item.ranges = Math.min((min + optional) * item.ranges, 2 ** 32);
      hasLoop ||= max === Infinity;
      item.repetitions *= Math.max(1, max === Infinity ? min : max);
      isWellFormed &&= isRepeatable && min <= max && item.repetitions <= portableLimits.repetitions;
    } else if (kind === 'open') {
      begin(0);
      isWellFormed &&= outerGroups.length + 1 < portableLimits.depth;
      outerGroups.push(group);
      group = { instructions: text.endsWith(':') ? 0 : 2, ranges: 0, repetitions: 1 };
    } else if (kind === 'close') {
      begin(0);
      isWellFormed &&= outerGroups.length > 0;
      if (outerGroups.length > 0) [item, group] = [group, outerGroups.pop()!];
    } else if (kind !== 'flags' && quoted !== 0) {
      begin(1);
      group.instructions += (quoted ?? 1) - 1;
      for (const member of membersOf(token)) {
        classCost += costOf(member, mayFold);
        item.ranges += unicodeNameOf(member.text) === undefined ? 1 : unicodeClassRanges;
      }
    }
    isRepeatable = !['repeat', 'open', 'or', 'flags'].includes(kind) && quoted !== 0;
  }
  begin(0);
  const { instructions, ranges } = group;
  // Without a loop, each instruction reads at most one character, which has up to two units.
  const lengthMax = isAnchored && !hasLoop ? 2 * instructions : Infinity;
  isWellFormed &&= outerGroups.length === 0;
  return { instructions, classCost, ranges, isAnchored, lengthMax, isWellFormed };
}

/**
 * Returns whether servers store a query template with this pattern. Each server decides that on its own when it applies
 * or replays the command, so the rules must never change, and they do not depend on what `re2js` accepts.
 */
export function isPortablePattern(pattern: string): boolean {
  if (pattern.length > patternLengthMax) return false;
  const { instructions, isWellFormed } = surveyOf(pattern);
  return isWellFormed && instructions <= portableLimits.instructions && [...tokensOf(pattern)].every(isPortableToken);
}

function isPortableToken(token: Token): boolean {
  if (token.kind === 'bracket') {
    const inner = token.members.map(({ text }) => text).join('');
    if (token.text !== `[${inner}]` && token.text !== `[^${inner}]`) return false;
  }
  return token.text !== '(?)' && membersOf(token).every(isPortableMember);
}

function isPortableMember({ text, low, high }: Member): boolean {
  if (low !== undefined) return codeOf(low) <= codeOf(high ?? low);
  if (text.startsWith('[')) return posixClass.test(text);
  const name = unicodeNameOf(text);
  return name === undefined || name === 'Any' || unicodePropertyOf(name) !== undefined;
}

function membersOf(token: Token): readonly Member[] {
  if (token.kind === 'bracket') return token.members;
  const { kind, text } = token;
  return kind === 'char' || kind === 'class'
    ? [{ text, low: kind === 'char' ? text : undefined, high: undefined }]
    : [];
}

function costOf({ text, low, high }: Member, mayFold: boolean): number {
  if (low === undefined) return unicodeNameOf(text) === undefined ? 0 : unicodeClassCost * (mayFold ? 2 : 1);
  if (high === undefined || !mayFold) return 0;
  const folded = Math.min(codeOf(high), foldedCodeMax) - codeOf(low);
  return folded > 0 ? folded / foldedPerInstruction : 0;
}

function boundsOf(operator: string): readonly [min: number, max: number] {
  const [, min, max = min] = /^\{(\d+)(?:,(\d*))?/.exec(operator) ?? [];
  if (min !== undefined) return [Number(min), max === '' ? Infinity : Number(max)];
  return [operator.startsWith('+') ? 1 : 0, operator.startsWith('?') ? 1 : Infinity];
}
