/**
 * Parses tag lists. Commas separate tags, `\,` is a literal comma, and empty tags are dropped. Whitespace around a tag
 * is trimmed, because users write "blue, green" and no DNS query can match " green". Tags keep their order, and
 * {@link unique} removes duplicates.
 */
export function splitTags(text: string): string[] {
  const tags: string[] = [];
  let tag = '';
  for (let at = 0; at < text.length; at++) {
    if (text[at] === '\\' && text[at + 1] === ',') {
      tag += ',';
      at++;
    } else if (text[at] === ',') {
      tags.push(tag);
      tag = '';
    } else {
      tag += text[at];
    }
  }
  tags.push(tag);
  return tags.map((each) => each.trim()).filter((each) => each !== '');
}

export function unique(tags: readonly string[]): string[] {
  return [...new Set(tags)];
}
