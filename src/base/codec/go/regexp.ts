/**
 * Implements Go's regular expressions (RE2 syntax) with linear-time matching. Patterns come from clients (filters,
 * events, templates), and with a backtracking engine one pattern could block the agent. A pattern compiles to a program
 * of character tests, forks and assertions. Its threads advance over the text in lockstep, each at most once per
 * position (a Pike VM). The engine can test for a match, or return the capture groups of the first match, for which it
 * keeps threads in priority order. Error messages are Go's.
 *
 * `re2js` is faster on ordinary patterns, but it has no cost limit. One short pattern over 200 short strings took it 20
 * s.
 */

/** The maximum length of a pattern, in characters. */
const patternMax = 4096;
/** Deepest nesting of groups. */
const depthMax = 200;
/** Largest count in `{n,m}` (Go's own bound). */
const repeatMax = 1000;
/** The maximum number of instructions in a compiled pattern, which bounds the work per input character. */
const programMax = 5_000;
/** The number of members of a bracket expression that can be tested in the time of one instruction. */
const membersPerStep = 8;

export class GoRegexpError extends Error {
  constructor(reason: string, part: string) {
    super(`error parsing regexp: ${reason}: \`${part}\``);
    this.name = 'GoRegexpError';
  }
}

/** The number of instructions that matching may still execute. Several patterns can share one budget. */
export interface GoRegexpBudget {
  steps: number;
  /** The number of instructions that {@link compileGoRegexp} may still generate. By default there is no limit. */
  instructions?: number;
}

/** The error that a match throws when its instruction budget is exhausted. */
export class GoRegexpBudgetError extends Error {}

/**
 * Compiles `pattern` to a function that tests whether a string contains a match (unanchored). That function throws
 * GoRegexpBudgetError when `budget` is exhausted.
 * @throws GoRegexpError with Go's text.
 */
export function compileGoRegexp(pattern: string, budget?: GoRegexpBudget): (text: string) => boolean {
  if (pattern.length > patternMax) throw new GoRegexpError('expression too large', `${pattern.slice(0, 32)}…`);
  const program = new Assembler(pattern, { groups: false }).assemble(new Parser(pattern).parse());
  if (budget?.instructions !== undefined && (budget.instructions -= program.instructions.length) < 0) {
    throw new GoRegexpError('expression too large', pattern);
  }
  return (text) => run(program, text, budget);
}

/**
 * Compiles `pattern` to a function that finds the leftmost match, with Go's priority rules. That function returns the
 * whole match followed by each capture group ("" for an unmatched group), or null if nothing matches. It throws
 * GoRegexpBudgetError when `budget` is exhausted.
 * @throws GoRegexpError with Go's text.
 */
export function compileGoSubmatch(
  pattern: string,
  budget?: GoRegexpBudget,
): (text: string) => readonly string[] | null {
  if (pattern.length > patternMax) throw new GoRegexpError('expression too large', `${pattern.slice(0, 32)}…`);
  const parser = new Parser(pattern);
  const tree: Tree = { op: 'group', number: 0, item: parser.parse() };
  const program = new Assembler(pattern, { groups: true }).assemble(tree);
  const groups = parser.groups + 1;
  return (text) => submatch(program, text, groups, budget);
}

type CharTest = (code: number) => boolean;
type Assertion = 'text-start' | 'text-end' | 'line-start' | 'line-end' | 'word' | 'not-word';

type Tree =
  /** `extraSteps` is the cost of `test` beyond one instruction. */
  | { readonly op: 'char'; readonly test: CharTest; readonly extraSteps?: number }
  | { readonly op: 'assert'; readonly kind: Assertion }
  | { readonly op: 'sequence'; readonly items: readonly Tree[] }
  | { readonly op: 'choice'; readonly items: readonly Tree[] }
  | { readonly op: 'group'; readonly item: Tree; readonly number: number }
  | { readonly op: 'repeat'; readonly item: Tree; readonly min: number; readonly max: number; readonly lazy: boolean };

interface Flags {
  /** i: matching is case-insensitive. */
  readonly fold: boolean;
  /** m: `^` and `$` also match at line ends. */
  readonly lines: boolean;
  /** s: `.` matches a line feed. */
  readonly dotAll: boolean;
  /** U: repetitions are lazy by default, and greedy with `?`. */
  readonly lazy: boolean;
}

const classes: Readonly<Record<string, string>> = {
  alnum: '0-9A-Za-z',
  alpha: 'A-Za-z',
  ascii: '\0-\x7f',
  blank: '\t\t  ',
  cntrl: '\0-\x1f\x7f\x7f',
  digit: '0-9',
  graph: '!-~',
  lower: 'a-z',
  print: ' -~',
  punct: '!-/:-@[-`{-~',
  space: '\t-\r  ',
  upper: 'A-Z',
  word: '0-9A-Za-z__',
  xdigit: '0-9A-Fa-f',
};
const perlClasses: Readonly<Record<string, string>> = { d: '0-9', s: '\t\t\n\n\f\f\r\r  ', w: '0-9A-Za-z__' };

/**
 * Builds a character test from a string of ranges. A range is written with a dash (`a-z`) or as its first and last
 * character without a dash, so `__` matches only the underscore.
 */
function rangesTest(text: string): CharTest {
  const ranges: [number, number][] = [];
  for (let i = 0; i < text.length;) {
    const dash = text[i + 1] === '-' && text[i + 2] !== undefined;
    ranges.push([text.charCodeAt(i), text.charCodeAt(dash ? i + 2 : i + 1)]);
    i += dash ? 3 : 2;
  }
  return (code) => ranges.some(([low, high]) => code >= low && code <= high);
}

const not =
  (test: CharTest): CharTest =>
  (code) =>
    !test(code);

/** Extends `test` to the simple upper and lower case forms of a character. */
function foldTest(test: CharTest): CharTest {
  return (code) => {
    if (test(code)) return true;
    const character = String.fromCodePoint(code);
    return [character.toLowerCase(), character.toUpperCase()].some((other) => {
      const otherCode = other.codePointAt(0)!;
      return otherCode !== code && other.length === String.fromCodePoint(otherCode).length && test(otherCode);
    });
  };
}

/** Caches the last result of `test`, because all copies of a repeated bracket expression test the same character. */
function withLastResult(test: CharTest): CharTest {
  let lastCode = -1;
  let result = false;
  return (code) => {
    if (code !== lastCode) result = test(code);
    lastCode = code;
    return result;
  };
}

class Parser {
  readonly #pattern: string;
  #at = 0;
  #depth = 0;
  #flags: Flags = { fold: false, lines: false, dotAll: false, lazy: false };
  #groups = 0;

  constructor(pattern: string) {
    this.#pattern = pattern;
  }

  /** How many capturing groups have been read. */
  get groups(): number {
    return this.#groups;
  }

  parse(): Tree {
    const tree = this.#choice();
    if (this.#at < this.#pattern.length) throw new GoRegexpError('unexpected )', this.#pattern);
    return tree;
  }

  #choice(): Tree {
    if (++this.#depth > depthMax) throw new GoRegexpError('expression nests too deeply', this.#pattern);
    const flags = this.#flags;
    const items = [this.#sequence()];
    while (this.#take('|')) items.push(this.#sequence());
    this.#flags = flags;
    this.#depth--;
    return items.length === 1 ? items[0]! : { op: 'choice', items };
  }

  #sequence(): Tree {
    const items: Tree[] = [];
    while (this.#at < this.#pattern.length && this.#peek() !== '|' && this.#peek() !== ')') {
      const start = this.#at;
      let atom: Tree | undefined;
      if (this.#pattern.startsWith(String.raw`\Q`, this.#at)) {
        const literals = this.#quoted();
        atom = literals.pop();
        items.push(...literals);
      } else {
        atom = this.#atom();
      }
      if (atom !== undefined) items.push(this.#repeated(atom, start));
    }
    return { op: 'sequence', items };
  }

  #quoted(): Tree[] {
    const start = this.#at + 2;
    const end = this.#pattern.indexOf(String.raw`\E`, start);
    this.#at = end < 0 ? this.#pattern.length : end + 2;
    return Array.from(this.#pattern.slice(start, end < 0 ? undefined : end), (c) => this.#literal(c.codePointAt(0)!));
  }

  #repeated(atom: Tree, start: number): Tree {
    let tree = atom;
    let lastOperator: number | undefined;
    for (;;) {
      const operatorAt = this.#at;
      const bounds = this.#repeatBounds();
      if (bounds === undefined) return tree;
      const lazy = this.#take('?') !== this.#flags.lazy;
      if (lastOperator !== undefined) {
        throw new GoRegexpError('invalid nested repetition operator', this.#pattern.slice(lastOperator, this.#at));
      }
      lastOperator = operatorAt;
      tree = { op: 'repeat', item: tree, ...bounds, lazy };
      if (repeatProduct(tree) > repeatMax) {
        throw new GoRegexpError('invalid repeat count', this.#pattern.slice(start, this.#at));
      }
    }
  }

  #repeatBounds(): { min: number; max: number } | undefined {
    if (this.#take('*')) return { min: 0, max: Infinity };
    if (this.#take('+')) return { min: 1, max: Infinity };
    if (this.#take('?')) return { min: 0, max: 1 };
    const counted = /^\{(\d+)(,(\d*))?\}/.exec(this.#pattern.slice(this.#at, this.#at + 32));
    if (counted === null) return undefined;
    const [text, low, comma, high] = counted;
    const min = Number(low);
    const max = comma === undefined ? min : high === '' ? Infinity : Number(high);
    if (min > repeatMax || (max !== Infinity && max > repeatMax) || min > max) {
      throw new GoRegexpError('invalid repeat count', text);
    }
    this.#at += text.length;
    return { min, max };
  }

  /** Parses one atom. Returns undefined for a flag group, which matches nothing itself. */
  #atom(): Tree | undefined {
    const start = this.#at;
    const c = this.#next();
    switch (c) {
      case '(':
        return this.#group();
      case '[':
        return this.#bracket(start);
      case '.':
        return { op: 'char', test: this.#flags.dotAll ? () => true : (code) => code !== 0x0a };
      case '^':
        return { op: 'assert', kind: this.#flags.lines ? 'line-start' : 'text-start' };
      case '$':
        return { op: 'assert', kind: this.#flags.lines ? 'line-end' : 'text-end' };
      case '\\':
        return this.#escapedAtom(start);
      case '*':
      case '+':
      case '?':
        this.#take('?');
        throw new GoRegexpError('missing argument to repetition operator', this.#pattern.slice(start, this.#at));
      case '{': {
        this.#at = start;
        if (this.#repeatBounds() !== undefined) {
          throw new GoRegexpError('missing argument to repetition operator', this.#pattern.slice(start, this.#at));
        }
        this.#at = start + 1;
        return this.#literal(0x7b);
      }
      default:
        return this.#literal(c.codePointAt(0)!);
    }
  }

  #group(): Tree | undefined {
    const outer = this.#flags;
    let number: number | undefined;
    if (!this.#take('?')) number = ++this.#groups;
    else {
      const rest = this.#pattern.slice(this.#at);
      const name = /^P?<([^>]*)>/.exec(rest);
      if (name !== null && !/^<[=!]/.test(rest)) {
        if (!/^\w+$/.test(name[1]!)) throw new GoRegexpError('invalid named capture', `(?${name[0]}`);
        this.#at += name[0].length;
        number = ++this.#groups;
      } else {
        const flags = /^([imsU]*)(?:-([imsU]+))?([:)])/.exec(rest);
        if (flags === null || flags[0] === ')') {
          throw new GoRegexpError('invalid or unsupported Perl syntax', `(?${rest.slice(0, 1)}`);
        }
        const [text, on = '', off = '', end] = flags;
        const set = (letter: string, before: boolean): boolean =>
          !off.includes(letter) && (on.includes(letter) || before);
        this.#flags = {
          fold: set('i', outer.fold),
          lines: set('m', outer.lines),
          dotAll: set('s', outer.dotAll),
          lazy: set('U', outer.lazy),
        };
        this.#at += text.length;
        if (end === ')') return undefined;
      }
    }
    const tree = this.#choice();
    this.#flags = outer;
    if (!this.#take(')')) throw new GoRegexpError('missing closing )', this.#pattern);
    return number === undefined ? tree : { op: 'group', item: tree, number };
  }

  #escapedAtom(start: number): Tree {
    const c = this.#peek();
    if (c === undefined) throw new GoRegexpError('trailing backslash at end of expression', '');
    const kind = ({ A: 'text-start', z: 'text-end', b: 'word', B: 'not-word' } as const)[c];
    if (kind !== undefined) {
      this.#at++;
      return { op: 'assert', kind };
    }
    const test = this.#classEscape();
    if (test !== undefined) return this.#char(test);
    return this.#literal(this.#escapedCode(start));
  }

  /** Parses a class escape after the backslash (`d`, `W`, `pL`, `P{Greek}`). Returns undefined for other escapes. */
  #classEscape(): CharTest | undefined {
    const c = this.#peek() ?? '';
    const perl = perlClasses[c.toLowerCase()];
    if (perl !== undefined) {
      this.#at++;
      return c === c.toLowerCase() ? rangesTest(perl) : not(rangesTest(perl));
    }
    if (c !== 'p' && c !== 'P') return undefined;
    const found = /^[pP](?:\{(\^?)([^}]*)\}|([^{]))/u.exec(this.#pattern.slice(this.#at, this.#at + 64));
    const part = `\\${found?.[0] ?? c}`;
    if (found === null) throw new GoRegexpError('invalid character class range', part);
    this.#at += found[0].length;
    const name = found[2] ?? found[3]!;
    if (name === 'Any') return c === 'p' ? () => true : () => false;
    const property = unicodeProperty(name);
    if (property === undefined) throw new GoRegexpError('invalid character class range', part);
    const test: CharTest = (code) => property.test(String.fromCodePoint(code));
    return (c === 'P') !== (found[1] === '^') ? not(test) : test;
  }

  #escapedCode(start: number): number {
    const rest = this.#pattern.slice(this.#at);
    const numeric = /^(?:([0-7]{1,3})|x([\da-fA-F]{2})|x\{([\da-fA-F]+)\})/.exec(rest);
    // A single digit from \1 to \7 is not accepted as an octal escape. It would be a backreference, which RE2 does not
    // support.
    if (numeric !== null && !(numeric[1] !== undefined && numeric[1].length === 1 && numeric[1] !== '0')) {
      const code =
        numeric[1] === undefined ? Number.parseInt(numeric[2] ?? numeric[3]!, 16) : Number.parseInt(numeric[1], 8);
      if (code <= 0x10_ff_ff) {
        this.#at += numeric[0].length;
        return code;
      }
    }
    const c = rest.codePointAt(0);
    if (c === undefined) throw new GoRegexpError('trailing backslash at end of expression', '');
    const character = String.fromCodePoint(c);
    this.#at += character.length;
    const control = ({ a: 7, f: 12, t: 9, n: 10, r: 13, v: 11 } as Readonly<Record<string, number>>)[character];
    if (control !== undefined) return control;
    if (c < 0x80 && !/[A-Za-z\d]/.test(character)) return c;
    throw new GoRegexpError('invalid escape sequence', this.#pattern.slice(start, this.#at));
  }

  #bracket(start: number): Tree {
    const negated = this.#take('^');
    const tests: CharTest[] = [];
    let unicodeClasses = 0;
    const unclosed = (): GoRegexpError => new GoRegexpError('missing closing ]', this.#pattern.slice(start));
    for (let first = true; ; first = false) {
      if (this.#at >= this.#pattern.length) throw unclosed();
      if (!first && this.#take(']')) break;
      const named = /^\[:(\^?)(\w+):\]/.exec(this.#pattern.slice(this.#at, this.#at + 24));
      if (named !== null) {
        const ranges = Object.hasOwn(classes, named[2]!) ? classes[named[2]!] : undefined;
        if (ranges === undefined) throw new GoRegexpError('invalid character class range', named[0]);
        tests.push(named[1] === '^' ? not(rangesTest(ranges)) : rangesTest(ranges));
        this.#at += named[0].length;
        continue;
      }
      const rangeAt = this.#at;
      if (this.#peek() === '\\') {
        this.#at++;
        const test = this.#classEscape();
        if (test !== undefined) {
          tests.push(test);
          if (this.#pattern[rangeAt + 1]?.toLowerCase() === 'p') unicodeClasses++;
          continue;
        }
        this.#at--;
      }
      const low = this.#bracketCode(unclosed);
      let high = low;
      if (this.#peek() === '-' && this.#pattern[this.#at + 1] !== ']' && this.#at + 1 < this.#pattern.length) {
        this.#at++;
        high = this.#bracketCode(unclosed);
        if (high < low) {
          throw new GoRegexpError('invalid character class range', this.#pattern.slice(rangeAt, this.#at));
        }
      }
      tests.push((code) => code >= low && code <= high);
    }
    const any: CharTest = (code) => tests.some((test) => test(code));
    const folded = this.#flags.fold ? foldTest(any) : any;
    const extraSteps = unicodeClasses + Math.floor(tests.length / membersPerStep);
    return { op: 'char', test: withLastResult(negated ? not(folded) : folded), extraSteps };
  }

  #bracketCode(unclosed: () => GoRegexpError): number {
    const start = this.#at;
    if (this.#at >= this.#pattern.length) throw unclosed();
    const c = this.#next();
    return c === '\\' ? this.#escapedCode(start) : c.codePointAt(0)!;
  }

  #char(test: CharTest): Tree {
    return { op: 'char', test };
  }

  #literal(code: number): Tree {
    const test: CharTest = (other) => other === code;
    return { op: 'char', test: this.#flags.fold ? foldTest(test) : test };
  }

  #peek(): string | undefined {
    return this.#pattern[this.#at];
  }

  #next(): string {
    const character = String.fromCodePoint(this.#pattern.codePointAt(this.#at)!);
    this.#at += character.length;
    return character;
  }

  #take(character: string): boolean {
    if (this.#pattern[this.#at] !== character) return false;
    this.#at++;
    return true;
  }
}

/** Returns the largest product of the counts of nested repetitions. For example, the result for `(a{2}){3}` is 6. */
function repeatProduct(tree: Tree): number {
  switch (tree.op) {
    case 'repeat':
      return Math.max(tree.max === Infinity ? tree.min : tree.max, 1) * repeatProduct(tree.item);
    case 'group':
      return repeatProduct(tree.item);
    case 'sequence':
    case 'choice':
      return Math.max(1, ...tree.items.map(repeatProduct));
    default:
      return 1;
  }
}

function unicodeProperty(name: string): RegExp | undefined {
  if (!/^\w+$/.test(name)) return undefined;
  for (const form of [`\\p{General_Category=${name}}`, `\\p{Script=${name}}`]) {
    try {
      return new RegExp(`^${form}$`, 'u');
    } catch {
      // The name is not a property of this kind, so try the next form.
    }
  }
  return undefined;
}

type Instruction =
  | { readonly op: 'char'; readonly test: CharTest; readonly extraSteps: number; readonly next: number }
  | { readonly op: 'assert'; readonly kind: Assertion; readonly next: number }
  /** Continues at both instructions. The thread at `next` has the higher priority. */
  | { readonly op: 'fork'; next: number; other: number }
  /** Records the current position as the start of group `slot / 2`, or as its end if `slot` is odd. */
  | { readonly op: 'capture'; readonly slot: number; readonly next: number }
  | { readonly op: 'match' };

interface Program {
  readonly instructions: readonly Instruction[];
  readonly start: number;
}

const isEmpty = (tree: Tree): boolean => tree.op === 'sequence' && tree.items.length === 0;

/**
 * Removes the nodes that emit no instruction, which does not change the program. {@link programMax} then also bounds
 * the compile time. Otherwise nested repetitions of empty groups would be expanded billions of times.
 */
function simplified(tree: Tree, keepsGroups: boolean): Tree {
  const simplify = (item: Tree): Tree => simplified(item, keepsGroups);
  switch (tree.op) {
    case 'char':
    case 'assert':
      return tree;
    case 'sequence': {
      const items = tree.items.map(simplify).filter((item) => !isEmpty(item));
      return items.length === 1 ? items[0]! : { op: 'sequence', items };
    }
    case 'choice':
      return { op: 'choice', items: tree.items.map(simplify) };
    case 'group':
      return keepsGroups ? { ...tree, item: simplify(tree.item) } : simplify(tree.item);
    case 'repeat': {
      const item = simplify(tree.item);
      const [min, max] = isEmpty(item) ? [0, tree.max - tree.min] : [tree.min, tree.max];
      if (max === 0) return { op: 'sequence', items: [] };
      return min === 1 && max === 1 ? item : { ...tree, item, min, max };
    }
  }
}

/** Compiles a syntax tree to a program. It works backwards, passing each subtree the instruction that follows it. */
class Assembler {
  readonly #pattern: string;
  readonly #groups: boolean;
  readonly #instructions: Instruction[] = [];

  /** @param options.groups whether the program records capture groups. */
  constructor(pattern: string, options: { readonly groups: boolean }) {
    this.#pattern = pattern;
    this.#groups = options.groups;
  }

  assemble(tree: Tree): Program {
    const match = this.#emit({ op: 'match' });
    return { start: this.#tree(simplified(tree, this.#groups), match), instructions: this.#instructions };
  }

  #emit(instruction: Instruction): number {
    if (this.#instructions.length >= programMax) throw new GoRegexpError('expression too large', this.#pattern);
    return this.#instructions.push(instruction) - 1;
  }

  #tree(tree: Tree, next: number): number {
    switch (tree.op) {
      case 'char':
        return this.#emit({ op: 'char', test: tree.test, extraSteps: tree.extraSteps ?? 0, next });
      case 'assert':
        return this.#emit({ op: 'assert', kind: tree.kind, next });
      case 'sequence':
        return tree.items.reduceRight((after, item) => this.#tree(item, after), next);
      case 'choice':
        return tree.items
          .map((item) => this.#tree(item, next))
          .reduceRight((other, first) => this.#emit({ op: 'fork', next: first, other }));
      case 'group': {
        const end = this.#emit({ op: 'capture', slot: 2 * tree.number + 1, next });
        return this.#emit({ op: 'capture', slot: 2 * tree.number, next: this.#tree(tree.item, end) });
      }
      case 'repeat':
        return this.#repeat(tree, next);
    }
  }

  #repeat({ item, min, max, lazy }: Extract<Tree, { op: 'repeat' }>, next: number): number {
    let entry = next;
    if (max === Infinity) {
      const loop = { op: 'fork' as const, next, other: next };
      entry = this.#emit(loop);
      const again = this.#tree(item, entry);
      if (lazy) loop.other = again;
      else loop.next = again;
    } else {
      for (let i = min; i < max; i++) {
        const once = this.#tree(item, entry);
        entry = this.#emit(lazy ? { op: 'fork', next, other: once } : { op: 'fork', next: once, other: next });
      }
    }
    for (let i = 0; i < min; i++) entry = this.#tree(item, entry);
    return entry;
  }
}

const isWord = rangesTest(perlClasses.w!);

function run({ instructions, start }: Program, text: string, budget: GoRegexpBudget | undefined): boolean {
  const current: number[] = [];
  const waiting: number[] = [];
  const seen = new Int32Array(instructions.length).fill(-1);
  const pending: number[] = [];
  const first = instructions[start]!;
  const isAnchored = first.op === 'assert' && first.kind === 'text-start';
  let before = -1;
  for (let at = 0, step = 0; ; step++) {
    const code = at < text.length ? text.codePointAt(at)! : -1;
    pending.push(start, ...current);
    waiting.length = 0;
    let executed = 0;
    while (pending.length > 0) {
      const index = pending.pop()!;
      executed++;
      if (seen[index] === step) continue;
      seen[index] = step;
      const instruction = instructions[index]!;
      if (instruction.op === 'match') {
        if (budget !== undefined) budget.steps -= executed;
        return true;
      }
      if (instruction.op === 'fork') pending.push(instruction.other, instruction.next);
      else if (instruction.op === 'char') {
        waiting.push(index);
        executed += instruction.extraSteps;
      } else if (instruction.op === 'capture') pending.push(instruction.next);
      else if (assertionHolds(instruction.kind, before, code)) pending.push(instruction.next);
    }
    if (budget !== undefined && (budget.steps -= executed) < 0) throw new GoRegexpBudgetError();
    if (code < 0) return false;
    current.length = 0;
    for (const index of waiting) {
      const instruction = instructions[index]!;
      if (instruction.op === 'char' && instruction.test(code)) current.push(instruction.next);
    }
    // A pattern that begins with `^` cannot start to match at a later position.
    if (isAnchored && current.length === 0) return false;
    before = code;
    at += code > 0xffff ? 2 : 1;
  }
}

/**
 * A text position that a thread recorded as the start or end of a capture group. If a slot was recorded several times,
 * the latest position is used.
 */
interface Capture {
  readonly slot: number;
  readonly at: number;
  readonly earlier: Capture | null;
}

interface Thread {
  readonly index: number;
  readonly captures: Capture | null;
}

/** The cost of creating the thread lists for one text position in {@link submatch}, in instructions. */
const positionSteps = 10;

function submatch(
  { instructions, start }: Program,
  text: string,
  groups: number,
  budget: GoRegexpBudget | undefined,
): readonly string[] | null {
  let current: Thread[] = [];
  let found: Capture | null = null;
  const seen = new Int32Array(instructions.length).fill(-1);
  let before = -1;
  for (let at = 0, step = 0; ; step++) {
    const code = at < text.length ? text.codePointAt(at)! : -1;
    const waiting: Thread[] = [];
    // The highest-priority thread is on top of the stack. A match discards all threads of lower priority.
    const pending = current.toReversed();
    if (found === null) pending.unshift({ index: start, captures: null });
    let executed = positionSteps;
    while (pending.length > 0) {
      const { index, captures } = pending.pop()!;
      executed++;
      if (seen[index] === step) continue;
      seen[index] = step;
      const instruction = instructions[index]!;
      if (instruction.op === 'match') {
        found = captures;
        break;
      }
      if (instruction.op === 'fork') {
        pending.push({ index: instruction.other, captures }, { index: instruction.next, captures });
      } else if (instruction.op === 'char') {
        waiting.push({ index, captures });
      } else if (instruction.op === 'capture') {
        pending.push({ index: instruction.next, captures: { slot: instruction.slot, at, earlier: captures } });
      } else if (assertionHolds(instruction.kind, before, code)) {
        pending.push({ index: instruction.next, captures });
      }
    }
    if (budget !== undefined && (budget.steps -= executed) < 0) throw new GoRegexpBudgetError();
    if (code < 0 || (found !== null && waiting.length === 0)) break;
    current = [];
    for (const { index, captures } of waiting) {
      const instruction = instructions[index]!;
      if (instruction.op === 'char' && instruction.test(code)) current.push({ index: instruction.next, captures });
    }
    before = code;
    at += code > 0xffff ? 2 : 1;
  }
  return found === null ? null : capturedGroups(found, text, groups);
}

function capturedGroups(captures: Capture, text: string, groups: number): readonly string[] {
  const offsets = new Map<number, number>();
  for (let capture: Capture | null = captures; capture !== null; capture = capture.earlier) {
    if (!offsets.has(capture.slot)) offsets.set(capture.slot, capture.at);
  }
  return Array.from({ length: groups }, (_, group) =>
    text.slice(offsets.get(2 * group), offsets.get(2 * group + 1) ?? 0),
  );
}

function assertionHolds(kind: Assertion, before: number, after: number): boolean {
  switch (kind) {
    case 'text-start':
      return before < 0;
    case 'text-end':
      return after < 0;
    case 'line-start':
      return before < 0 || before === 0x0a;
    case 'line-end':
      return after < 0 || after === 0x0a;
    case 'word':
    case 'not-word':
      return ((before >= 0 && isWord(before)) !== (after >= 0 && isWord(after))) === (kind === 'word');
  }
}
