/** A minimal terminal emulator that supports the escape sequences that Portolan's commands use. */
export class Screen {
  /** True while the alternate screen buffer is active. */
  isAlternate = false;
  isCursorShown = true;
  /** The last text that was copied to the clipboard. */
  clipboard = '';
  /** Everything written to the main screen buffer. */
  mainText = '';
  #rows: string[][] = [];
  #row = 0;
  #column = 0;

  get text(): string {
    return Array.from(this.#rows, (row) =>
      Array.from(row ?? [], (cell) => cell ?? ' ')
        .join('')
        .trimEnd(),
    ).join('\n');
  }

  write(bytes: string): void {
    // oxlint-disable-next-line no-control-regex
    const parts = /\u001b\[([?0-9;]*)([A-Za-z])|\u001b\]52;c;([^\u0007]*)\u0007|([^])/gu;
    for (const [, values = '', command, copied, character] of bytes.matchAll(parts)) {
      if (copied !== undefined) this.clipboard = Buffer.from(copied, 'base64').toString();
      else if (command !== undefined) this.#execute(command, values);
      else if (this.isAlternate) (this.#rows[this.#row] ??= [])[this.#column++] = character!;
      else this.mainText += character!;
    }
  }

  #execute(command: string, values: string): void {
    const [row = 1, column = 1] = values.split(';').map(Number);
    if (command === 'H') [this.#row, this.#column] = [Math.max(1, row) - 1, Math.max(1, column) - 1];
    else if (command === 'K') this.#rows[this.#row]?.splice(this.#column);
    else if (command === 'J') this.#rows = [];
    else if (values === '?1049') this.isAlternate = command === 'h';
    else if (values === '?25') this.isCursorShown = command === 'h';
  }
}
