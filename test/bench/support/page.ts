/** Writes results into the text of a page of the manual. */
import { show } from './report.ts';

/** The medians of one figure. */
export interface Comparison {
  /** The name of the figure, with its unit. */
  readonly name: string;
  readonly portolan: number;
  readonly consul: number;
}

/** Returns the table cells for the name, both values and their ratio. */
export function cellsOf({ name, portolan, consul }: Comparison): string[] {
  return [name, show(portolan), show(consul), (portolan / consul).toFixed(2)];
}

/** Replaces the text between each `<!-- measured: NAME -->` and the next `<!-- end -->`. */
export function withParts(page: string, parts: Readonly<Record<string, string>>): string {
  let result = page;
  for (const [name, text] of Object.entries(parts)) {
    const marker = `<!-- measured: ${name} -->`;
    if (!result.includes(marker)) throw new Error(`the page does not contain the marker ${marker}`);
    result = result.replace(new RegExp(`${marker}[^]*?<!-- end -->`), () => `${marker}\n\n${text}\n\n<!-- end -->`);
  }
  return result;
}

/**
 * Replaces the values in rows of the headline table. A row begins with the figure's name as a link to its method, so the
 * page determines the order of the rows, and each benchmark updates only its own.
 */
export function withHeadlines(page: string, headlines: readonly Comparison[]): string {
  const lines = page.split('\n');
  for (const headline of headlines) {
    const at = lines.findIndex((line) => line.startsWith(`| [${headline.name}](`));
    if (at === -1) throw new Error(`the headline table has no row "${headline.name}"`);
    const link = lines[at]!.split('|')[1]!.trim();
    lines[at] = `| ${cellsOf({ ...headline, name: link }).join(' | ')} |`;
  }
  return lines.join('\n');
}
