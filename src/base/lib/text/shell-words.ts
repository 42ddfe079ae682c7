/**
 * Splits a command into words with shell rules for whitespace, quotes and backslashes. Variables and operators are not
 * supported; {@link needsShell} detects them.
 */

/** Returns the words, or undefined if a quote is not closed. */
export function splitWords(text: string): string[] | undefined {
  const words: string[] = [];
  let word: string | undefined;
  let quote = '';
  for (let at = 0; at < text.length; at++) {
    const char = text[at]!;
    if (quote === "'") {
      if (char === "'") quote = '';
      else word += char;
    } else if (char === '\\' && at + 1 < text.length) {
      const next = text[++at]!;
      word = (word ?? '') + (quote === '"' && !'"\\$`'.includes(next) ? char + next : next);
    } else if (quote === '"') {
      if (char === '"') quote = '';
      else word += char;
    } else if (char === '"' || char === "'") {
      quote = char;
      word ??= '';
    } else if (/\s/.test(char)) {
      if (word !== undefined) words.push(word);
      word = undefined;
    } else {
      word = (word ?? '') + char;
    }
  }
  if (quote !== '') return undefined;
  if (word !== undefined) words.push(word);
  return words;
}

/**
 * Matches a first word that only a shell can run: an assignment, a negation, or a keyword or built-in command that is
 * not also a program, as `test` and `true` are.
 */
const shellFirstWord =
  /^\s*(?:[A-Za-z_]\w*=|(?:[!:.]|\[\[|cd|command|eval|exec|exit|export|set|source|trap|type|ulimit|umask|unset)(?:\s|$))/;
/** Matches a word with a bracket expression that is probably a glob. URLs, options and `a[0]` also have brackets. */
const bracketGlob = /^[^[:=]*\[[^\]:]{2,}\][^:]*$/;

/** Returns whether the command uses shell syntax: pipes, lists, redirections, variables, globs or built-in commands. */
export function needsShell(text: string): boolean {
  if (shellFirstWord.test(text)) return true;
  let unquoted = '';
  let quote = '';
  for (let at = 0; at < text.length; at++) {
    const char = text[at]!;
    if (quote === "'") {
      if (char === "'") quote = '';
    } else if (char === '\\') at++;
    else if (char === '$' || char === '`') return true;
    else if (quote === '"') {
      if (char === '"') quote = '';
    } else if (char === '"' || char === "'") quote = char;
    else if ('|&;<>()*?~#\n'.includes(char)) return true;
    else unquoted += char;
  }
  return unquoted.split(/\s/).some((word) => bracketGlob.test(word));
}

/** Quotes a value as one shell word. */
export function shellQuote(value: string): string {
  // zsh replaces `=name` with the path of a program, in an assignment also after a colon.
  const isPlain = /^[\w./:=,@%+-]+$/.test(value) && !/(?:^|:)=/.test(value);
  return isPlain ? value : `'${value.replaceAll("'", String.raw`'\''`)}'`;
}
