/** Fetches and renders the host view for `ps` and `top`. */
export { cutLine, type Line, padLine, printable, say, widthOfLine, write } from './styled-text.ts';
export { drawCoast, isWide } from './host-table.ts';
export { explanation, type ExplanationOptions, joined, type Section } from './row-details.ts';
export { type Host, type HostAnswers, hostOf, readHost, whyNoAnswer } from './fetch-host.ts';
export { matterOf, nameOf, toneOf } from './host-row.ts';
export { type Marks, marksFor } from './glyphs.ts';
export { containerPage, hostPage, isWell, linesOf } from './ps-output.ts';
export { rowData } from './json-row.ts';
export { timeline } from './timeline.ts';
export { type Coast, drawShore, type Look } from './split-table.ts';
