import { createHash } from 'node:crypto';

/** The longest key that a cache stores unchanged, in characters. Tokens and names in normal use are much shorter. */
const plainKeyLengthMax = 256;

/** Returns a short key for any text, so that a cache with a limited number of entries also has a limited size. */
export function boundedKey(text: string): string {
  if (text.length <= plainKeyLengthMax) return text;
  const digest = createHash('sha256').update(text, 'utf16le').digest('hex');
  // The padding makes a hashed key longer than every key that is returned unchanged, so the two cannot collide.
  return digest.padEnd(plainKeyLengthMax + 1);
}
