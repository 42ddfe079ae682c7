export interface TerminalEvents {
  /** What was typed or pasted, as the terminal sends it. */
  readonly onInput: (text: string) => void;
  /** Its size is another, or its screen was somebody else's for a while: everything has to be drawn again. */
  readonly onRedraw: () => void;
  /** A signal asks for the end. When the terminal itself goes, the process ends with it. */
  readonly onEnd: () => void;
}

/** Screen and keyboard that a program has for itself. */
export interface TakenTerminal {
  /** Does nothing while somebody else has the screen, as after Ctrl-Z. */
  write(text: string): void;
  giveBack(): void;
}

/** The terminal in front of a person. */
export interface Terminal {
  /** Cells. */
  size(): { readonly columns: number; readonly rows: number };
  /**
   * Takes screen and keyboard until they are given back. However the process ends, both are then as they were.
   * Undefined without a keyboard, as when input comes from a pipe.
   */
  readonly takeOver?: ((events: TerminalEvents) => TakenTerminal) | undefined;
}
