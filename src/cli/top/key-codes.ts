/**
 * Decodes the terminal input for the keys that `top` uses. `readline.emitKeypressEvents` would delay Esc by 0.5 s, and
 * combine it with a key that follows within that time.
 */

/** Maps escape sequences and control characters to key names. */
const sequences: Readonly<Record<string, string>> = {
  '\u001b[A': 'up',
  '\u001bOA': 'up',
  '\u001b[B': 'down',
  '\u001bOB': 'down',
  '\u001b[5~': 'page up',
  '\u001b[6~': 'page down',
  '\u001b[H': 'home',
  '\u001b[1~': 'home',
  '\u001bOH': 'home',
  '\u001b[F': 'end',
  '\u001b[4~': 'end',
  '\u001bOF': 'end',
  '\u001b': 'esc',
  '\r': 'enter',
  '\n': 'enter',
  '\u007f': 'backspace',
  '\b': 'backspace',
  '\u0003': 'interrupt',
};

// Matches one complete escape sequence, known or not, or one character.
// oxlint-disable-next-line no-control-regex
const key = /\u001b(?:\[[0-?]*[ -/]*[@-~]|O[ -~])|[^]/gu;

/** Splits terminal input into key names and plain characters, in the order typed. */
export function parseKeys(input: string): string[] {
  return (input.match(key) ?? []).map((text) => sequences[text] ?? text).filter((name) => !name.startsWith('\u001b'));
}
