/** What somebody may have meant who typed a word that does not exist. */
import { editDistance } from '../lib/index.ts';

/** Changes of letters between the two, at most, and never as many as the word has letters. */
const distanceMax = 2;

/** The known word that is nearest to `word`, if one is near at all. */
export function suggestion(word: string, known: readonly string[]): string | undefined {
  let best: string | undefined;
  let least = Math.min(distanceMax, word.length - 1) + 1;
  for (const candidate of known) {
    const distance = editDistance(word.toLowerCase(), candidate, distanceMax);
    if (distance < least) [best, least] = [candidate, distance];
  }
  return best;
}
