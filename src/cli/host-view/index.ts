/** Fetches and renders a host's containers and services for `ps` and `top`. */
export {
  truncateLine,
  type Line,
  padLine,
  printable,
  styled,
  styledCause,
  widthOfLine,
  toAnsi,
} from './styled-text.ts';
export { drawHostTable, isWide } from './host-table.ts';
export { rowDetails, type RowDetailsOptions, joinSections, type Section } from './row-details.ts';
export { type Host, type HostResponses, hostOf, fetchHost, formatQueryError, ownReport } from './fetch-host.ts';
export { healthSummary, styleOf } from './row-field-formatting.ts';
export { type Glyphs, glyphsFor } from './glyphs.ts';
export {
  composeServicePage,
  containerPage,
  deployedParagraph,
  hostPage,
  allPassing,
  matchingRows,
  registrationHint,
  warningsOfIgnored,
} from './ps-output.ts';
export { findingParagraphs, problemParagraphs, problemSummaries, unreportedEngineErrors } from './problem-lines.ts';
export { toJsonRow, toJsonRows, toVerdictRows } from './json-row.ts';
export { timeline } from './timeline.ts';
export { type SplitTable, drawSplitTable, type RenderOptions } from './split-table.ts';
export { clusterAvailability } from './cluster-availability.ts';
export { replicasOf } from './compose-lookup.ts';
export { scopeAdvice } from './scope-advice.ts';
