/** Turns screens into what the terminal has to be sent: only lines that are others than before. */
export class Painter {
  #shown: readonly string[] = [];

  /** @param lines one for each row, none longer than the screen is wide */
  paint(lines: readonly string[]): string {
    // Erased first: behind a full line the cursor still stands on its last cell.
    const changed = lines.flatMap((line, row) => {
      return line === this.#shown[row] ? [] : [`\u001b[${row + 1};1H\u001b[K${line}`];
    });
    this.#shown = lines;
    return changed.join('');
  }

  /** After this, nothing is taken for shown. */
  forget(): string {
    this.#shown = [];
    return '\u001b[2J';
  }
}

/** Puts a text into the clipboard of the person's own machine, also over SSH (OSC 52); terminals without it ignore it. */
export function toClipboard(text: string): string {
  return `\u001b]52;c;${Buffer.from(text).toString('base64')}\u0007`;
}
