/** The row models, wording and snippets that the CLI and the web UI share. */
export { type QueryTarget, curlCommand, digCommand } from './query-snippets.ts';
export { datacenterRows, summarizeDatacenters } from './datacenter-rows.ts';
export { describeEvent, precedingEvents } from './event-text.ts';
export {
  countMisconfigured,
  countStates,
  severityOf,
  summarizeOutput,
  summarizeWarnings,
  type HostRow,
  type HostView,
  hostView,
  summarizeHost,
} from './host-rows.ts';
export { asSentence, capitalize, formatTime, count, hostPort, formatList, formatDuration } from './format.ts';
export { type DisplayedProblem, leaderlessProblem, problemHeading } from './problem-text.ts';
export {
  composeUpCommand,
  isTaskDefinitionSetting,
  shellQuote,
  snippetOf,
  taskLabelsExample,
} from './setting-snippets.ts';
export type { State } from './health-states.ts';
export { checksByService } from './host-rows.ts';
export { bySeverity, isHealthy, stateName, stateOf, worstOf } from './health-states.ts';
export { bytes, portText } from './format.ts';
export { describeVirtualAddress, virtualNameOf } from './virtual-address-text.ts';
