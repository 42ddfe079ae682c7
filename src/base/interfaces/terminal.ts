export interface TerminalEvents {
  /** Receives the raw text that the user typed or pasted. */
  readonly onInput: (text: string) => void;
  /** The screen must be redrawn, because it was resized or another program used it. */
  readonly onRedraw: () => void;
  /**
   * Called when a signal asks the process to terminate. If the terminal itself is closed, the process exits without
   * this call.
   */
  readonly onEnd: () => void;
}

/** Exclusive use of the terminal's screen and keyboard. */
export interface TerminalSession {
  /** Does nothing while another program has the screen, such as after Ctrl-Z. */
  write(text: string): void;
  restore(): void;
}

/** The user's interactive terminal. */
export interface Terminal {
  /** Returns the size in character cells. */
  size(): { readonly columns: number; readonly rows: number };
  /**
   * Acquires the screen and keyboard until `restore` is called. Their state is restored however the process exits.
   * This function is undefined if there is no keyboard, such as when input comes from a pipe.
   */
  readonly enterFullScreen?: ((events: TerminalEvents) => TerminalSession) | undefined;
}
