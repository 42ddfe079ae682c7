import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/**
 * Returns the index of the first argument that was not valid UTF-8, or -1. Node.js replaces invalid bytes with U+FFFD.
 * Linux provides the original bytes; on other systems, every argument with that character counts as invalid.
 * @param args The last arguments of this process.
 */
export function findInvalidArgument(args: readonly string[]): number {
  return args.findIndex((text, index) => text.includes('\uFFFD') && !wasUtf8(index - args.length));
}

/** @param position The negative offset from the end of the command line. */
function wasUtf8(position: number): boolean {
  try {
    const original = readFileSync('/proc/self/cmdline', 'latin1').split('\0').slice(0, -1).at(position) ?? '';
    const bytes = Buffer.from(original, 'latin1');
    return isUtf8(bytes) && bytes.includes('\uFFFD');
  } catch {
    return false;
  }
}
