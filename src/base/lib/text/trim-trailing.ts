/**
 * Removes every trailing `character` from `text`. It uses a loop, because the pattern `/x+$/` takes quadratic time on a
 * long run of `x` inside the text.
 */
export function trimTrailing(text: string, character: string): string {
  let end = text.length;
  while (end > 0 && text[end - 1] === character) end--;
  return text.slice(0, end);
}
