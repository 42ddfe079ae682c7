import { encodeGoJson } from '../base/codec/index.ts';
import type { CliIo } from './command.ts';
import { escapeControls } from './text-formatting.ts';

/** Prints `value` as indented JSON, with 64-bit integers in full precision. */
export function writeJson(io: CliIo, value: unknown): void {
  io.stdout.write(escapeControls(encodeGoJson(value, { pretty: true })));
}

/** Formats `value` as JSON with a custom indentation and without a trailing newline. */
export function indentedJson(value: unknown, indent: string): string {
  // The pattern matches only indentation and never string content, because newlines in JSON strings are escaped.
  return encodeGoJson(value, { pretty: true })
    .trimEnd()
    .replaceAll(/^ +/gm, (blanks) => indent.repeat(blanks.length / 4));
}
