/** Suggests a correction for a mistyped word. */
import { editDistance } from '../base/lib/index.ts';

/**
 * The maximum edit distance between a mistyped word and its suggestion. The distance must also be less than the word's
 * length, so that a very short word does not match everything.
 */
const distanceMax = 2;

/** Returns the known word that is closest to `word`, or undefined if none is close enough. */
export function suggestion(word: string, known: readonly string[]): string | undefined {
  let best: string | undefined;
  let least = Math.min(distanceMax, word.length - 1) + 1;
  for (const candidate of known) {
    const distance = editDistance(word.toLowerCase(), candidate, distanceMax);
    if (distance < least) [best, least] = [candidate, distance];
  }
  return best;
}
