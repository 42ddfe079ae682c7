export interface CommandBlock {
  /** The marker before the block: `run`, `run prints`, `run beside`, `run for`, `run by`, `not run`, or "" if none. */
  readonly mark: string;
  /** The text after the colon in the marker, such as the expected output. */
  readonly detail: string;
  readonly code: string;
}
export function commandBlocks(text: string): readonly CommandBlock[];
