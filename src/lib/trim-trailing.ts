/** Removes `character` from the end of `text`. The pattern `/x+$/` takes quadratic time on a run of `x` inside the text. */
export function trimTrailing(text: string, character: string): string {
  let end = text.length;
  while (end > 0 && text[end - 1] === character) end--;
  return text.slice(0, end);
}
