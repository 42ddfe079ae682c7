/**
 * Measures the first column of a list, so that names are not cut. The browser cannot size it, because a long list
 * renders only the rows near the viewport.
 */

/** The number of texts that are measured. The widest text is almost always among the longest ones. */
const measuredMax = 30;
const context = document.createElement('canvas').getContext('2d');

function widestPx(texts: readonly string[], font: string): number {
  if (context === null) return 0;
  context.font = `${font} ${getComputedStyle(document.body).fontFamily}`;
  const longest = [...texts].sort((a, b) => b.length - a.length).slice(0, measuredMax);
  return Math.ceil(Math.max(0, ...longest.map((text) => context.measureText(text).width)));
}

/** Returns the width in px that fits all names and the small notes below them. The fonts are those of the stylesheet. */
export function nameWidthPx(names: readonly string[], notes: readonly string[] = []): number {
  return Math.max(widestPx(names, '600 0.875rem'), widestPx(notes, '0.8125rem'));
}
