// Formats the manual's generated tables.

export function table(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  return [headings, headings.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

/** Renders each entry of `groups` under a heading, which starts with `marker`. */
export function sections<T>(marker: string, groups: Readonly<Record<string, T>>, render: (group: T) => string): string {
  return Object.entries(groups)
    .map(([title, group]) => `${marker} ${title}\n\n${render(group)}`)
    .join('\n\n');
}

export const code = (text: string): string => `\`${text}\``;

/** Separates the items with commas, and starts a new line after about 120 characters. */
export const commaList = (items: readonly string[]): string =>
  `${items.join(', ')}.`.replaceAll(/(.{120,}?,) /g, '$1\n');
